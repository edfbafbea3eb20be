import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { openMemory } from '../../../lib/stores/embedded/embedded-store.ts';
import { LeftoverFiles } from '../../../lib/stores/embedded/maintenance/leftover-files.ts';
import { createMaintenance } from '../../../lib/stores/embedded/maintenance/store-maintenance.ts';
import { IdempotencyKeyTable } from '../../../lib/stores/embedded/publish/idempotency-key-table.ts';
import { BEGINNING, DueSegments } from '../../../lib/stores/embedded/segments/due-segments.ts';
import { createInlinePacker } from '../../../lib/stores/embedded/segments/packer.ts';
import { SegmentPacker } from '../../../lib/stores/embedded/segments/segment-packer.ts';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { createInlineWriter } from '../../../lib/stores/embedded/writer/store-writer.ts';
import { at, batchOf, batchOfSize, idOf, streamName } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { noise } from '../../support/noise.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { openPackedStore } from '../segments/packed-store.ts';
import { by, create, IDLE, NOW, openStore, publish, run } from './maintained-store.ts';

const KIB = 1024;

describe('a sealed segment', () => {
  test.each(['inline', 'worker'] as const)(
    'S20: is packed, and a failure is logged: %s',
    async (writer) => {
      const store = await openStore({ writer, segmentBytesMin: 0 });
      for (const number of [1, 2]) await create(store, number, { segment_max_bytes: 20 });
      // Records are decoded only when they are packed.
      const batch = { ...batchOf('x'), records: noise(30), bytes: 20 };
      await store.log.commit([{ stream: streamName('s1'), batch, timeMs: NOW }]);
      await publish(store, 1, [NOW]);
      await publish(store, 2, [NOW, NOW, NOW]);
      by(store.clock, 500);

      const report = { ...IDLE, done: 1, failed: 1, overdueMs: 500 };
      expect(await run(store)).toEqual(report);
      expect(store.told).toMatchObject([{ event: 'maintenance_failed', stream: 's1' }]);
      // The next run cleans up after the failure.
      writeFileSync(join(store.folder, 'segments/1', `${'7'.padStart(20, '0')}.new`), 'VS');
      expect(await run(store)).toEqual({ ...report, done: 1 });
      const states = async (number: number) => {
        const query = { streamId: idOf(number), from: at(0), limit: 9 };
        return (await store.log.segments(query)).map(({ state }) => state);
      };
      expect([await states(1), await states(2)]).toEqual([
        ['sealed', 'active'],
        ['packed', 'active'],
      ]);
      expect(readdirSync(join(store.folder, 'segments/1'))).toEqual([]);
    },
  );

  test('stays in the database when it is small', async () => {
    const store = await openStore();
    await create(store, 1, { segment_max_bytes: 1 });
    for (const bytes of [256 * KIB - 1, 256 * KIB, 1]) {
      const batch = batchOfSize(1, bytes);
      await store.log.commit([{ stream: streamName('s1'), batch, timeMs: NOW }]);
    }

    expect(await run(store)).toEqual({ ...IDLE, done: 1 });
    expect(await store.log.segments({ streamId: idOf(1), from: at(0), limit: 9 })).toMatchObject([
      { state: 'sealed' },
      { state: 'packed' },
      { state: 'active' },
    ]);
  });

  test('is not packed when the disk is nearly full', async () => {
    using folder = temporaryFolder();
    const parts = openPackedStore(folder.path);
    parts.create({ segment_max_bytes: 10 });
    parts.publish([NOW, NOW]);
    const logged: unknown[] = [];
    const { database, files, due } = parts;
    const maintenance = createMaintenance(
      {
        due,
        writer: createInlineWriter(database, {}, () => {}),
        clock: createManualClock(NOW),
        telemetry: { error: (event) => logged.push(event) },
        keys: new IdempotencyKeyTable(database),
        packing: {
          packer: createInlinePacker(new SegmentPacker(database, { files, pieceBytes: 1 })),
          files,
          leftovers: new LeftoverFiles(database, files),
          sample: { error: () => undefined },
          checkSpace: () => {
            throw new Error('the disk is nearly full');
          },
        },
        changed: () => {},
      },
      new AbortController().signal,
    );

    const report = await maintenance.run(new AbortController().signal);
    expect(report).toEqual({ ...IDLE, failed: 1 });
    expect(logged).toEqual(['maintenance_failed']);
    expect(existsSync(join(folder.path, 'segments'))).toBe(false);
    parts.close();
  });

  test('is not packed in memory', async () => {
    const store = openMemory({ clock: createManualClock(NOW) });
    await create(store, 1, { segment_max_bytes: 1 });
    for (const _round of [1, 2]) {
      const batch = batchOfSize(1, 300 * KIB);
      await store.log.commit([{ stream: streamName('s1'), batch, timeMs: NOW }]);
    }

    expect(await run(store)).toEqual(IDLE);
    await store.close();
  });

  test('P8: reads the same while it is being packed', async () => {
    const store = await openStore({ writer: 'worker' });
    await create(store, 1, { segment_max_bytes: 1_000 * KIB });
    const stream = streamName('s1');
    for (let round = 0; round < 40; round++) {
      await store.log.commit([{ stream, batch: batchOfSize(100, KIB), timeMs: NOW }]);
    }
    const range = { streamId: idOf(1), from: at(0), end: at(4_000), bytesMax: 1e9 };
    const before = await store.log.readChunks(range);
    let isOver = false;
    const packing = run(store).finally(() => {
      isOver = true;
    });
    let reads = 0;
    while (!isOver) {
      // Use a different range each time, to bypass the read cache.
      const chunks = await store.log.readChunks({ ...range, bytesMax: 1e9 + ++reads });
      expect(chunks).toEqual(before);
      await new Promise((resolve) => setImmediate(resolve));
    }

    expect(await packing).toEqual({ ...IDLE, done: 3 });
    expect(await store.log.readChunks(range)).toEqual(before);
    expect(reads).toBeGreaterThan(1);
  });

  test('is packed after a restart when the store closes during packing', async () => {
    const store = await openStore({ writer: 'worker' });
    await create(store, 1, { segment_max_bytes: 12_000 * KIB });
    const batch = batchOfSize(4_000, KIB);
    for (let round = 0; round < 9; round++) {
      await store.log.commit([{ stream: streamName('s1'), batch, timeMs: NOW }]);
    }
    const running = run(store);
    const folder = join(store.folder, 'segments/1');
    while (!existsSync(folder)) await new Promise((resolve) => setImmediate(resolve));
    await store.close();

    expect(await running).toMatchObject({ failed: 0 });
    expect(store.told).toEqual([]);
    const again = await store.open();
    expect(await again.log.tail(streamName('s1'))).toMatchObject({ next: 36_000 });
    await run(again);
    expect(readdirSync(folder)).toHaveLength(2);
    await again.close();
  });
});

test('concurrent maintenance runs are serialized', async () => {
  const store = await openStore({ segmentBytesMin: 0 });
  await create(store, 1, { segment_max_bytes: 10 });
  await publish(store, 1, [NOW, NOW, NOW]);

  const reports = await Promise.all([run(store), run(store)]);
  expect(reports).toEqual([{ ...IDLE, done: 2 }, IDLE]);
});

test('an idle maintenance run costs three indexed reads', async () => {
  const store = await openStore();
  expect(await run(store)).toEqual(IDLE);
  expect(existsSync(join(store.folder, 'segments'))).toBe(false);

  const database = openDatabase(':memory:');
  const prepared: string[] = [];
  const prepare = database.prepare.bind(database);
  database.prepare = (sql) => {
    prepared.push(sql);
    return prepare(sql);
  };
  const due = new DueSegments(database);
  expect([due.toRetain(BEGINNING, NOW), due.toPack(BEGINNING)]).toEqual([undefined, undefined]);
  const plans = prepared.map((sql) =>
    prepare(`EXPLAIN QUERY PLAN ${sql}`)
      .all()
      .map(({ detail }) => detail),
  );
  expect(plans).toEqual([
    [
      expect.stringContaining('SEARCH retention USING COVERING INDEX retention_due (due_ms>'),
      'SEARCH stream USING INTEGER PRIMARY KEY (rowid=?)',
    ],
    [
      expect.stringContaining('SEARCH expiry USING COVERING INDEX expiry_due (due_ms>'),
      'SEARCH stream USING INTEGER PRIMARY KEY (rowid=?)',
    ],
    [
      expect.stringContaining('SEARCH segment USING INDEX segment_to_pack (pack_ms>'),
      expect.stringContaining('SUBQUERY'),
      expect.stringContaining('SEARCH skipped USING PRIMARY KEY'),
      'SEARCH stream USING INTEGER PRIMARY KEY (rowid=?)',
    ],
  ]);
  database.close();
});
