import { expect, test } from 'vitest';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { integerOf } from '../../../lib/stores/embedded/sqlite/row-values.ts';
import { createLogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { idOf, streamName } from '../../support/batches.ts';
import { exchangeIdOf, exchangeName, settingsOf } from '../../support/exchanges/exchange-steps.ts';

test.each([
  { size: 1, kept: 1_000 },
  { size: 1_500, kept: 1_500 },
])('M3: a cache of $size keeps $kept records', ({ size, kept }) => {
  const database = openDatabase(':memory:');
  const writer = createLogWriter(database);
  const settings = { header: 'h', cache_size: size, cache_ttl: null };
  const exchangeId = exchangeIdOf(1);
  const entry = { name: exchangeName('e'), exchangeId, createdMs: 0 };
  writer.createExchange({ ...entry, settings: settingsOf('fanout') });
  const destinations = [{ name: streamName('s'), id: idOf(1) }];
  for (let round = 0; round < 20; round++) {
    const attempts = Array.from({ length: 99 }, (_, at) => {
      const value = `${round * 99 + at}`;
      return { value, rid: value.padStart(32, '0'), destinations };
    });
    writer.recordValues({
      exchange: { exchangeId, deduplication: settings },
      attempts: attempts,
      nowMs: 0,
    });
  }
  const row = database.prepare('SELECT count(*) AS count FROM routing_record').get();
  expect(row && integerOf(row, 'count')).toBe(kept);
});
