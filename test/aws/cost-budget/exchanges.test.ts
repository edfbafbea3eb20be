/** The cost of binding, unbinding and routing. None of these touches S3 or the tails of streams. */
import { expect, test } from 'vitest';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import { recentlyChanged } from '../../../lib/stores/aws/exchanges/bind-exchange.ts';
import { bindingPartition } from '../../../lib/stores/aws/shared/table-key.ts';
import { idOf, streamName } from '../../support/batches.ts';
import {
  binding,
  exchangeIdOf,
  exchangeName,
  settingsOf,
  toExchange,
  toStream,
} from '../../support/exchanges/exchange-steps.ts';
import { type CountedStore, openStream, STREAM, STREAM_ID } from './counted-store.ts';

const { declareExchange, deleteExchange, bind, unbind, routeByExchange } = OPERATION_UNITS;

const times = ({ readUnits, ...units }: typeof routeByExchange, count: number) => ({
  ...units,
  readUnits: readUnits * count,
});

function entryOf(name: string, number: number) {
  return {
    name: exchangeName(name),
    exchangeId: exchangeIdOf(number),
    settings: settingsOf('topic'),
    createdMs: 1,
  };
}

const TO_STREAM = toStream(STREAM, STREAM_ID);

/** Opens a chain of this many exchanges, with the stream at its end. */
async function openChain(length: number) {
  const store = await openStream();
  const chain = Array.from({ length }, (_, at) => entryOf(`e${at}`, at + 1));
  for (const entry of chain) await store.exchanges.create(entry);
  for (const [at, entry] of chain.entries()) {
    const next = chain[at + 1];
    const to = next === undefined ? TO_STREAM : toExchange(next.name, next.exchangeId);
    await store.exchanges.bind(entry, binding(to, '#'));
  }
  return store;
}

const route = ({ exchanges }: CountedStore) => exchanges.routes(exchangeName('e0'));

test('X10: an exchange is created and deleted by one transaction each', async () => {
  const store = await openStream();
  const entry = entryOf('e', 1);
  expect(await store.costOf(() => store.exchanges.create(entry))).toEqual(declareExchange);
  const remove = () => store.exchanges.remove(entry.name, entry.exchangeId);
  expect(await store.costOf(remove)).toEqual(deleteExchange);
});

test('X6: a bind is a transaction over four items, and an unbind over three', async () => {
  const store = await openChain(1);
  const [entry, one] = [entryOf('e0', 1), binding(TO_STREAM, 'eu.*')];
  expect(await store.costOf(() => store.exchanges.bind(entry, one))).toEqual(bind);
  expect(await store.costOf(() => store.exchanges.unbind(entry, one.name))).toEqual(unbind);
});

test.each([1, 2, 7, 150])(
  'X7: routing through %j exchanges costs one read unit for each',
  async (length) => {
    const store = await openChain(length);
    await route(store);
    expect(await store.costOf(() => route(store))).toEqual(times(routeByExchange, length));
    expect(await store.costOf(() => route(store))).toEqual(times(routeByExchange, length));
  },
);

test('X7: a new binding is read once, and only for its exchange', async () => {
  const store = await openChain(3);
  await route(store);
  const other = store.another();
  await route(other);
  await store.exchanges.bind(entryOf('e1', 2), binding(TO_STREAM, 'eu.*'));
  const { readUnits } = times(routeByExchange, 3);
  expect(await store.costOf(() => route(store))).toMatchObject({ readUnits: readUnits + 1 });
  expect(await other.costOf(() => route(other))).toMatchObject({ readUnits: readUnits + 1 });
  expect(await other.costOf(() => route(other))).toMatchObject({ readUnits });
});

test('X7 T13: a deleted destination stream is looked up and pruned once', async () => {
  const store = await openChain(2);
  const other = store.another();
  await route(other);
  await store.catalog.remove(STREAM, STREAM_ID);
  const graph = await route(store);
  const gone = [{ name: STREAM, id: STREAM_ID }];
  const cost = await store.costOf(async () => await graph?.pruneBindings(gone));
  expect(cost).toMatchObject({ writeUnits: 5 });
  expect(
    await other.costOf(async () => await (await route(other))?.pruneBindings([])),
  ).toMatchObject({
    writeUnits: 0,
  });
  const bindings = await store.table.query({ k: bindingPartition(exchangeIdOf(2)) });
  expect(bindings.items).toEqual([]);
});

/** An exchange of 300 bindings, and another process that has cached it. */
async function openLarge() {
  const store = await openStream();
  const entry = entryOf('e0', 1);
  await store.exchanges.create(entry);
  const bind = (key: string, to = TO_STREAM) => store.exchanges.bind(entry, binding(to, key));
  const unbind = (key: string) => store.exchanges.unbind(entry, binding(TO_STREAM, key).name);
  for (let at = 0; at < 300; at++) await bind(`key.${at}`);
  const other = store.another();
  await route(other);
  /** The keys that reach a destination, and the bindings that the other process read for that. */
  async function routeKeys(...keys: string[]) {
    const { readUnits } = await other.costOf(() => route(other));
    const { start } = await route(other);
    const isBound = (key: string) => {
      const found = [];
      start.match({ keys: [key] }, { found: (one) => found.push(one) });
      return found.length > 0;
    };
    return { bound: keys.filter(isBound), units: readUnits - routeByExchange.readUnits };
  }
  return { store, bind, unbind, routeKeys };
}

test('X13: a large exchange reads only the bindings that were added or removed', async () => {
  const { bind, unbind, routeKeys } = await openLarge();
  for (const key of ['a', 'b']) await bind(key);
  expect(await routeKeys('key.7', 'a', 'b')).toEqual({ bound: ['key.7', 'a', 'b'], units: 2 });

  for (const key of ['a', 'key.7']) await unbind(key);
  expect(await routeKeys('key.7', 'key.8', 'a', 'b')).toEqual({ bound: ['key.8', 'b'], units: 2 });

  await bind('c');
  await unbind('c');
  await unbind('b');
  await bind('b');
  expect(await routeKeys('b', 'c')).toEqual({ bound: ['b'], units: 2 });
});

test('X13: it reads only the binding that a publish pruned', async () => {
  const { store, bind, routeKeys } = await openLarge();
  const gone = { name: streamName('gone'), id: idOf(99) };
  await store.catalog.create({ name: gone.name, streamId: gone.id, settings: {}, createdMs: 1 });
  await bind('a', toStream(gone.name, gone.id));
  await routeKeys();
  await store.catalog.remove(gone.name, gone.id);
  await (await route(store)).pruneBindings([gone]);

  expect(await routeKeys('a', 'key.7')).toEqual({ bound: ['key.7'], units: 1 });
});

test('X13: it also follows more than eight changes, and one with a long name', async () => {
  const { bind, unbind, routeKeys } = await openLarge();
  for (let at = 0; at < 9; at++) await unbind(`key.${at}`);
  expect(await routeKeys('key.0', 'key.8', 'key.9')).toMatchObject({ bound: ['key.9'] });

  const long = 'x'.repeat(80);
  await bind(long);
  expect(await routeKeys(long)).toMatchObject({ bound: [long] });
  await unbind(long);
  expect(await routeKeys(long)).toMatchObject({ bound: [] });
});

test('X13: a recreated exchange inherits no binding, although its revision is just above the cached one', async () => {
  const { store, routeKeys } = await openLarge();
  await store.exchanges.remove(exchangeName('e0'), exchangeIdOf(1));
  const entry = entryOf('e0', 2);
  await store.exchanges.create(entry);
  for (let at = 0; at < 301; at++)
    await store.exchanges.bind(entry, binding(TO_STREAM, `new.${at}`));

  expect(await routeKeys('key.7', 'new.7')).toMatchObject({ bound: ['new.7'] });
});

test.each([0, -1])(
  'X13: an item that is %i revisions ahead of the cache lists no changes',
  (count) => {
    expect(recentlyChanged({ la: { S: 'a' } }, count)).toBeUndefined();
  },
);
