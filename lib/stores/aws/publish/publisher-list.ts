/** Looks up and lists a stream's publishers. */
import type { PublisherName, StreamId } from '../../../core/log/ids.ts';
import type { PublisherRecord } from '../../../core/log/publisher.ts';
import type { PublisherEntry as Listed, ListQuery } from '../../../ports/log-store.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { compareBytes } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { textOf, textValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { publisherHash, publisherNameKey } from '../shared/table-key.ts';
import type { Tail } from '../streams/tail-item.ts';
import type { PlannedCommit } from './planned-commit.ts';
import { isReleasePublisher, type PublisherEntry } from './publisher-entry.ts';
import { loadSide, mergePublishers, NO_SIDE } from './publisher-side.ts';

const NAMES_PER_READ_MAX = 100;

export async function findPublisher(
  context: AwsContext,
  id: StreamId,
  name: PublisherName,
): Promise<PublisherRecord | undefined> {
  const stream = await context.streams.loadById(id);
  if (stream === undefined) return undefined;
  const key = publisherHash(name);
  const inTail = stream.tail.publishers.get(key);
  return (inTail ?? (await loadPublisherEntries(context, stream.tail)).get(key))?.record;
}

export async function listPublishers(
  context: AwsContext,
  id: StreamId,
  { prefix, startAfter, limit }: ListQuery,
): Promise<readonly Listed[]> {
  const stream = await context.streams.loadById(id);
  if (stream === undefined) return [];
  const entries = await loadPublisherEntries(context, stream.tail);
  const names = await loadNames(context.table, id, [...entries.keys()]);
  return names
    .map(({ key, name }) => ({ key, name, sort: Buffer.from(name) }))
    .filter(({ name, sort }) => {
      return name.startsWith(prefix) && compareBytes(sort, Buffer.from(startAfter)) > 0;
    })
    .sort((a, b) => compareBytes(a.sort, b.sort))
    .slice(0, limit)
    .flatMap(({ key, name }) => {
      const record = entries.get(key)?.record;
      return record === undefined ? [] : [{ name: name as PublisherName, record }];
    });
}

/** Names serve listings only; no condition depends on them. */
export async function storeName(table: Table, id: StreamId, name: PublisherName): Promise<void> {
  const { k, s } = publisherNameKey(id, publisherHash(name));
  const item = { k: textValue(k), s: textValue(s), n: textValue(name) };
  try {
    await table.put({ item }, 'orphan');
  } catch (cause) {
    if (!(cause instanceof StoreError)) throw cause;
    // The commit has not been sent, so nothing is visible.
    throw new StoreError(cause.message, { kind: cause.kind, sideEffects: 'none', cause });
  }
}

/** Runs before the commit so that every listed publisher has a name. Skips internal publishers. */
export async function storeNewNames(
  { table }: AwsContext,
  { stream: { tail }, side, plan }: PlannedCommit,
): Promise<void> {
  const unknown = [...plan.publishers.keys()].filter((name) => {
    const key = publisherHash(name);
    return !tail.publishers.has(key) && !side.entries.has(key) && !isReleasePublisher(key);
  });
  await Promise.all(unknown.map((name) => storeName(table, tail.streamId, name)));
}

async function loadPublisherEntries(
  { table }: AwsContext,
  { streamId, publishers, sideVersion }: Tail,
): Promise<ReadonlyMap<string, PublisherEntry>> {
  const side = sideVersion === 0 ? NO_SIDE : await loadSide(table, streamId);
  return mergePublishers(publishers, side.entries);
}

async function loadNames(table: Table, id: StreamId, keys: readonly string[]) {
  const pages: (readonly string[])[] = [];
  for (let at = 0; at < keys.length; at += NAMES_PER_READ_MAX) {
    pages.push(keys.slice(at, at + NAMES_PER_READ_MAX));
  }
  const items = await Promise.all(
    pages.map((page) => table.getMany(page.map((key) => publisherNameKey(id, key)))),
  );
  return items.flat().map((item) => ({ key: textOf(item, 's'), name: textOf(item, 'n') }));
}
