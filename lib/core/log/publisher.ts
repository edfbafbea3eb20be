/** Deduplication by publishing id. Each request is compared only with its own publisher's record (SPEC D1-D11). */
import { assert } from '../assert.ts';
import { type Offset, offset, type PublisherName } from './ids.ts';

/** A stream's record of one publisher. It also advances for duplicates by value (SPEC D10, P11). */
export interface PublisherRecord {
  readonly highestId: number;
  readonly epoch?: number;
  /** The latest new request, kept so that a retry gets the same response (SPEC D5). */
  readonly latest: {
    readonly firstId: number;
    readonly count: number;
    readonly start: Offset;
    readonly end: Offset;
  };
}

/** The publisher fields of a request, with one strictly increasing id per message (SPEC D2). */
export interface PublisherClaim {
  readonly name: PublisherName;
  readonly ids: readonly number[];
  readonly epoch?: number;
  /** No message is a duplicate by value (SPEC CP5). */
  readonly keepsDuplicates?: true;
  /** The only message is a placeholder, which raises the highest id and is not stored (SPEC CP6). */
  readonly isSkip?: true;
}

export type PublisherVerdict =
  /** The first `duplicates` messages (0 … ids.length - 1) are duplicates; the rest are new. */
  | { readonly kind: 'new'; readonly duplicates: number }
  /** All are duplicates. `range` gives their offsets when this retries the latest request. */
  | {
      readonly kind: 'duplicate';
      readonly range?: { readonly start: Offset; readonly end: Offset };
    }
  | { readonly kind: 'fenced'; readonly epoch: number };

export function evaluatePublisher(
  record: PublisherRecord | undefined,
  claim: PublisherClaim,
): PublisherVerdict {
  if (record === undefined) return { kind: 'new', duplicates: 0 };
  if (record.epoch !== undefined && (claim.epoch === undefined || claim.epoch < record.epoch)) {
    return { kind: 'fenced', epoch: record.epoch };
  }
  const firstNew = claim.ids.findIndex((id) => id > record.highestId);
  if (firstNew >= 0) return { kind: 'new', duplicates: firstNew };

  const { start, end } = record.latest;
  // A request that stored nothing has no range to report.
  const hasRange = repeatsLatest(record, claim) && start < end;
  return hasRange ? { kind: 'duplicate', range: { start, end } } : { kind: 'duplicate' };
}

function repeatsLatest({ highestId, latest }: PublisherRecord, { ids }: PublisherClaim): boolean {
  return ids[0] === latest.firstId && ids.length === latest.count && ids.at(-1) === highestId;
}

/**
 * The number of messages that are skipped for their ids without being known from the latest request. They may never
 * have been stored (SPEC D14).
 */
export function countOutOfOrder(record: PublisherRecord, claim: PublisherClaim): number {
  const { highestId, latest } = record;
  if ((claim.ids[0] ?? 0) > highestId || repeatsLatest(record, claim)) return 0;
  // If a request's ids have gaps, the record keeps only the first and the last id.
  const hasGaps = highestId - latest.firstId >= latest.count;
  const isUnknown = (id: number) => id < latest.firstId || (hasGaps && id > latest.firstId);
  return claim.ids.filter((id) => id < highestId && isUnknown(id)).length;
}

/** The record after storing the new messages at [start, end), which is empty if none was appended. */
export function applyStored(
  record: PublisherRecord | undefined,
  claim: PublisherClaim,
  stored: { readonly start: number; readonly end: number },
): PublisherRecord {
  const firstId = claim.ids[0];
  const highestId = claim.ids.at(-1);
  assert(
    firstId !== undefined && highestId !== undefined,
    'a named publish must have publishing ids',
  );
  assert(
    record === undefined || highestId > record.highestId,
    'the highest publishing id must increase',
  );

  const epoch = claim.epoch ?? record?.epoch;
  return {
    highestId,
    ...(epoch !== undefined && { epoch }),
    latest: {
      firstId,
      count: claim.ids.length,
      start: offset(stored.start),
      end: offset(stored.end),
    },
  };
}

/** The least recently active publishers over the limit. An evicted publisher is treated as new (SPEC D9). */
export function planEviction(
  records: ReadonlyMap<PublisherName, PublisherRecord>,
  countMax: number,
): readonly PublisherName[] {
  const excess = records.size - countMax;
  if (excess <= 0) return [];
  return [...records]
    .sort(([, a], [, b]) => a.latest.end - b.latest.end)
    .slice(0, excess)
    .map(([name]) => name);
}
