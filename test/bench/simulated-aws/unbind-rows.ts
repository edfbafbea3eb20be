/** Publishes through a large exchange, without retries, while its bindings are replaced. The row has one seed. */
import { runTicking } from './api-function.ts';
import { BENCH_SIZE } from './bench-size.ts';
import { createClientStage, offer } from './offered-calls.ts';
import { percentiles } from './push-rows.ts';
import { declareLargeExchange } from './repeated-operations.ts';

const PUBLISHES_PER_SECOND = 200;
const UNBINDS_PER_SECOND = 5;
const SECONDS = 30 * BENCH_SIZE;
/** Instances start a few at a time, as in a stage that has been running. Each share of the load lasts a second. */
const WARM_UP_SHARES = [0.03, 0.1, 0.3, 0.6, 1];
/** Publishes go to the first users, whose bindings stay. */
const RECEIVING_USERS = 20;

export const UNBIND_ROWS = {
  'unbinding: five a second on 2,000 bindings': ({ seed }) => {
    const stage = createClientStage(seed);
    return runTicking(stage, () => measure(stage, seed), 2);
  },
};

async function measure(stage, seed: number) {
  const client = stage.client({ retry: { attempts: 1 } });
  const exchange = await declareLargeExchange(stage.admin, client);
  const { bindings } = exchange;
  const publish = (index: number) => exchange.publish(index % RECEIVING_USERS);
  for (const share of WARM_UP_SHARES)
    await offer(stage, { rate: share * PUBLISHES_PER_SECOND, seconds: 1, seed }, publish);
  const readUnitsBefore = stage.totals.read;
  const changes = (offset: number) => ({
    rate: UNBINDS_PER_SECOND,
    seconds: SECONDS,
    seed: seed + offset,
  });
  const [publishes, unbinds, binds] = await Promise.all([
    offer(stage, { rate: PUBLISHES_PER_SECOND, seconds: SECONDS, seed }, publish),
    offer(stage, changes(1), (index) =>
      client.exchange('x').unbind(bindings[RECEIVING_USERS + index]),
    ),
    offer(stage, changes(2), (index) => exchange.bind(bindings.length + index)),
  ]);
  return {
    publishes: publishes.latencies.length + publishes.refused,
    'refused publishes': publishes.refused,
    ...percentiles('ack', publishes.latencies),
    unbinds: unbinds.latencies.length,
    'refused binds and unbinds': binds.refused + unbinds.refused,
    'read units/s': (stage.totals.read - readUnitsBefore) / SECONDS,
    instances: stage.account.peak.api,
    'logged errors': stage.figures()['logged errors'],
  };
}
