/** Caches a kind of list of derived objects, by stream. A stale list is safe (PROTOCOL R38, R40). */
import type { StreamId } from '../../../core/log/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { recentEntries } from '../shared/recent-entries.ts';

const STREAMS_MAX = 200;
const CACHED_MS = 5_000;

type Listed = readonly PlacedPiece[];

export class ListedCache {
  readonly #clock: Pick<Clock, 'elapsedMs'>;
  readonly #load: (streamId: StreamId) => Promise<Listed>;
  readonly #lists = recentEntries<StreamId, { listed: Listed; atMs: number }>(STREAMS_MAX);

  constructor(clock: Pick<Clock, 'elapsedMs'>, load: (streamId: StreamId) => Promise<Listed>) {
    this.#clock = clock;
    this.#load = load;
  }

  /** The objects that end above the offset. */
  async from(streamId: StreamId, offset: number): Promise<Listed> {
    let cached = this.#lists.get(streamId);
    if (cached === undefined || this.#clock.elapsedMs() - cached.atMs >= CACHED_MS) {
      cached = { listed: await this.#load(streamId), atMs: this.#clock.elapsedMs() };
      this.#lists.set(streamId, cached);
    }
    return cached.listed.filter(({ end }) => end > offset);
  }

  evict(streamId: StreamId): void {
    this.#lists.delete(streamId);
  }
}
