/**
 * Per-key ordering (SPEC S13). A key is in at most one claim at a time, and a message waits for earlier open messages
 * with its key. Messages without a key never wait.
 */
import type { Offset } from '../log/ids.ts';
import { type OffsetRuns, offsetsOf, runsOf } from './offset-runs.ts';

/** Looks up the key of the message at an offset. Returns undefined for a message without a key. */
export type KeyOf = (at: Offset) => string | undefined;

/** The key that every message counts as having under stream order (SPEC S24). */
export const STREAM_KEY = '';

export interface KeyOrderInput {
  /** In-flight messages. */
  readonly out: OffsetRuns;
  /** Messages in rows that are not in flight. */
  readonly open: OffsetRuns;
  /** Candidates for delivery. May overlap `open`. */
  readonly candidates: OffsetRuns;
  readonly max: number;
  /** The size of the concurrent calls into which the deliverable messages will be cut. A key must stay within one call. */
  readonly callSize?: number | undefined;
  readonly keyOf: KeyOf;
}

export interface OrderedMessages {
  readonly deliverable: OffsetRuns;
  /** Candidates that were examined before `max` was reached and must wait for their key. */
  readonly blocked: OffsetRuns;
}

/** Splits the candidates into those that may be delivered now, and those that must wait for their key. */
export function inKeyOrder(input: KeyOrderInput): OrderedMessages {
  const { out, open, candidates, max, callSize = max, keyOf } = input;
  const busy = keysOf(out, keyOf);
  const waiting = offsetsByKey(open, keyOf);
  const [deliverable, blocked]: [number[], number[]] = [[], []];
  for (const at of offsetsOf(candidates)) {
    if (deliverable.length === max) break;
    const key = keyOf(at);
    if (key !== undefined && (busy.has(key) || !isNext(waiting.get(key), at))) {
      // Later messages with this key must wait too.
      busy.add(key);
      blocked.push(at);
    } else if (deliverable.push(at) % callSize === 0)
      for (const sent of keysOf(runsOf(deliverable.slice(-callSize)), keyOf)) busy.add(sent);
  }
  return { deliverable: runsOf(deliverable), blocked: runsOf(blocked) };
}

/** The candidates that could each be claimed alone. They must be among the open messages. */
export function nextOfEachKey({
  out,
  open,
  candidates,
  keyOf,
}: Omit<KeyOrderInput, 'max'>): OffsetRuns {
  const [busy, waiting] = [keysOf(out, keyOf), offsetsByKey(open, keyOf)];
  const next = offsetsOf(candidates).filter((at) => {
    const key = keyOf(at);
    return key === undefined || (!busy.has(key) && waiting.get(key)?.[0] === at);
  });
  return runsOf([...next]);
}

/** Whether no earlier message of the key is waiting. If so, removes `at` from `waiting`. */
function isNext(waiting: Offset[] | undefined, at: Offset): boolean {
  const lowest = waiting?.[0];
  if (lowest === undefined || lowest > at) return true;
  if (lowest === at) waiting?.shift();
  return lowest === at;
}

/** The offsets in `runs` that follow a message in `others` with the same key. */
export function successorsInKey(runs: OffsetRuns, others: OffsetRuns, keyOf: KeyOf): OffsetRuns {
  const lowest = new Map<string, number>();
  for (const at of offsetsOf(others)) {
    const key = keyOf(at);
    if (key !== undefined && !lowest.has(key)) lowest.set(key, at);
  }
  const successors: number[] = [];
  for (const at of offsetsOf(runs)) {
    const key = keyOf(at);
    if (key !== undefined && at > (lowest.get(key) ?? at)) successors.push(at);
  }
  return runsOf(successors);
}

function keysOf(runs: OffsetRuns, keyOf: KeyOf): Set<string> {
  return new Set(offsetsByKey(runs, keyOf).keys());
}

/** Groups offsets by the keys of their messages. Each list is ascending. */
export function offsetsByKey(runs: OffsetRuns, keyOf: KeyOf): ReadonlyMap<string, Offset[]> {
  const byKey = new Map<string, Offset[]>();
  for (const at of offsetsOf(runs)) {
    const key = keyOf(at);
    if (key === undefined) continue;
    const current = byKey.get(key);
    if (current === undefined) byKey.set(key, [at]);
    else current.push(at);
  }
  return byKey;
}
