/** Deals the sequences of a run that cannot finish alone to assistants (SPEC AS1). */
import type { Assistants, AssistReport, TaskShare } from '../../../ports/assistants.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { WorkReport } from '../../../ports/maintenance.ts';
import type { DueRun, Sequence } from './due-run.ts';

/** A stage whose runs are shorter never invokes an assistant. */
const REVIEW_EVERY_MS = 5_000;
/** All tombstones are in one partition, which creations and deletions also write. More sweepers would use it up. */
const SWEEPING_ASSISTANTS_MAX = 3;

export async function runShared(
  run: DueRun,
  assistants: Assistants,
  clock: Clock,
): Promise<WorkReport> {
  const dealer = new Dealer(run, assistants);
  const review = (isFirst: boolean): void => {
    const { unfinished, finished } = run.progress();
    // Only once, because a steady supply of quick tasks would hide the slow ones.
    const maySoonEnd = isFirst && finished >= unfinished.length;
    if (!maySoonEnd) dealer.deal(unfinished);
    cancel = clock.alarm(REVIEW_EVERY_MS, () => review(false));
  };
  let cancel = clock.alarm(REVIEW_EVERY_MS, () => review(true));
  try {
    return await run.run();
  } finally {
    cancel();
  }
}

class Dealer {
  readonly #run: DueRun;
  readonly #assistants: Assistants;
  /** The assistants that are at work on tombstones. */
  #sweeping = 0;

  constructor(run: DueRun, assistants: Assistants) {
    this.#run = run;
    this.#assistants = assistants;
  }

  /** Deals each lane in turn, which spreads the costly kinds of work. The run keeps the first share. */
  deal(unfinished: readonly Sequence[]): void {
    const movable = unfinished.filter((sequence) => !hasLongRead(sequence));
    const byLane = [...Map.groupBy(movable, ({ lane }) => lane).values()].flat();
    const count = this.#assistants.free() + 1;
    const sweepers = Math.min(count, SWEEPING_ASSISTANTS_MAX - this.#sweeping + 1);
    const shares = Map.groupBy(
      byLane,
      (sequence, index) => index % (isSweep(sequence) ? Math.max(sweepers, 1) : count),
    );
    for (const share of shares.values().drop(1))
      this.#run.handOver(share, (sequences) => this.#send(sequences, share.some(isSweep)));
  }

  async #send(sequences: TaskShare, hasSweeps: boolean): Promise<AssistReport | undefined> {
    this.#sweeping += Number(hasSweeps);
    try {
      return await this.#assistants.run({ job: 'maintenance', sequences });
    } finally {
      this.#sweeping -= Number(hasSweeps);
    }
  }
}

function isSweep({ tasks }: Sequence): boolean {
  return tasks.values().some(({ kind }) => kind === 'tombstone');
}

/** Such a read cannot resume, and may need the whole run (long-read.ts). */
function hasLongRead({ tasks }: Sequence): boolean {
  return tasks.values().some(({ kind }) => kind === 'expiry' || kind === 'consumers');
}
