/** The history of a stream of single publishes. Items and names are generated on demand, at one byte of memory each. */

import type { StreamId } from '../../../lib/core/log/ids.ts';
import { encodeSegment, pieceValue } from '../../../lib/stores/aws/segments/segment-item.ts';
import { listValue, numberValue } from '../../../lib/stores/aws/shared/attribute.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import { offsetSortKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { encodeIndexItem } from '../../../lib/stores/aws/streams/stream-index.ts';
import { chunkObjectName, segmentObjectName } from '../../../lib/stores/format/object-key.ts';
import { encodeUlid, type Ulid } from '../../../lib/stores/format/ulid.ts';

export const MESSAGE_BYTES = 100;
export const ITEM_REFS = 16;

/** The segments come in this order. */
export interface HistoryShape {
  /** A multiple of 16. */
  readonly inSegment: number;
  /** Packed segments whose index items and chunks are deleted. */
  readonly collected?: number;
  /** Packed segments that still have them. */
  readonly packed?: number;
  /** Publishes after those, a multiple of 16. */
  readonly unpacked: number;
  readonly perSecond?: number;
  /** The first segment could not be packed. */
  readonly hasStraggler?: boolean;
  /** The last index item opens a segment, so the one before it is to be sealed. */
  readonly isClosed?: boolean;
}

/** Sorted keys, by their position. */
export class KeyRange {
  readonly keyAt: (at: number) => string;
  readonly present: Uint8Array;

  constructor(length: number, keyAt: (at: number) => string) {
    this.keyAt = keyAt;
    this.present = new Uint8Array(length).fill(1);
  }

  /** The position of the first key that is not below this one. */
  seek(key: string): number {
    let low = 0;
    let high = this.present.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.keyAt(middle) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  delete(keys: readonly string[]): void {
    let at = -1;
    for (const key of keys) {
      at = this.keyAt(at + 1) === key ? at + 1 : this.seek(key);
      if (this.keyAt(at) === key) this.present[at] = 0;
    }
  }

  count(from = 0, end = this.present.length): number {
    return this.present.subarray(from, end).reduce((sum, one) => sum + one, 0);
  }
}

export class GeneratedStream {
  readonly id: StreamId;
  readonly shape: HistoryShape;
  readonly sealedEnd: number;
  readonly next: number;
  readonly index: KeyRange;
  readonly segments: KeyRange;
  readonly chunks: KeyRange;
  readonly pieces: KeyRange;
  /** By offset, the position of the chunk that it names instead of its own, which is then an orphan. */
  readonly lateCommits = new Map<number, number>();
  readonly #sealedMs: number;

  /** The first unpacked publish is from `sealedMs`. */
  constructor(id: StreamId, shape: HistoryShape, sealedMs: number) {
    const { inSegment, collected = 0, packed = 0, unpacked, hasStraggler } = shape;
    this.id = id;
    this.shape = shape;
    this.#sealedMs = sealedMs;
    this.sealedEnd = (collected + packed) * inSegment;
    this.next = this.sealedEnd + unpacked;
    this.index = new KeyRange(this.next / ITEM_REFS, (at) => offsetSortKey(at * ITEM_REFS));
    this.segments = new KeyRange(collected + packed, (at) => offsetSortKey(at * inSegment));
    this.chunks = new KeyRange(this.next, (at) =>
      chunkObjectName({ streamId: id, ulid: this.#ulid(at) }),
    );
    this.pieces = new KeyRange(collected + packed, (at) => {
      const first = at * inSegment;
      return segmentObjectName({
        streamId: id,
        first,
        end: first + inSegment,
        ulid: this.#ulid(first),
      });
    });
    const from = hasStraggler ? inSegment : 0;
    this.chunks.present.fill(0, from, collected * inSegment);
    this.index.present.fill(0, from / ITEM_REFS, (collected * inSegment) / ITEM_REFS);
    if (hasStraggler) this.pieces.present[0] = 0;
  }

  get activeFirst(): number {
    return this.shape.isClosed ? this.next - ITEM_REFS : this.sealedEnd;
  }

  timeMs(offset: number): number {
    const { perSecond = 790 } = this.shape;
    return this.#sealedMs + Math.floor(((offset - this.sealedEnd) * 1_000) / perSecond);
  }

  indexItem(at: number): Item {
    const base = at * ITEM_REFS;
    const opens =
      base <= this.sealedEnd ? base % this.shape.inSegment === 0 : base === this.activeFirst;
    const refs = Array.from({ length: ITEM_REFS }, (_, place) => ({
      ulid: this.#ulid(this.lateCommits.get(base + place) ?? base + place),
      count: 1,
      bytes: MESSAGE_BYTES,
      timeMs: this.timeMs(base + place),
      opensSegment: opens && place === 0,
    }));
    return encodeIndexItem(this.id, { base, timeBelowMs: this.timeMs(base - 1), refs });
  }

  segmentItem(at: number): Item {
    const { inSegment: count, hasStraggler } = this.shape;
    const first = at * count;
    const end = first + count;
    const bytes = count * MESSAGE_BYTES;
    const times = { firstTimeMs: this.timeMs(first), lastTimeMs: this.timeMs(end - 1) };
    const item = encodeSegment(this.id, {
      first,
      end,
      bytes,
      bytesThrough: end * MESSAGE_BYTES,
      ...times,
    });
    if (hasStraggler && at === 0) return item;
    const piece = pieceValue({ ulid: this.#ulid(first), count, bytes, indexStart: 1 });
    return { ...item, o: listValue(piece), p: numberValue(times.lastTimeMs) };
  }

  #ulid(offset: number): Ulid {
    const ulid = encodeUlid(this.timeMs(offset), '');
    new DataView(ulid.buffer).setUint32(12, offset);
    return ulid;
  }
}
