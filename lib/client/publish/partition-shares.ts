/** Divides the response to a super stream's batch into the shares of its partitions (SPEC SS15, LR60-LR62). */

import { asFields } from '../../wire/fields.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { badAnswer, type ClientError, type ErrorMembers } from '../shared/client-error.ts';
import { type BatchEntry, type PublishAnswer, publishAnswerOf } from './publish-batch.ts';

/** Messages of a batch that one stream took. */
export interface Share {
  /** Their indexes in the batch. Undefined for all of it. */
  readonly indexes?: readonly number[];
  /** Its indexes count within the share. */
  readonly answer: PublishAnswer;
  /** From 0.12.0: some of the messages, which it does not identify, had publishing ids that were already used. */
  readonly hasUsedIds?: boolean;
}

/** The outcome of a batch that only some partitions took. */
export interface PartialFailure {
  readonly shares: readonly Share[];
  /** The indexes of the messages whose partition failed, but may have stored them. */
  readonly uncertain: readonly number[];
}

export function sharesOf(response: ErrorMembers, count: number): readonly Share[] {
  const partitions = listOf(response['partitions']);
  if (!partitions.every(hasIndexes)) return [unplacedShare(response, count)];
  const shares = partitions.map((partition) => shareOf(partition, response));
  if (shares.flatMap(({ indexes }) => indexes).length === count) return shares;
  throw badAnswer(`the publish result does not account for all ${count} messages`);
}

/** Undefined unless a partition took its messages. */
export function partialFailureOf({ details }: ClientError): PartialFailure | undefined {
  const partitions = listOf(details['partitions']).filter(hasIndexes);
  const taken = partitions.filter(({ code }) => code === undefined);
  if (taken.length === 0) return undefined;
  const uncertain = partitions.filter(({ side_effects }) => side_effects === 'possible');
  return {
    shares: taken.map((partition) => shareOf(partition, details)),
    uncertain: uncertain.flatMap(({ indexes }) => indexes),
  };
}

/** A refusal names only the first message without a partition. Finding the others saves a request for each. */
export function unroutable(
  { code, details }: ClientError,
  entries: readonly BatchEntry[],
): readonly number[] {
  if (code !== 'key_required' && code !== 'no_route') return [];
  const decoder = new TextDecoder();
  return entries.flatMap(({ record }, index) => {
    const { key, routingKey } = decodeRecord(new VarintReader(record));
    const isRefused =
      code === 'key_required'
        ? key === undefined
        : decoder.decode(routingKey) === details['routing_key'];
    return isRefused ? index : [];
  });
}

type PartitionOutcome = ErrorMembers & { readonly indexes: readonly number[] };

function listOf(value: unknown): readonly ErrorMembers[] {
  return Array.isArray(value) ? value.map(asFields) : [];
}

function hasIndexes(partition: ErrorMembers): partition is PartitionOutcome {
  return Array.isArray(partition['indexes']);
}

function shareOf(partition: PartitionOutcome, response: ErrorMembers): Share {
  const { indexes } = partition;
  const places = new Map(indexes.map((inBatch, inShare) => [inBatch, inShare]));
  const own = (receipts: unknown) =>
    listOf(receipts).map((receipt) => ({
      ...receipt,
      index: places.get(Number(receipt['index'])),
    }));
  const receipts = { held: own(response['held']), already_held: own(response['already_held']) };
  return { indexes, answer: publishAnswerOf({ ...partition, ...receipts }, indexes.length) };
}

/**
 * 0.12.0 does not say which messages a partition got, so they have no offsets, and duplicates beside stored messages
 * cannot be told from those.
 */
function unplacedShare(response: ErrorMembers, count: number): Share {
  const answer = publishAnswerOf({ ...response, start: null, end: null, stream_id: '' }, count);
  const byValue = listOf(response['partitions']).flatMap(({ deduplicated }) => deduplicated ?? []);
  const hasUsedIds = answer.duplicates > byValue.length;
  const all = answer.duplicates === count ? Array.from({ length: count }, (_, at) => at) : [];
  return { answer: { ...answer, duplicates: all.length, deduplicated: all }, hasUsedIds };
}
