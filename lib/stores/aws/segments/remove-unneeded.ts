/** The task that frees a stream's storage (PROTOCOL R5, R7). */
import { type Ulid, ulidTimeMs } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { auditSample } from '../maintenance/audit-sample.ts';
import { GRACE_MS, horizonAt } from '../streams/horizon.ts';
import { firstRefs } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { collectObjects } from './collect-objects.ts';
import { removeDropped } from './remove-dropped.ts';
import { removePacked } from './remove-packed.ts';
import { StepBudget } from './step-budget.ts';

export interface Removal {
  /** When to continue, if work remains. */
  readonly againMs?: number;
}

/** Takes one step in deleting the metadata of dropped and packed chunks, then their objects and any orphans. */
export async function removeUnneeded(context: AwsContext, stream: CachedStream): Promise<Removal> {
  const { clock } = context;
  const horizon = horizonAt(clock.nowMs() - GRACE_MS);
  const budget = new StepBudget(clock);
  if (await removeDropped(context, stream, budget)) return { againMs: clock.nowMs() };
  const { end: packedEnd, hasMore } = await removePacked(context, stream, budget);
  if (hasMore) return { againMs: clock.nowMs() };
  const chunksUpTo = await lastUnneeded(context, stream, packedEnd);
  if (await collectObjects(context, stream, { horizon, chunksUpTo, packedEnd }))
    return { againMs: clock.nowMs() };
  await auditSample(context, stream);
  return {};
}

/**
 * Bounds the listing, which costs a request per 1,000 objects. Unneeded chunks are older than the
 * first remaining ones, within a margin for clock skew and slow commits.
 */
async function lastUnneeded(
  { table, clock }: AwsContext,
  { tail: { streamId, first, refs } }: CachedStream,
  packedEnd: number,
): Promise<Ulid> {
  const agedMs = clock.nowMs() - GRACE_MS;
  const indexed = await firstRefs(table, streamId, Math.max(first, packedEnd));
  const left = indexed.length > 0 ? indexed : refs;
  if (left.length === 0) return horizonAt(agedMs);
  const mintedMs = Math.max(...left.map(({ ulid }) => ulidTimeMs(ulid)));
  return horizonAt(Math.min(agedMs, mintedMs + GRACE_MS));
}
