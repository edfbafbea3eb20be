/** The units of whole queue requests, each on a warm instance that has cached neither the messages nor the claims. */

import { expect, test } from 'vitest';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import {
  QUEUE_REJECTIONS,
  receiveFromQueue,
  settleInQueue,
} from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { batchOf } from '../../support/batches.ts';
import { openCountedStore } from './counted-store.ts';

const { signal } = new AbortController();

async function setUp(settings) {
  const store = openCountedStore();
  const { clock } = store;
  const [producer, worker] = [store, store.another()].map((one) =>
    createComponents({
      store: { ...one, waker: createLocalWaker() },
      clock,
      random: createSystemRandom(),
      metrics: createLogMetrics(createPrometheusMeter()),
      defer: queueMicrotask,
    }),
  );
  await declareQueue(worker, 'dead', { principal: ANYONE });
  await declareQueue(producer, 'q', { principal: ANYONE, settings });
  let claim = '';
  const steps = {
    publish: () =>
      publishToQueue(producer, { principal: ANYONE, queue: 'q', batch: batchOf('a', 'b') }),
    async receive() {
      claim = (
        await receiveFromQueue(worker, { queue: 'q', max: 2, bytesMax: 1_000, waitMs: 0 }, signal)
      ).delivered?.token;
    },
    settle: (rejection) =>
      settleInQueue(worker, 'q', { claim, selection: { kind: 'all' }, rejection }),
    check: () => expireLeases(worker, clock.nowMs() + 1, signal),
  };
  const cost = async (name, argument) => {
    await clock.advance(name === 'check' ? 30_000 : 1_000);
    return await store.costOf(() => steps[name](argument));
  };
  for (const name of ['publish', 'receive', 'settle']) await cost(name);
  return cost;
}

test('Q10: a plain queue, from publish until it is idle', async () => {
  const cost = await setUp({});
  expect(OPERATION_UNITS).toMatchObject({
    queuePublish: await cost('publish'),
    queueReceive: await cost('receive'),
    queueAck: await cost('settle'),
    queuePoll: await cost('receive'),
    queueCheck: await cost('check'),
    pollDue: await cost('check'),
  });
});

test('a queue with a TTL and dead letters', async () => {
  const cost = await setUp({
    message_ttl: 3_600_000,
    dead_letter_exchange: '',
    dead_letter_routing_key: 'dead',
  });
  expect(OPERATION_UNITS).toMatchObject({
    expiringPublish: await cost('publish'),
    expiringReceive: await cost('receive'),
    deadLetter: await cost('settle', QUEUE_REJECTIONS.deadLetter),
  });
});
