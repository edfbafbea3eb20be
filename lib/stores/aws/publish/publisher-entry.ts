/**
 * A publisher's entry in the tail or side item: [offset, highest id, epoch, metadata of its latest
 * request]. See stores/format/publisher-meta.ts.
 */
import { offset, type PublisherName } from '../../../core/log/ids.ts';
import type { PublisherRecord } from '../../../core/log/publisher.ts';
import { decodePublisherMeta, encodePublisherMeta } from '../../format/publisher-meta.ts';
import {
  asBytes,
  asList,
  asNumber,
  bytesValue,
  listValue,
  numberValue,
} from '../shared/attribute.ts';
import type { Attribute } from '../shared/table.ts';
import { publisherHash, TIMER_SHARDS } from '../shared/table-key.ts';

export interface PublisherEntry {
  readonly record: PublisherRecord;
  /** The stream's `next` before the publisher's latest commit. */
  readonly offset: number;
  /** The raw attribute, for eviction conditions. */
  readonly stored: Attribute;
}

export function decodePublisherEntry(stored: Attribute): PublisherEntry {
  const label = () => 'the entry of a publisher';
  const [before, highest, kept, encoded] = asList(stored, label);
  const [base, highestId] = [asNumber(before, label), asNumber(highest, label)];
  const { count, duplicates, delta, gaps } = decodePublisherMeta(asBytes(encoded, label), label());
  const start = base + delta;
  const epoch = epochOf(kept);
  return {
    stored,
    offset: base,
    record: {
      highestId,
      ...(epoch !== undefined && { epoch }),
      latest: {
        firstId: highestId - count + 1 - gaps,
        count,
        start: offset(start),
        end: offset(start + count - duplicates),
      },
    },
  };
}

/** Encodes [id, epoch, meta]. The update prepends the offset, which is unknown until then. */
export function encodePublisherClaim(
  { highestId, epoch, latest }: PublisherRecord,
  { base }: { readonly base: number },
): readonly Attribute[] {
  const { firstId, count, start, end } = latest;
  const meta = encodePublisherMeta({
    count,
    duplicates: count - (end - start),
    delta: start - base,
    // Negative for a release, whose messages share one id. Only its highest id matters.
    gaps: Math.max(0, highestId - firstId - count + 1),
  });
  return [numberValue(highestId), epochValue(epoch), bytesValue(meta)];
}

/** Stores epoch + 1, so that zero means none. 2^53 is still exact. */
export function epochValue(epoch: number | undefined): Attribute {
  return { N: String(epoch === undefined ? 0 : epoch + 1) };
}

function epochOf(kept: Attribute | undefined): number | undefined {
  const value = kept !== undefined && 'N' in kept ? Number(kept.N) : 0;
  return value === 0 ? undefined : value - 1;
}

export function encodePublisherEntry(
  record: PublisherRecord,
  place: { readonly base: number },
): Attribute {
  return listValue(numberValue(place.base), ...encodePublisherClaim(record, place));
}

/**
 * The internal publishers of delayed messages, one per shard. Their ids are plan numbers, so a retried plan is stored
 * once in each stream (PROTOCOL R12). Clients cannot use these names.
 */
export function releasePublisher(shard: number): PublisherName {
  return `varve.timer/${shard}` as PublisherName;
}

const RELEASE_KEYS: ReadonlySet<string> = new Set(
  Array.from({ length: TIMER_SHARDS }, (_, shard) => publisherHash(releasePublisher(shard))),
);

/** `key` is a publisher hash. */
export function isReleasePublisher(key: string): boolean {
  return RELEASE_KEYS.has(key);
}
