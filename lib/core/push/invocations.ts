/** How streams share the invocations of the push function, and the resources of one process (SPEC PU7, PU21). */

/** The default limit on concurrent invocations of the push function: a tenth of Lambda's default quota. */
export const INVOCATIONS_DEFAULT = 100;

/** The limit that leaves room for the API and the handlers under a low Lambda quota. */
export function invocationsForQuota(quota: number): number {
  return Math.max(Math.ceil(Math.sqrt(quota) / 2), 1);
}

/** The advice for a deployment that cannot read the account's quota. `setting` is the limit's name in the user's tool. */
export function quotaAdvice(setting: string): string {
  return `a new AWS account may allow only 10 concurrent Lambda executions, so that push calls block publishing; check with varve doctor, and either raise "Concurrent executions" in Service Quotas or set ${setting} to ${invocationsForQuota(10)}`;
}

/**
 * Divides the limit between streams that start an invocation of their `own`, and the `slots` that the others share. The
 * first kind is cheaper while few streams are awake, and gets up to half: a multiple of the four wake partitions that
 * is few enough to count with one read unit.
 */
export function splitInvocations(max: number): { readonly own: number; readonly slots: number } {
  const own = 4 * Math.min(Math.floor(max / 8), 32);
  return { own, slots: max - own };
}

/** The size of some claims, and their calls. */
export interface Load {
  bytes: number;
  calls: number;
}

/** The combined load of all runners in a process. */
export interface Held extends Load {
  /** The number of targets that hold any claim. */
  targets: number;
  /** The number of streams that share this invocation. It is zero elsewhere, where calls have no common limit. */
  streams: number;
}

/** The most bytes of claimed messages in one process: an eighth of the push function's default memory. */
const BYTES_MAX = 64 * 1024 * 1024;
/**
 * The most open calls in a shared invocation. Twice as many, and the SDK's 512 connections, fit into Lambda's 1,024
 * file descriptors.
 */
const CALLS_MAX = 200;
/** The most streams in a shared invocation, whose runners share its CPU. */
const STREAMS_MAX = 128;

/** How many more calls a target may claim. Beyond a limit it still gets an equal share, so hanging ones starve no other. */
export function roomFor(own: Load, { bytes, calls, targets, streams }: Held): number {
  const shares = Math.max(targets, streams);
  if (bytes >= BYTES_MAX && own.bytes * shares >= BYTES_MAX) return 0;
  if (streams <= 1) return Number.POSITIVE_INFINITY;
  return Math.max(CALLS_MAX - calls, Math.ceil(CALLS_MAX / shares) - own.calls);
}

/** The fixed overhead of each message in an encoded call. */
export const ENCODED_MESSAGE_BYTES = 1_024;

/**
 * Whether the process has memory for a grown call. A claim that begins below half of the limit can double by its
 * encoding, and still stays within it (SPEC PU69).
 */
export function hasRoomToGrow({ bytes }: Held): boolean {
  return bytes < BYTES_MAX / 2;
}

export function isFull({ bytes, calls, streams }: Held): boolean {
  return bytes >= BYTES_MAX || calls >= CALLS_MAX || streams >= STREAMS_MAX;
}
