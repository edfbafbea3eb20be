/** Derived bundles (PROTOCOL R46). segments/drafts.test.ts compares random histories with what was published. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { DERIVING_MS_MAX } from '../../../lib/stores/aws/publish/derive-bundle.ts';
import { BACKGROUND_OBJECTS, WINDOW_OBJECTS } from '../../../lib/stores/aws/read/read-window.ts';
import { encodeChunkObject } from '../../../lib/stores/format/chunk-object.ts';
import { append, publish, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';
import { batchOfSize, idOf } from '../../support/batches.ts';
import { all, offsets } from '../../support/client/client-api.ts';
import { range } from '../../support/read/read-steps.ts';
import {
  bundlesIn,
  corrupt,
  HOUR_MS,
  isBundle,
  openStream,
  rewrite,
} from '../segments/derived-rig.ts';
import {
  collectAll,
  objectsOf,
  packAll,
  publishMore,
  publishSegments,
  walk,
} from '../segments/segment-steps.ts';

const FUNCTION = { memoryMb: 1_024 };

/** The first 16 publishes follow a pause, and so get no bundle. */
async function openBusy(count: number, settings = {}) {
  const store = openMemoryAws(FUNCTION);
  await publishSegments(store, count, { inSegment: 100_000, ...settings });
  return store;
}

async function openSettled(count: number, settings = {}) {
  const store = await openBusy(count, settings);
  await store.clock.advance(1_000);
  return store;
}

const publishOne = (store, bytes = 100) =>
  publish(store, append(batchOfSize(1, bytes), { timeMs: store.clock.nowMs() }));
const read = ({ log }, from, end) =>
  log.readChunks({ streamId: STREAM_ID, from, end, bytesMax: 1e6 });

/** Wraps a bucket so that `instead` handles the derivation's calls of one method. Only those have a signal. */
const deriving = (method, instead) => (objects) => ({
  ...objects,
  [method]: (...given) =>
    given.at(-1) instanceof AbortSignal
      ? instead(given.at(-1), () => objects[method](...given))
      : objects[method](...given),
});

test('T26: a reader of a busy stream makes one GET for 16 publishes', async () => {
  const store = await openSettled(176);
  const gets = watchRequests('get');

  expect(await read(store.another({ objects: gets.wrap }), 16, 176)).toEqual(
    await read(store, 16, 176),
  );
  expect(gets.calls.map(([name]) => name)).toEqual(bundlesIn(store));
  expect(store.metrics()).toContain('varve_aws_derived_bundles_total{outcome="written"} 10\n');
});

test.for([
  ['ten a second', { gapMs: 100, bytes: 100 }],
  ['over 16 KiB', { gapMs: 1, bytes: 16_385 }],
])(
  'T26: publishes of %s cause no further request, by writers or readers',
  async ([, { gapMs, bytes }]) => {
    const store = await openBusy(0);
    for (const _ of range(0, 48)) {
      await publishOne(store.another(FUNCTION), bytes);
      await store.clock.advance(gapMs);
    }
    await store.clock.advance(1_000);
    await walk(store.another(), 1e6);

    expect(store.objects.calls).toMatchObject({ put: 48, get: 48 });
  },
);

test('T26: an express chunk rules out the bundle of its index item', async () => {
  const store = await openBusy(0, { storage_class: 'express' });
  for (const at of range(0, 48)) await publishOne(store, at % 16 === 0 ? 17_000 : 100);

  expect(store.metrics()).not.toMatch(/derived_bundles_total\S+ [1-9]/);
});

test('T26: a reader asks for no bundle that may be unwritten, or for one publish', async () => {
  const store = await openBusy(32);
  const gets = watchRequests('get');
  await read(store.another({ objects: gets.wrap }), 16, 32);
  await store.clock.advance(1_000);
  await read(store.another({ objects: gets.wrap }), 20, 21);

  expect(gets.calls.map(([name]) => isBundle(name))).toEqual(Array(17).fill(false));
});

const otherParts = (count, bytes) => () =>
  encodeChunkObject(range(0, count).map(() => ({ ...batchOfSize(1, bytes), timeMs: 1 })));

test.for(
  Object.entries({
    missing: ({ objects }, name) => objects.deleteMany([name]),
    damaged: (store, name) => corrupt(store, name, 0.5),
    empty: ({ objects }, name) => rewrite(objects, name, () => new Uint8Array()),
    'too short': ({ objects }, name) => rewrite(objects, name, otherParts(15, 100)),
    'of other messages': ({ objects }, name) => rewrite(objects, name, otherParts(16, 99)),
  }),
)('T26: bundles that are %s change neither a read nor a piece', async ([, damage]) => {
  const store = await openSettled(161, { inSegment: 160 });
  const expected = await read(store, 0, 160);
  for (const name of bundlesIn(store).filter((_, at) => at % 3 > 0)) await damage(store, name);
  const gets = watchRequests('get');
  const reader = store.another({ objects: gets.wrap });

  expect(await read(reader, 0, 160)).toEqual(expected);
  expect([gets.calls.length, gets.peak]).toEqual([16 + 9 + 6 * 16, WINDOW_OBJECTS]);
  await packAll(reader);
  await collectAll(reader);
  expect(objectsOf(store, 'chunks')).toHaveLength(1);
  expect(await read(store.another(), 0, 160)).toEqual(expected);
  expect(reader.told).toEqual([]);
});

test('T26: a reader that cannot get a bundle reads the chunks', async () => {
  const store = await openSettled(48);
  const gets = watchRequests('get', (name) => {
    if (isBundle(name)) throw unavailableError('no response');
  });

  expect(await walk(store.another({ objects: gets.wrap }), 1e6)).toEqual(range(0, 48));
});

test.for([
  ['get', () => Promise.resolve(undefined), []],
  ['get', () => Promise.resolve(Uint8Array.of(1)), []],
  ['get', () => Promise.reject(unavailableError('no response')), []],
  ['put', () => Promise.reject(unavailableError('no response')), []],
  ['put', () => Promise.reject(new TypeError('a bug')), ['tail_upkeep_failed']],
])(
  'T26: a publish succeeds although the %s for its bundle fails (%#)',
  async ([method, fail, logged]) => {
    const store = await openBusy(31);
    const writer = store.another({ ...FUNCTION, objects: deriving(method, fail) });

    expect(await publishOne(writer)).toMatchObject([{ kind: 'stored', start: 31 }]);
    expect([bundlesIn(store), writer.told]).toEqual([[], logged]);
    expect(writer.metrics()).toContain('varve_aws_derived_bundles_total{outcome="abandoned"} 1\n');
  },
);

test.for(['get', 'put'])(
  'T26: a function aborts a slow %s, and sends nothing when it thaws',
  async (method) => {
    const store = await openBusy(31);
    const thaw = Promise.withResolvers();
    const signals = [];
    const objects = deriving(method, async (signal, send) => {
      signals.push(signal);
      await thaw.promise;
      if (method === 'put') throw unavailableError('aborted');
      return await send();
    });
    const writer = store.another({ ...FUNCTION, objects });
    const publishing = publishOne(writer);
    await turn();
    await store.clock.advance(DERIVING_MS_MAX - 1);
    expect(await Promise.race([publishing, turn('waiting')])).toBe('waiting');
    await store.clock.advance(1);

    expect(await publishing).toMatchObject([{ kind: 'stored' }]);
    expect(new Set(signals.map(({ aborted }) => aborted))).toEqual(new Set([true]));
    expect(await walk(writer, 1e6)).toEqual(range(0, 32));
    thaw.resolve();
    await turn();
    expect([bundlesIn(store), writer.told]).toEqual([[], []]);
  },
);

/** Streams that each lack one commit for a bundle, as those of a fanout exchange do at the same time. */
async function openFanOut(count: number) {
  const store = openMemoryAws(FUNCTION);
  const timeMs = store.clock.nowMs();
  const appends = range(1, count + 1).map((at) =>
    append(['a'], { stream: `s${at}`, createAs: idOf(at), timeMs }),
  );
  for (const _ of range(0, 31)) await store.log.commit(appends);
  return { store, appends };
}

test('T26: a request to many streams writes their bundles four at a time', async () => {
  const { store, appends } = await openFanOut(10);
  const gets = watchRequests('get');
  await store.another({ ...FUNCTION, objects: gets.wrap }).log.commit(appends);

  expect([store.objects.names().filter(isBundle).length, gets.peak]).toEqual([10, 4 * 15]);
});

test('T26: a request to many streams waits once for a slow bucket, and starts no bundle late', async () => {
  const { store, appends } = await openFanOut(10);
  let gets = 0;
  const objects = deriving('get', () => new Promise(() => gets++));
  const writer = store.another({ ...FUNCTION, objects });
  const committing = writer.log.commit(appends);
  await turn();
  await store.clock.advance(DERIVING_MS_MAX);

  expect(await committing).toMatchObject(Array(10).fill({ kind: 'stored' }));
  expect(gets).toBe(4 * 15);
  expect(writer.metrics()).toContain('varve_aws_derived_bundles_total{outcome="abandoned"} 10\n');
});

test('T26 O18: a bundle gives the timestamps of its chunks, although clocks differ', async () => {
  const store = await openBusy(16);
  const writers = [store.another(FUNCTION), store.another(FUNCTION)];
  for (const at of range(0, 16)) {
    const timeMs = store.clock.nowMs() + at + 50 * (at % 2);
    await publish(writers[at % 2], append(['a'], { timeMs }));
  }
  const fromChunks = await read(store.another(), 16, 32);
  await store.clock.advance(1_000);
  const gets = watchRequests('get');

  expect(await read(store.another({ objects: gets.wrap }), 16, 32)).toEqual(fromChunks);
  expect(gets.calls).toHaveLength(1);
});

test('T26: a server responds before its bundle is written', async () => {
  const store = await openBusy(31);
  const gate = Promise.withResolvers();
  await publishOne(
    store.another({ objects: deriving('put', (_, send) => gate.promise.then(send)) }),
  );

  expect(bundlesIn(store)).toEqual([]);
  gate.resolve();
  await turn();
  expect(bundlesIn(store)).toHaveLength(1);
});

test('T26: no bundle spans two segments, even while the tail cannot spill', async () => {
  const store = await openBusy(16, { inSegment: 24 });
  const puts = watchRequests('put', ({ item }) => {
    if (item.k.S.startsWith('I')) throw unavailableError('throttled');
  });
  await publishMore(store.another({ ...FUNCTION, table: puts.wrap }), 24);
  const chunks = objectsOf(store, 'chunks').filter((name) => !isBundle(name));

  expect(bundlesIn(store)).toEqual([`${chunks[39]}-16`]);
});

test('T26: a cached bundle serves no message after a trim or a purge, and goes with its chunks', async () => {
  const rig = await openStream();
  await rig.publish(64);
  await rig.api.clock.advance(1_000);
  const reader = rig.cold();
  const retained = async () => offsets(await all(reader.read({ from: 0, onGap() {} })));
  expect([await retained(), bundlesIn(rig).length]).toEqual([range(0, 64), 3]);

  await rig.stream.trim(40);
  expect(await retained()).toEqual(range(40, 64));
  await rig.stream.purge();
  expect(await retained()).toEqual([]);
  await rig.addSegments(1);
  for (const _ of range(0, 3)) await rig.pass(2 * HOUR_MS);
  expect(rig.objects.names().map(isBundle)).toEqual([false]);
});

test('T26 FD9: after a restore, a bundle of the lost history is not read', async () => {
  const rig = await openStream();
  await rig.publish(24);
  const saved = rig.table.items();
  await rig.publish(24);
  await rig.table.deleteMany(rig.table.items().map(({ k, s }) => ({ k: k.S, s: s.S })));
  for (const item of saved) await rig.table.put({ item }, 'repair');
  const writer = rig.cold();
  for (const _ of range(0, 24)) await writer.publish({ key: 'k0', text: 'xx' });
  await rig.api.clock.advance(1_000);

  expect(bundlesIn(rig)).toHaveLength(4);
  expect(await rig.costOfRead({ from: 22 })).toEqual({
    texts: ['22', '23', ...Array(24).fill('xx')],
    gets: 2,
  });
});

test('T26: an audit reports a lost chunk that a bundle still has, and no lost bundle', async () => {
  const rig = await openStream();
  await rig.publish(48);
  const [kept, lost] = bundlesIn(rig);
  await rig.objects.deleteMany([lost, kept.replace(/-16$/, '')]);
  await rig.api.clock.advance(48 * HOUR_MS);
  const found = [];
  await rig
    .audit()
    .run({ found: ({ kind }) => found.push(kind), progress() {} }, new AbortController().signal);

  expect(found).toEqual(['dangling']);
});

test('a reader of small pages queries each index item once', async () => {
  const store = await openSettled(16 * 28);
  const queries = watchRequests('query');
  const reader = store.another({ table: queries.wrap });
  await walk(reader, 1_000);
  await walk(reader, 5_000);

  // The first item, and then nine for each read unit.
  expect(queries.calls).toHaveLength(1 + 3);
});

test('a reader with cached index items changes to the piece of a packed segment', async () => {
  const store = await openSettled(321, { inSegment: 320 });
  const gets = watchRequests('get');
  const reader = store.another({ objects: gets.wrap });
  await read(reader, 0, 40);
  await packAll(store);
  gets.calls.length = 0;

  expect(await read(reader, 40, 320)).toHaveLength(280);
  expect(gets.calls).toEqual([]);
});

test('a read in the background has few requests open for chunks whose bundles are too young', async () => {
  const store = await openBusy(64);
  const gets = watchRequests('get');
  const { log } = store.another({ objects: gets.wrap });
  const chunkRange = { streamId: STREAM_ID, from: 0, end: 64, bytesMax: 1 << 20 };

  expect(await log.readChunks({ ...chunkRange, isBackground: true })).toHaveLength(64);
  expect(gets.peak).toBe(BACKGROUND_OBJECTS);
});

test('an aborted read does not request the rest of its chunks', async () => {
  const store = await openBusy(64);
  const gets = watchRequests('get');
  const { log } = store.another({ objects: gets.wrap });
  const chunkRange = { streamId: STREAM_ID, from: 0, end: 64, bytesMax: 1 << 20 };
  const stop = new AbortController();

  const reading = log.readChunks({ ...chunkRange, isBackground: true, signal: stop.signal });
  stop.abort();
  await expect(reading).rejects.toThrow('aborted');
  expect(gets.calls.length).toBeLessThanOrEqual(2 * BACKGROUND_OBJECTS);
});
