/** Publishers that are evicted from the tail to the side item, and their return (PROTOCOL R9, SPEC D9). */
import { describe, expect, test } from 'vitest';
import { PUBLISHERS_PER_STREAM_MAX } from '../../../lib/core/log/limits.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { expressionInput } from '../../../lib/stores/aws/sdk/dynamo-request.ts';
import { mapOf } from '../../../lib/stores/aws/shared/attribute.ts';
import type { Item, Table } from '../../../lib/stores/aws/shared/table.ts';
import { publisherHash } from '../../../lib/stores/aws/shared/table-key.ts';
import { append, createStream, publish, STREAM_ID } from '../../contract/contract-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { publisherName } from '../../support/batches.ts';

const by = (name: string, ...ids: readonly number[]) =>
  append(
    ids.map((id) => `${name} ${id}`),
    { publisher: { name: publisherName(name), ids } },
  );

async function openStream(): Promise<MemoryAws> {
  const store = openMemoryAws();
  await createStream(store);
  return store;
}

/** Publishes one message with id 100 for each name, oldest first. */
async function publishAll(store: MemoryAws, names: readonly string[]): Promise<void> {
  for (const name of names) await publish(store, by(name, 100));
}

const numbered = (count: number, from = 0) =>
  Array.from({ length: count }, (_, n) => `p${String(from + n).padStart(3, '0')}`);

/** Returns the publishers stored in an item. */
function entries(store: MemoryAws, kind: 'T' | 'V'): Item {
  const item = store.table.items().find(({ k, p }) => k && 'S' in k && k.S.startsWith(kind) && p);
  return item === undefined ? {} : mapOf(item, 'p');
}

const entryCount = (store: MemoryAws, kind: 'T' | 'V') => Object.keys(entries(store, kind)).length;

/** Returns another process that cannot write side items, so that it never evicts from the tail. */
const withoutSide = (store: MemoryAws) => store.another({ table: withoutSideItems });

function withoutSideItems(table: Table): Table {
  const away = new StoreError('away', { kind: 'unavailable', sideEffects: 'none' });
  return {
    ...table,
    put: (request, repeat) =>
      request.item['p'] === undefined ? table.put(request, repeat) : Promise.reject(away),
  };
}

describe('a tail with many publishers', () => {
  test('D9: evicts the least recent ones together', async () => {
    const store = await openStream();
    await publishAll(store, numbered(31));
    expect([entryCount(store, 'T'), entryCount(store, 'V')]).toEqual([31, 0]);

    await publishAll(store, numbered(1, 31));
    expect([entryCount(store, 'T'), entryCount(store, 'V')]).toEqual([16, 16]);
    await publishAll(store, numbered(20, 32));
    expect(entryCount(store, 'T')).toBeLessThan(32);
  });

  test.each([
    ['a warm process', false],
    ['a cold process', true],
  ])('D1: still deduplicates evicted publishers, in %s', async (_who, isCold) => {
    const store = await openStream();
    await publishAll(store, numbered(40));
    const reader = isCold ? store.another() : store;

    expect(await publish(reader, by('p000', 100), by('p000', 101), by('p000', 101))).toMatchObject([
      { kind: 'duplicate', range: { start: 0, end: 1 } },
      { kind: 'stored', start: 40 },
      { kind: 'duplicate', range: { start: 40, end: 41 } },
    ]);
    expect(await reader.log.publisher(STREAM_ID, publisherName('p001'))).toMatchObject({
      highestId: 100,
    });
  });

  test('D1: stores nothing twice from a process with a stale cache', async () => {
    const store = await openStream();
    const old = store.another();
    await publish(old, by('p', 1));
    await publishAll(store, numbered(40));
    await publish(store, by('p', 2));
    await publishAll(store, numbered(40, 40));

    expect(await publish(old, by('p', 2), by('p', 1), by('p', 3))).toMatchObject([
      { kind: 'duplicate' },
      { kind: 'duplicate' },
      { kind: 'stored' },
    ]);
  });

  test('D9: lets a fully evicted publisher start afresh, ignoring its old entry', async () => {
    const store = await openStream();
    await publishAll(store, ['p', ...numbered(PUBLISHERS_PER_STREAM_MAX)]);
    expect(await publish(store, by('p', 1))).toMatchObject([{ kind: 'stored' }]);
    // It is evicted again, into the side item that may still have its old entry.
    await publishAll(store, numbered(40, 300));

    expect(await publish(store, by('p', 2), by('p', 1))).toMatchObject([
      { kind: 'stored' },
      { kind: 'duplicate' },
    ]);
  });

  test('D9: keeps the latest 255 publishers, and bounds the side item', async () => {
    const store = await openStream();
    await publishAll(store, numbered(400));
    const query = { prefix: '', startAfter: '', limit: 1_000 };
    const listed = await store.log.listPublishers(STREAM_ID, query);

    expect(listed.map(({ name }) => String(name))).toEqual(
      numbered(PUBLISHERS_PER_STREAM_MAX, 400 - PUBLISHERS_PER_STREAM_MAX),
    );
    expect(entryCount(store, 'V')).toBeLessThanOrEqual(PUBLISHERS_PER_STREAM_MAX);
  });

  test('D9: evicts the least recent ones after a backlog larger than one eviction', async () => {
    const store = await openStream();
    await publishAll(withoutSide(store), numbered(160));
    expect([entryCount(store, 'T'), entryCount(store, 'V')]).toEqual([160, 0]);

    await publishAll(store, numbered(1, 160));
    const left = numbered(64).map((name) => publisherHash(publisherName(name)));
    expect(Object.keys(entries(store, 'V')).sort()).toEqual(left.sort());
    expect(entryCount(store, 'T')).toBe(161 - 64);
  });

  test('D2: deduplicates every publisher in the tail, even beyond 255', async () => {
    const store = withoutSide(await openStream());
    await publishAll(store, numbered(PUBLISHERS_PER_STREAM_MAX + 5));

    expect(await publish(store, by('p000', 100), by('p000', 101))).toMatchObject([
      { kind: 'duplicate', range: { start: 0, end: 1 } },
      { kind: 'stored' },
    ]);
  });

  test('D1: fits 64 publishers with the largest numbers in one update', async () => {
    const store = await openStream();
    const [token, epoch] = ['t'.repeat(255), Number.MAX_SAFE_INTEGER];
    await store.log.setFencingToken(STREAM_ID, token);
    const writer = store.another({
      table: (table) => ({
        ...withoutSideItems(table),
        update(request, repeat) {
          expressionInput(request, request.update);
          return table.update(request, repeat);
        },
      }),
    });
    for (const [round, id] of [epoch - 1, epoch].entries()) {
      const appends = numbered(64).map((name, index) =>
        append([name], {
          publisher: { name: publisherName(name), ids: [id], epoch },
          fencingToken: token,
          expectedOffset: 64 * round + index,
        }),
      );
      expect(await writer.log.commit(appends)).toMatchObject(
        appends.map(() => ({ kind: 'stored' })),
      );
    }
    expect(entryCount(store, 'T')).toBe(64);
  });

  test('D9: is not blocked by an interrupted eviction', async () => {
    const store = await openStream();
    await publishAll(store, numbered(31));
    const crashing = store.another({
      table: (table) => ({
        ...table,
        update: (request, repeat) =>
          request.update.includes('#v = :version')
            ? Promise.reject(new Error('the process ends here'))
            : table.update(request, repeat),
      }),
    });
    await publish(crashing, by('p031', 100));
    expect([entryCount(store, 'T'), entryCount(store, 'V')]).toEqual([32, 16]);

    expect(await publish(store, by('p000', 100), by('p000', 101), by('new', 1))).toMatchObject([
      { kind: 'duplicate' },
      { kind: 'stored' },
      { kind: 'stored' },
    ]);
    // The next spill evicts.
    for (let id = 2; id <= 16; id++) await publish(store, by('new', id));
    expect(entryCount(store, 'T')).toBeLessThan(32);
  });
});
