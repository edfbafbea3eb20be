/** Decides when a folder's database is rewritten to erase deleted streams, because writes wait meanwhile (SPEC FD50, FD51). */
import type { Clock } from '../../../ports/clock.ts';
import type { Telemetry } from '../../../ports/telemetry.ts';
import type { StoreWriter } from '../writer/store-writer.ts';
import { EARLIER_STREAMS, type ErasureTable } from './erasure-table.ts';

/** Takes about a second of CPU time. A larger database is rewritten only in a pause of its traffic. */
const BRIEF_BYTES_MAX = 128 * 1024 * 1024;
/** For each {@link BRIEF_BYTES_MAX}, because only a long pause is likely to outlast a long rewrite. */
const QUIET_MS = 10_000;
/** However many streams are deleted, rewrites take at most one part of the time in this many. */
const PAUSE_FACTOR = 50;
const RETRY_MS = 60_000;

export interface EraserDependencies {
  readonly table: Pick<ErasureTable, 'due' | 'usedBytes' | 'hasRoom' | 'progress'>;
  readonly writer: StoreWriter;
  readonly clock: Pick<Clock, 'elapsedMs'>;
  readonly telemetry: Telemetry | undefined;
  hasDelayedOrphans(): boolean;
}

export class Eraser {
  readonly #dependencies: EraserDependencies;
  /** Those that the last rewrite covered, until the log has been truncated. */
  #rewritten: readonly string[] = [];
  /** Those whose free pages were released, because their rewrite has to wait. */
  #waiting: ReadonlySet<string> = new Set();
  #notBeforeMs = 0;
  #lastProgress = { count: Number.NaN, seenMs: 0 };

  constructor(dependencies: EraserDependencies) {
    this.#dependencies = dependencies;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { table, writer, clock, telemetry, hasDelayedOrphans } = this.#dependencies;
    const due = table.due();
    const isReady =
      due.length > 0 && !hasDelayedOrphans() && clock.elapsedMs() >= this.#notBeforeMs;
    if (isReady && this.#rewritten.length === 0) {
      const reason = this.#obstacle();
      await (reason ? this.#releasePages({ due, reason }, signal) : this.#rewrite(due));
    }
    const ids = this.#rewritten;
    if (ids.length === 0 || !(await writer.call('finishErasure', ids))) return;
    this.#rewritten = [];
    for (const id of ids)
      if (id !== EARLIER_STREAMS) telemetry?.info?.('stream_erased', { stream_id: id });
  }

  #obstacle(): 'disk_space' | 'traffic' | undefined {
    const { table, clock } = this.#dependencies;
    if (!table.hasRoom()) return 'disk_space';
    const size = table.usedBytes() / BRIEF_BYTES_MAX;
    if (size <= 1) return undefined;
    const count = table.progress();
    if (count !== this.#lastProgress.count)
      this.#lastProgress = { count, seenMs: clock.elapsedMs() };
    return clock.elapsedMs() - this.#lastProgress.seenMs >= size * QUIET_MS ? undefined : 'traffic';
  }

  async #rewrite(due: readonly string[]): Promise<void> {
    const { writer, clock } = this.#dependencies;
    const startMs = clock.elapsedMs();
    // Stays if the rewrite fails.
    this.#notBeforeMs = startMs + RETRY_MS;
    await writer.call('rewrite');
    this.#notBeforeMs = startMs + PAUSE_FACTOR * (clock.elapsedMs() - startMs);
    this.#rewritten = due;
  }

  /** Removes all but a few fragments, in steps that do not hold up other writes. */
  async #releasePages(
    { due, reason }: { readonly due: readonly string[]; readonly reason: string },
    signal: AbortSignal,
  ): Promise<void> {
    const { writer, telemetry } = this.#dependencies;
    const added = due.filter((id) => !this.#waiting.has(id));
    if (added.length === 0) return;
    while (await writer.call('releaseAllPages')) if (signal.aborted) return;
    if (!(await writer.call('truncateLog'))) return;
    this.#waiting = new Set(due);
    for (const id of added)
      telemetry?.info?.('erasure_waits', {
        ...(id !== EARLIER_STREAMS && { stream_id: id }),
        reason,
      });
  }
}
