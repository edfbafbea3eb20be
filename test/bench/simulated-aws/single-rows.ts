/** Prices single messages through a default queue with a function as its target, from publish to trim. */
import { randomBytes } from 'node:crypto';
import { AWS_PRICES } from '../../../lib/cli/cost/prices.ts';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { batchOf } from '../../support/batches.ts';
import { sendAtRandom } from './arrivals.ts';
import { handleWith, percentiles, setFunction } from './push-rows.ts';
import { createStage, type Stage } from './stage.ts';

const LOADS = [
  { rate: 10, seconds: 900 },
  { rate: 500, seconds: 30, target: { batch_size: 100 } },
];

export const SINGLE_ROWS = Object.fromEntries([
  ...LOADS.flatMap((load) =>
    [256, 2_048].map((bytes) => [
      `single messages: ${load.rate} a second of ${bytes} B`,
      ({ seed }) => priceSingles({ ...load, sizes: [bytes], seed }),
    ]),
  ),
  ['single messages: cost with auto_express, as a share of the cost without', compareGrid],
]);

async function compareGrid({ seed }) {
  const loads = [0.1, 0.7, 1, 10, 100].map((rate) => ({ rate, seconds: 200 / rate }));
  const shares = {};
  for (const load of [...loads, { rate: 5, seconds: 11 }])
    for (const sizes of [[256], [2_900], [256, 5_000], [...Array(7).fill(2_900), 5_000]]) {
      const price = async (autoExpress) =>
        (await priceSingles({ ...load, sizes, seed, autoExpress }))['$/million'];
      const name = `${load.rate}/s of ${[...new Set(sizes)].join(' and ')} B`;
      shares[name] = (await price(true)) / (await price(false));
    }
  return shares;
}

/** Above an idle stage, and without the handler, storage and logs. Includes the start on S3. */
export async function priceSingles({ seed, autoExpress, ...load }) {
  const run = (rate) => {
    const stage = createStage(seed, { autoExpress });
    return stage.run(measure(stage, { ...load, rate, seed }));
  };
  const [idle, { usd, handled, times }] = [await run(0), await run(load.rate)];
  const stored = times.filter(Boolean);
  return {
    '$/million': perMillion(usd - idle.usd, stored),
    ...percentiles('handler', handled),
    ...percentiles('publish', stored),
    undelivered: times.length - handled.length,
  };
}

async function measure(stage: Stage, { rate, seconds, sizes, target, seed }) {
  const handled: number[] = [];
  const now = stage.clock.elapsedMs;
  handleWith(stage, (bodies) =>
    handled.push(...bodies.map((body) => now() - Number.parseInt(body, 10))),
  );
  await declareQueue(stage.fastApi, 'q', { principal, settings: undefined });
  await setFunction(stage, queueReference('q'), target);
  await stage.sleep(60_000);
  const endMs = now() + 1_000 * seconds;
  const times = await sendAtRandom(stage, { rate, seconds, seed }, (_, random) => {
    const body = randomBytes(sizes[Math.floor(random() * sizes.length)]);
    body.write(`${now()} `);
    const request = { queue: 'q', principal, batch: batchOf(body) };
    return stage.request((api) => publishToQueue(api, request));
  });
  await stage.sleep(endMs + 240_000 - now());
  stage.figures();
  return { usd: spent(stage), handled, times };
}

/** Adds the API's invocations, one for each duration. */
export function perMillion(usd: number, requestsMs: readonly number[]): number {
  const apiSeconds = requestsMs.reduce((sum, ms) => sum + ms, 0) / 1_000;
  const total = usd + apiSeconds * AWS_PRICES.lambdaGibSecond;
  return 1e6 * (total / requestsMs.length + AWS_PRICES.lambdaRequest);
}

export function spent({ objects: { calls }, totals, push, gibSeconds }: Stage): number {
  const quantities = {
    s3Put: calls.put + calls.list,
    s3Get: calls.get,
    writeUnit: totals.write,
    readUnit: totals.read,
    lambdaRequest: push.invocations,
    lambdaGibSecond: gibSeconds(),
  };
  return Object.entries(quantities).reduce((sum, [name, used]) => sum + used * AWS_PRICES[name], 0);
}
