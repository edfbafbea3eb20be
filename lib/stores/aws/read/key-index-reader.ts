/** Looks up a key in key indexes and fetches its blocks. Both are immutable, and are cached in their stored form. */

import type { StreamId } from '../../../core/log/ids.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { keyIndexName } from '../../format/object-key.ts';
import {
  type BlockPlace,
  bucketOf,
  decodeKeyIndexHead,
  type IndexedPiece,
  type KeyIndexHead,
  placesIn,
} from '../../format/segments/key-index.ts';
import type { ObjectRange } from '../segments/block-runs.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { SharedReads } from '../segments/segment-reader.ts';
import type { Objects } from '../shared/objects.ts';
import { unlessDamaged } from '../shared/unless-damaged.ts';

/** The heads of about 50 indexes. */
const HEAD_BYTES_MAX = 8 * 1024 * 1024;
/** A decoded piece ref takes this much more memory than a stored one. */
const HEAD_GROWTH = 8;
/** More than a round requests, so that the next round finds the blocks for which a page had no room. */
const RANGE_BYTES_MAX = 16 * 1024 * 1024;
/** Estimated memory overhead. */
const ENTRY_BYTES = 512;

export interface KeyPlaces {
  readonly pieces: readonly IndexedPiece[];
  /** The blocks that may have the key. */
  readonly places: readonly BlockPlace[];
}

export class KeyIndexReader {
  readonly #objects: Objects;
  readonly #heads: SharedReads<KeyIndexHead>;
  readonly #ranges: SharedReads<Uint8Array>;

  constructor(objects: Objects, memoryShare = 1) {
    this.#objects = objects;
    this.#heads = new SharedReads(HEAD_BYTES_MAX * memoryShare);
    this.#ranges = new SharedReads(RANGE_BYTES_MAX * memoryShare);
  }

  /** Returns undefined if the index is missing or damaged. */
  async find(streamId: StreamId, index: PlacedPiece, hash: number): Promise<KeyPlaces | undefined> {
    const name = keyIndexName(streamId, index.ulid);
    const head = await this.#head(name, index);
    if (head === undefined) return undefined;
    const bucket = bucketOf(head, hash);
    if (bucket.start === bucket.end) return { pieces: head.pieces, places: [] };
    const bytes = await this.range({ name, ...bucket });
    const places = bytes && unlessDamaged(() => placesIn(bytes, bucket, hash));
    return places && { pieces: head.pieces, places };
  }

  /** Returns undefined if the object is missing or too short. */
  range({ name, start, end }: ObjectRange): Promise<Uint8Array | undefined> {
    return this.#ranges.read(`${name} ${start} ${end}`, end - start + ENTRY_BYTES, () =>
      this.#objects.getRange(name, { start, end }).catch(ignoreCorrupt),
    );
  }

  #head(name: string, index: PlacedPiece): Promise<KeyIndexHead | undefined> {
    const { base, indexStart: start, bytes: end } = index;
    const load = async () => {
      const bytes = await this.#objects.getRange(name, { start, end }).catch(ignoreCorrupt);
      return bytes && unlessDamaged(() => decodeKeyIndexHead(bytes, index));
    };
    return this.#heads.read(`${name} ${base} ${index.end}`, HEAD_GROWTH * (end - start), load);
  }
}
