/**
 * The result of the last small commit on this thread. Readers at the tail ask for exactly that, and loading it back
 * from SQLite would add a third of a millisecond to their latency.
 */
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import { offset, type StreamName } from '../../../core/log/ids.ts';
import type { StreamState } from '../../../core/log/stream-state.ts';
import { ChunkPage } from '../../../ports/chunk-page.ts';
import type { ChunkRange, StoredChunk } from '../../../ports/log-store.ts';
import type { PlacedChunk } from '../streams/run-table.ts';

const BYTES_MAX = 64 * 1024;

/** The state and chunks of one stream after a durable commit. */
export interface StreamCommit {
  readonly stream: StreamName;
  readonly state: StreamState;
  readonly chunks: readonly PlacedChunk[];
}

type Outcomes = readonly CommitOutcome[];

export class LatestCommit {
  #commit: StreamCommit | undefined;
  #outcomes: Outcomes | undefined;

  readonly set = (commit: StreamCommit, outcomes: Outcomes): void => {
    const bytes = commit.chunks.reduce((sum, { content }) => sum + content.records.length, 0);
    this.#commit = bytes <= BYTES_MAX ? commit : undefined;
    this.#outcomes = outcomes;
  };

  /** Call before any write is acknowledged. Keeps only the commit that returned these outcomes. */
  invalidate(outcomes?: Outcomes): void {
    if (outcomes !== this.#outcomes) this.#commit = undefined;
  }

  tail(stream: StreamName): StreamState | undefined {
    return this.#commit?.stream === stream ? this.#commit.state : undefined;
  }

  /** Undefined unless the commit covers the whole read. */
  read(range: ChunkRange): readonly StoredChunk[] | undefined {
    if (this.#commit?.state.streamId !== range.streamId) return undefined;
    const { state, chunks } = this.#commit;
    if (range.from < Math.max(state.first, chunks[0]?.base ?? state.next)) return undefined;
    const page = new ChunkPage(range, { skipsMax: 1 });
    for (const { base, timeMs, content } of chunks) {
      const { count, records, bytes, jsonChecked } = content;
      page.add({ count, records, bytes, jsonChecked, base: offset(base), timeMs });
    }
    return page.isFull() ? page.chunks : undefined;
  }
}
