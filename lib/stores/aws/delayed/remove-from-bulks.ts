/**
 * Removes released or cancelled messages from bulks (PROTOCOL R12b). The transaction is conditional on each state as it
 * was read, so concurrent removals from one bulk conflict and are repeated.
 */
import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import { countOf, NO_OFFSETS, type OffsetRuns, without } from '../../../core/groups/offset-runs.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { jittered } from '../shared/jitter.ts';
import { deleteInParts } from '../shared/objects.ts';
import type { UpdateRequest } from '../shared/table.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import type { BulkIndex } from './bulk-index.ts';
import { advanceSteps, type Bulk, bulkObjectName, loadBulks } from './bulk-item.ts';

/** Each conflict means that another process removed a message of the bulk. */
const ATTEMPTS_MAX = 50;
const PAUSE_MS_MAX = 1_000;
/** Conflicts are billed, so cancellations that a bulk cannot keep up with must not accumulate. */
const CANCELLING_MS_MAX = 10_000;
/** Deleted indexes count towards the 4 MB of a transaction. */
const DELETED_BYTES_MAX = 3 * 1024 * 1024;

export interface Removal {
  /** The positions to remove. */
  select(index: BulkIndex): OffsetRuns;
  /** The update that tracks the transaction (PROTOCOL R20), given the first id that it removes from its first bulk. */
  anchor(firstId: DelayedId): UpdateRequest;
  /** Takes over the wait for the deletion of objects. */
  readonly defer?: ((cleanup: Promise<void>) => void) | undefined;
}

/** The positions that were removed from the first bulk, or `refused` if the anchor's condition failed. */
type RemovalOutcome = OffsetRuns | 'refused';

/** Takes one of the {@link bulkBatches}. A release does not pause, and so gets ahead of cancellations. */
export async function removeReleased(
  context: AwsContext,
  keys: readonly string[],
  removal: Removal,
): Promise<void> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    if ((await tryRemoval(context, keys, removal)) !== 'again') return;
    if (keys.length === 1) continue;
    // A cancellation in any bulk fails the whole transaction.
    const middle = Math.ceil(keys.length / 2);
    await removeReleased(context, keys.slice(0, middle), removal);
    return await removeReleased(context, keys.slice(middle), removal);
  }
  throw tooManyChanges();
}

export async function removeCancelled(
  context: AwsContext,
  key: string,
  removal: Removal,
): Promise<RemovalOutcome> {
  const { clock, random } = context;
  const endMs = clock.elapsedMs() + CANCELLING_MS_MAX;
  for (let attempts = 1; attempts <= ATTEMPTS_MAX && clock.elapsedMs() < endMs; attempts++) {
    const startMs = clock.elapsedMs();
    const outcome = await tryRemoval(context, [key], removal);
    if (outcome !== 'again') return outcome;
    // Writers collide for the duration of an attempt, so that is the unit of the pause.
    const pauseMs = Math.min((clock.elapsedMs() - startMs) * 2 ** attempts, PAUSE_MS_MAX);
    if (pauseMs > 0) await clock.wait(jittered(pauseMs, random), new AbortController().signal);
  }
  throw tooManyChanges();
}

export function tooManyChanges(): Error {
  return unavailableError(
    'too many concurrent changes to these delayed messages; retry the request',
  );
}

/** Returns `again` if a bulk has changed, or if one transaction cannot hold all of them. */
async function tryRemoval(
  context: AwsContext,
  keys: readonly string[],
  { select, anchor, defer }: Removal,
): Promise<RemovalOutcome | 'again'> {
  const changes = (await loadBulks(context, keys))
    .map((bulk) => ({ bulk, left: without(bulk.pending, select(bulk.index)) }))
    .filter(({ bulk, left }) => countOf(left) < countOf(bulk.pending));
  const [first] = changes;
  if (first === undefined) return NO_OFFSETS;
  const removed = without(first.bulk.pending, first.left);
  const emptied = changes.filter(({ left }) => left.length === 0).map(({ bulk }) => bulk);
  const deletedBytes = emptied.reduce((sum, { index }) => sum + index.storedBytes, 0);
  if (deletedBytes > DELETED_BYTES_MAX) return 'again';

  const steps = changes.flatMap(({ bulk, left }) => advanceSteps(bulk, left));
  const result = await transactTracked(context, anchor(first.bulk.index.firstIdOf(removed)), steps);
  if (result.kind === 'conflict') return result.steps[0]?.conditionFailed ? 'refused' : 'again';
  const cleanup = discard(context, emptied);
  if (defer) defer(cleanup);
  else await cleanup;
  return removed;
}

/** After a failure an object is still deleted with its target. */
async function discard(
  { objects, telemetry, bulkIndexes }: AwsContext,
  bulks: readonly Bulk[],
): Promise<void> {
  if (bulks.length === 0) return;
  for (const { key } of bulks) bulkIndexes.delete(key);
  await deleteInParts(objects, bulks.map(bulkObjectName)).catch((error: unknown) =>
    telemetry.error('removing_held_failed', { error }),
  );
}
