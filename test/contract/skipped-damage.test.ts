/** Both stores report damaged messages until an operator skips them, and then lose nothing else. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, onTestFinished, test } from 'vitest';
import { corruptError, LostMessages } from '../../lib/ports/store-error.ts';
import { createAwsContext } from '../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../lib/stores/aws/maintenance/audit-store.ts';
import { openFolder } from '../../lib/stores/embedded/embedded-store.ts';
import { openFolderAudit } from '../../lib/stores/embedded/maintenance/audit-folder.ts';
import {
  decodeSegmentFooter,
  decodeSegmentIndex,
} from '../../lib/stores/format/segments/segment-index.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { openPackedStore } from '../embedded/segments/packed-store.ts';
import { START_MS } from '../support/api.ts';
import { openMemoryAws } from '../support/aws/memory-aws.ts';
import { at, batchOfSize } from '../support/batches.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { append, createStream, publish, STREAM_ID } from './contract-steps.ts';

const NEVER = new AbortController().signal;
const SETTINGS = { segment_max_bytes: 3_300_000 };
/** Three blocks in the packed segment [0, 30), and three chunks in the active one. */
const APPENDS = [110_000, 110_000, 110_000, 10, 10, 10].map((bytes, index) =>
  append(batchOfSize(10, bytes), { timeMs: START_MS + index }),
);

/** `piece` and `chunk` change the stored bytes of the packed segment and of the chunk at offset 40. No bytes remove a piece. */
async function folderStore(pageToErase) {
  const folder = temporaryFolder();
  const parts = openPackedStore(folder.path);
  parts.create(SETTINGS);
  for (const one of APPENDS) parts.writer.commit([one]);
  parts.packAll();
  parts.sweepAll();
  const page = pageToErase?.(parts.database);
  parts.close();
  const location = join(folder.path, 'varve.db');
  if (page)
    writeFileSync(location, readFileSync(location).fill(0, (page - 1) * 4_096, page * 4_096));
  const [meter, clock] = [createPrometheusMeter(), createManualClock(START_MS)];
  const packing = { segmentBytesMin: 0 };
  const store = await openFolder({ folder: folder.path, writer: 'inline', clock, meter, packing });
  const database = new DatabaseSync(location);
  const { audit, close } = openFolderAudit(folder.path, clock);
  onTestFinished(async () => {
    close();
    database.close();
    await store.close();
    folder[Symbol.dispose]();
  });
  const file = parts.files.pathOf({ stream: 1, first: 0, end: 30 });
  return {
    ...store,
    audit,
    database,
    folder: folder.path,
    metrics: () => meter.exposition(),
    piece(change) {
      const bytes = change(readFileSync(file));
      if (bytes) writeFileSync(file, bytes);
      else rmSync(file);
    },
    chunk(change) {
      const { chunks } = database.prepare('SELECT chunks FROM run WHERE base = 40').get();
      database.prepare('UPDATE run SET chunks = ? WHERE base = 40').run(change(chunks));
    },
  };
}

async function awsStore() {
  const writer = openMemoryAws();
  const { table, objects, clock } = writer;
  await createStream(writer, SETTINGS);
  for (const one of APPENDS) {
    await publish(writer, one);
    await clock.advance(1);
  }
  for (let hour = 0; hour < 4; hour++) {
    await clock.advance(3_600_000);
    await writer.maintenance.run(NEVER);
  }
  const changing = (part, index) => async (change) => {
    const name = objects
      .names()
      .filter((one) => one.includes(part))
      .sort()
      .at(index);
    const bytes = change(await objects.get(name));
    await objects.deleteMany([name]);
    if (bytes) await objects.put(name, bytes);
  };
  const context = createAwsContext({
    ...{ table, objects, clock, random: createSystemRandom() },
    ...{ meter: createPrometheusMeter(), telemetry: { error() {} } },
  });
  const audit = createAwsAudit(context);
  // Like the S3 adapter, which treats a short response as corruption.
  const getRange = async (name, range) => {
    if ((await objects.get(name))?.length < range.end) throw corruptError(`${name} is truncated`);
    return await objects.getRange(name, range);
  };
  const reader = writer.another({ objects: (inner) => ({ ...inner, getRange }) });
  return { ...reader, audit, piece: changing('/s/', 0), chunk: changing('/c/', -2) };
}

async function runAudit({ audit }, skips = false) {
  const [found, skipped] = [[], []];
  const watcher = { found: ({ what }) => found.push(what), progress() {} };
  await audit.run(
    skips ? { ...watcher, skipped: ({ what }) => skipped.push(what) } : watcher,
    NEVER,
  );
  return { found, skipped };
}

/** The offset of each chunk, and the range of each loss. */
async function walk({ log }, filter) {
  const seen = [];
  for (let from = 0; from < 60;) {
    const range = { streamId: STREAM_ID, from: at(from), end: at(60), bytesMax: 1e9 };
    try {
      const chunks = filter
        ? (await log.scanChunks(range, filter)).chunks
        : await log.readChunks(range);
      seen.push(...chunks.map(({ base }) => base));
      from = chunks.at(-1).base + chunks.at(-1).count;
    } catch (error) {
      if (!(error instanceof LostMessages)) throw error;
      seen.push([error.start, error.end]);
      from = error.end;
    }
  }
  return seen;
}

const flip = (bytes, position) =>
  Uint8Array.from(bytes, (byte, index) => (index === position ? byte ^ 1 : byte));
const flipLast = (bytes) => flip(bytes, bytes.length - 1);
const indexStart = (bytes) => decodeSegmentFooter(bytes, 'piece').indexStart;
const blockStart = (bytes, block) =>
  decodeSegmentIndex(bytes.subarray(indexStart(bytes)), 'piece').blocks[block].start;
const inBlock = (block) => (bytes) => flip(bytes, blockStart(bytes, block) + 30);
const inIndex = (bytes) => flip(bytes, indexStart(bytes) + 2);
const ACTIVE = [30, 40, 50];

describe.each([
  ['a folder', folderStore],
  ['a bucket', awsStore],
])('in %s', (_store, open) => {
  test.for([
    ['a block', 'piece', inBlock(1), [0, [10, 20], 20, ...ACTIVE]],
    [
      'two blocks',
      'piece',
      (bytes) => inBlock(0)(inBlock(2)(bytes)),
      [[0, 10], 10, [20, 30], ...ACTIVE],
    ],
    ['an index', 'piece', inIndex, [0, 10, 20, ...ACTIVE]],
    [
      "an index and a block's header",
      'piece',
      (bytes) => inIndex(flip(bytes, blockStart(bytes, 1) + 1)),
      [0, [10, 20], 20, ...ACTIVE],
    ],
    [
      'the end of a piece',
      'piece',
      (bytes) => bytes.slice(0, blockStart(bytes, 2) + 9),
      [0, 10, [20, 30], ...ACTIVE],
    ],
    ['a whole piece', 'piece', () => new Uint8Array(), [[0, 30], ...ACTIVE]],
    ['a missing piece', 'piece', () => undefined, [[0, 30], ...ACTIVE]],
    ['an unpacked chunk', 'chunk', flipLast, [0, 10, 20, 30, [40, 50], 50]],
  ])(
    'FD2: skipping damage to %s loses only its messages',
    async ([_what, part, change, expected]) => {
      const store = await open();
      await store[part](change);
      await expect(walk(store)).rejects.toThrow('varve audit --skip-damaged');
      expect(store.metrics()).toContain('varve_audit_faults_total 1');
      expect(await store.log.usage(STREAM_ID)).toMatchObject({ segments: 2 });
      const { found } = await runAudit(store);
      await expect(walk(store)).rejects.toThrow('varve audit --skip-damaged');

      expect(await runAudit(store, true)).toEqual({ found: [], skipped: found });
      expect(await walk(store)).toEqual(expected);
      const losses = expected.filter(Array.isArray).length;
      expect(store.metrics()).toContain(`varve_lost_objects_total ${losses}`);
      expect(await runAudit(store, true)).toEqual({ found: [], skipped: [] });
      for (const [index, base] of [0, 10, 20, ...ACTIVE].entries()) {
        const query = { streamId: STREAM_ID, first: at(0), next: at(60), timeMs: START_MS + index };
        // A search may land on a gap that ends at the message.
        const gap = expected.find((one) => Array.isArray(one) && one[0] <= base && base <= one[1]);
        expect(await store.log.findTime(query)).toBeOneOf([base, ...(gap ?? [])]);
      }
    },
  );

  test('FD2: a filter rules out no block of a rebuilt index', async () => {
    const store = await open();
    await store.piece((bytes) => inIndex(inBlock(1)(bytes)));
    await runAudit(store, true);
    const filter = { match: 'all', parts: [{ kind: 'value', value: 'v' }], matchUnfiltered: false };

    expect(await walk(store, filter)).toEqual([0, [10, 20], 20, ...ACTIVE]);
  });

  test('FD2: later damage is an error again, and repaired data is read again', async () => {
    const store = await open();
    await store.chunk(flipLast);
    await runAudit(store, true);
    await store.piece(inBlock(1));
    await expect(walk(store)).rejects.toThrow('block at offset 10');

    await store.piece(inBlock(1));
    await store.chunk(flipLast);
    expect(await walk(store)).toEqual([0, 10, 20, ...ACTIVE]);
  });
});

describe('in a database', () => {
  test.each([
    [
      'damaged refs',
      "UPDATE run SET refs = x'0102030405060708' WHERE base = 40",
      [30, [40, 50], 50],
    ],
    ['a missing run', 'DELETE FROM run WHERE base = 40', [30, [40, 50], 50]],
    ['a missing first run', 'DELETE FROM run WHERE base = 30', [[30, 40], 40, 50]],
    ['a missing last run', 'DELETE FROM run WHERE base = 50', [30, 40, [50, 60]]],
  ])('FD2: %s can be skipped', async (_what, sql, expected) => {
    const store = await folderStore();
    store.database.exec(sql);
    await runAudit(store, true);

    expect(await walk(store)).toEqual([0, 10, 20, ...expected]);
  });

  test('FD2: a run with a destroyed page can be skipped, and the audit still reports the database', async () => {
    const store = await folderStore((database) => {
      database.exec('UPDATE run SET chunks = randomblob(20000) WHERE base = 40');
      return database
        .prepare("SELECT pageno FROM dbstat WHERE pagetype = 'overflow' AND name = 'run'")
        .get().pageno;
    });
    await expect(walk(store)).rejects.toThrow('--skip-damaged');

    expect((await runAudit(store, true)).found[0]).toContain('the database');
    expect(await walk(store)).toEqual([0, 10, 20, 30, [40, 50], 50]);
  });

  test('FD2: a skipped chunk does not fail maintenance, and is forgotten with its segment', async () => {
    const store = await folderStore();
    store.chunk(flipLast);
    await publish(store, ...APPENDS);
    expect(await store.maintenance.run(NEVER)).toMatchObject({ failed: 1 });
    await runAudit(store, true);
    expect(await store.maintenance.run(NEVER)).toMatchObject({ failed: 0, overdueMs: 0 });

    await store.log.trim(STREAM_ID, 'next');
    await expect.poll(() => store.database.prepare('SELECT * FROM skipped').all()).toEqual([]);
  });

  test('FD1: a volume that disappears is unavailable, not lost', async () => {
    const store = await folderStore();
    rmSync(join(store.folder, 'segments'), { recursive: true });
    await expect(walk(store)).rejects.toMatchObject({ kind: 'unavailable' });

    await publish(store, ...APPENDS);
    await store.maintenance.run(NEVER);
    await expect(walk(store)).rejects.toMatchObject({ kind: 'unavailable' });
  });
});
