/** The cost of packing segments, removing their index items and reading packed data. */
import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import {
  OPERATION_UNITS,
  PUBLISHES_PER_SPILL,
  sumUnits,
  type Units,
} from '../../../lib/cli/cost/operation-units.ts';
import type { StreamSettings } from '../../../lib/core/log/settings.ts';
import { readPage } from '../../../lib/services/read/read-page.ts';
import { MESSAGES_PER_TASK } from '../../../lib/stores/aws/segments/draft-schedule.ts';
import { at, batchOf, batchWith } from '../../support/batches.ts';
import {
  type CountedStore,
  openStream,
  publishEach,
  publishTimes,
  STREAM,
  STREAM_ID,
} from './counted-store.ts';

const { keepSegments, packSegment, packPiece, newChunk, nextPackedPage, packedPage } =
  OPERATION_UNITS;
const {
  auditSample,
  draftCheck,
  draftStep,
  dropSegment,
  keepChangedLimit,
  keyIndexCheck,
  keyIndexStep,
  removalPass,
  removeIndexItem,
  removeSegment,
  maintenancePass,
  tailRead,
} = OPERATION_UNITS;
const [FIVE_SECONDS_MS, HOUR_MS] = [5_000, 3_600_000];
const MINUTE_MS = 60_000;
const MIB = 1024 * 1024;

const run = (store: CountedStore) => store.maintenance.run(new AbortController().signal);
/** A pass that finds work reads the schedule once more after it, but not the tombstones. */
const MAINTENANCE_PASSES = [
  sumUnits([
    [OPERATION_UNITS.recordUptime, 1],
    [{ ...maintenancePass, readUnits: 2 * maintenancePass.readUnits - 1 }, 1],
  ]),
  1,
] as const;

/** Fills `segments` segments with `publishes` publishes each, plus one that opens the next segment. */
async function openSegments({
  segments = 1,
  publishes,
  settings = {},
  chance = 'unlikely',
}: {
  readonly segments?: number;
  readonly publishes: number;
  readonly settings?: StreamSettings;
  readonly chance?: 'likely' | 'unlikely';
}) {
  const batch = batchOf('x'.repeat(100));
  const store = await openStream(
    { segment_max_bytes: publishes * batch.bytes, ...settings },
    chance,
  );
  const all = Array.from({ length: segments * publishes + 1 }, () => ({ batch }));
  await publishEach(store, all);
  return store;
}

async function pack(store: CountedStore): Promise<CountedStore> {
  await store.clock.advance(FIVE_SECONDS_MS);
  await run(store);
  return store;
}

/** A stream with neither drafts nor key indexes saves the reads of their lists. */
const PLAIN_REMOVAL = { ...removalPass, readUnits: removalPass.readUnits - 2 };

describe('a segment', () => {
  test.each([1, 16, 32, 100])('of %i publishes is packed by one PUT', async (publishes) => {
    const store = await openSegments({ publishes });
    await store.clock.advance(FIVE_SECONDS_MS);
    const items = Math.ceil(publishes / 16);
    // Each full index item but the first has a derived bundle.
    const bundles = Math.max(Math.floor(publishes / 16) - 1, 0);

    expect(await store.costOf(() => run(store))).toEqual(
      sumUnits([
        MAINTENANCE_PASSES,
        [keepSegments, 1],
        [packSegment, 1],
        [packPiece, 1],
        [newChunk, publishes - 15 * bundles],
        // Index items after the first need one more read.
        [tailRead, items > 1 ? 1 : 0],
      ]),
    );
  });

  test.each([1, 16, 32, 160])('of %i publishes has its index removed', async (publishes) => {
    const store = await pack(await openSegments({ publishes }));
    await store.clock.advance(2 * HOUR_MS);

    expect(await store.costOf(() => run(store))).toEqual(
      sumUnits([
        MAINTENANCE_PASSES,
        [PLAIN_REMOVAL, 1],
        [removeIndexItem, Math.ceil(publishes / 16)],
      ]),
    );
    expect(store.objects.names()).toHaveLength(2);
  });

  test('is occasionally sampled by the audit', async () => {
    const store = await pack(await openSegments({ publishes: 16, chance: 'likely' }));
    await store.clock.advance(2 * HOUR_MS);

    expect(await store.costOf(() => run(store))).toEqual(
      sumUnits([MAINTENANCE_PASSES, [PLAIN_REMOVAL, 1], [removeIndexItem, 1], [auditSample, 1]]),
    );
  });

  test('with no work to do is only checked', async () => {
    const store = await pack(await openSegments({ publishes: 16 }));
    await store.clock.advance(2 * HOUR_MS);
    await run(store);
    await store.log.tail(STREAM);
    await store.catalog.saveSettings(STREAM_ID, { settings: {}, expected: 1 });
    await store.clock.advance(FIVE_SECONDS_MS);

    expect(await store.costOf(() => run(store))).toEqual(
      sumUnits([MAINTENANCE_PASSES, [keepSegments, 1], [keepChangedLimit, 1]]),
    );
  });

  test('that reached its age is dropped, and then removed', async () => {
    const store = await pack(await openSegments({ publishes: 16, settings: { max_age: HOUR_MS } }));
    await store.clock.advance(HOUR_MS - FIVE_SECONDS_MS);
    const dropped = await store.costOf(() => run(store));
    expect(dropped).toEqual(sumUnits([MAINTENANCE_PASSES, [keepSegments, 1], [dropSegment, 1]]));

    await store.clock.advance(2 * HOUR_MS);
    const { writeUnits } = await store.costOf(() => run(store));
    const removed = [OPERATION_UNITS.recordUptime, removalPass, removeIndexItem, removeSegment];
    expect(writeUnits).toBe(sumUnits(removed.map((each) => [each, 1])).writeUnits);
  });
});

describe('the active segment', () => {
  async function publishAndDraft(store: CountedStore): Promise<Units> {
    await publishTimes(store, MESSAGES_PER_TASK);
    await store.clock.advance(MINUTE_MS);
    return await store.costOf(() => run(store));
  }

  async function openActive(): Promise<CountedStore> {
    const store = await openStream();
    await publishTimes(store, PUBLISHES_PER_SPILL);
    return store;
  }

  test('of few objects is only checked', async () => {
    const store = await openStream();
    const batch = batchOf(...Array(10).fill('x'));
    await publishEach(store, Array(PUBLISHES_PER_SPILL + 1).fill({ batch }));
    await store.clock.advance(MINUTE_MS);

    expect(await store.costOf(() => run(store))).toEqual(
      sumUnits([MAINTENANCE_PASSES, [draftCheck, 1]]),
    );
  });

  test('is drafted by one PUT, which also takes in the draft before it', async () => {
    const store = await openActive();
    await publishAndDraft(store);

    // The first index item follows a pause, and the others have derived bundles.
    const objects = PUBLISHES_PER_SPILL + MESSAGES_PER_TASK / PUBLISHES_PER_SPILL - 1;
    expect(await publishAndDraft(store)).toEqual(
      sumUnits([MAINTENANCE_PASSES, [draftStep, 1], [newChunk, objects]]),
    );
  });
});

describe('keys', () => {
  /** Returns what packing each segment costs, with the tasks that follow from it. */
  async function costsOfSegments(count: number, key?: string): Promise<Units[]> {
    const batch = batchWith(['x', undefined, key]);
    const store = await openStream({ segment_max_bytes: batch.bytes });
    await publishEach(store, [{ batch }]);
    const costs: Units[] = [];
    while (costs.length < count) {
      await publishEach(store, [{ batch }]);
      costs.push(await store.costOf(() => pack(store)));
    }
    return costs;
  }

  /** Each round of tasks reads the schedule once more. */
  const listing = { ...maintenancePass, readUnits: maintenancePass.readUnits - 1 };

  test('add a check to each piece, and an index to every eighth', async () => {
    const plain = await costsOfSegments(16);
    const keyed = await costsOfSegments(16, 'k');

    expect(keyed[14]).toEqual(
      sumUnits([
        [plain[14], 1],
        [listing, 1],
        [keyIndexCheck, 1],
      ]),
    );
    expect(keyed[15]).toEqual(
      sumUnits([
        [plain[15], 1],
        [listing, 2],
        [keyIndexCheck, 1],
        [keyIndexStep, 1],
        [newChunk, 2 * 8],
      ]),
    );
  });
});

describe('a packed segment', () => {
  const read = (reader: CountedStore, from: number, limit = 16) =>
    readPage(reader.log, {
      stream: STREAM,
      streamId: STREAM_ID,
      from: at(from),
      limit,
      bytesMax: MIB,
      firstBytesMax: Number.POSITIVE_INFINITY,
    });

  /** Returns a process that has cached the stream's tail, but none of its messages. */
  async function readerOf(store: CountedStore): Promise<CountedStore> {
    const reader = store.another();
    await reader.log.tail(STREAM);
    return reader;
  }

  test('is read with two GETs and two read units, and after that with only the tail read', async () => {
    const reader = await readerOf(await pack(await openSegments({ publishes: 32 })));

    expect(await reader.costOf(() => read(reader, 5))).toEqual(packedPage);
    expect(await reader.costOf(() => read(reader, 9))).toEqual(tailRead);
  });

  test('of 64 MiB is read by a GET for each MiB, and one for each index', async () => {
    const store = await openStream();
    const chunks = Array.from({ length: 4 * 64 + 1 }, () => randomBytes(MIB / 4));
    await publishEach(
      store,
      chunks.map((bytes) => ({ batch: batchOf(bytes) })),
    );
    const reader = await readerOf(await pack(store));
    const pieces = store.objects.names().filter((name) => name.includes('/s/')).length;
    let [from, pages] = [0, 0];

    const cost = await reader.costOf(async () => {
      while (from < 256) {
        const page = await reader.costOf(async () => {
          from = (await read(reader, from)).next;
        });
        if (pages === 1)
          expect(page).toEqual(
            sumUnits([
              [nextPackedPage, 1],
              [tailRead, 1],
            ]),
          );
        pages++;
      }
    });
    expect([pages, pieces]).toEqual([64, 3]);
    expect(cost.gets).toBe(pages + pieces);
    expect(cost.readUnits).toBeLessThanOrEqual(pages + packedPage.readUnits);
  });

  test('is found together with its successors by one query', async () => {
    const reader = await readerOf(await pack(await openSegments({ segments: 4, publishes: 16 })));
    await read(reader, 0);
    const { readUnits } = await reader.costOf(() => read(reader, 16));
    expect(readUnits).toBe(tailRead.readUnits + 1);

    for (const from of [32, 48]) {
      const { readUnits: next } = await reader.costOf(() => read(reader, from));
      expect(next).toBe(tailRead.readUnits);
    }
  });
});
