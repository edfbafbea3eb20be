/** Key indexes (PROTOCOL R40), with the real limits. drafts.test.ts compares random histories with a full scan. */
import { expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { findDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { loadKeyIndexes, saveKeyIndexes } from '../../../lib/stores/aws/segments/key-index-list.ts';
import { keyIndexListKey } from '../../../lib/stores/aws/shared/table-key.ts';
import {
  parseChunkObjectName,
  parseKeyIndexName,
  parseSegmentObjectName,
} from '../../../lib/stores/format/object-key.ts';
import { createApi } from '../../support/api.ts';
import { all, clientOf, offsets, take } from '../../support/client/client-api.ts';
import { range } from '../../support/read/read-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';
import {
  acceptLoss,
  corrupt,
  HOUR_MS,
  INDEX_DAMAGE,
  MINUTE_MS,
  openStream,
} from './derived-rig.ts';

const SEGMENTS = 40;
/** The head, the bucket and the block. */
const INDEXED_GETS = 3;

/** Segment n has the keys `k<n>` at offset 2n, and `all`. */
async function openHistory(settings = {}, options = {}) {
  const rig = await openStream(settings, options);
  await rig.addSegments(SEGMENTS + 1);
  await rig.pass(MINUTE_MS);
  return rig;
}

/** The active segment's publish has two keys, so each read fetches it too. */
const FAST_READ = { texts: ['14'], gets: INDEXED_GETS + 1 };

const spansOf = async (rig) => (await rig.indexes()).map(({ base, end }) => [base, end]);

async function dueKinds({ table, api }) {
  return (await findDue(table, api.clock.nowMs() + 9 * HOUR_MS)).map(({ kind }) => kind);
}

async function readWithGaps(stream, key) {
  const gaps = [];
  const read = await all(stream.read({ key, from: 0, onGap: (gap) => gaps.push(gap) }));
  return { offsets: read.map(({ offset }) => offset), gaps };
}

async function findings(rig) {
  const found = [];
  const watcher = { found: (one) => found.push(one), progress() {} };
  await rig.audit().run(watcher, new AbortController().signal);
  return found;
}

test('T25: a read by key fetches only its own blocks, and an idle stream then has no task', async () => {
  const rig = await openHistory();

  expect(await spansOf(rig)).toEqual([[0, 2 * SEGMENTS]]);
  expect(await rig.costOfRead({ key: 'k7' })).toEqual(FAST_READ);
  expect((await rig.costOfRead({ key: 'all', from: 4, limit: 2 })).texts).toEqual(['5', '7']);
  await rig.pass(3 * HOUR_MS);
  expect(await dueKinds(rig)).toEqual([]);
});

test('T25 O21: the search for the newest messages of a key uses the index', async () => {
  const rig = await openHistory();

  expect(await rig.costOfRead({ key: 'k7', newest: 1 })).toEqual(FAST_READ);
});

test('T25 S21: a trace by key uses the index', async () => {
  const rig = await openHistory();
  const before = rig.objects.calls.get;
  const traces = await all(rig.cold().trace({ key: 'k7' }));

  expect(traces.map(({ message }) => message.offset)).toEqual([14]);
  expect(rig.objects.calls.get - before).toBe(FAST_READ.gets);
});

test('T25: a follower of a key catches up through the index', async () => {
  const rig = await openHistory();
  const before = rig.objects.calls.get;
  const following = rig.cold().follow({ key: 'k7', from: 0 })[Symbol.asyncIterator]();
  const read = await take(following, 1);
  await following.return();

  expect(offsets(read)).toEqual([14]);
  expect(rig.objects.calls.get - before).toBeLessThanOrEqual(FAST_READ.gets);
});

test('T25: a key with more blocks than a round fetches loses none', async () => {
  const rig = await openHistory();
  const { texts } = await rig.costOfRead({ key: 'all', limit: 100 });

  expect(texts).toEqual(range(0, SEGMENTS + 1).map((at) => `${2 * at + 1}`));
});

test('T25: a read by key can start, and a page can end, at any offset of a piece with many blocks', async () => {
  const rig = await openStream();
  await rig.addSegments(8);
  await rig.api.clock.advance(25 * HOUR_MS);
  // A block holds a few of them. Some blocks lack the key, and others have it several times.
  const keys = [...'aabaaabbbbbbbbabaaaabbbbbbbba'];
  for (const key of keys) await rig.stream.publish({ key, text: 'x'.repeat(40_000) });
  await rig.addSegments(1);
  await rig.pass(MINUTE_MS);
  const [first, end] = [16, 16 + keys.length];
  expect(await spansOf(rig)).toEqual([[0, end]]);

  for (const from of range(first, end)) {
    const expected = range(from, end).filter((offset) => keys[offset - first] === 'a');
    const pageBytes = from % 2 === 0 ? 1 : 200_000;
    expect(offsets(await all(rig.stream.read({ key: 'a', from, pageBytes })))).toEqual(expected);
  }
  // The head, the bucket, three runs of adjacent blocks, and the active segment.
  expect((await rig.costOfRead({ key: 'a', from: 0 })).gets).toBe(6);
});

test('T25: a read by key continues after the blocks of a colliding key have used up a round', async () => {
  const rig = await openStream();
  await rig.addSegments(8);
  // Both keys have the same CRC-32.
  for (const _ of range(0, 36))
    await rig.stream.publish({ key: 'plumless', text: 'x'.repeat(1_000_000) });
  await rig.publish(1, () => ['buckeroo']);
  await rig.addSegments(1);
  await rig.pass(MINUTE_MS);

  expect(await spansOf(rig)).toEqual([[0, 53]]);
  expect((await readWithGaps(rig.cold(), 'buckeroo')).offsets).toEqual([52]);
});

test('T25: no index spans a segment that cannot be packed, and its loss is reported', async () => {
  const rig = await openStream();
  await rig.addSegments(21);
  await rig.objects.deleteMany([rig.objects.names().filter(parseChunkObjectName)[10]]);
  await acceptLoss(rig, 20, 22);
  await rig.pass(HOUR_MS);

  expect(await spansOf(rig)).toEqual([
    [0, 20],
    [22, 40],
  ]);
  expect((await readWithGaps(rig.cold(), 'k10')).gaps).toMatchObject([{ requested: 20 }]);
});

test('T25: a read by key scans the pieces between two indexes', async () => {
  const rig = await openHistory();
  // Neither an index with dropped messages nor a much larger one is merged.
  await rig.stream.trim(1);
  for (const others of [300, 0]) {
    await rig.addSegments(8, () => [...range(0, others).map(String), 'middle']);
    await rig.pass(MINUTE_MS);
  }
  const list = await loadKeyIndexes(rig.table, rig.streamId);
  expect(list.indexes).toHaveLength(3);
  await saveKeyIndexes(rig.context(), list, list.indexes.toSpliced(1, 1));

  expect((await rig.costOfRead({ key: 'middle', from: 1 })).texts).toHaveLength(16);
});

test('T25: a read by key of a super stream uses the index of its partition', async () => {
  const rig = await openStream();
  const orders = clientOf(rig.api).superStream('orders');
  await orders.declare({ partitions: 1 });
  for (const at of range(0, SEGMENTS + 1)) {
    await rig.api.clock.advance(25 * HOUR_MS);
    await orders.publish({ key: `k${at}`, text: `${at}` });
  }
  await rig.pass(MINUTE_MS);
  const before = rig.objects.calls.get;
  const read = await all(rig.coldClient().superStream('orders').read({ key: 'k7' }));

  expect(read.map((one) => one.text())).toEqual(['7']);
  expect(rig.objects.calls.get - before).toBe(INDEXED_GETS);
});

test('T25 A18: a read under a view token uses the index, and shows nothing of other keys', async () => {
  const rig = await openHistory();
  await requireTokens(rig.api);
  const before = rig.objects.calls.get;
  const headers = await bearer('view:*/s/k7');
  const { text } = await rig.api.call('GET /v1/streams/s/messages?key=k7&from=0', { headers });

  expect(JSON.parse(text).messages).toMatchObject([{ offset: 14, key: 'k7' }]);
  expect(text).not.toContain('all');
  expect(rig.objects.calls.get - before).toBe(INDEXED_GETS);
});

test('T25: history without an index is indexed once a read by key lacks it', async () => {
  const rig = await openHistory();
  await rig.pass(3 * HOUR_MS);
  // As in a table from before layout 11.
  await rig.table.deleteMany([keyIndexListKey(rig.streamId)]);
  await rig.objects.deleteMany(rig.indexObjects());
  await rig.costOfRead();
  await rig.pass(MINUTE_MS);
  expect(rig.indexObjects()).toEqual([]);

  let tasks = 0;
  rig.table.watch(({ key }) => key.k.startsWith('D') && tasks++);
  for (const key of ['k1', 'k2']) await all(rig.stream.read({ key }));
  expect(tasks).toBe(1);
  await rig.pass(MINUTE_MS);
  expect(await rig.costOfRead({ key: 'k7' })).toEqual(FAST_READ);
});

test('T25: messages without keys cause no task and no index', async () => {
  const rig = await openStream();
  await rig.addSegments(SEGMENTS, () => [undefined]);
  await rig.pass(MINUTE_MS);

  expect([rig.large().length, rig.indexObjects()]).toEqual([SEGMENTS - 1, []]);
});

test.for(Object.keys(INDEX_DAMAGE))(
  'T25: %s changes no result, and is built again without a publish',
  async (name) => {
    const rig = await openHistory();
    await INDEX_DAMAGE[name](rig);

    expect((await rig.costOfRead({ key: 'k7' })).texts).toEqual(FAST_READ.texts);
    await rig.pass(MINUTE_MS);
    expect(await rig.costOfRead({ key: 'k7' })).toEqual(FAST_READ);
    await rig.pass(3 * HOUR_MS);
    expect([rig.indexObjects().length, rig.api.errors]).toEqual([1, []]);
  },
);

test('T25: a merge builds a lost index again, without a reader', async () => {
  const rig = await openHistory();
  await rig.objects.deleteMany(rig.indexObjects());
  await rig.addSegments(8);
  await rig.pass(MINUTE_MS);

  expect(await spansOf(rig)).toEqual([
    [0, 80],
    [80, 96],
  ]);
  expect((await rig.costOfRead({ key: 'k9' })).gets).toBeLessThan(8);
});

const PIECE_DAMAGE = {
  lost: (rig, name) => rig.objects.deleteMany([name]),
  damaged: (rig, name) => corrupt(rig, name, 0.2),
};

test.for(Object.keys(PIECE_DAMAGE))(
  'T25: indexing continues after a %s piece, which is read again once it is restored',
  async (damage) => {
    const rig = await openHistory();
    const name = rig.large()[7];
    const stored = await rig.objects.get(name);
    await PIECE_DAMAGE[damage](rig, name);
    await INDEX_DAMAGE['a missing list'](rig);
    await rig.costOfRead({ key: 'k30', from: 20 });
    await rig.pass(HOUR_MS);

    expect(await spansOf(rig)).toEqual([[0, 2 * SEGMENTS]]);
    expect(await dueKinds(rig)).not.toContain('keys');
    const outcome = await readWithGaps(rig.cold(), 'k7').catch(({ code }) => ({ code }));
    expect(outcome).toEqual({ code: 'corrupt_data' });
    await rig.objects.deleteMany([name]);
    await rig.objects.put(name, stored);
    const { texts, gets } = await rig.costOfRead({ key: 'k7' });
    expect(texts).toEqual(FAST_READ.texts);
    expect(gets).toBeLessThan(SEGMENTS / 2);
  },
);

test('O21 O16: newest meets lost messages, unless enough later ones match', async () => {
  const rig = await openHistory();
  await rig.objects.deleteMany([rig.large()[38]]);
  await acceptLoss(rig, 76, 78);
  await rig.pass(HOUR_MS);
  const gaps = [];
  const newest = async (count, options = { onGap: (gap) => gaps.push(gap) }) =>
    offsets(await all(rig.cold().read({ key: 'all', newest: count, ...options })));

  expect([await newest(2), gaps]).toEqual([[79, 81], []]);
  expect(await newest(3)).toEqual([75, 79, 81]);
  expect(gaps).toEqual([{ requested: 76, firstAvailable: 78, missing: 2, lost: true }]);
  await expect(newest(3, {})).rejects.toMatchObject({ code: 'offset_trimmed' });
});

test('O24: before ends a read of packed history', async () => {
  const rig = await openHistory();

  expect(offsets(await all(rig.cold().read({ before: 7 })))).toEqual(range(0, 7));
  expect(offsets(await all(rig.cold().read({ key: 'all', before: 7 })))).toEqual([1, 3, 5]);
});

test('T25 O16: a match that is lost or dropped after indexing is reported as a gap', async () => {
  const rig = await openHistory();
  await rig.objects.deleteMany([rig.large()[7]]);
  await acceptLoss(rig, 14, 16);
  await rig.pass(HOUR_MS);

  expect(await readWithGaps(rig.cold(), 'k7')).toEqual({
    offsets: [],
    gaps: [{ requested: 14, firstAvailable: 16, missing: 2, lost: true }],
  });
  expect(await readWithGaps(rig.cold(), 'k8')).toEqual({ offsets: [16], gaps: [] });
  await rig.stream.trim(21);
  expect(await readWithGaps(rig.cold(), 'k10')).toMatchObject({
    offsets: [],
    gaps: [{ requested: 0, firstAvailable: 21 }],
  });
});

test('T25 FD2: a match in a block that is damaged after indexing is an error, and a gap once it is skipped', async () => {
  const rig = await openHistory();
  await corrupt(rig, rig.large()[7], 0.2);
  await expect(readWithGaps(rig.cold(), 'k7')).rejects.toMatchObject({ code: 'corrupt_data' });

  await rig.audit().run({ found() {}, progress() {}, skipped() {} }, new AbortController().signal);
  expect((await readWithGaps(rig.cold(), 'k7')).gaps).toMatchObject([
    { requested: 14, missing: 2 },
  ]);
});

test('T25: a step that cannot reach the bucket lists nothing, and the next run indexes its pieces', async () => {
  const rig = await openHistory();
  await rig.addSegments(8);
  const outage = new StoreError('S3 is down', { kind: 'unavailable', sideEffects: 'none' });
  const objects = { ...rig.objects, getRange: () => Promise.reject(outage) };
  const startMs = rig.api.clock.nowMs() + MINUTE_MS;
  await createApi({ store: 'aws', aws: { table: rig.table, objects }, startMs }).maintain();
  expect(await spansOf(rig)).toEqual([[0, 80]]);

  await rig.pass(10 * MINUTE_MS);
  expect(await spansOf(rig)).toEqual([[0, 96]]);
  expect(await rig.costOfRead({ key: 'k30' })).toEqual({ ...FAST_READ, texts: ['60'] });
});

test('T25: a replaced index is collected, and is no orphan meanwhile', async () => {
  const rig = await openHistory();
  // Otherwise the first history's collection would run beside the merge.
  await rig.pass(6 * HOUR_MS);
  await rig.addSegments(8);
  await rig.pass(MINUTE_MS);
  const orphans = (await findings(rig)).filter(({ what }) => what.includes('/k/'));

  expect([await spansOf(rig), rig.indexObjects().length, orphans]).toEqual([[[0, 96]], 2, []]);
  await rig.pass(6 * HOUR_MS);
  expect([rig.indexObjects().length, await findings(rig)]).toEqual([1, []]);
});

test('T25: an index with dropped messages is not merged, and goes with the last of them', async () => {
  const rig = await openHistory();
  await rig.stream.trim(1);
  await rig.addSegments(8);
  await rig.pass(MINUTE_MS);
  await rig.pass(3 * HOUR_MS);
  expect(rig.indexObjects()).toHaveLength(2);

  await rig.stream.trim(2 * SEGMENTS);
  await rig.pass(3 * HOUR_MS);
  expect(rig.indexObjects()).toHaveLength(1);
});

test('T25 T13: a deleted stream leaves no index', async () => {
  const rig = await openHistory();
  await rig.stream.delete();
  await rig.pass(3 * HOUR_MS);

  expect([rig.objects.names(), await rig.indexes()]).toEqual([[], []]);
});

test('T25 FD9: a repair forgets the indexes', async () => {
  const rig = await openHistory();
  await Array.fromAsync(rig.audit().repair());

  expect(await rig.indexes()).toEqual([]);
});

test('T25: packing goes before indexing', async () => {
  const rig = await openStream();
  await rig.addSegments(SEGMENTS + 1);
  const written = [];
  rig.objects.watch(({ name, bytes }) => bytes && written.push(name));
  await rig.pass(MINUTE_MS);

  expect(written.filter(parseSegmentObjectName)).toHaveLength(SEGMENTS);
  expect(written.findIndex(parseKeyIndexName)).toBe(SEGMENTS);
});
