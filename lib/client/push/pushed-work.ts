/** Runs a handler over the messages of a push call, and lists those that did not succeed (SPEC LR15). */

import { PUSH_BATCH_SIZE_DEFAULT } from '../../wire/pushed-batch.ts';
import { NACK_DELAY_MS_MAX, PUSH_REJECTIONS_MAX } from '../../wire/request-limits.ts';
import { ignored } from '../resources/group-request.ts';
import { millisecondsOf } from '../shared/duration.ts';
import { type Warn, warnOnce } from '../shared/options.ts';
import type { Timer } from '../shared/timer.ts';
import type { InstanceGuard, RunningHandler } from '../work/abandoned-work.ts';
import { type Rejection, shortText } from '../work/nack.ts';
import type { Failure } from '../work/nack-batcher.ts';
import { holdsSuccessors } from '../work/order.ts';
import type { DeliveredMessage } from '../work/received.ts';
import { RETRY_AFTER_ADVICE } from '../work/retry-after.ts';
import { type Handler, type HandlerOptions, workOff } from '../work/work.ts';
import { CallBudget } from './call-budget.ts';
import type { PushedCall } from './pushed-call.ts';

export type PushHandlerOptions = Omit<HandlerOptions, 'signal'>;

interface ItemFailure {
  itemIdentifier: string;
  reason?: string;
  errorType?: string;
  terminal?: true;
  /** In milliseconds. */
  delay?: number;
  /** Under `fairness: 'key'`, the delay also holds back the other messages of the key. */
  pauseKey?: true;
  unstarted?: true;
}

/** Assignable to the `SQSBatchResponse` of `@types/aws-lambda`. */
export interface PushResult {
  batchItemFailures: ItemFailure[];
  /** Set under stream order. Without it, the next call has one message. */
  keepsOrder?: true;
  /** Set under key order. Without it, the next call has one message of each key. */
  keepsKeyOrder?: true;
  /** Set by `handler` if the target has no `batch_size`. Without it, a call has at most 10 messages. */
  maxBatchSize?: number;
}

export interface CallLimits {
  /** Until the function's own deadline. */
  readonly remainingMs?: number | undefined;
  /** Aborts when the caller no longer waits for the response. */
  readonly signal?: AbortSignal | undefined;
  /** Set if the process is frozen after the response, and may be ended instead. */
  readonly guard?: InstanceGuard | undefined;
}

interface CallOptions extends PushHandlerOptions, CallLimits {
  readonly timer: Timer;
  readonly warn: Warn;
}

const UNSTARTED = { unstarted: true } as const;
/** The rest of the time is for the call's way here and back. */
const USABLE_SHARE = 0.9;
/** Aborted handlers have until then to end. The target's clock started before the call arrived, unlike the function's. */
const GRACE_END_SHARES = { target: 0.95, function: 0.99 } as const;
const TIMED_OUT = {
  reason: 'the handler did not finish before the timeout of the push target or the function',
  errorType: 'TimeoutError',
} as const;

/** Responds when the time is up even if a handler still runs, so that the finished messages do not repeat. */
export async function workOffCall(
  { messages, group, mayGrow, timeoutMs = Number.POSITIVE_INFINITY, ...order }: PushedCall,
  handler: Handler,
  { timer, warn, signal, guard, remainingMs = Number.POSITIVE_INFINITY, ...options }: CallOptions,
): Promise<PushResult> {
  const usableMs = Math.min(timeoutMs, remainingMs) * USABLE_SHARE;
  const hasGrown = mayGrow && messages.size > PUSH_BATCH_SIZE_DEFAULT;
  const budget = new CallBudget(timer, { usableMs, hasGrown });
  const expiry = new AbortController();
  const expire = (): void => expiry.abort();
  const expired = new Promise((resolve) => expiry.signal.addEventListener('abort', resolve));
  const cancel = Number.isFinite(usableMs) ? timer.after(usableMs, expire) : ignored;
  signal?.addEventListener('abort', expire);
  if (signal?.aborted) expire();
  // A handler that ends after the abort may have left its work undone, so its outcome does not count.
  const outcomes = new Map<DeliveredMessage, Rejection | 'succeeded'>();
  const record = (message: DeliveredMessage, outcome: Rejection | 'succeeded'): void => {
    if (!expiry.signal.aborted) outcomes.set(message, outcome);
  };
  const claim = {
    messages: [...messages.keys()],
    ...order,
    signal: expiry.signal,
    keep: ignored,
    async failEach(failures: readonly Failure[]): Promise<void> {
      for (const { message, rejection } of failures) record(message, rejection);
    },
  };
  const started = new Map<DeliveredMessage, Promise<void>>();
  const start: Handler = (message, context) => {
    record(message, TIMED_OUT);
    const work = budget.measure(() => handler(message, context));
    started.set(message, work);
    return work;
  };
  const finished = workOff(claim, start, {
    ...options,
    group,
    mayStart: () => budget.fitsAnother(),
    onSuccess: (message) => record(message, 'succeeded'),
  });
  await Promise.race([finished, expired]).finally(() => {
    cancel();
    signal?.removeEventListener('abort', expire);
  });
  const listed = [...messages].flatMap(([message, itemIdentifier]): Listed[] => {
    const outcome = outcomes.get(message);
    if (outcome === 'succeeded') return [];
    if (outcome === TIMED_OUT) warn(`${TIMED_OUT.reason}, at offset ${message.offset}`);
    return [
      { message, itemIdentifier, fields: outcome ? failureFields(outcome, warn) : UNSTARTED },
    ];
  });
  reportExcessReasons(listed, warn);
  reportKeylessPause(listed, warn);
  const running = [...started]
    .filter(([message]) => outcomes.get(message) === TIMED_OUT)
    .map(
      ([message, work]): RunningHandler => ({
        offset: message.offset,
        isOrdered: holdsSuccessors(order, message, options.concurrency),
        ended: work.catch(ignored),
      }),
    );
  const graceEndMs = Math.min(
    timeoutMs * GRACE_END_SHARES.target,
    remainingMs * GRACE_END_SHARES.function,
  );
  if (running.length > 0) await guard?.abandon(running, graceEndMs - usableMs);
  return {
    batchItemFailures: listed.map(({ itemIdentifier, fields }) => ({ itemIdentifier, ...fields })),
    ...(order.isStreamOrdered && { keepsOrder: true }),
    ...(order.isOrdered && !order.isStreamOrdered && { keepsKeyOrder: true }),
  };
}

interface Listed {
  readonly message: DeliveredMessage;
  readonly itemIdentifier: string;
  readonly fields: Omit<ItemFailure, 'itemIdentifier'>;
}

/** A `Nack` is otherwise silent, so a reason that the server leaves out would be lost. */
function reportExcessReasons(listed: readonly Listed[], warn: Warn): void {
  const kinds = listed.map(({ message, fields }) => JSON.stringify([message.attempt, fields]));
  // Each delay has its own record anyway, so jitter alone loses no reason.
  const delays = new Set(listed.map(({ fields }) => fields.delay));
  if (new Set(kinds).size <= Math.max(PUSH_REJECTIONS_MAX, delays.size)) return;
  const lines = listed
    .filter(({ fields }) => !fields.unstarted)
    .map(({ message, fields }) => {
      const parts = [`offset ${message.offset}`, fields.errorType, fields.reason];
      return parts.filter(Boolean).join(': ');
    });
  warn(
    `the server records at most ${PUSH_REJECTIONS_MAX} different failures of a call, and this one has more:\n${lines.join('\n')}`,
  );
}

/** The server only logs this, where the handler's author may never look (SPEC K15). */
function reportKeylessPause(listed: readonly Listed[], warn: Warn): void {
  if (!listed.some(({ message, fields }) => fields.pauseKey && message.key === undefined)) return;
  warnOnce(
    warn,
    'a Nack has pauseKey, but a message without a key pauses nothing and has no rate; publish it with a key, such as its tenant',
  );
}

/** An invalid field would fail every message of the call, so it is left out. */
function failureFields(
  { reason = '', errorType, terminal, delay, pauseKey }: Rejection,
  warn: Warn,
): Omit<ItemFailure, 'itemIdentifier'> {
  const fields = { reason: shortText(reason), ...(errorType && { errorType }) };
  if (terminal === true) return { ...fields, terminal };
  const pause = pauseKey === true && { pauseKey };
  if (delay === undefined) return { ...fields, ...pause };
  const ms = millisecondsOf(delay);
  if (Number.isInteger(ms) && ms >= 0 && ms <= NACK_DELAY_MS_MAX)
    return { ...fields, delay: ms, ...pause };
  warnOnce(
    warn,
    `ignoring the delay ${typeof delay === 'number' ? delay : JSON.stringify(delay)} of a Nack; use a duration of up to 30 days, such as '10m'; ${RETRY_AFTER_ADVICE}`,
  );
  return fields;
}
