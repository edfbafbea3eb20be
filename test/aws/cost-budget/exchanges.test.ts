/** The cost of binding, unbinding and routing. None of these touches S3 or the tails of streams. */
import { expect, test } from 'vitest';
import { bindingPartition } from '../../../lib/aws/shared/table-key.ts';
import { OPERATION_UNITS } from '../../../lib/programs/cost/operation-units.ts';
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

test('X7: a large exchange reads only its new bindings, and everything after an unbind', async () => {
  const store = await openStream();
  const entry = entryOf('e0', 1);
  await store.exchanges.create(entry);
  for (let at = 0; at < 300; at++)
    await store.exchanges.bind(entry, binding(TO_STREAM, `key.${at}`));
  const other = store.another();
  const matches = async () => {
    const found = [];
    (await route(other)).start.match(
      { keys: ['key.7', 'a', 'b'] },
      { found: (one) => found.push(one) },
    );
    return found.length;
  };
  expect(await matches()).toBe(1);

  for (const key of ['a', 'b']) await store.exchanges.bind(entry, binding(TO_STREAM, key));
  expect(await other.costOf(() => route(other))).toMatchObject({ readUnits: 3 });
  expect(await matches()).toBe(3);
  await store.exchanges.unbind(entry, binding(TO_STREAM, 'a').name);
  expect(await matches()).toBe(2);
});
