/** Starts push runners: on schedule for wake-ups that are due, and inside a server or a function (PROTOCOL R28). */
import { LRUCache } from 'lru-cache';
import type { StreamId } from '../../core/log/ids.ts';
import { isFull } from '../../core/push/invocations.ts';
import { LONG_WAIT_MS } from '../../core/push/push-status.ts';
import type { Push, PushEvent, SlotInbox, WakeUp } from '../../ports/push.ts';
import { linkAbort } from '../../wire/linked-abort.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { PushRunner } from './push-runner.ts';
import type { PushDependencies } from './target-pump.ts';

/** Spreads a backlog, such as every target of a server that has just started. */
const STARTS_PER_PASS = 200;
const BACKLOG_PASS_MS = 100;
/** A runner that has not taken its lease by then is started again. */
const RESTART_MS = 10_000;
const RECHECK_MS = 1_000;

/** When each wake-up was last started, per store. */
const starts = new WeakMap<Push, LRUCache<string, number>>();

export interface StartReport {
  readonly done: number;
  /** How long the oldest wake-up has been waiting for its runner. */
  readonly overdueMs: number;
  readonly nextDueMs?: number;
}

export async function startDueRunners(
  components: Components,
  untilMs: number,
): Promise<StartReport> {
  const { push, clock } = components;
  const wakeUps = await push.wakeUps(untilMs);
  const nowMs = clock.nowMs();
  const due = wakeUps.filter(({ dueMs }) => dueMs <= nowMs);
  const started = starts.getOrInsertComputed(
    push,
    () => new LRUCache({ maxSize: 100_000, sizeCalculation: () => 1 }),
  );
  const keyOf = ({ streamId, dueMs }: WakeUp) => `${streamId} ${dueMs}`;
  const waiting = due.filter(
    (one) => Math.abs(nowMs - (started.get(keyOf(one)) ?? 0)) >= RESTART_MS,
  );
  const starting = waiting.slice(0, STARTS_PER_PASS);
  for (const one of starting) started.set(keyOf(one), nowMs);
  await inWaves(starting, ({ streamId }) => push.start(streamId));
  const againMs = nowMs + (waiting.length > starting.length ? BACKLOG_PASS_MS : RECHECK_MS);
  const next = wakeUps.slice(due.length).find(({ canWait }) => !canWait);
  const looksAgain = waiting.length > starting.length || due.some(({ canWait }) => !canWait);
  const nextDueMs = Math.min(looksAgain ? againMs : untilMs, next?.dueMs ?? untilMs);
  const overdueMs = due.reduce(
    (worst, { dueMs, canWait }) => Math.max(worst, nowMs - dueMs - (canWait ? LONG_WAIT_MS : 0)),
    0,
  );
  return { done: starting.length, overdueMs, ...(nextDueMs < untilMs && { nextDueMs }) };
}

type HostDependencies = Pick<PushDependencies, 'components' | 'telemetry'>;

interface PoolOptions {
  /** Ends the open calls. */
  readonly abandon: AbortSignal;
  readonly onNamed?: PushRunner['onNamed'];
}

/** The runners of one server or invocation. */
class RunnerPool {
  readonly held = { bytes: 0, calls: 0, targets: 0, streams: 0 };
  calls = 0;
  readonly #host: HostDependencies & PoolOptions;
  readonly #isInvocation: boolean;
  readonly #claiming = new Map<StreamId, { readonly runner: PushRunner; stop(): void }>();
  readonly #running = new Set<Promise<void>>();
  #isStopped = false;

  constructor(host: HostDependencies & PoolOptions, kind: 'server' | 'invocation') {
    this.#host = host;
    this.#isInvocation = kind === 'invocation';
  }

  get starting(): number {
    return [...this.#claiming.values()].filter(({ runner }) => runner.isStarting).length;
  }

  start(id: StreamId): void {
    const known = this.#claiming.get(id);
    known?.runner.nudge();
    if (known || this.#isStopped) return;
    const ended = this.#run(id).finally(() => this.#running.delete(ended));
    this.#running.add(ended);
  }

  async #run(id: StreamId): Promise<void> {
    const runner = new PushRunner({ ...this.#host, held: this.held }, id);
    runner.onNamed = this.#host.onNamed;
    // A signal of its own, because one signal with thousands of listeners is slow.
    const own = linkAbort();
    this.#claiming.set(id, { runner, stop: own.end });
    this.#count(1);
    const end = await runner.run(own.signal);
    this.#claiming.delete(id);
    // The nudge is a wake-up that came while the runner was ending.
    if (end === 'stopped' || runner.isNudged) {
      if (this.#isStopped && this.#isInvocation) await this.#host.components.push.start(id);
      else this.start(id);
    }
    await runner.callsEnded();
    this.calls += runner.calls;
    this.#count(-1);
  }

  #count(runners: number): void {
    this.#host.components.metrics.pushRunners.add(runners);
    if (this.#isInvocation) this.held.streams += runners;
  }

  stop(): void {
    this.#isStopped = true;
    for (const one of this.#claiming.values()) one.stop();
  }

  async ended(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
  }
}

/** At shutdown, open calls get this long before their messages are returned. */
const GRACE_MS = 5_000;

/** Runs the runners of a long-lived process. Resolves after `stop` aborts and their calls have ended. */
export async function hostRunners(host: HostDependencies, stop: AbortSignal): Promise<void> {
  const { push, clock } = host.components;
  const abandon = linkAbort();
  const pool = new RunnerPool({ ...host, abandon: abandon.signal }, 'server');
  push.onStart((id) => pool.start(id));
  if (!stop.aborted)
    await new Promise((resolve) => stop.addEventListener('abort', resolve, { once: true }));
  const cancel = clock.alarm(GRACE_MS, abandon.end);
  pool.stop();
  await pool.ended();
  cancel();
}

export interface Invocation extends PoolOptions {
  readonly event: PushEvent;
  /** After this long, the runners hand over to successors and finish their calls. */
  readonly claimingMs: number;
}

/** Runs the runners of the event's stream or slot in a function. Returns the number of their calls. */
export async function runInvocation(
  host: HostDependencies,
  { event: { stream_id, slot }, claimingMs, ...options }: Invocation,
): Promise<number> {
  const { push, clock } = host.components;
  const pool = new RunnerPool({ ...host, ...options }, 'invocation');
  const stop = linkAbort(options.abandon);
  const cancel = clock.alarm(claimingMs, stop.end);
  const inbox = slot && push.inbox?.(slot);
  if (inbox) await serveSlot(host, { pool, inbox }, stop.signal);
  else pool.start(stream_id);
  if (stop.signal.aborted) pool.stop();
  stop.signal.addEventListener('abort', () => pool.stop());
  await pool.ended();
  cancel();
  stop.end();
  return pool.calls;
}

const INBOX_POLL_MS = 100;
/** Few enough that their first claims cannot exhaust the invocation. */
const STARTS_PER_POLL = 16;
/** An invocation that stays full for this long leaves new streams to a successor. */
const FULL_MS_MAX = 1_000;

async function serveSlot(
  { components: { clock }, telemetry }: HostDependencies,
  { pool, inbox }: { readonly pool: RunnerPool; readonly inbox: SlotInbox },
  stop: AbortSignal,
): Promise<void> {
  const failed = (error: unknown) => void telemetry.error('push_failed', { error });
  let roomMs = clock.elapsedMs();
  do {
    const hasRoom = !isFull(pool.held);
    if (hasRoom) roomMs = clock.elapsedMs();
    else if (clock.elapsedMs() - roomMs >= FULL_MS_MAX) {
      telemetry.warn('push_invocation_full', { ...pool.held });
      break;
    }
    // A low limit means a small quota, which the handlers of a burst must not take from the API.
    const room = hasRoom ? Math.max(inbox.invocationsMax - pool.starting, 0) : 0;
    const ids = await inbox
      .take(Math.min(room, STARTS_PER_POLL))
      .catch((error) => failed(error) ?? []);
    if (ids === undefined) return;
    for (const id of ids) pool.start(id);
    await clock.wait(INBOX_POLL_MS, stop);
  } while (!stop.aborted && pool.held.streams > 0);
  await inbox.leave().catch(failed);
}
