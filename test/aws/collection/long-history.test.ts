/** The tasks of a stream whose history does not fit in one run. A run lasts three modelled seconds. */
import { expect, test } from 'vitest';
import { unneededChunks } from '../../../lib/stores/aws/collection/unneeded-chunks.ts';
import { createAwsMaintenance } from '../../../lib/stores/aws/maintenance/aws-maintenance.ts';
import { findDue, putDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { retainStream } from '../../../lib/stores/aws/segments/retain-stream.ts';
import { sealSegments } from '../../../lib/stores/aws/segments/seal-segments.ts';
import { decodeSegment, segmentKey } from '../../../lib/stores/aws/segments/segment-item.ts';
import { bytesOf, bytesValue, textValue } from '../../../lib/stores/aws/shared/attribute.ts';
import { controlKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { parseChunkObjectName } from '../../../lib/stores/format/object-key.ts';
import { type HistoryShape, ITEM_REFS, MESSAGE_BYTES } from './generated-stream.ts';
import { HistoryRig, HOUR_MS, removalStep, type TaskStep } from './history-rig.ts';

const WEEK_MS = 168 * HOUR_MS;
/** Its index takes more than one run to read. */
const LONG: HistoryShape = { inSegment: 1_600, packed: 2, unpacked: 128_000, perSecond: 35 };
/** Its chunks take more than one run to delete. */
const PACKED: HistoryShape = { inSegment: 1_600, packed: 8, unpacked: 1_600 };
const OLD: HistoryShape = {
  inSegment: 16,
  collected: 8_000,
  packed: 2,
  unpacked: 16,
  perSecond: 0.01,
};

async function open(shape: HistoryShape) {
  const rig = new HistoryRig();
  return { rig, stream: await rig.add(shape) };
}

test('T11: a long index is read about once, and only the chunks that it does not name are deleted', async () => {
  const { rig, stream } = await open(LONG);
  const orphan = stream.sealedEnd + 5_000;
  stream.lateCommits.set(orphan, 7).set(stream.next - 1, 2_000);

  expect(await rig.finish(stream)).toBeGreaterThan(1);

  const { chunks, sealedEnd, next } = stream;
  expect([7, 2_000, orphan].map((at) => chunks.present[at])).toEqual([1, 1, 0]);
  expect([chunks.count(0, sealedEnd), chunks.count(sealedEnd)]).toEqual([2, LONG.unpacked - 1]);
  expect(rig.read.indexItems).toBeLessThan((2 * next) / ITEM_REFS);
  expect(rig.told).toEqual([]);
});

test('T11: a pass ends although the stream grows faster than it is read', async () => {
  const { rig, stream } = await open({ ...LONG, unpacked: 3_200_000 });
  let next = 0;
  do {
    next += LONG.unpacked;
    await rig.publishTo(stream, next);
  } while (next < stream.next / 2 && !(await rig.run(stream, 3_000)));

  expect(next).toBeLessThan(stream.next / 2);
  expect(stream.chunks.count(0, stream.sealedEnd)).toBe(0);
});

test('a gap at the end of a long index stops the pass, and the next one starts again', async () => {
  const { rig, stream } = await open(LONG);
  const lost = stream.next / ITEM_REFS - 2;
  stream.index.present[lost] = 0;

  await rig.finish(stream);
  expect(stream.chunks.count()).toBe(stream.next);
  expect(rig.told).toEqual(['collection_skipped']);

  stream.index.present[lost] = 1;
  await rig.finish(stream);
  expect(stream.chunks.count()).toBe(LONG.unpacked);
});

test('the chunks of an index item that is lost after the scan are kept', async () => {
  const { rig, stream } = await open(PACKED);
  expect(await rig.run(stream, 4_000)).toBe(false);
  stream.index.present[stream.next / ITEM_REFS - 2] = 0;

  await rig.finish(stream);

  expect(stream.chunks.count()).toBe(PACKED.unpacked);
});

test.each([
  ['a changed byte', (saved: Uint8Array) => bytesValue(saved.with(20, saved[20] ^ 1))],
  ['no bytes', () => bytesValue(new Uint8Array())],
  ['another type', () => textValue('{}')],
])('a collection starts again if its saved state has %s', async (_, damage) => {
  const { rig, stream } = await open(PACKED);
  const key = controlKey(stream.id);
  expect(await rig.run(stream, 4_000)).toBe(false);
  await rig.set(key, { cs: damage(bytesOf(await rig.table.get(key), 'cs')), cp: textValue('x') });

  await rig.finish(stream);

  expect([stream.chunks.count(), stream.chunks.count(stream.sealedEnd)]).toEqual([1_600, 1_600]);
});

test('T11: a task that only finishes an old pass schedules another for later changes', async () => {
  const { rig, stream } = await open(PACKED);
  expect(await rig.run(stream, 4_000)).toBe(false);
  await rig.trim(stream, stream.sealedEnd);
  rig.nowMs += 24 * HOUR_MS;

  await rig.finish(stream);

  expect(await findDue(rig.table, rig.nowMs + 2 * HOUR_MS)).toMatchObject([{ kind: 'removal' }]);
});

test('if late commits spread over more refs than a step may read, their chunks are kept', async () => {
  const { rig, stream } = await open({ ...LONG, unpacked: 192_000 });
  for (let late = 0; late < 48; late++) {
    const offset = stream.sealedEnd + 4_000 * late + 3_000;
    stream.lateCommits.set(offset, 2_000 + late);
  }

  await rig.finish(stream, { runMs: 5_000 });

  expect([stream.chunks.count(0, 2_000), stream.chunks.count(2_000, 2_048)]).toEqual([0, 48]);
});

test('segments that are packed between two pages of the scan are no gap', async () => {
  const { rig, stream } = await open(PACKED);
  stream.segments.present.fill(0, 1);
  const step: TaskStep = (context, loaded) => {
    const query: typeof context.table.query = (request) => {
      if (request.k.startsWith('I') && Number(request.from) > 3 * PACKED.inSegment) {
        stream.segments.present.fill(1);
        stream.index.present.fill(0, 0, stream.sealedEnd / ITEM_REFS);
      }
      return context.table.query(request);
    };
    return removalStep({ ...context, table: { ...context.table, query } }, loaded);
  };

  await rig.finish(stream, { step });

  expect(stream.segments.count()).toBe(PACKED.packed);
  expect(rig.told).toEqual([]);
});

test('spare tasks after a long pass list nothing, and become one task', async () => {
  const { rig, stream } = await open(PACKED);
  const tasks = async () => (await findDue(rig.table, rig.nowMs + 2 * HOUR_MS)).length;
  await rig.finish(stream);
  const { listings } = rig.read;
  expect(await tasks()).toBe(1);

  for (let spare = 0; spare < 3; spare++) await rig.finish(stream);

  expect([rig.read.listings, await tasks()]).toEqual([listings, 2]);
});

/** Each listing takes five minutes, so a pass takes over an hour. */
async function listingsOfSlowPass(tasks: number): Promise<number> {
  const { rig, stream } = await open(PACKED);
  const context = rig.open();
  for (let task = 1; task <= tasks; task++)
    await putDue(context, { kind: 'removal', streamId: stream.id, dueMs: rig.nowMs - task });
  const list: typeof context.objects.list = (request) => {
    rig.nowMs += HOUR_MS / 12;
    return context.objects.list(request);
  };
  const maintenance = createAwsMaintenance({ ...context, objects: { ...context.objects, list } });

  const { failed } = await maintenance.run(new AbortController().signal);

  expect([failed, stream.chunks.count()]).toEqual([0, PACKED.unpacked]);
  expect(await findDue(rig.table, rig.nowMs)).toEqual([]);
  return rig.read.listings;
}

test('tasks that are due together share one pass, however long it takes (PROTOCOL R14)', async () => {
  expect(await listingsOfSlowPass(5)).toBe(await listingsOfSlowPass(1));
});

test('T11: later passes skip the history, also behind an unpacked segment, until that is dropped', async () => {
  const { rig, stream } = await open({ ...OLD, hasStraggler: true });
  await rig.finish(stream);
  const first = { ...rig.read };
  rig.nowMs += HOUR_MS;

  expect(await rig.finish(stream)).toBe(1);
  expect(rig.read.listings - first.listings).toBeLessThan(OLD.collected / 1_000);
  expect(rig.read.segmentItems - first.segmentItems).toBeLessThan(OLD.collected / 2);
  expect(stream.chunks.count()).toBe(32);

  await rig.trim(stream, 3_000 * OLD.inSegment);
  await rig.finish(stream);
  const { chunks, pieces, segments } = stream;
  expect([chunks.count(), pieces.count(), segments.count()]).toEqual([16, 5_002, 5_002]);
});

test('the weekly listing continues in the next pass, and finds an upload behind the position', async () => {
  const { rig, stream } = await open({ ...OLD, inSegment: 1_600, collected: 1_000 });
  await rig.finish(stream);
  const orphans = [5, 1_500_000, stream.sealedEnd - 1];
  const stored = () => orphans.map((at) => stream.chunks.present[at]);
  for (const at of orphans) stream.chunks.present[at] = 1;

  rig.nowMs += WEEK_MS;
  await rig.finish(stream);
  expect(stored()).toEqual([0, 1, 0]);
  const later = await findDue(rig.table, rig.nowMs + WEEK_MS, { fromMs: rig.nowMs });
  expect(later).toMatchObject([{ kind: 'removal' }]);

  rig.nowMs += HOUR_MS;
  await rig.finish(stream);
  expect(stored()).toEqual([0, 0, 0]);
});

test('the piece of an old segment whose item is lost is kept, and reported', async () => {
  const { rig, stream } = await open({ ...OLD, collected: 2_000 });
  await rig.finish(stream);
  stream.segments.present[1_500] = 0;
  rig.nowMs += WEEK_MS;

  await rig.finish(stream);

  expect(stream.pieces.count()).toBe(2_002);
  expect(rig.told).toContain('collection_skipped');
});

test('the piece of an old segment whose item no longer lists it is kept', async () => {
  const { rig, stream } = await open({ ...OLD, collected: 2_000 });
  await rig.finish(stream);
  const intact = stream.segmentItem.bind(stream);
  stream.segmentItem = (at) => (at === 1_500 ? { ...intact(at), o: { L: [] } } : intact(at));
  rig.nowMs += WEEK_MS;

  await rig.finish(stream);

  expect(stream.pieces.count()).toBe(2_002);
});

test('a span that has more refs than its scan counted, and than a step may read, keeps its chunks', async () => {
  const { rig, stream } = await open({ inSegment: 16, unpacked: 140_000 });
  const context = rig.open();
  const { tail } = await context.streams.loadById(stream.id);
  const span = { base: 0, end: stream.next, refs: 16, oldestMs: 0, newestMs: 2 ** 47 };
  const step = { context, tail, pass: { spans: [span] }, spanIds: new WeakMap() };
  const last = parseChunkObjectName(stream.chunks.keyAt(stream.next - 1));

  expect(await unneededChunks(step, [last])).toEqual([]);
});

test('T11: a span that is read again keeps only the chunks with a retained message', async () => {
  const { rig, stream } = await open({ inSegment: 16, unpacked: 64 });
  const context = rig.open();
  const { tail } = await context.streams.loadById(stream.id);
  const span = { base: 0, end: stream.next, refs: stream.next, oldestMs: 0, newestMs: 2 ** 47 };
  const trimmed = { ...tail, first: 20 };
  const step = { context, tail: trimmed, pass: { spans: [span] }, spanIds: new WeakMap() };
  const [dropped, retained] = [19, 20].map((at) => parseChunkObjectName(stream.chunks.keyAt(at)));

  expect(await unneededChunks(step, [dropped, retained])).toEqual([dropped]);
});

test('T5: retention drops more segments than a run can read', async () => {
  const rig = new HistoryRig();
  const stream = await rig.add({ ...OLD, collected: 90_000 }, { max_age: HOUR_MS });
  const step: TaskStep = async (context, loaded) =>
    (await retainStream(context, loaded, { nowMs: rig.nowMs })).expiresMs <= rig.nowMs;

  expect(await rig.finish(stream, { step, runsMax: 5 })).toBeGreaterThan(1);

  expect((await rig.open().streams.loadById(stream.id)).tail.first).toBe(stream.sealedEnd);
});

test('a segment with more refs than a run can read is sealed', async () => {
  const { rig, stream } = await open({ inSegment: 16, unpacked: 160_016, isClosed: true });

  expect(await rig.finish(stream, { step: sealSegments, runsMax: 5 })).toBeGreaterThan(1);

  expect(decodeSegment(await rig.table.get(segmentKey(stream.id, 0)))).toMatchObject({
    end: 160_000,
    bytes: 160_000 * MESSAGE_BYTES,
    firstTimeMs: stream.timeMs(0),
    lastTimeMs: stream.timeMs(159_999),
  });
});

test('sealing does not read the active segment', async () => {
  const { rig, stream } = await open(PACKED);

  await rig.finish(stream, { step: sealSegments });

  expect(rig.read.indexItems).toBe(0);
});
