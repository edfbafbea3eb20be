/**
 * Deletes unreferenced objects (PROTOCOL R7): abandoned uploads, dropped messages and packed
 * chunks. Order matters. Advance the horizon, so that no old object can become visible; read the
 * tail, the index and the segments, the direction in which refs move; then delete.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { compareBytes, type Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { checkCoveragePage } from '../collection/check-coverage.ts';
import { type Collection, endPass, openStep } from '../collection/collection-pass.ts';
import { saveState } from '../collection/collection-state.ts';
import type { CollectionStep } from '../collection/collection-step.ts';
import { collectPage } from '../collection/list-objects.ts';
import { scanIndexPage } from '../collection/scan-index.ts';
import { advanceHorizon } from '../publish/fence-ulid.ts';
import { bytesValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { controlKey } from '../shared/table-key.ts';
import { loadAnchor } from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { StepBudget } from './step-budget.ts';

/** A run can end at any call, and then loses about this much work. */
const SAVE_EVERY_MS = 2_000;

/** Takes one step of a pass (PROTOCOL R44), and returns true if more is left. */
export async function collectObjects(
  context: AwsContext,
  stream: CachedStream,
  collection: Collection,
): Promise<boolean> {
  const { table, streams } = context;
  const { streamId } = stream.tail;
  const { horizon, packedEnd = 0 } = collection;
  await advanceHorizon(table, stream, horizon);
  await advanceFence(table, streamId, horizon);
  // A piece that passed the fence may not be visible in its segment item yet.
  const control = await loadAnchor(context, controlKey(streamId));
  const now = await streams.load(stream.name);
  if (control === undefined || now?.tail.streamId !== streamId) return false;
  if (compareBytes(now.tail.horizon, horizon) < 0) return false;
  const step = await openStep(context, { stream: now, control }, collection);
  if (step === undefined) return false;
  return await runStep(step, now, packedEnd);
}

async function runStep(
  step: CollectionStep,
  stream: CachedStream,
  packedEnd: number,
): Promise<boolean> {
  const { state, pass } = step;
  const { table, clock } = step.context;
  const budget = new StepBudget(clock);
  let isSaved = step.isResumed || pass.listings.some(({ isDeferred }) => isDeferred);
  let savedMs = clock.elapsedMs();
  while (await takePage(step)) {
    if (pass.listings.length === 0) {
      await endPass(step, stream, { isSaved, packedEnd });
      return false;
    }
    const continues = budget.allowsNextPage();
    if (continues && clock.elapsedMs() - savedMs < SAVE_EVERY_MS) continue;
    await saveState(table, stream, { state });
    if (!continues) return true;
    isSaved = true;
    savedMs = clock.elapsedMs();
  }
  // The next pass scans again, because the missing item may be back by then.
  if (isSaved) await saveState(table, stream, { state: { ...state, pass: undefined } });
  return false;
}

/** Nothing is listed until the whole index is scanned and checked. Returns false if a retained offset is not covered. */
async function takePage(step: CollectionStep): Promise<boolean> {
  const { pass } = step;
  if (pass.gaps.length > 0) return await checkCoveragePage(step);
  if (pass.scanFrom < pass.scanEnd) await scanIndexPage(step);
  else await collectPage(step);
  return true;
}

/** Blocks the registration of pieces with ids at or below the horizon. */
async function advanceFence(table: Table, streamId: StreamId, horizon: Ulid): Promise<void> {
  await table.update(
    {
      key: controlKey(streamId),
      update: 'SET #fn = :horizon',
      condition: '#fn < :horizon',
      values: { ':horizon': bytesValue(horizon) },
    },
    'monotonic',
  );
}
