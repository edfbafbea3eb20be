/** Cancels one bounded part of a selection (SPEC L23), with one transaction for each single message and each bulk. */
import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import { countOf, offsetsOf, without } from '../../../core/groups/offset-runs.ts';
import { withPossibleEffects } from '../../../ports/store-error.ts';
import type { CancelledPart, DelayedScan } from '../../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import { cancelInBulk, cancelSingle, mayUseCutoff } from './cancel-delayed.ts';
import { type BulkMatch, readPart } from './scan-delayed.ts';
import type { StoredTimer } from './timer-item.ts';

/** For each shard. */
const SINGLES_MAX = 32;
/** As many as the cutoff has copies. */
const CONCURRENCY = 8;
/** A cancellation on the shard's item fails any plan in preparation, so a series of them leaves pauses for releases. */
const SERIES_MS = 500;
const PAUSE_MS = 750;

type Outcome = Omit<CancelledPart, 'next'>;

interface Cancellation {
  readonly firstId: DelayedId;
  run(): Promise<Outcome>;
}

export async function cancelSelected(
  context: AwsContext,
  scan: DelayedScan,
): Promise<CancelledPart> {
  const query = { ...scan, singlesMax: SINGLES_MAX, needsIndexes: true };
  const { singles, bulks, next } = await readPart(context.table, query);
  const cleanups: Promise<void>[] = [];
  const byCutoff: Cancellation[] = [];
  const byShard: Cancellation[] = [];
  for (const one of [
    ...singles.map((timer) => ofSingle(context, timer)),
    ...bulks.flatMap((match) => ofBulk(context, match, (cleanup) => cleanups.push(cleanup))),
  ])
    (mayUseCutoff(context, one.firstId) ? byCutoff : byShard).push(one);
  try {
    const slots = new Slots(CONCURRENCY);
    const outcomes = await allEnded(byCutoff.map(({ run }) => slots.run(run)));
    outcomes.push(...(await inSeries(context, byShard)));
    return {
      cancelled: outcomes.reduce((sum, { cancelled }) => sum + cancelled, 0),
      missed: outcomes.flatMap(({ missed }) => missed),
      next,
    };
  } catch (error) {
    throw withPossibleEffects(error);
  } finally {
    await Promise.all(cleanups);
  }
}

async function inSeries(
  { clock }: AwsContext,
  cancellations: readonly Cancellation[],
): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [];
  let startMs = clock.elapsedMs();
  for (const { run } of cancellations) {
    outcomes.push(await run());
    if (clock.elapsedMs() - startMs < SERIES_MS) continue;
    await clock.wait(PAUSE_MS, new AbortController().signal);
    startMs = clock.elapsedMs();
  }
  return outcomes;
}

function ofSingle(context: AwsContext, timer: StoredTimer): Cancellation {
  const { id } = timer.message;
  const run = async (): Promise<Outcome> =>
    (await cancelSingle(context, timer))
      ? { cancelled: 1, missed: [] }
      : { cancelled: 0, missed: [id] };
  return { firstId: id, run };
}

function ofBulk(
  context: AwsContext,
  match: BulkMatch,
  defer: (cleanup: Promise<void>) => void,
): readonly Cancellation[] {
  if (match.kind !== 'indexed') return [];
  const { bulk, positions } = match;
  const run = async (): Promise<Outcome> => {
    context.bulkIndexes.set(bulk.key, bulk.index);
    const removed = await cancelInBulk(context, bulk, { positions, defer });
    const missed = Array.from(offsetsOf(without(positions, removed)), (at) => bulk.index.idAt(at));
    return { cancelled: countOf(removed), missed };
  };
  return [{ firstId: bulk.index.firstIdOf(positions), run }];
}
