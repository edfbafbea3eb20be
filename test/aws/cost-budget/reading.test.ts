/** The cost of reading pages (services/read-page), in table reads and GETs. */
import { beforeEach, describe, expect, test } from 'vitest';
import { OPERATION_UNITS, sumUnits, type Units } from '../../../lib/cli/cost/operation-units.ts';
import type { Source } from '../../../lib/core/log/source-id.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { readMessages } from '../../../lib/services/read/read-messages.ts';
import { type PageRequest, readPage } from '../../../lib/services/read/read-page.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { at, batchOfSize } from '../../support/batches.ts';
import {
  type CountedStore,
  openStream,
  publishEach,
  publishTimes,
  STREAM,
  STREAM_ID,
} from './counted-store.ts';

const { firstContact, tailRead, newChunk, historyPage } = OPERATION_UNITS;
const KIB = 1024;
/** The defaults of a read request. */
const PAGE = {
  stream: STREAM,
  streamId: STREAM_ID,
  limit: 1_000,
  bytesMax: KIB * KIB,
  firstBytesMax: Number.POSITIVE_INFINITY,
};

function pageCost(
  store: CountedStore,
  request: Partial<PageRequest> & { from: PageRequest['from'] },
) {
  return store.costOf(() => readPage(store.log, { ...PAGE, ...request }));
}

/** Returns a process that has cached the stream's tail, but none of its chunks. */
async function readerOf(store: CountedStore): Promise<CountedStore> {
  const reader = store.another();
  await reader.log.tail(STREAM);
  return reader;
}

describe('at the tail', () => {
  let store: CountedStore;
  beforeEach(async () => {
    store = await openStream();
    await publishTimes(store, 5);
  });

  test('a poll that finds nothing new is one read unit and no GET', async () => {
    const reader = await readerOf(store);

    expect(await pageCost(reader, { from: at(5) })).toEqual(tailRead);
  });

  test("a process's first read also loads the settings", async () => {
    expect(await pageCost(store.another(), { from: at(5) })).toEqual(firstContact);
  });

  test.each([1, 3, 10])('%i new chunks cost one GET each and one read unit', async (chunks) => {
    const reader = await readerOf(store);
    await publishTimes(store, chunks);

    expect(await pageCost(reader, { from: at(5) })).toEqual(
      sumUnits([
        [tailRead, 1],
        [newChunk, chunks],
      ]),
    );
  });

  test('cached chunks are not fetched again', async () => {
    const reader = await readerOf(store);
    await pageCost(reader, { from: at(0) });

    expect(await pageCost(reader, { from: at(0) })).toEqual(tailRead);
  });

  test('two concurrent readers in one process share the GETs', async () => {
    const reader = await readerOf(store);

    const { gets } = await reader.costOf(() =>
      Promise.all([pageCost(reader, { from: at(0) }), pageCost(reader, { from: at(0) })]),
    );

    expect(gets).toBe(5);
  });

  test('a whole request that finds nothing new is one read unit, too', async () => {
    const reader = await readerOf(store);

    expect(await requestCost(reader, 5)).toEqual(tailRead);
  });
});

describe('a page of history', () => {
  /** All but the last few of {@link CHUNKS} chunks have been spilled from the tail. */
  const CHUNKS = 40;

  async function openHistory(messages: number): Promise<CountedStore> {
    const store = await openStream();
    const batch = batchOfSize(messages, KIB - 64);
    await publishEach(
      store,
      Array.from({ length: CHUNKS }, () => ({ batch })),
    );
    return await readerOf(store);
  }

  /** Expects one GET per chunk of the requested range, and read units within the budget. */
  function expectPage(cost: Units, chunks: number): void {
    expect(cost).toEqual({ ...historyPage, gets: chunks, readUnits: expect.any(Number) });
    expect(cost.readUnits).toBeLessThanOrEqual(historyPage.readUnits);
  }

  test.each([
    ['in the tail', 36, 1],
    ['in the index', 10, 1],
    ['at the beginning', 0, 1],
  ])('%s that is one chunk', async (_where, chunk, chunks) => {
    const reader = await openHistory(1_000);

    expectPage(await pageCost(reader, { from: at(chunk * 1_000) }), chunks);
  });

  test('of ten chunks in two index items', async () => {
    const reader = await openHistory(100);

    expectPage(await pageCost(reader, { from: at(1_000), limit: 1_000 }), 10);
  });

  test('that begins in the middle of a chunk', async () => {
    const reader = await openHistory(100);

    expectPage(await pageCost(reader, { from: at(1_050), limit: 100 }), 2);
  });

  test('of one message fetches the chunk that holds it', async () => {
    const reader = await openHistory(1);

    expectPage(await pageCost(reader, { from: at(3), limit: 1 }), 1);
  });

  test('after another reads the index once for all chunks of an item', async () => {
    const reader = await openHistory(10);

    const costs = [];
    for (let from = 0; from < 40; from++) {
      costs.push(await pageCost(reader, { from: at(from), limit: 1 }));
    }
    const { gets, readUnits } = sumUnits(costs.map((cost) => [cost, 1]));
    expect(gets).toBe(4);
    // The index item and the list of drafts.
    expect(readUnits).toBe(40 * tailRead.readUnits + 2);
  });

  test('of many small chunks fetches each once', async () => {
    const reader = await openHistory(1);

    expectPage(await pageCost(reader, { from: at(0) }), CHUNKS);
  });
});

describe('a cursor', () => {
  test.each([
    ['at the tail', { from: 100, later: 0 }],
    ['at the tail, before a new chunk', { from: 100, later: 1 }],
    ['far behind', { from: 10, later: 0 }],
    ['far behind a busy stream', { from: 10, later: 100 }],
    ['that a busy stream has left behind', { from: 100, later: 100 }],
  ])('O28: %s costs as much as its offset', async (_where, { from, later }) => {
    const store = await openStream();
    await publishTimes(store, 100);
    const source = { streamId: STREAM_ID, restores: [], timeMs: store.clock.nowMs() };
    await publishTimes(store, later);

    expect(await requestCost(await readerOf(store), from, source)).toEqual(
      await requestCost(await readerOf(store), from),
    );
  });
});

describe('a time lookup', () => {
  test.each([100, 1_000])('among %i chunks is a binary search and one GET', async (chunks) => {
    const store = await openStream();
    const startMs = store.clock.nowMs();
    await publishTimes(store, chunks);
    const reader = await readerOf(store);
    const query = { streamId: STREAM_ID, first: at(0), next: at(chunks) };

    for (const share of [0, 0.3, 0.7]) {
      const timeMs = startMs + Math.ceil(share * chunks);
      const { gets, readUnits } = await reader.costOf(() =>
        reader.log.findTime({ ...query, timeMs }),
      );
      expect(gets).toBe(1);
      expect(readUnits).toBeLessThanOrEqual(tailRead.readUnits + Math.ceil(Math.log2(chunks)) + 1);
    }
  });

  test('past the newest message is free, because the cached tail decides it', async () => {
    const store = await openStream();
    await publishTimes(store, 100);
    const reader = await readerOf(store);
    const timeMs = store.clock.nowMs() + 1;

    const cost = await reader.costOf(() =>
      reader.log.findTime({ streamId: STREAM_ID, first: at(0), next: at(100), timeMs }),
    );

    expect(cost).toEqual(sumUnits([]));
  });
});

/** Returns the cost of a whole read request, from finding the stream to its page. */
async function requestCost(store: CountedStore, from: number, source?: Source): Promise<Units> {
  const waker = createLocalWaker();
  const components = createComponents({
    store: { ...store, waker },
    clock: store.clock,
    random: createSystemRandom(),
    metrics: createLogMetrics(createPrometheusMeter()),
    defer: setImmediate,
  });
  const request = {
    stream: STREAM,
    position: { kind: 'offset' as const, offset: at(from) },
    from: String(from),
    source,
    onGap: 'continue' as const,
    onFuture: 'clamp' as const,
    limit: PAGE.limit,
    bytesMax: PAGE.bytesMax,
    waitMs: 0,
  };
  return await store.costOf(() => readMessages(components, request, new AbortController().signal));
}
