/**
 * A copy keeps its progress in the destination's publisher records, which are committed with the messages (SPEC CP2).
 * A publishing id is the source offset of a message that was copied or not selected.
 * The epoch is the first offset of a request, below which every partition is complete.
 */
import { createHash } from 'node:crypto';
import type { ReadOptions } from '../../client/read/read.ts';
import type { PublisherInfo } from '../../client/resources/stream.ts';

export type Selection = Pick<
  ReadOptions,
  'from' | 'newest' | 'until' | 'limit' | 'key' | 'filter' | 'match' | 'matchUnfiltered'
>;

/** The history that a copy's offsets refer to. */
export interface Origin {
  readonly streamId: string;
  /** The time of the source's last restore when the messages were read, or 0. */
  readonly restoredAt: number;
  /** Where a limit counts from. Only a copy with a limit has it. */
  readonly start?: number;
}

/** By partition. A stream counts as one. */
export type Records = readonly (PublisherInfo | undefined)[];

/** Stored in destinations, so it must never change. It omits the address, because one service can have several. */
export function copyIdOf(source: string, selection: Selection, name = ''): string {
  const {
    from = 'first',
    newest,
    until,
    limit,
    key,
    filter = [],
    match = 'all',
    matchUnfiltered = false,
  } = selection;
  const conditions = [filter]
    .flat()
    .map((one) => JSON.stringify(one, sortedMembers))
    .sort();
  const parts = [
    source,
    name,
    from,
    newest,
    until,
    limit,
    key,
    conditions,
    match.toLowerCase(),
    matchUnfiltered,
  ];
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 16);
}

/** The order of flags does not change a selection. */
function sortedMembers(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value))
    return value.every((one) => typeof one === 'string') ? value.toSorted() : value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

export function publisherPrefix(copyId: string): string {
  return `copy.${copyId}.`;
}

export function publisherOf(copyId: string, { streamId, restoredAt, start }: Origin): string {
  return `${publisherPrefix(copyId)}${streamId}.${restoredAt}${start === undefined ? '' : `.${start}`}`;
}

export function originOf(publisher: string): Origin {
  const [, , streamId = '', restoredAt, start] = publisher.split('.');
  return { streamId, restoredAt: Number(restoredAt), ...(start && { start: Number(start) }) };
}

/** Whether a copy of this incarnation of a stream has that publisher. */
export function isCopyOf(publisher: string, streamId: string): boolean {
  return /^copy\.[0-9a-f]{16}\./.test(publisher) && originOf(publisher).streamId === streamId;
}

/** A copy that has continued across a restore of its source has a record for each name. Ids increase across them. */
export function latestRecord(records: Records): PublisherInfo | undefined {
  return records.reduce(
    (latest, record) =>
      (record?.publishing_id ?? -1) > (latest?.publishing_id ?? -1) ? record : latest,
    undefined,
  );
}

/** The two offsets differ only while the partitions of a super stream do. */
export interface Reached {
  readonly complete: number;
  readonly stored: number;
}

export function reachedBy(records: Records): Reached {
  return { complete: completeBelow(records), stored: storedBelow(records) };
}

/** Every selected message below this offset is stored. */
function completeBelow(records: Records): number {
  const ends = records.map((record) => {
    if (record === undefined) return 0;
    const { publishing_id: id, epoch = 0 } = record;
    return records.length === 1 || id === epoch ? id + 1 : epoch;
  });
  return Math.max(...ends);
}

/** No message from this offset on is stored. */
export function storedBelow(records: Records): number {
  return Math.max(...records.map((record) => (record?.publishing_id ?? -1) + 1));
}
