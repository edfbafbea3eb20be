/** The journal of deduplication values and idempotency keys in a stream's tail (PROTOCOL R17). */
import { describe, expect, test } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { encodeDetails, entryHash, hashText } from '../../../lib/stores/aws/values/journal.ts';
import { ENTRIES_KEPT } from '../../../lib/stores/aws/values/spill-journal.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import * as steps from '../../contract/publish/value-steps.ts';
import { START_MS } from '../../support/api.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';
import { settle } from '../../support/manual-clock.ts';
import { keysOf, maintain } from '../segments/segment-steps.ts';

const DAY_MS = 86_400_000;

const { remembering } = steps;
const keyed = (keys, rest) => steps.keyed(keys, { timeMs: START_MS, ...rest });
const carrying = (values, rest) => steps.carrying(values, { timeMs: START_MS, ...rest });
const names = (prefix, count) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const kinds = async (store, ...appends) =>
  (await publish(store, ...appends)).map(({ kind }) => kind);
const journalLength = async (store) => (await store.table.get(tailKey(STREAM))).vh.L.length;

/** Replaces the table's updates. */
const updating = (update) => ({
  table: (table) => ({
    ...table,
    update: (...args) => update(args[0], () => table.update(...args)),
  }),
});
const isCommit = ({ update }) => update.includes(':hashes');
const isSpill = ({ update }) => update.includes('#vb = :end');

/** Runs the clock until the promise has settled. */
async function timed({ clock }, promise) {
  const startMs = clock.elapsedMs();
  const results = [];
  void Promise.allSettled([promise]).then((settled) => results.push(...settled));
  while (results.length === 0) await clock.run(50);
  return { ...results[0], tookMs: clock.elapsedMs() - startMs };
}

describe.each([
  ['an idempotency key', {}, keyed],
  ['a value of a small cache', remembering({ cache_size: 128 }), carrying],
  ['a value of a large cache', remembering({ cache_size: 100_000 }), carrying],
])('a publish with %s', (_, settings, sending) => {
  test('is one update, and costs under four more write units with its spills', async () => {
    const store = openMemoryAws();
    await createStream(store, settings);
    await publish(store, sending(['first']));
    const before = store.table.costs.length;
    await publish(store, sending(['second']));
    const writes = store.table.costs.slice(before).filter(({ writeUnits }) => writeUnits > 0);
    await publish(store, ...names('m', 160).map((name) => sending([name])));
    const all = store.table.costs.slice(before);

    expect(writes).toEqual([{ operation: 'update', writeUnits: 1, readUnits: 0 }]);
    expect(all.filter(({ operation }) => operation === 'transact')).toEqual([]);
    expect(all.reduce((sum, { writeUnits }) => sum + writeUnits, 0) / 161).toBeLessThan(3);
    expect(await journalLength(store)).toBeLessThan(24);
  });

  test.each([
    ['another', 'stored', 1],
    ['the same', 'duplicate', 1],
  ])('that is overtaken by %s one is %s after %i update', async (other, kind, updates) => {
    const store = openMemoryAws();
    await createStream(store, settings);
    await publish(store, sending(['first']));
    let sent = 0;
    const overtaken = store.another(
      updating(async (request, send) => {
        if (isCommit(request) && sent++ === 0) await publish(store, sending([other]));
        return await send();
      }),
    );

    expect(await kinds(overtaken, sending(['the same']))).toEqual([kind]);
    expect(sent).toBe(updates);
  });

  test('is still a duplicate if its twin was committed and spilled while it stalled', async () => {
    const store = openMemoryAws();
    await createStream(store, settings);
    await publish(store, sending(['first']));
    let sent = 0;
    const stalled = store.another(
      updating(async (request, send) => {
        if (isCommit(request) && sent++ === 0)
          await publish(store, sending(['twin', ...names('m', 60)]));
        return await send();
      }),
    );

    expect(await kinds(stalled, sending(['twin']))).toEqual(['duplicate']);
  });
});

test.each([8, 128])(
  'the largest condition, in a cache of %i, is within the limits of an expression',
  async (cache_size) => {
    const store = openMemoryAws();
    await createStream(store, remembering({ cache_size }));
    await publish(store, carrying(['first']));
    const guarded = {
      idempotency: { kind: 'request', key: 'k' },
      publisher: { name: 'p', ids: Array.from({ length: 128 }, (_, at) => at + 1), epoch: 1 },
      capacity: { next: 1_000, bytes: 1_000_000 },
      expectedOffset: 1,
    };
    const outcomes = await store.log.commit([
      carrying(names('a', 128), guarded),
      ...names('b', 200).map((name) =>
        carrying([name], {
          idempotency: { kind: 'request', key: name },
          publisher: { name, ids: [1] },
        }),
      ),
    ]);

    expect(outcomes.filter(({ kind }) => kind !== 'stored')).toEqual([]);
    expect(await store.log.tail(STREAM)).toMatchObject({ next: 329 });
  },
);

test('M2: a request of many more values than the cache holds leaves its last ones', async () => {
  const store = openMemoryAws();
  await createStream(store, remembering({ cache_size: 128 }));
  await publish(store, carrying(['first']), carrying(names('m', 10_000)));

  expect(await kinds(store.another(), carrying(['m9872']), carrying(['m9871']))).toEqual([
    'duplicate',
    'stored',
  ]);
});

/** Publishes batches of 100 keys from a process that never removes an entry from the journal. */
async function leaveBatches(store, count, prefix = 'b') {
  const crashing = store.another(
    updating((request, send) => (isSpill(request) ? Promise.reject(new Error('ended')) : send())),
  );
  for (const name of names(prefix, count))
    await timed(store, publish(crashing, keyed(names(`${name} `, 100))));
}

describe('M14: a journal that crashed processes left full', () => {
  test('is spilled by the next publish if its tail takes batches', async () => {
    const batches = 7;
    const store = openMemoryAws();
    await createStream(store);
    await leaveBatches(store, batches - 1);
    const next = store.another();
    await timed(store, publish(next, keyed(['c'])));
    expect(await journalLength(store)).toBe(100 * (batches - 1) + 1);
    await leaveBatches(store, 1, 'd');

    expect(await timed(store, kinds(next, keyed(['e']), keyed(['b0 0', 'd0 99'])))).toMatchObject({
      value: ['stored', 'duplicate'],
    });
    expect(await journalLength(store)).toBe(1);
  });

  test('is spilled from 192 entries on if its tail takes single publishes', async () => {
    const store = openMemoryAws();
    await createStream(store);
    await leaveBatches(store, 2);
    for (const name of names('m', 20)) await publish(store, append([name], { timeMs: START_MS }));
    expect(await journalLength(store)).toBe(200);

    await timed(store, publish(store, keyed(['c'])));
    expect(await journalLength(store)).toBe(1);
  });
});

describe('M15: the spill of a batch', () => {
  const isEntry = ({ item }) => item.k.S.startsWith('K');

  /** The first batch's spill is stuck before its writes. `puts` counts the entries that the second one writes. */
  async function openOverlapping() {
    const store = openMemoryAws();
    await createStream(store);
    const stuck = Promise.withResolvers<void>();
    const resumed = Promise.withResolvers<void>();
    const slow = store.another({
      table: (table) => ({
        ...table,
        async put(...args) {
          if (isEntry(args[0])) stuck.resolve();
          if (isEntry(args[0])) await resumed.promise;
          return await table.put(...args);
        },
      }),
    });
    const first = publish(slow, keyed(names('a', 100)));
    await stuck.promise;
    const watched = watchRequests('put');
    const second = publish(store.another({ table: watched.wrap }), keyed(names('b', 100)));
    const puts = () => watched.calls.filter(([request]) => isEntry(request)).length;
    return { store, first, second, puts, resume: resumed.resolve };
  }

  test('waits for the spill of an earlier batch, and writes only its own entries', async () => {
    const { store, first, second, puts, resume } = await openOverlapping();
    while (store.clock.waiting() === 0 && (await journalLength(store)) !== ENTRIES_KEPT)
      await settle();
    resume();
    await first;
    await timed(store, second);

    // The first spill ends at 80, and the second at 192.
    expect(puts()).toBe(192 - 80);
    expect(await journalLength(store)).toBe(ENTRIES_KEPT);
  });

  test('does the work of an earlier spill that does not end', async () => {
    const { store, second, puts } = await openOverlapping();
    await timed(store, second);

    expect(puts()).toBe(192);
    expect(await kinds(store.another(), keyed(['a0']))).toEqual(['duplicate']);
  });
});

describe('a throttled tail', () => {
  async function throttledFor(times) {
    const store = openMemoryAws();
    await createStream(store);
    const sent = [];
    const throttled = store.another({
      throttledMs: () => store.clock.elapsedMs(),
      ...updating(async (request, send) => {
        if (!isCommit(request)) return await send();
        sent.push(request.isPerishable);
        if (sent.length <= times) throw unavailableError('throttled');
        return await send();
      }),
    });
    const result = await timed(store, kinds(throttled, keyed(['a'])));
    return { ...result, sent, next: (await store.log.tail(STREAM)).next };
  }

  test('takes the publish after a pause', async () => {
    expect(await throttledFor(2)).toMatchObject({ value: ['stored'], sent: [true, true, true] });
  });

  test('refuses the publish without effect after about three seconds at most', async () => {
    const { reason, tookMs, next } = await throttledFor(Number.POSITIVE_INFINITY);

    expect(reason).toMatchObject({ kind: 'unavailable', sideEffects: 'none' });
    expect(reason.message).toContain('use batches or a super stream');
    expect(tookMs).toBeLessThan(3_200);
    expect(next).toBe(0);
  });
});

describe('the items of spilled entries', () => {
  const itemsOf = (store) => store.table.items().filter(({ k }) => k.S.startsWith('K'));

  test('have a TTL in seconds, an hour after the window', async () => {
    const store = openMemoryAws();
    await createStream(store);
    await publish(store, keyed(names('a', 24)));

    expect(itemsOf(store).map(({ ttl }) => Number(ttl.N))).toEqual(
      Array(16).fill(START_MS / 1_000 + 25 * 3_600),
    );
  });

  test('have no TTL in a cache without expiry, and are removed after their eviction', async () => {
    const store = openMemoryAws();
    await createStream(store, remembering({ cache_size: 200 }));
    await publish(store, ...names('m', 200).map((name) => carrying(names(`${name} `, 16))));

    expect(itemsOf(store).filter(({ ttl }) => ttl !== undefined)).toEqual([]);
    expect(itemsOf(store).length).toBeLessThan(800);
  });

  test.each([
    [3, 'stay', (left) => left === 1],
    [5, 'are removed by later publishes', (left) => left < 0.1],
  ])('that are %i days old in a table without TTL %s', async (days, _, isExpected) => {
    const store = openMemoryAws();
    await createStream(store);
    const send = (prefix, requests) =>
      publish(
        store,
        ...names(prefix, requests).map((name) =>
          keyed(names(`${name} `, 16), { timeMs: store.clock.nowMs() }),
        ),
      );
    await send('old', 20);
    const old = keysOf(store, 'K');
    await store.clock.advance(days * DAY_MS);
    await send('new', 120);
    const now = new Set(keysOf(store, 'K'));

    expect(old.filter((key) => now.has(key)).length / old.length).toSatisfy(isExpected);
  });

  test('T13: are swept with their stream, as is the ring item', async () => {
    const store = openMemoryAws();
    await createStream(store, remembering());
    await publish(store, keyed(names('k', 100)), carrying(names('v', 100)));
    expect(keysOf(store, `C${STREAM_ID}`)).toEqual(expect.arrayContaining(['k', 'r']));
    await store.catalog.remove(STREAM, STREAM_ID);
    await maintain(store);

    expect([...keysOf(store, 'K'), ...keysOf(store, `C${STREAM_ID}`)]).toEqual([]);
  });
});

test('a publish without a key neither reads nor changes the journal', async () => {
  const store = openMemoryAws();
  await createStream(store);
  await publish(store, keyed(['a']));
  const before = store.table.costs.length;
  await publish(store, append(['plain'], { timeMs: START_MS }));

  expect(store.table.costs.slice(before)).toEqual([
    { operation: 'update', writeUnits: 1, readUnits: 0 },
  ]);
  expect(await journalLength(store)).toBe(1);
});

test('stored hashes and details keep their form', () => {
  const hex = (bytes) => Buffer.from(bytes).toString('hex');

  // SHA-256 of "abc" starts with ba7816bf8f01cfea414140de.
  expect(hex(entryHash('value', 'abc'))).toBe('ba7816bf8f01cfea414140de');
  expect(hashText(entryHash('key', 'abc'))).toBe('ungWv48Bz-pBQUDf');
  expect(hex(encodeDetails(0x0102030405))).toBe('000102030405');
  expect(hex(encodeDetails(1, 258))).toBe('00000000000100000102');
});
