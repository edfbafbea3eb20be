/** Deals the sequences of a run that cannot finish alone to assistants (SPEC AS1). */
import type { Assistants } from '../../ports/assistants.ts';
import type { Clock } from '../../ports/clock.ts';
import type { WorkReport } from '../../ports/maintenance.ts';
import type { DueRun, Sequence } from './due-run.ts';

/** A stage whose runs are shorter never invokes an assistant. */
const REVIEW_EVERY_MS = 5_000;

export async function runShared(
  run: DueRun,
  assistants: Assistants,
  clock: Clock,
): Promise<WorkReport> {
  const review = (isFirst: boolean): void => {
    const { unfinished, finished } = run.progress();
    // Only once, because a steady supply of quick tasks would hide the slow ones.
    const maySoonEnd = isFirst && finished >= unfinished.length;
    if (!maySoonEnd) deal(run, unfinished, assistants);
    cancel = clock.alarm(REVIEW_EVERY_MS, () => review(false));
  };
  let cancel = clock.alarm(REVIEW_EVERY_MS, () => review(true));
  try {
    return await run.run();
  } finally {
    cancel();
  }
}

/** Deals each lane in turn, which spreads the costly kinds of work. The run keeps the first share. */
function deal(run: DueRun, unfinished: readonly Sequence[], assistants: Assistants): void {
  const movable = unfinished.filter((sequence) => !hasLongRead(sequence));
  const byLane = [...Map.groupBy(movable, ({ lane }) => lane).values()].flat();
  const count = assistants.free() + 1;
  const shares = Map.groupBy(byLane, (_, index) => index % count);
  for (const share of shares.values().drop(1))
    run.handOver(share, (sequences) => assistants.run({ job: 'maintenance', sequences }));
}

/** Such a read cannot resume, and may need the whole run (long-read.ts). */
function hasLongRead({ tasks }: Sequence): boolean {
  return tasks.values().some(({ kind }) => kind === 'expiry' || kind === 'consumers');
}
