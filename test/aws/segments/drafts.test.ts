/** Drafts and key tags (PROTOCOL R38, R39), with the real limits. */
import { expect, test, vi } from 'vitest';
import { measureRange } from '../../../lib/stores/aws/read/measure-range.ts';
import { draftListKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { chunkPrefix, parseSegmentObjectName } from '../../../lib/stores/format/object-key.ts';
import { tagOfKey } from '../../../lib/stores/format/tail-ref.ts';
import { all } from '../../support/client/client-api.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { range } from '../../support/read/read-steps.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import {
  acceptLoss,
  bundlesIn,
  corrupt,
  damageList,
  HOUR_MS,
  INDEX_DAMAGE,
  MINUTE_MS,
  openStream,
  textsOf,
} from './derived-rig.ts';

const textOf = (message) => message.text();

test('T24: a replay of the active segment takes a tenth of the requests, and packing fetches no chunk again', async () => {
  const rig = await openStream();
  for (const _ of range(0, 4)) await rig.publish(256).then(() => rig.pass(MINUTE_MS));
  await rig.objects.deleteMany(bundlesIn(rig));
  const { texts, gets } = await rig.costOfRead();
  expect(texts).toEqual(textsOf(rig.sent));
  expect(gets).toBeLessThan(1_024 / 10);
  expect(await all(rig.stream.segments())).toMatchObject([{ state: 'active', messages: 1_024 }]);

  await rig.api.clock.advance(25 * HOUR_MS);
  await rig.publish(1);
  const before = rig.objects.calls.get;
  await rig.pass(MINUTE_MS);
  expect(rig.objects.calls.get - before).toBeLessThan(1_024 / 10);
  for (const _ of range(0, 2)) await rig.pass(2 * HOUR_MS);
  expect(rig.large()).toHaveLength(1);
  expect((await rig.costOfRead()).texts).toEqual(textsOf(rig.sent));
});

test('T24: drafts measure a claim without a query, and with the same result as the refs', async () => {
  const rig = await openStream();
  for (const count of [1_024, 256]) await rig.publish(count).then(() => rig.pass(MINUTE_MS));
  const [{ end: between }, { end }] = await rig.drafts();
  const query = vi.spyOn(rig.table, 'query');
  const measure = (from, to, bytesMax) =>
    measureRange(rig.context(), { streamId: rig.streamId, from, end: to, bytesMax });

  expect(await measure(between - 50, between + 50, 1e6)).toBe(between + 50);
  expect(query).not.toHaveBeenCalled();

  const ranges = [
    [5, 105],
    [between - 50, between + 50],
    [end - 5, rig.sent.length],
  ];
  const measureAll = () =>
    Promise.all(
      ranges.flatMap((one) => [10, 300, 1e6].map((bytesMax) => measure(...one, bytesMax))),
    );
  const drafted = await measureAll();
  await rig.objects.deleteMany(rig.large());
  expect(await measureAll()).toEqual(drafted);
});

test('T24: a read by key fetches only the single publishes of that key', async () => {
  const rig = await openStream();
  await rig.publish(100);
  await rig.publish(1, () => ['other', 'k7']);

  // The third is the publish with two keys.
  expect(await rig.costOfRead({ key: 'k7' })).toEqual({ texts: ['7', '57', '101'], gets: 3 });
});

test('T24: requests with different keys that share a commit are all found', async () => {
  const rig = await openStream();
  const keys = ['a', 'b', 'c', 'd'];
  await Promise.all(
    keys.map((key) =>
      rig.api.call('POST /v1/streams/s/messages', { body: { messages: [{ key, text: key }] } }),
    ),
  );

  expect(rig.objects.calls.put).toBeLessThan(keys.length);
  for (const key of keys) expect((await rig.costOfRead({ key })).texts).toEqual([key]);
});

test('T24: a read by key is complete after a later range of refs was cached', async () => {
  const rig = await openStream();
  await rig.publish(120);
  const read = async (from) => (await all(rig.stream.read({ key: 'k7', from }))).map(textOf);

  expect(await read(40)).toEqual(['57', '107']);
  expect(await read(0)).toEqual(['7', '57', '107']);
});

test('T24 O16: a lost chunk is a gap only for a read of its own key', async () => {
  const rig = await openStream();
  for (const at of range(0, 9))
    await rig.publish(1, () => [`k${at % 3}`]).then(() => rig.api.clock.advance(1));
  await rig.objects.deleteMany([rig.objects.names()[4]]);
  await acceptLoss(rig, 4, 5);
  await rig.api.clock.advance(HOUR_MS);
  const gaps = [];
  const onGap = (gap) => gaps.push(gap);

  expect((await rig.costOfRead({ key: 'k0', onGap })).texts).toEqual(['0', '3', '6']);
  expect((await rig.costOfRead({ key: 'k1', onGap })).texts).toEqual(['1', '7']);
  expect(gaps).toEqual([{ requested: 4, firstAvailable: 5, missing: 1, lost: true }]);
});

test.for([{ maxAge: '1h' }, { segmentMaxBytes: 10 }])(
  'T24: %j gets no drafts',
  async (settings) => {
    const rig = await openStream(settings);
    await rig.publish(160);
    await rig.pass(MINUTE_MS);

    expect(await rig.drafts()).toEqual([]);
  },
);

const DAMAGE = {
  'a missing draft': (rig) => rig.objects.deleteMany(rig.large()),
  'a damaged block': (rig) => Promise.all(rig.large().map((name) => corrupt(rig, name, 0.1))),
  'a damaged index': (rig) => Promise.all(rig.large().map((name) => corrupt(rig, name, 1))),
  'a missing list': ({ table, streamId }) => table.delete({ key: draftListKey(streamId) }, 'hint'),
  'a damaged list': ({ table, streamId }) => damageList(table, draftListKey(streamId)),
};

test.for(Object.keys(DAMAGE))(
  'T24: %s changes no result, and is built again without a publish',
  async (name) => {
    const rig = await openStream();
    await rig.publish(512);
    await rig.pass(10 * MINUTE_MS);
    await DAMAGE[name](rig);

    expect((await rig.costOfRead()).texts).toEqual(textsOf(rig.sent));
    await rig.pass(MINUTE_MS);
    const { texts, gets } = await rig.costOfRead();
    expect(texts).toEqual(textsOf(rig.sent));
    expect(gets).toBeLessThan(512 / 10);
    expect(rig.api.errors).toEqual([]);
  },
);

test('T24: one read has every missing draft built again', async () => {
  const rig = await openStream();
  for (const count of [512, 128]) await rig.publish(count).then(() => rig.pass(MINUTE_MS));
  expect(await rig.drafts()).toHaveLength(2);
  await rig.objects.deleteMany(rig.large());

  expect((await rig.costOfRead()).texts).toEqual(textsOf(rig.sent));

  expect(await rig.drafts()).toEqual([]);
  await rig.pass(MINUTE_MS);
  expect((await rig.drafts()).at(-1).end).toBeGreaterThan(512);
});

test('T24: a segment with a damaged draft is packed from its chunks', async () => {
  const rig = await openStream();
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  await DAMAGE['a damaged block'](rig);
  await rig.api.clock.advance(25 * HOUR_MS);
  await rig.publish(1);
  await rig.pass(MINUTE_MS);

  expect(await rig.costOfRead()).toEqual({ texts: textsOf(rig.sent), gets: 3 });
});

test('T24: a damaged draft that a new one would take in is built again', async () => {
  const rig = await openStream();
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  await DAMAGE['a damaged block'](rig);
  await rig.publish(128);
  await rig.pass(MINUTE_MS);

  expect(await rig.costOfRead()).toEqual({ texts: textsOf(rig.sent), gets: 2 });
});

test('T24 O16: drafting continues after a lost chunk, which readers still meet as a gap', async () => {
  const rig = await openStream();
  for (const _ of range(0, 256)) await rig.publish(1).then(() => rig.api.clock.advance(100));
  const chunks = rig.objects.names().filter((name) => name.startsWith(chunkPrefix(rig.streamId)));
  await rig.objects.deleteMany([chunks[100]]);
  await rig.pass(HOUR_MS);

  expect((await rig.drafts()).map(({ base, end }) => [base, end])).toEqual([
    [0, 100],
    [101, 256],
  ]);
  await acceptLoss(rig, 100, 101);
  const gaps = [];
  const read = await all(rig.cold().read({ onGap: (gap) => gaps.push(gap) }));
  expect(read).toHaveLength(255);
  expect(gaps).toEqual([{ requested: 100, firstAvailable: 101, missing: 1, lost: true }]);
});

test('T24: a draft goes at the first collection after any of its messages is dropped', async () => {
  const rig = await openStream();
  await rig.publish(256);
  await rig.pass(MINUTE_MS);
  await rig.pass(3 * HOUR_MS);
  expect(rig.large()).toHaveLength(1);
  await rig.stream.trim(1);
  await rig.pass(2 * HOUR_MS);

  expect(rig.large()).toEqual([]);
  expect((await rig.costOfRead()).texts).toEqual(textsOf(rig.sent.slice(1)));
});

test('T24: a trimmed draft serves reads until it is collected, and its rest is then drafted again', async () => {
  const rig = await openStream();
  await rig.publish(512, () => ['a', 'b']);
  await rig.pass(MINUTE_MS);
  await rig.stream.trim(3);
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  const retained = textsOf(rig.sent.slice(3));
  expect(await rig.costOfRead()).toEqual({ texts: retained, gets: 4 });

  await rig.pass(2 * HOUR_MS);
  expect((await rig.costOfRead()).texts).toEqual(retained);
  await rig.pass(MINUTE_MS);
  expect((await rig.drafts()).map(({ base }) => base)).toEqual([4, 1_024]);
  expect(await rig.costOfRead()).toEqual({ texts: retained, gets: 5 });
});

test('T24: a new draft does not take in a trimmed one', async () => {
  const rig = await openStream();
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  await rig.stream.trim(1);
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  await rig.pass(2 * HOUR_MS);

  expect(rig.large().map((name) => parseSegmentObjectName(name).first)).toEqual([128]);
});

test('T24: a replaced draft is collected, and is no orphan meanwhile', async () => {
  const rig = await openStream();
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  await rig.pass(6 * HOUR_MS);
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  const found = [];
  await rig
    .audit()
    .run({ found: (one) => found.push(one), progress() {} }, new AbortController().signal);

  expect([rig.large().length, found]).toEqual([2, []]);
  await rig.pass(2 * HOUR_MS);
  expect(rig.large()).toHaveLength(1);
});

test('T24 FD9: a repair forgets the drafts', async () => {
  const rig = await openStream();
  await rig.publish(128);
  await rig.pass(MINUTE_MS);
  expect(await rig.drafts()).toHaveLength(1);
  await Array.fromAsync(rig.audit().repair());

  expect(await rig.drafts()).toEqual([]);
});

test('T24: packing goes before drafts', async () => {
  const rig = await openStream();
  await rig.publish(20);
  await rig.api.clock.advance(25 * HOUR_MS);
  await rig.publish(256);
  const written = [];
  rig.objects.watch(({ name, bytes }) => bytes && written.push(parseSegmentObjectName(name).first));
  await rig.pass(MINUTE_MS);

  expect(written).toEqual([0, 20]);
});

test('T24: express chunks are drafted from their bundles, once those are flushed', async () => {
  const rig = await openStream({ storageClass: 'express' });
  await rig.publish(1_280);
  await rig.pass(1);
  expect(await rig.drafts()).toEqual([]);
  for (const _ of range(0, 3)) await rig.pass(MINUTE_MS);

  expect(await rig.drafts()).toMatchObject([{ base: 0, end: 1_280 }]);
});

test('T24: drafting goes on when a few bundles of compressible messages fill a step', async () => {
  const rig = await openStream({ storageClass: 'express' });
  for (const _ of range(0, 640)) await rig.stream.publish({ text: 'x'.repeat(16_000) });
  for (const _ of range(0, 4)) await rig.pass(MINUTE_MS);

  expect((await rig.drafts()).at(-1)?.end).toBeGreaterThan(512);
});

/** Two keys with one tag. */
function collidingKeys(): string[] {
  const byTag = new Map();
  for (let number = 0; ; number++) {
    const key = `c${number}`;
    const tag = tagOfKey(Buffer.from(key));
    if (byTag.has(tag)) return [byTag.get(tag), key];
    byTag.set(tag, key);
  }
}

test.for(range(1, IS_FULL ? 21 : 3))(
  'T24 T25 T26: each read by key and each replay equals what was published, with seed %i',
  async (seed) => {
    const random = seededRandom(seed);
    const pick = (choices) => choices[Math.floor(random() * choices.length)];
    // The next two have the same CRC-32.
    const keys = [...collidingKeys(), 'plumless', 'buckeroo', 'a', undefined];
    const isExpress = seed % 2 === 0;
    const rig = await openStream({ storageClass: isExpress ? 'express' : 'standard' });
    const bundleSteps = [
      () => {},
      (name) => rig.objects.deleteMany([name]),
      (name) => corrupt(rig, name, random()),
    ];
    const derived = new Set();
    let first = 0;
    const steps = [
      () => pick(Object.values(INDEX_DAMAGE))(rig),
      () => rig.pass(pick([MINUTE_MS, 2 * HOUR_MS])),
      () => rig.api.clock.advance(25 * HOUR_MS),
      async () => {
        first = Math.min(first + pick([1, 40]), rig.sent.length);
        await rig.stream.trim(first);
      },
      async () => {
        const listed = await rig.drafts();
        const isDraft = (name) =>
          listed.some(({ ulid }) => Buffer.compare(ulid, parseSegmentObjectName(name).ulid) === 0);
        await pick(Object.values(DAMAGE))({ ...rig, large: () => rig.large().filter(isDraft) });
      },
    ];
    let drafted = 0;
    let indexed = 0;
    for (const _ of range(0, 12)) {
      await rig.addSegments(pick([0, 3, 9]), () => range(0, pick([1, 3])).map(() => pick(keys)));
      await rig.publish(pick([5, 70, 140]), () => range(0, pick([1, 1, 3])).map(() => pick(keys)));
      for (const name of isExpress ? [] : new Set(bundlesIn(rig)).difference(derived)) {
        derived.add(name);
        await pick(bundleSteps)(name);
      }
      await rig.api.clock.advance(1_000);
      const recent = Math.max(first, rig.sent.length - 100);
      expect((await rig.costOfRead({ from: recent })).texts).toEqual(
        textsOf(rig.sent.slice(recent)),
      );
      await rig.pass(2 * MINUTE_MS);
      drafted += (await rig.drafts()).length;
      indexed += (await rig.indexes()).length;
      await pick(steps)();
      const from = first + pick([0, Math.floor(random() * (rig.sent.length - first))]);
      for (const key of [undefined, pick(keys), pick(keys)]) {
        const expected = rig.sent.slice(from).filter((one) => key === undefined || one.key === key);
        const read = await all(pick([rig.stream, rig.cold()]).read({ from, ...(key && { key }) }));
        expect(read.map((one) => one.text())).toEqual(textsOf(expected));
      }
    }

    // An express stream of this size has too few objects for a draft.
    expect(isExpress ? indexed : Math.min(drafted, indexed, derived.size)).toBeGreaterThan(0);
    expect(rig.api.errors).toEqual([]);
  },
);
