/** The workload to price: publish rate, readers and retention. */
import { BACK_OFF_DEFAULT, ORDERINGS, type Ordering } from '../../core/groups/group.ts';
import { type AutoExpress, parseAutoExpress } from '../../core/log/auto-express-setting.ts';
import {
  CACHE_SIZE_MAX,
  LARGE_CACHE_VALUES_MAX,
  SMALL_CACHE_MAX,
} from '../../core/log/deduplication.ts';
import { KEYS_PER_REQUEST_MAX, WINDOW_MS_MAX, WINDOW_MS_MIN } from '../../core/log/idempotency.ts';
import {
  MESSAGE_BYTES_MAX,
  MESSAGES_PER_REQUEST_MAX,
  REQUEST_BYTES_MAX,
} from '../../core/log/limits.ts';
import { PARTITIONS_MAX } from '../../core/super-streams/super-stream.ts';
import { parseByteSize } from '../../core/values/byte-size.ts';
import { parseDuration } from '../../core/values/duration.ts';
import { FLAG_DEFAULTS } from './flag-defaults.ts';

export interface Workload {
  /** Total across streams. */
  readonly messagesPerSecond: number;
  readonly messageBytes: number;
  /** Messages per publish. */
  readonly batch: number;
  readonly streams: number;
  /** Each stream is a super stream with this many. */
  readonly partitions?: number;
  /** The number of equally busy keys in each stream. No flag sets it. */
  readonly keys?: number;
  /** Each reader reads every stream. */
  readonly readers: number;
  /** Each stream also has one group with this many `work()` loops. */
  readonly workers?: { readonly count: number; readonly ordering?: Ordering };
  readonly readEveryMs: number;
  readonly retentionMs: number;
  /** Stored messages are this many times smaller, unless their publish is too small to compress. */
  readonly compression?: number;
  /** Named publishers per stream. */
  readonly publishers: number;
  /** Memory of the API function. */
  readonly memoryMb: number;
  /** Readers wait in the function (long polls, event streams) instead of sleeping between polls. */
  readonly longPoll: boolean;
  /** How long deleted objects stay as noncurrent versions. */
  readonly undeleteDays: number;
  /** Hours a day during which a delayed message or an expiry is due within a minute. */
  readonly deliverHours: number;
  readonly dashboard: boolean;
  /** The streams are plain queues, whose readers share the messages. */
  readonly queue?: true;
  /** A queue's readers poll as `work()` does. Otherwise they poll evenly, and receive one publish at a time. */
  readonly workLoops?: true;
  /** The share of the attempts that fail, and the wait after a message's first failure. */
  readonly retries?: { readonly share: number; readonly waitMs: number };
  /** Every message has an idempotency key, with this window. */
  readonly idempotencyWindowMs?: number;
  /** Every message has a deduplication value, in a cache of this size. */
  readonly cacheSize?: number;
  /** Every message is delayed, and those of one publish are due together. */
  readonly delayed?: true;
  /** The share of the delayed messages that are cancelled by their id. */
  readonly cancelledShare?: number;
  readonly express?: true;
  readonly autoExpress?: AutoExpress;
  readonly provisioned?: true;
  readonly pushMemoryMb?: number;
  /** The readers are push targets with the default concurrency. */
  readonly push?: {
    readonly batchSize: number;
    /** The targets have no `batch_size`, and their handlers ask for larger calls. */
    readonly mayGrow?: boolean;
    readonly handlerMs: number;
    readonly ordering?: Ordering;
  };
}

export type ParsedWorkload =
  | { readonly kind: 'ok'; readonly workload: Workload }
  | { readonly kind: 'reject'; readonly reason: string };

type FlagName = keyof typeof FLAG_DEFAULTS;
export type Flags = { readonly [Name in FlagName]?: string | undefined } & {
  readonly 'long-poll'?: boolean | undefined;
  readonly 'idempotency-keys'?: boolean | undefined;
  readonly deduplication?: string | undefined;
  readonly queue?: boolean | undefined;
  readonly delayed?: boolean | undefined;
  readonly cancelled?: string | undefined;
  readonly retries?: string | undefined;
  readonly express?: boolean | undefined;
  /** `--no-auto-express` gives false. */
  readonly 'auto-express'?: string | false | undefined;
  readonly provisioned?: boolean | undefined;
  readonly push?: boolean | undefined;
  readonly ordering?: string | undefined;
  readonly dashboard?: boolean | undefined;
};

/** Larger values are assumed to be typos. */
const COUNT_MAX = 1e9;
/** As in lib/stores/aws/delayed. The cost-budget tests compare the units of acceptance with the store's. */
export const BULK_MESSAGES_MIN = 10;
export const PUSH_BATCH_MAX = 1_000;
const MEMORY_MB = { min: 128, max: 10_240 };
/** A reader that needs lower latency would use an event stream. */
const READ_EVERY_MS_MIN = 10;
const PERCENTAGE = /^[0-9]{1,2}(\.[0-9]{1,6})?%$/;

export function parseWorkload(flags: Flags): ParsedWorkload {
  try {
    return {
      kind: 'ok',
      workload: checkValues(checkRequest(readFlags(checkQueue(checkPush(flags))))),
    };
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    return { kind: 'reject', reason: error.message };
  }
}

function readFlags(flags: Flags): Workload {
  const text = (name: FlagName) => flags[name] ?? FLAG_DEFAULTS[name];
  const whole = (name: FlagName, min: number, max = COUNT_MAX) =>
    wholeNumber(name, text(name), { min, max });
  return {
    messagesPerSecond: rate('messages-per-second', text('messages-per-second')),
    messageBytes: size('size', text('size')),
    batch: whole('batch', 1, MESSAGES_PER_REQUEST_MAX),
    streams: whole('streams', 1),
    ...(flags.partitions !== undefined && { partitions: whole('partitions', 1, PARTITIONS_MAX) }),
    readers: whole('readers', 0),
    ...readWorkers(flags, whole('workers', 0)),
    readEveryMs: duration('read-every', text('read-every'), READ_EVERY_MS_MIN),
    retentionMs: duration('retention', text('retention'), 1),
    ...(flags.compression !== undefined && { compression: whole('compression', 1, 1_000) }),
    publishers: whole('publishers', 0),
    memoryMb: whole('memory', MEMORY_MB.min, MEMORY_MB.max),
    longPoll: flags['long-poll'] ?? false,
    undeleteDays: whole('undelete-days', 0),
    deliverHours: hoursOfDay('deliver-hours', text('deliver-hours')),
    dashboard: flags.dashboard ?? false,
    ...(flags.queue && { queue: true }),
    ...(hasWorkLoops(flags) && { workLoops: true }),
    ...readRetries(flags),
    ...readDeduplication(flags),
    ...(flags.delayed && { delayed: true }),
    ...readCancelled(flags, whole('batch', 1, MESSAGES_PER_REQUEST_MAX)),
    ...(flags.express && { express: true }),
    ...readAutoExpress(flags),
    ...(flags.provisioned && { provisioned: true }),
    ...(flags['push-memory'] && { pushMemoryMb: whole('push-memory', 256, MEMORY_MB.max) }),
    ...(flags.push && {
      push: {
        batchSize: whole('push-batch', 1, PUSH_BATCH_MAX),
        handlerMs: duration('handler', text('handler'), 0),
        ...(flags['push-batch'] === undefined && { mayGrow: true }),
        ...readOrdering(flags),
      },
    }),
  };
}

function hasWorkLoops(flags: Flags): boolean {
  const readsOtherwise = flags.push || flags['long-poll'] || flags['read-every'] !== undefined;
  return flags.queue === true && !readsOtherwise;
}

function readRetries({ retries: text, push, queue }: Flags): Pick<Workload, 'retries'> {
  if (text === undefined) return {};
  if (!push && !queue) throw new FlagError('--retries needs --push or --queue');
  const [percentage = '', wait, ...rest] = text.split('@');
  if (!PERCENTAGE.test(percentage) || rest.length > 0)
    throw new FlagError(
      `--retries must be a percentage below 100 with an optional first wait, such as 1% or 3%@30s, not ${show(text)}`,
    );
  const waitMs = wait === undefined ? BACK_OFF_DEFAULT.baseMs : duration('retries', wait, 0);
  return { retries: { share: Number.parseFloat(percentage) / 100, waitMs } };
}

function readCancelled(flags: Flags, batch: number): Pick<Workload, 'cancelledShare'> {
  const { cancelled: text, delayed } = flags;
  if (text === undefined) return {};
  if (!delayed) throw new FlagError('--cancelled needs --delayed');
  if (!PERCENTAGE.test(text))
    throw new FlagError(
      `--cancelled must be a percentage below 100, such as 33%, not ${show(text)}`,
    );
  if (batch >= BULK_MESSAGES_MIN)
    throw new FlagError(
      `--cancelled prices only messages that are published in batches of fewer than ${BULK_MESSAGES_MIN}; set --batch 1`,
    );
  return { cancelledShare: Number.parseFloat(text) / 100 };
}

function readWorkers(flags: Flags, count: number): Pick<Workload, 'workers'> {
  if (count > 0) return { workers: { count, ...readOrdering(flags) } };
  if (flags.ordering !== undefined && !flags.push)
    throw new FlagError('--ordering needs --push or --workers');
  return {};
}

function readOrdering({ ordering: text }: Flags): { readonly ordering?: Ordering } {
  if (text === undefined) return {};
  const ordering = ORDERINGS.find((one) => one === text);
  if (ordering) return { ordering };
  throw new FlagError(`--ordering must be none, key or stream, not ${show(text)}`);
}

function readAutoExpress(flags: Flags): Pick<Workload, 'autoExpress'> {
  const { 'auto-express': value } = flags;
  if (value === undefined) return {};
  const parsed = parseAutoExpress('--auto-express', String(value));
  if (parsed.kind === 'reject') throw new FlagError(parsed.reason);
  return { autoExpress: parsed.value };
}

function readDeduplication(flags: Flags): Pick<Workload, 'idempotencyWindowMs' | 'cacheSize'> {
  const { 'idempotency-keys': hasKeys, 'idempotency-window': window, deduplication: size } = flags;
  if (window !== undefined && !hasKeys)
    throw new FlagError('--idempotency-window needs --idempotency-keys');
  const windowText = window ?? FLAG_DEFAULTS['idempotency-window'];
  const windowMs = duration('idempotency-window', windowText, WINDOW_MS_MIN);
  if (windowMs > WINDOW_MS_MAX)
    throw new FlagError(`--idempotency-window must be at most 30D, not ${show(windowText)}`);
  return {
    ...(hasKeys && { idempotencyWindowMs: windowMs }),
    ...(size !== undefined && {
      cacheSize: wholeNumber('deduplication', size, { min: 1, max: CACHE_SIZE_MAX }),
    }),
  };
}

/** The largest batch that a publish can have with the workload's keys and values. */
export function batchMax({ idempotencyWindowMs, cacheSize }: Workload): number {
  if (idempotencyWindowMs !== undefined) return KEYS_PER_REQUEST_MAX / (cacheSize ? 2 : 1);
  return (cacheSize ?? 0) > SMALL_CACHE_MAX ? LARGE_CACHE_VALUES_MAX : MESSAGES_PER_REQUEST_MAX;
}

function checkValues(workload: Workload): Workload {
  const most = batchMax(workload);
  if (workload.batch <= most) return workload;
  throw new FlagError(
    `--batch ${workload.batch} exceeds the keys and deduplication values that one publish can have; use at most --batch ${most}`,
  );
}

function checkPush(flags: Flags): Flags {
  const others = flags.push
    ? (['long-poll', 'read-every'] as const)
    : (['push-batch', 'push-memory', 'handler'] as const);
  const unused = others.find((name) => flags[name] !== undefined);
  if (unused === undefined) return flags;
  throw new FlagError(`--${unused} ${flags.push ? 'has no effect with' : 'needs'} --push`);
}

function checkQueue(flags: Flags): Flags {
  if (flags.queue && flags.partitions !== undefined)
    throw new FlagError('--partitions has no effect with --queue; count the queues in --streams');
  if (flags.queue && flags.workers !== undefined)
    throw new FlagError(
      "--workers has no effect with --queue; count a queue's workers in --readers",
    );
  return flags;
}

export function requestMessagesMax({ messageBytes }: Workload): number {
  return Math.floor(REQUEST_BYTES_MAX / messageBytes);
}

function checkRequest(workload: Workload): Workload {
  const { messageBytes, batch } = workload;
  const most = requestMessagesMax(workload);
  if (batch <= most) return workload;
  throw new FlagError(
    `--batch ${batch} of --size ${messageBytes} exceeds the publish limit of 4 MiB; use at most --batch ${most}`,
  );
}

function rate(name: FlagName, text: string): number {
  const value = /^[0-9]+(\.[0-9]+)?$/.test(text) ? Number(text) : 0;
  if (value > 0 && value <= COUNT_MAX) return value;
  throw new FlagError(`--${name} must be a number above 0, such as 0.5 or 100, not ${show(text)}`);
}

function hoursOfDay(name: FlagName, text: string): number {
  if (/^[0-9]*\.?[0-9]+$/.test(text) && Number(text) <= 24) return Number(text);
  throw new FlagError(`--${name} must be a number from 0 to 24, such as 0.5, not ${show(text)}`);
}

function wholeNumber(
  name: keyof Flags,
  text: string,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const value = /^[0-9]{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new FlagError(`--${name} must be a whole number from ${min} to ${max}, not ${show(text)}`);
}

function size(name: FlagName, text: string): number {
  const bytes = parseByteSize(text) ?? 0;
  if (bytes >= 1 && bytes <= MESSAGE_BYTES_MAX) return bytes;
  throw new FlagError(
    `--${name} must be the bytes of a message from 1 to 1MiB, such as 512 or 4KiB, not ${show(text)}`,
  );
}

function duration(name: keyof Flags, text: string, minMs: number): number {
  const parsed = parseDuration(text);
  if (parsed.kind === 'reject') throw new FlagError(`--${name}: ${parsed.reason}`);
  if (parsed.ms >= minMs) return parsed.ms;
  throw new FlagError(`--${name} must be at least ${minMs}ms, not ${show(text)}`);
}

function show(text: string): string {
  return JSON.stringify(text);
}

class FlagError extends Error {
  override readonly name = 'FlagFault';
}
