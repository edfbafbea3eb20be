/** Settling a write without a response, the life of markers, and what they cost (PROTOCOL R33). */
import { describe, expect, test } from 'vitest';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createFleet } from './fleet.ts';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const PUBLISH = ['POST streams/s/messages', { messages: [{ text: 'a' }] }];

const isTransaction = (kind) => kind === 'transact';
const markersOf = ({ table }) => table.items().filter(({ k }) => k.S.startsWith('marker.'));
const noResponse = () =>
  new StoreError('no response', { kind: 'timeout', sideEffects: 'possible' });

async function withStream() {
  const fleet = createFleet();
  const api = fleet.instance();
  await api.send(['PUT streams/s']);
  return { fleet, api };
}

async function maintainHourly(api, hours) {
  for (let hour = 0; hour < hours; hour++) {
    await api.clock.advance(HOUR_MS);
    await api.maintain();
  }
}

async function costsOf({ table }, work) {
  const before = table.costs.length;
  await work();
  return table.costs.slice(before);
}

describe('a write without a response', () => {
  test('T20: succeeds if it applied, once all of its items are visible', async () => {
    const { fleet } = await withStream();
    const transact = async (...given) => {
      await fleet.table.transact(...given);
      throw noResponse();
    };
    const api = fleet.instance({ through: { ...fleet.table, transact } });

    expect((await api.send(['DELETE streams/s'])).status).toBe(204);
    expect(fleet.table.costs.at(-1).operation).toBe('transactGet');
  });

  test('T20: has no side effects once it is cancelled', async () => {
    const { fleet, api } = await withStream();
    const copies = [];
    const transact = async (...given) => {
      copies.push(given);
      throw noResponse();
    };
    const failing = fleet.instance({ through: { ...fleet.table, transact } });

    const answer = await failing.send(['DELETE streams/s']);
    for (const copy of copies) await fleet.table.transact(...copy);

    expect(answer.json()).toMatchObject({ status: 503, side_effects: 'none' });
    expect((await api.send(['GET streams/s'])).status).toBe(200);
  });

  test('T20: is not repeated after a stall that its marker did not survive', async () => {
    const fleet = createFleet();
    const other = fleet.instance();
    let attempts = 0;
    const transact = async (...given) => {
      const result = await fleet.table.transact(...given);
      if (attempts++ > 0) return result;
      await other.send(['DELETE streams/s']);
      await maintainHourly(other, 24);
      await stalled.clock.advance(24 * HOUR_MS);
      throw noResponse();
    };
    const stalled = fleet.instance({ through: { ...fleet.table, transact } });

    expect((await stalled.send(['PUT streams/s'])).json().side_effects).toBe('possible');
  });
});

describe('a write that cannot be settled', () => {
  test.each([
    ['streams/s', ['PATCH streams/s', { max_length: 9 }]],
    ['streams/s', ['PUT streams/s/fencing-token', { fencing_token: 't' }]],
    ['streams/s/groups/g', ['PATCH streams/s/groups/g', { lease: '1m' }]],
    ['streams/s/groups/g', ['POST streams/s/groups/g/seek', { from: 'first' }]],
    ['queues/q', ['PUT queues/q/push', { url: 'https://example.com/hook' }]],
  ])('T20: deletes no %s after %j', async (path, change) => {
    const { fleet, api } = await withStream();
    await api.send([`PUT ${path}`]);
    const held = fleet.holding(isTransaction, { isFatal: true });

    const deletion = await fleet.instance(held).send([`DELETE ${path}`]);
    await api.send(change);
    await held.land();

    expect(deletion.json().side_effects).toBe('possible');
    expect((await api.send([`GET ${path}`])).status).toBe(200);
  });

  test('T12: purges no later message', async () => {
    const { fleet, api } = await withStream();
    await api.send(PUBLISH);
    const held = fleet.holding(isTransaction, { isFatal: true });

    await fleet.instance(held).send(['POST streams/s/purge']);
    await api.send(PUBLISH);
    await held.land();

    expect(await api.components.log.tail('s')).toMatchObject({ first: 1, next: 2 });
  });

  test.each(['retained', 'client'])('T20: restores no deleted MQTT %s item', async (kind) => {
    const fleet = createFleet();
    const { smallItems } = fleet.instance().components;
    const creation = (tag) => ({ kind, key: 'door', next: { tag, value: Uint8Array.of(1) } });
    const held = fleet.holding(() => true, { isFatal: true });

    await smallItems.swap(creation('a'));
    await expect(fleet.instance(held).components.smallItems.swap(creation('b'))).rejects.toThrow();
    await smallItems.swap({ kind, key: 'door', expected: 'a' });
    await held.land();

    expect(await smallItems.load(kind, 'door')).toBeUndefined();
  });
});

describe('a marker', () => {
  test.each([0, -YEAR_MS, YEAR_MS])(
    "lives for a day, with its writer's clock off by %i ms",
    async (skewMs) => {
      const fleet = createFleet();
      const maintainer = fleet.instance();
      await fleet.instance({ skewMs }).send(['PUT streams/s']);

      await maintainHourly(maintainer, 22);
      expect(markersOf(fleet)).toHaveLength(1);
      await maintainHourly(maintainer, 2);
      expect(markersOf(fleet)).toEqual([]);
    },
  );

  test('is removed although a sweep with a clock that was ahead has seen it', async () => {
    const { fleet, api } = await withStream();
    await fleet.instance({ skewMs: YEAR_MS }).maintain();
    await maintainHourly(api, 24);

    expect(markersOf(fleet)).toEqual([]);
  });

  test.each(['update', 'delete'])(
    'that is written again survives the late %s of a sweep',
    async (write) => {
      const { fleet, api } = await withStream();
      const held = fleet.holding((kind) => kind === write, { isFatal: true });
      await maintainHourly(fleet.instance(held), 24);

      await api.send(['DELETE streams/s']);
      await held.land();
      await fleet.instance({ skewMs: 24 * HOUR_MS }).maintain();

      expect(markersOf(fleet)).toHaveLength(1);
    },
  );

  test('costs an hourly sweep, and two writes', async () => {
    const { fleet, api } = await withStream();
    const { markerSweep, removeMarker, recordUptime } = OPERATION_UNITS;
    const sum = (costs, field) => costs.reduce((total, cost) => total + cost[field], 0);

    const day = await costsOf(fleet, () => maintainHourly(api, 24));
    const again = await costsOf(fleet, () => api.maintain());
    const hourly = await costsOf(fleet, () => maintainHourly(api, 1));

    expect(sum(day, 'writeUnits')).toBe(removeMarker.writeUnits + 24 * recordUptime.writeUnits);
    // The rest of the difference is the hourly look at the four shards of delayed messages.
    expect(sum(hourly, 'readUnits') - sum(again, 'readUnits')).toBe(markerSweep.readUnits + 4);
  });
});

test('T20: a repeated declaration, a publish and a receive need no marker', async () => {
  const requests = [
    ['PUT streams/s'],
    ['PUT streams/s/groups/g'],
    ['PUT queues/q'],
    ['PUT super-streams/p', { partitions: 2 }],
    ['PUT exchanges/x', { type: 'fanout' }],
    ['POST exchanges/x/bindings', { destination_type: 'queue', destination: 'q' }],
    ['PUT schedules/tick', { stream: 's', every: '1d', message: { text: 'tick' } }],
    PUBLISH,
    ['POST streams/s/groups/g/receive', { member: 'w' }],
    ['POST streams/s/groups/g/ack', { claim: '$claim' }],
  ];
  const fleet = createFleet();
  const api = fleet.instance();
  for (const request of requests) expect((await api.send(request)).status).toBeLessThan(300);
  const markers = markersOf(fleet);

  for (const request of requests) expect((await api.send(request)).status).toBeLessThan(300);

  expect(markers).not.toEqual([]);
  expect(markersOf(fleet)).toEqual(markers);
});

test('overlapping runs share the sweeps of deleted streams', async () => {
  const countQueries = async (runs) => {
    const fleet = createFleet();
    const api = fleet.instance();
    for (let index = 0; index < 200; index++) {
      await api.send([`PUT streams/s${index}`]);
      await api.send([`DELETE streams/s${index}`]);
    }
    const maintainers = Array.from({ length: runs }, () => fleet.instance());
    const costs = await costsOf(fleet, () => Promise.all(maintainers.map((one) => one.maintain())));
    return costs.filter(({ operation }) => operation === 'query').length;
  };

  expect(await countQueries(2)).toBeLessThan(1.4 * (await countQueries(1)));
});

test('the in-memory table rejects a write that could undo a later one, unless it states why it may', async () => {
  const key = { k: 'a', s: 'b' };
  const creation = {
    item: { k: { S: 'a' }, s: { S: 'b' } },
    condition: 'attribute_not_exists(#k)',
  };
  const createAndDelete = async (reason) => {
    const table = createMemoryTable();
    table.checkLateCopies(() => 0);
    await table.put(creation, reason);
    return await table.delete({ key }, 'obsolete');
  };

  await expect(createAndDelete('versioned')).rejects.toThrow('LATE_COPY');
  await expect(createAndDelete('orphan')).resolves.toEqual({ kind: 'done' });
});
