/** The cost of exchange deduplication: two write units for a new value, and four for each destination. */
import { expect, test } from 'vitest';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import { exchangeIdOf } from '../../support/exchanges/exchange-steps.ts';
import { appendTo, type CountedStore, openStream, STREAM, STREAM_ID } from './counted-store.ts';

const { recordValue, publishRecorded } = OPERATION_UNITS;

const exchange = {
  exchangeId: exchangeIdOf(1),
  deduplication: { header: 'h', cache_size: 1_000, cache_ttl: null },
};
const destinations = [{ name: STREAM, id: STREAM_ID }];
const attempts = (values: readonly string[]) =>
  values.map((value, at) => ({ value, rid: `${at}`.padStart(32, '0'), destinations }));
const record = ({ exchanges }: CountedStore, ...values: readonly string[]) =>
  exchanges.recordValues(exchange, attempts(values), 1_000);

/** Commits one message with all of these values, which marks as many records as one message per value would. */
async function commit(store: CountedStore, ...values: readonly string[]) {
  const records = (await record(store, ...values)) ?? [];
  const claims = values.map((value, at) => {
    const rid = records[at]?.rid ?? '';
    return { exchangeId: exchange.exchangeId, value, rid, index: 0 };
  });
  const append = { ...appendTo(store), ifStreamId: STREAM_ID, records: claims };
  return await store.costOf(() => store.log.commit([append]));
}

test('M5: a new value is two writes, and a duplicate is only a read', async () => {
  const store = await openStream();
  expect(await store.costOf(() => record(store, 'A'))).toEqual(recordValue);
  const lookup = { ...recordValue, writeUnits: 0 };
  expect(await store.costOf(() => record(store, 'A'))).toEqual(lookup);
});

test('M1: ninety-nine values share one counter update', async () => {
  const store = await openStream();
  const values = Array.from({ length: 99 }, (_, at) => `v${at}`);
  const { writeUnits } = await store.costOf(() => record(store, ...values));
  expect(writeUnits).toBe(100);
});

test('M5: a destination is one transaction over its tail and the record', async () => {
  const store = await openStream();
  await commit(store, 'A');
  expect(await commit(store, 'B')).toEqual(publishRecorded);
  const { writeUnits } = publishRecorded;
  expect(await commit(store, 'C', 'D')).toEqual({
    ...publishRecorded,
    writeUnits: writeUnits + 2,
  });
});
