/**
 * Step 6 of a publish: determines the outcome of a commit whose response was lost (PROTOCOL R1).
 * Only this order is safe: fence the id, search the refs in the fence's response, then search the index.
 */

import { StoreError } from '../../../ports/store-error.ts';
import { isSameUlid, type Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import type { Table } from '../shared/table.ts';
import { type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import { contiguousRefs, refsBefore } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';
import { fenceUlid } from './fence-ulid.ts';

/** A commit that has applied: the stream after it, and the position that it got. */
export interface Stored {
  readonly kind: 'stored';
  readonly stream: CachedStream;
  readonly placement: PlacedRef;
}

export type Recovered =
  | Stored
  /** It has not applied. Unless it is named, it never will. */
  | { readonly kind: 'absent'; readonly stream: CachedStream };

export interface LostCommit {
  /** The snapshot from before the commit was sent. */
  readonly stream: CachedStream;
  readonly ulid: Ulid;
  /** Every part has a named publisher, whose condition blocks a late commit (SPEC D1). */
  readonly isNamed: boolean;
}

export async function recoverCommit(context: AwsContext, lost: LostCommit): Promise<Recovered> {
  const { lostResponses } = context.metrics;
  try {
    const recovered = await recover(context, lost);
    lostResponses[recovered.kind].add(1);
    return recovered;
  } catch (cause) {
    lostResponses.unknown.add(1);
    throw outcomeUnknown(cause);
  }
}

async function recover(context: AwsContext, lost: LostCommit): Promise<Recovered> {
  const { streams } = context;
  const now = await streams.load(lost.stream.name);
  const seen = found(now, lost);
  if (seen !== undefined) return seen;
  if (now?.tail.streamId !== lost.stream.tail.streamId) throw outcomeUnknown();
  if (lost.isNamed) return { kind: 'absent', stream: now };

  const item = await fenceUlid(context, now, lost.ulid);
  const fenced = await streams.adopt(lost.stream.name, item);
  const stored = found(fenced, lost) ?? (await findSpilled(context.table, fenced, lost));
  if (stored !== undefined) return stored;
  throw outcomeUnknown();
}

/** Finds the position of a commit that is known to have succeeded. */
export async function findCommit(
  { streams, table }: AwsContext,
  { stream, ulid }: Omit<LostCommit, 'isNamed'>,
): Promise<Stored> {
  const lost = { stream, ulid, isNamed: false };
  try {
    const now = await streams.load(stream.name);
    const stored = found(now, lost) ?? (await findSpilled(table, now, lost));
    if (stored?.kind === 'stored') return stored;
  } catch (cause) {
    // The read failed, but the commit is stored.
    throw outcomeUnknown(cause);
  }
  throw outcomeUnknown();
}

function found(stream: CachedStream | undefined, { ulid, stream: before }: LostCommit) {
  if (stream?.tail.streamId !== before.tail.streamId) return undefined;
  return storedAt(stream, placeRefs(stream.tail, stream.tail.refs), ulid);
}

function storedAt(
  stream: CachedStream,
  refs: readonly PlacedRef[],
  ulid: Ulid,
): Recovered | undefined {
  const ref = refs.find((other) => isSameUlid(other.ulid, ulid));
  return ref && { kind: 'stored', stream, placement: ref };
}

/** Returns undefined if the index does not cover every offset the commit could have received. */
async function findSpilled(
  table: Table,
  fenced: CachedStream | undefined,
  { stream: { tail: before }, ulid }: LostCommit,
): Promise<Recovered | undefined> {
  if (fenced?.tail.streamId !== before.streamId) return undefined;
  const { base } = fenced.tail;
  if (before.next >= base) return { kind: 'absent', stream: fenced };

  const refs = await refsFrom(table, before, base);
  const stored = storedAt(fenced, refs, ulid);
  if (stored !== undefined) return stored;
  return refs.at(-1)?.end === base ? { kind: 'absent', stream: fenced } : undefined;
}

/** Contiguous index refs, starting at the `next` from before the commit. */
async function refsFrom(
  table: Table,
  { streamId, next }: Tail,
  base: number,
): Promise<readonly PlacedRef[]> {
  const first = (await refsBefore(table, streamId, next)).filter(({ end }) => end > next);
  const from = first.at(-1)?.end ?? next;
  return [
    ...first,
    ...(await Array.fromAsync(contiguousRefs(table, streamId, { from, end: base }))),
  ];
}

export function outcomeUnknown(cause?: unknown): StoreError {
  return new StoreError(
    'the response to a commit was lost; the messages may or may not be stored',
    {
      kind: 'timeout',
      sideEffects: 'possible',
      ...(cause !== undefined && { cause }),
    },
  );
}
