/** Requests that write under a generation, each on an instance of its own, and the removal of their markers. */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { deleteQueue } from '../../../lib/services/queues/queue-catalog.ts';
import { purgeStream } from '../../../lib/services/segments/trim-stream.ts';
import { setFencingToken } from '../../../lib/services/streams/change-stream.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchWith } from '../../support/batches.ts';
import { sendAtRandom } from './arrivals.ts';
import { createFleet } from './fleet.ts';

const HOUR_MS = 3_600_000;

export const GENERATION_ROWS = {
  'generations: 10 token changes and purges/s beside 450 publishes/s': measureBusyStream,
  'generations: 10,000 temporary queues, 100 a second': measureTemporaryQueues,
};

async function measure(fleet, arrivals, request) {
  const idle = [];
  const results = await sendAtRandom(fleet, arrivals, async (index) => {
    const instance = idle.pop() ?? fleet.instance();
    const beganMs = fleet.clock.elapsedMs();
    const [{ status }] = await Promise.allSettled([request(instance, index)]);
    idle.push(instance);
    return { status, ms: fleet.clock.elapsedMs() - beganMs };
  });
  const times = results.map(({ ms }) => ms).sort((a, b) => a - b);
  const failed = results.filter(({ status }) => status === 'rejected').length;
  return { 'p99 ms': times[Math.floor(times.length * 0.99)], failed };
}

async function measureBusyStream({ seed }) {
  const fleet = createFleet(seed);
  await fleet.run(declareStream(fleet.setUp, 's', {}));
  const publish = (instance) =>
    publishMessages(instance, { stream: 's', create: false, batch: batchWith(['x', {}]) });
  const change = (instance, index) =>
    index % 2 ? purgeStream(instance, 's') : setFencingToken(instance, 's', undefined);
  const [publishes, changes] = await fleet.run(
    Promise.all([
      measure(fleet, { rate: 450, seconds: 20, seed }, publish),
      measure(fleet, { rate: 10, seconds: 20, seed }, change),
    ]),
  );
  return {
    ...changes,
    'publish p99 ms': publishes['p99 ms'],
    'failed publishes': publishes.failed,
  };
}

async function measureTemporaryQueues({ seed }) {
  const fleet = createFleet(seed);
  const use = async (instance, index) => {
    await declareQueue(instance, `reply.${index}`, { principal: ANYONE, settings: {} });
    await deleteQueue(instance, `reply.${index}`);
  };
  const requests = await fleet.run(measure(fleet, { rate: 100, seconds: 100, seed }, use));
  const { maintenance } = fleet.open({ table: fleet.table, objects: fleet.objects }).store;
  const itemsAfter = async (runs, intervalMs) => {
    for (let run = 0; run < runs; run++) {
      await fleet.run(fleet.sleep(intervalMs));
      await maintenance.run(new AbortController().signal);
      fleet.table.costs.length = 0;
    }
    // The shards of delayed messages are permanent.
    return fleet.table.items().filter(({ s }) => s.S !== '!');
  };
  const markers = (await itemsAfter(24, HOUR_MS)).filter(({ k }) => k.S.startsWith('marker.'));
  const left = await itemsAfter(1, 7 * 24 * HOUR_MS);
  return { ...requests, 'markers after a day': markers.length, 'items after 8 days': left.length };
}
