/** Many instances commit to one deduplicated stream, in virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { append, createStream, publish, STREAM } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchWith } from '../../support/batches.ts';
import { seededRandom } from '../../support/seeded-random.ts';

test('writers that collide back off until all of them have committed', async () => {
  const [instances, each] = [48, 4];
  const shared = openMemoryAws();
  await createStream(shared, { deduplication: { header: 'h', cache_size: 8, cache_ttl: null } });
  vi.useFakeTimers({ now: shared.clock.nowMs() });
  onTestFinished(() => vi.useRealTimers());
  const next = seededRandom(1);
  const hex128 = () =>
    Array.from({ length: 32 }, () => Math.floor(next() * 16).toString(16)).join('');
  const travel = (ms) => new Promise((resolve) => setTimeout(resolve, ms * (0.25 + next() / 2)));
  const withLatency = (service, ms) =>
    new Proxy(service, {
      get:
        (_, name) =>
        (...args) =>
          travel(ms)
            .then(() => service[name](...args))
            .then((result) => travel(ms).then(() => result)),
    });
  const writers = Array.from({ length: instances }, async (_, instance) => {
    const store = createAwsStore({
      table: withLatency(shared.table, 8),
      objects: withLatency(shared.objects, 50),
      clock: createSystemClock(),
      random: { hex128 },
      meter: createPrometheusMeter(),
      telemetry: { error() {} },
    });
    for (let n = 0; n < each; n++)
      await publish(store, append(batchWith(['m', { h: `${instance} ${n}` }])));
  });
  const [results] = await Promise.all([Promise.allSettled(writers), vi.runAllTimersAsync()]);
  const updates = shared.table.costs.filter(({ operation }) => operation === 'update');

  expect(results.filter(({ status }) => status === 'rejected')).toEqual([]);
  expect(await shared.log.tail(STREAM)).toMatchObject({ next: instances * each });
  expect(updates.length / (instances * each)).toBeLessThan(8);
});
