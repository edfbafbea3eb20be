/** Creating or deleting a super stream with a crash after any step, or concurrently with another (PROTOCOL R19). */
import { describe, expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import type { SuperStreamEntry } from '../../../lib/ports/super-streams.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { SUPER_STREAMS } from '../../../lib/stores/aws/shared/table-key.ts';
import { append } from '../../contract/contract-steps.ts';
import {
  superStreamName,
  superStreamOf,
} from '../../contract/super-streams/super-stream-contract.ts';
import { endingAt, heldUpAt } from '../../support/aws/ending-table.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf, idOf, streamName } from '../../support/batches.ts';

const HOUR_MS = 3_600_000;
const ORDERS = superStreamName('orders');
const ORDERS_1 = streamName('orders-1');
const EVERYTHING = { prefix: '', startAfter: '', limit: 1_000 };

const THREE = (number: number) => superStreamOf('orders', number);
/** Created in three transactions. */
const MANY = (number: number) => superStreamOf('orders', number, { partitions: 50 });
/** The record with its cleanup task, its partitions, and the change to live. */
const WRITES_OF_THREE = 3;
const WRITES_OF_MANY = 5;

const STEPS = [...ends(THREE, WRITES_OF_THREE), ...ends(MANY, WRITES_OF_MANY)];

function ends(entryOf: (number: number) => SuperStreamEntry, writes: number) {
  const { partitions } = entryOf(1).layout;
  return Array.from({ length: writes }, (_, write) => write).flatMap((write) =>
    (['before', 'after'] as const).map((when) => {
      return { entryOf, partitions, write, when, isLast: write === writes - 1 && when === 'after' };
    }),
  );
}

const created = async ({ superStreams }: MemoryAws, entry: SuperStreamEntry) =>
  (await superStreams.create(entry)).kind;

/** Starts the creation in another process, which crashes partway. */
async function begin(
  store: MemoryAws,
  entry: SuperStreamEntry,
  table: (table: Table) => Table,
): Promise<void> {
  const ending = store.another({ table });
  await expect(ending.superStreams.create(entry)).rejects.toThrow('ended');
}

async function sweep(store: MemoryAws): Promise<void> {
  await store.clock.advance(HOUR_MS);
  expect(await store.maintenance.run(new AbortController().signal)).toMatchObject({ failed: 0 });
}

const createStream = ({ catalog }: MemoryAws, name = ORDERS_1) =>
  catalog.create({ name, streamId: idOf(5), settings: {}, createdMs: 1 });

const streams = async ({ catalog }: MemoryAws) =>
  (await catalog.list(EVERYTHING)).map(({ name }) => name);

async function expectAbsent(store: MemoryAws): Promise<void> {
  const { superStreams, catalog, log } = store;
  expect(await superStreams.load(ORDERS)).toBeUndefined();
  expect(await superStreams.recall(ORDERS)).toBeUndefined();
  expect(await superStreams.list(EVERYTHING)).toEqual([]);
  expect(await streams(store)).toEqual([]);
  expect(await catalog.load(ORDERS_1)).toBeUndefined();
  expect(await log.tail(ORDERS_1)).toBeUndefined();
  const one = { ...append(batchOf('a')), stream: ORDERS_1 };
  expect(await log.commit([one])).toEqual([{ kind: 'reject', code: 'stream_not_found' }]);
}

async function expectReserved(store: MemoryAws, isReserved: boolean): Promise<void> {
  const { log, superStreams } = store;
  expect(await superStreams.reserving(ORDERS_1)).toBe(isReserved ? ORDERS : undefined);
  if (!isReserved) return;
  expect(await createStream(store)).toBe(false);
  const finding = { ...append(batchOf('a')), stream: ORDERS_1 };
  const creating = { ...finding, createAs: idOf(7) };
  // The second append would find the stream if the first created it.
  expect(await log.commit([creating, finding])).toEqual([
    { kind: 'reject', code: 'name_taken' },
    { kind: 'reject', code: 'stream_not_found' },
  ]);
}

/** Expects the whole super stream to exist, and every partition to accept messages. */
async function expectWhole(store: MemoryAws, entry: SuperStreamEntry): Promise<void> {
  expect(await streams(store)).toHaveLength(entry.layout.partitions);
  for (const number of [0, entry.layout.partitions - 1]) {
    const stream = streamName(`orders-${number}`);
    const outcomes = await store.log.commit([{ ...append(batchOf('a')), stream }]);
    expect(outcomes).toMatchObject([{ kind: 'stored', start: 0 }]);
  }
}

describe.each(STEPS.filter(({ isLast }) => !isLast))(
  'a creation of $partitions partitions that crashes $when its write $write',
  ({ entryOf, write, when }) => {
    const isBegun = write > 0 || when === 'after';

    test('SS1: is invisible, and keeps the names reserved', async () => {
      const store = openMemoryAws();
      await begin(store, entryOf(1), endingAt(write, when));
      for (const other of [store, store.another()]) {
        await expectAbsent(other);
        await expectReserved(other, isBegun);
      }
    });

    test('SS1: is completed exactly once by the same declaration', async () => {
      const store = openMemoryAws();
      await begin(store, entryOf(1), endingAt(write, when));
      expect(await created(store, entryOf(2))).toBe('created');
      expect(await created(store, entryOf(3))).toBe('exists');
      await expectWhole(store.another(), entryOf(2));
      await sweep(store);
      expect(await streams(store)).toHaveLength(entryOf(2).layout.partitions);
    });

    test('SS1: is swept, and frees the names', async () => {
      const store = openMemoryAws();
      await begin(store, entryOf(1), endingAt(write, when));
      const other = superStreamOf('orders', 2, { partitions: 2 });
      expect(await created(store, other)).toBe(isBegun ? 'in_progress' : 'created');
      if (!isBegun) return;
      await sweep(store);
      await expectAbsent(store);
      await expectReserved(store, false);
      expect(await createStream(store)).toBe(true);
      expect(await created(store, other)).toBe('stream_exists');
      expect(await streams(store)).toEqual(['orders-1']);
      expect(store.told).toEqual([]);
    });
  },
);

test('SS1 P7: a creation that fails after writing its record reports possible side effects', async () => {
  const store = openMemoryAws();
  const failing = store.another({
    table: (table) => ({
      ...table,
      transact(steps, token) {
        const isFirst = steps[0].kind === 'put';
        if (!isFirst) throw new StoreError('not now', { kind: 'unavailable', sideEffects: 'none' });
        return table.transact(steps, token);
      },
    }),
  });
  await expect(failing.superStreams.create(THREE(1))).rejects.toMatchObject({
    sideEffects: 'possible',
  });
  await expectAbsent(store);
});

test('SS1: a creation whose last response is lost is complete', async () => {
  const store = openMemoryAws();
  await begin(store, THREE(1), endingAt(WRITES_OF_THREE - 1, 'after'));
  expect(await created(store, THREE(2))).toBe('exists');
  await expectWhole(store, THREE(1));
});

test('SS1: the cleanup of a deleted super stream spares a new creation of the same name', async () => {
  const store = openMemoryAws();
  await store.superStreams.create(THREE(1));
  await store.superStreams.remove(ORDERS);
  await store.clock.advance(HOUR_MS);
  const paused = heldUpAt(1, () => store.maintenance.run(new AbortController().signal));
  expect(await created(store.another({ table: paused }), THREE(2))).toBe('created');
});

describe('concurrent creations', () => {
  const writes = Array.from({ length: WRITES_OF_MANY }, (_, write) => write);

  test.each(writes)(
    'SS1: of the same declaration create it once, with the second at write %j',
    async (write) => {
      const store = openMemoryAws();
      const outcomes: string[] = [];
      const paused = heldUpAt(write, async () => outcomes.push(await created(store, MANY(2))));
      outcomes.push(await created(store.another({ table: paused }), MANY(1)));
      expect(outcomes).toEqual(['created', 'exists']);
      await expectWhole(store, MANY(2));
    },
  );

  test.each(writes)(
    'SS1: of different declarations create one of them, with the second at write %j',
    async (write) => {
      const store = openMemoryAws();
      const outcomes: string[] = [];
      const paused = heldUpAt(write, async () => outcomes.push(await created(store, THREE(2))));
      outcomes.push(await created(store.another({ table: paused }), MANY(1)));
      expect(outcomes).toEqual(write === 0 ? ['created', 'exists'] : ['in_progress', 'created']);
      await expectWhole(store, write === 0 ? THREE(2) : MANY(1));
    },
  );

  test.each(writes.slice(1))('SS1: create nothing when swept at write %j', async (write) => {
    const store = openMemoryAws();
    const paused = heldUpAt(write, () => sweep(store));
    expect(await created(store.another({ table: paused }), MANY(1))).toBe('swept');
    await expectAbsent(store);
    await expectReserved(store, false);
    await sweep(store);
    expect(await created(store, MANY(2))).toBe('created');
  });

  test.each(writes)(
    "SS1: of a stream with a partition's name at write %j let only one succeed",
    async (write) => {
      const store = openMemoryAws();
      const name = streamName('orders-30');
      let isMade = false;
      const paused = heldUpAt(write, async () => {
        isMade = await createStream(store, name);
      });
      const outcome = await created(store.another({ table: paused }), MANY(1));
      // Once the record exists, the stream is rejected instead.
      expect([isMade, outcome]).toEqual(write === 0 ? [true, 'stream_exists'] : [false, 'created']);
      expect(await streams(store)).toHaveLength(write === 0 ? 1 : 50);
    },
  );
});

describe('a deletion', () => {
  /** The state with its cleanup task, the partitions and the record. */
  const writes = Array.from({ length: 5 }, (_, write) => write);
  const steps = writes.flatMap((write) =>
    (['before', 'after'] as const).map((when) => ({ write, when })),
  );

  test.each(steps)(
    'SS1: that crashes $when its write $write is finished by a retry',
    async ({ write, when }) => {
      const store = openMemoryAws();
      await store.superStreams.create(THREE(1));
      const ending = store.another({ table: endingAt(write, when) });
      const outcome = ending.superStreams.remove(ORDERS).then(
        ({ kind }) => kind,
        () => 'failed',
      );
      expect(await outcome).toMatch(/^(failed|remaining)$/);
      const isGone = write === 4 && when === 'after';
      const isLeft = (await streams(store)).length > 0;
      if (isLeft) expect(await createStream(store, streamName('orders-0'))).toBe(false);
      expect((await store.superStreams.remove(ORDERS)).kind).toBe(isGone ? 'gone' : 'removed');
      expect((await store.superStreams.remove(ORDERS)).kind).toBe('gone');
      await expectAbsent(store.another());
      expect(await createStream(store)).toBe(true);
    },
  );

  test.each(steps)(
    'SS1: that crashes $when its write $write is finished by maintenance if it had begun',
    async ({ write, when }) => {
      const store = openMemoryAws();
      await store.superStreams.create(THREE(1));
      const ending = store.another({ table: endingAt(write, when) });
      await ending.superStreams.remove(ORDERS).catch(() => undefined);
      await sweep(store);
      const isBegun = write > 0 || when === 'after';
      expect(await streams(store)).toHaveLength(isBegun ? 0 : 3);
      expect(store.told).toEqual([]);
      if (isBegun) await expectAbsent(store);
      else await expectWhole(store, THREE(1));
    },
  );

  test.each(steps)(
    'SS1: that crashes $when its write $write is finished by a declaration',
    async ({ write, when }) => {
      const store = openMemoryAws();
      await store.superStreams.create(THREE(1));
      const ending = store.another({ table: endingAt(write, when) });
      await ending.superStreams.remove(ORDERS).catch(() => undefined);
      const isBegun = write > 0 || when === 'after';
      expect(await created(store, MANY(2))).toBe(isBegun ? 'created' : 'exists');
      await expectWhole(store.another(), isBegun ? MANY(2) : THREE(1));
    },
  );

  test('SS1: reports the partition that fails, and deletes the others', async () => {
    const store = openMemoryAws();
    await store.superStreams.create(THREE(1));
    const failing = store.another({ table: (table) => failingFor(table, 'T=orders-1') });
    expect(await failing.superStreams.remove(ORDERS)).toMatchObject({
      kind: 'remaining',
      partitions: ['orders-1'],
    });
    expect(await streams(store)).toEqual(['orders-1']);
    expect(await store.superStreams.load(ORDERS)).toBeUndefined();
    expect((await store.superStreams.remove(ORDERS)).kind).toBe('removed');
    expect((await store.superStreams.remove(ORDERS)).kind).toBe('gone');
  });
});

describe('maintenance frees the names', () => {
  const stalling = (store, write) => (table) =>
    heldUpAt(write, () => sweep(store))(endingAt(write, 'after')(table));

  test.each([0, 1])(
    'SS1: of a creation that stalls at write %j and then crashes',
    async (write) => {
      const store = openMemoryAws();
      await begin(store, THREE(1), stalling(store, write));
      await sweep(store);
      await expectReserved(store, false);
    },
  );

  test.each([0, 1])(
    'SS1: of a deletion that stalls at write %j and then crashes',
    async (write) => {
      const store = openMemoryAws();
      await store.superStreams.create(superStreamOf('orders', 1, { partitions: 1 }));
      const ending = store.another({ table: stalling(store, write) });
      await ending.superStreams.remove(ORDERS).catch(() => undefined);
      await sweep(store);
      expect(await createStream(store, streamName('orders-0'))).toBe(true);
    },
  );

  test('SS1: of a creation whose first two cleanups cannot delete a partition', async () => {
    const store = openMemoryAws();
    await begin(store, THREE(1), endingAt(WRITES_OF_THREE - 1, 'before'));
    const { maintenance } = store.another({ table: (table) => failingFor(table, 'T=orders-1') });
    for (const state of ['creating', 'failed']) {
      await store.clock.advance(HOUR_MS);
      const { failed } = await maintenance.run(new AbortController().signal);
      expect(failed, state).toBe(1);
    }
    await sweep(store);
    await expectReserved(store, false);
  });

  test('SS1: of a creation whose task is visible before its record', async () => {
    const store = openMemoryAws();
    await begin(store, THREE(1), endingAt(WRITES_OF_THREE - 1, 'before'));
    const lagging = (table) => ({
      ...table,
      get: async (key) => (key.k === SUPER_STREAMS ? undefined : await table.get(key)),
    });
    await sweep(store.another({ table: lagging }));
    await expectReserved(store, false);
  });
});

function failingFor(table: Table, key: string): Table {
  return {
    ...table,
    transact(steps, token) {
      const isMeant = steps.some((step) => 'key' in step && step.key.k === key);
      if (isMeant) throw new Error('not now');
      return table.transact(steps, token);
    },
  };
}
