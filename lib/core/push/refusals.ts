/**
 * What a message remembers of the calls that refused it (SPEC PU15). The last entries of its history are its refusals:
 * one while the target may be at fault, two once it was refused again after another call succeeded, which makes it a
 * *suspect*, and one more for each refusal of a suspect that was sent alone.
 */
import { BAD_GATEWAY } from '../groups/crashes.ts';
import { type DeliveryHistory, type Failure, HISTORY_MAX } from '../groups/delivery-row.ts';
import { causeOf } from '../groups/failure-reason.ts';
import { backOffMs } from '../groups/group.ts';

export interface Refusal {
  /** When a successful call to the target began. */
  readonly successMs: number;
  /** The number of messages in the call, or 0 if the call was postponed. */
  readonly size: number;
  /** The shortest wait. */
  readonly waitMs: number;
  /** The call must be repeated to tell its cause, so a suspect waits only as long as it did at first. */
  readonly isInconclusive?: boolean;
  /** The share of its backoff that a suspect waits. */
  readonly spread?: number;
}

const OVERLOAD_CODES: readonly string[] = ['http_429', 'http_503'];
export const GATEWAY_CODES: readonly string[] = ['http_502', 'http_504'];
/** Follows the code in a stored reason, and precedes the size of the call. */
const IN_A_BATCH = ' in a batch of ';
const SUSPECT_BACK_OFF = { baseMs: 1_000, factor: 3, capMs: 300_000 };

type Past = Pick<DeliveryHistory, 'history'>;

export function isRefusalCode(code: string): boolean {
  return OVERLOAD_CODES.includes(code) || GATEWAY_CODES.includes(code);
}

function parse({ reason }: Failure): { readonly code: string; readonly size: number } {
  const [code = '', size = 1] = causeOf(reason) === reason ? reason.split(IN_A_BATCH) : [];
  return { code, size: Number(size) };
}

export function refusalsOf({ history }: Past): number {
  return history.length - 1 - history.findLastIndex((entry) => !isRefusalCode(parse(entry).code));
}

export function isSuspect(past: Past): boolean {
  return refusalsOf(past) > 1;
}

/** 0 unless the message's last call was refused. */
export function refusedMsOf(past: Past): number {
  return (refusalsOf(past) > 0 && past.history.at(-1)?.atMs) || 0;
}

/** The size of a suspect's next call. Each 502 may be a crash, so such a batch is split in fewer steps. */
export function suspectSizeOf({ history }: Past): number {
  const { code, size = 1 } = history.map(parse).at(-1) ?? {};
  return Math.ceil(size / (code === BAD_GATEWAY ? 10 : 2));
}

export function wasRefusedAlone(past: Past): boolean {
  return isRefusalCode(past.history.at(-1)?.reason ?? '');
}

/** Whether a call of this size repeats one that got 429 or 503. A smaller one may only lack the bad message. */
export function repeatsOverload({ history }: Past, size: number): boolean {
  return history
    .slice(-1)
    .map(parse)
    .some((last) => last.size === size && OVERLOAD_CODES.includes(last.code));
}

/** Whether another call has succeeded since the message was last refused. */
export function wasOvertaken(past: Past, successMs: number): boolean {
  return refusalsOf(past) > 0 && successMs > refusedMsOf(past);
}

export function afterRefusal(
  past: Past,
  { atMs, reason }: Failure,
  { successMs, size, waitMs, isInconclusive, spread = 1 }: Refusal,
): Pick<DeliveryHistory, 'history'> & { readonly dueMs: number } {
  if (size === 0) return { history: past.history, dueMs: atMs + waitMs };
  const isAlone = size === 1;
  const latest = { atMs, reason: isAlone ? reason : reason + IN_A_BATCH + size };
  const isAdded = isSuspect(past)
    ? isAlone
    : refusalsOf(past) === 0 || wasOvertaken(past, successMs);
  const history = [...past.history.slice(0, isAdded ? undefined : -1), latest].slice(-HISTORY_MAX);
  const ownMs =
    isAlone && isSuspect({ history })
      ? backOffMs(SUSPECT_BACK_OFF, isInconclusive ? 1 : refusalsOf({ history }) - 1)
      : 0;
  return { history, dueMs: atMs + Math.max(waitMs, Math.ceil(ownMs * spread)) };
}
