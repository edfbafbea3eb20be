/** Derives each ref's offsets and timestamps from the refs before it, and the bundles that refs share. */
import type { TailRef } from '../../format/tail-ref.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { Tail } from './tail-item.ts';

/** A full index item of chunks in S3. */
export const DERIVED_REFS = 16;
/** 64 commits a second, under half of what a push runner can read one by one. */
export const DERIVED_SPAN_MS_MAX = 250;
export const DERIVED_BYTES_MAX: number = 256 * 1024;
const DERIVED_READY_MS = 500;

export interface PlacedRef extends TailRef {
  /** Covers offsets [base, end). */
  readonly base: number;
  readonly end: number;
  /** The highest earlier timestamp, a lower bound for this ref's messages (SPEC O18). */
  readonly timeBelowMs: number;
  /** Set for express refs that were read from the index. */
  readonly bundle?: Bundle;
  /** Set for a busy stream's refs that were read from the index. The object may not exist. */
  readonly derivedBundle?: DerivedBundle;
}

/** Consecutive refs of one index item, which share one S3 object (PROTOCOL R26, R46). */
export interface Bundle extends RefsStart {
  readonly end: number;
  readonly ulids: readonly Ulid[];
}

/** Repeats chunks that have objects of their own. */
interface DerivedBundle extends Bundle {
  /** It has most likely been written by then. */
  readonly readyMs: number;
}

export interface RefsStart {
  readonly base: number;
  readonly timeBelowMs: number;
}

export function placeRefs(
  { base, timeBelowMs }: RefsStart,
  refs: readonly TailRef[],
): readonly PlacedRef[] {
  let [next, time] = [base, timeBelowMs];
  return refs.map((ref) => {
    const placed = { ...ref, base: next, end: next + ref.count, timeBelowMs: time };
    next = placed.end;
    time = Math.max(time, ref.timeMs);
    return placed;
  });
}

/** Whether a ref, bundle or piece has a retained message. Otherwise its object is not needed (PROTOCOL R7). */
export function isRetained(
  { end }: Pick<PlacedRef, 'end'>,
  { first }: Pick<Tail, 'first'>,
): boolean {
  return end > first;
}

export function lastTimeMs({ timeBelowMs, timeMs }: PlacedRef): number {
  return Math.max(timeBelowMs, timeMs);
}

export function newestTimeMs({ timeBelowMs, refs }: Pick<Tail, 'timeBelowMs' | 'refs'>): number {
  return refs.reduce((newest, { timeMs }) => Math.max(newest, timeMs), timeBelowMs);
}

/** Writers and readers decide alike, from the refs of one index item alone. */
export function derivedBundleOf(refs: readonly PlacedRef[]): DerivedBundle | undefined {
  const [first] = refs;
  const last = refs.at(-1);
  if (!first || !last || refs.length !== DERIVED_REFS) return undefined;
  const { base, timeBelowMs } = first;
  const isBusy = lastTimeMs(last) - timeBelowMs <= DERIVED_SPAN_MS_MAX;
  const isSmall = refs.reduce((sum, { bytes }) => sum + bytes, 0) <= DERIVED_BYTES_MAX;
  if (!isBusy || !isSmall || refs.some(({ isExpress }) => isExpress)) return undefined;
  const ulids = refs.map(({ ulid }) => ulid);
  return { base, end: last.end, timeBelowMs, ulids, readyMs: lastTimeMs(last) + DERIVED_READY_MS };
}

export function withBundles(refs: readonly PlacedRef[]): readonly PlacedRef[] {
  const derivedBundle = derivedBundleOf(refs);
  if (derivedBundle) return refs.map((ref) => ({ ...ref, derivedBundle }));
  let bundle: (RefsStart & { end: number; ulids: Ulid[] }) | undefined;
  return refs.map((ref) => {
    if (!ref.isExpress) return ref;
    const { base, end, timeBelowMs } = ref;
    if (bundle?.end !== base) bundle = { base, end, timeBelowMs, ulids: [] };
    bundle.end = end;
    bundle.ulids.push(ref.ulid);
    return { ...ref, bundle };
  });
}
