/** The cost of delaying, releasing and cancelling messages, and of polling when none is due. */
import { describe, expect, test } from 'vitest';
import { acceptanceUnits } from '../../../lib/cli/cost/delayed-usage.ts';
import { OPERATION_UNITS, type Units } from '../../../lib/cli/cost/operation-units.ts';
import { type DelayedId, delayedId } from '../../../lib/core/delayed/delayed-id.ts';
import { planDueMessages } from '../../../lib/services/delayed/release-due.ts';
import { heldIdOf } from '../../contract/delayed/timer-steps.ts';
import { tracked } from '../../scripts/cost/workloads.ts';
import { batchOf, publisherName } from '../../support/batches.ts';
import { appendTo, type CountedStore, openStream, publishEach } from './counted-store.ts';

const { delayOne, holdTogether, holdLarge, release, cancelHeld, pollDue } = OPERATION_UNITS;
const { publish, dropLarge, delayBulk, releaseBulk, raiseCutoff } = OPERATION_UNITS;

const LATER_MS = 3_600_000;
let arrived = 0;

function delayedBatch(store: CountedStore, bodies: readonly string[]) {
  const dueMs = store.clock.nowMs() + LATER_MS;
  const arrivedAt = store.clock.nowMs().toString(16).padStart(12, '0');
  const delays = bodies.map(({ length: bytes }, index) => {
    const number = (++arrived).toString(16).padStart(20, '0');
    return { index, id: delayedId(dueMs, `${arrivedAt}${number}`), bytes };
  });
  return appendTo(store, { batch: batchOf(...bodies), delays });
}

async function delay(store: CountedStore, ...bodies: readonly string[]): Promise<DelayedId[]> {
  const append = delayedBatch(store, bodies);
  const [outcome] = await store.log.commit([append]);
  if (outcome?.kind !== 'held') throw new Error(`not held: ${JSON.stringify(outcome)}`);
  return append.delays?.map(({ id }) => id) ?? [];
}

async function releaseAll(store: CountedStore): Promise<number> {
  const report = await store.timers.release({
    nowMs: () => store.clock.nowMs() + LATER_MS,
    plan: (due) => planDueMessages(store, due),
    released: () => {},
    signal: new AbortController().signal,
  });
  return report.released;
}

/** Opens a stream whose shard has already released a message. */
async function openHolding(): Promise<CountedStore> {
  const store = await openStream();
  await publishEach(store, [{}]);
  await delay(store, 'first');
  await releaseAll(store);
  return store;
}

const bodyOf = (bytes: number) => 'x'.repeat(bytes);
const plus = (a: Units, b: Partial<Units>): Units => ({
  puts: a.puts + (b.puts ?? 0),
  gets: a.gets + (b.gets ?? 0),
  writeUnits: a.writeUnits + (b.writeUnits ?? 0),
  readUnits: a.readUnits + (b.readUnits ?? 0),
});

describe('a single delayed message', () => {
  test.each([256, 900])('of %i bytes is delayed and released for 5 units', async (bytes) => {
    const store = await openHolding();
    expect(await store.costOf(() => delay(store, bodyOf(bytes)))).toEqual(delayOne);
    const released = await store.costOf(() => releaseAll(store));
    expect(released).toMatchObject({ writeUnits: release.writeUnits + 1, puts: 1, gets: 0 });
  });

  test.each([945, 1_126, 4_000, 100_000])('of %i bytes adds only an object', async (bytes) => {
    const store = await openHolding();
    expect(await store.costOf(() => delay(store, bodyOf(bytes)))).toEqual(holdLarge);
    const { gets, writeUnits } = plus(plus(release, dropLarge), { writeUnits: 1 });
    const released = await store.costOf(() => releaseAll(store));
    expect(released).toMatchObject({ gets, writeUnits, puts: publish.puts });
    expect(store.objects.names().filter((name) => name.includes('/h/'))).toEqual([]);
  });
});

describe('several delayed messages of one request', () => {
  test.each([2, 9])('%i are delayed for 2 units each plus 2', async (count) => {
    const store = await openHolding();
    const bodies = Array.from({ length: count }, () => bodyOf(900));
    const cost = await store.costOf(() => delay(store, ...bodies));
    expect(cost).toEqual(plus(holdTogether, { writeUnits: 2 * count }));
  });

  test.each([2, 9])('%i are released together for one unit each', async (count) => {
    const store = await openHolding();
    await delay(store, ...Array.from({ length: count }, () => bodyOf(900)));
    const { puts, writeUnits } = await store.costOf(() => releaseAll(store));
    // The plan lists each message in 22 bytes, and is written once and removed once.
    const plans = 2 * Math.ceil((150 + 22 * count) / 1024);
    expect({ puts, writeUnits }).toEqual({ puts: 1, writeUnits: count + 1 + plans });
  });

  test.each([10, 99])('%i with one due time cost as much as one bulk', async (count) => {
    const store = await openHolding();
    const bodies = Array(count).fill(bodyOf(900));
    expect(await store.costOf(() => delay(store, ...bodies))).toEqual(delayBulk);
    const { gets, writeUnits } = plus(release, releaseBulk);
    expect(await store.costOf(() => releaseAll(store))).toMatchObject({ gets, writeUnits });
  });

  test('together with immediate ones cost one transaction with the publish', async () => {
    const store = await openHolding();
    const append = delayedBatch(store, [bodyOf(900), bodyOf(900)]);
    const [, late] = append.delays ?? [];
    const mixed = { ...append, delays: late ? [late] : [] };
    const cost = await store.costOf(() => store.log.commit([mixed]));
    expect(cost).toMatchObject({ puts: 1, writeUnits: 4 });
  });

  test('from a named publisher cost the same', async () => {
    const store = await openHolding();
    const named = (id: number) => {
      const publisher = { name: publisherName('p'), ids: [id, id + 1] };
      return store.log.commit([{ ...delayedBatch(store, ['a', 'b']), publisher }]);
    };
    await named(1);
    await store.log.tail(appendTo(store).stream);
    expect(await store.costOf(() => named(3))).toMatchObject({
      puts: 0,
      writeUnits: holdTogether.writeUnits + 4,
    });
  });
});

test.each([900, 4_000])(
  'L10: cancelling a message of %i bytes is one transaction',
  async (bytes) => {
    const store = await openHolding();
    await store.clock.advance(2_000);
    const [id = heldIdOf(0, 0)] = await delay(store, bodyOf(bytes));
    expect(await store.costOf(() => store.timers.cancel(id))).toEqual(cancelHeld);
  },
);

test.each([
  [1, 900],
  [1, 1_024],
  [9, 900],
  [9, 1_024],
  [10, 256],
  [100, 256],
  [1_000, 256],
])(
  'varve cost --delayed has the writes of accepting %i messages of %i bytes',
  async (batch, messageBytes) => {
    const store = await openHolding();
    const { puts, writeUnits } = await store.costOf(() =>
      delay(store, ...Array(batch).fill(bodyOf(messageBytes))),
    );
    expect(acceptanceUnits({ ...tracked(batch), messageBytes, publishers: 0 })).toMatchObject({
      puts,
      writeUnits,
    });
  },
);

test('a release raises the cutoff once a second', async () => {
  const store = await openHolding();
  for (const [ms, raising] of [
    [1_000, 0],
    [1, raiseCutoff.writeUnits],
    [1, 0],
  ]) {
    await store.clock.advance(ms);
    await delay(store, 'a');
    const { writeUnits } = await store.costOf(() => releaseAll(store));
    expect(writeUnits).toBe(release.writeUnits + 1 + raising);
  }
});

describe('a poll that finds nothing due', () => {
  test('is one read unit per shard', async () => {
    const store = await openHolding();
    expect(await store.costOf(() => releaseAll(store))).toEqual(pollDue);
    const empty = await openStream();
    expect(await empty.costOf(() => releaseAll(empty))).toEqual(pollDue);
  });

  test('costs no more when many messages are due later', async () => {
    const store = await openHolding();
    const { clock } = store;
    await delay(store, ...Array.from({ length: 9 }, () => bodyOf(900)));
    await clock.advance(-1);
    expect(await store.costOf(() => releaseAll(store))).toEqual(pollDue);
  });
});
