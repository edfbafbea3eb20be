/** What a dialog finds when it counts again, after its resource was deleted and created again (SPEC CF7). */
import { expect } from 'vitest';
import type { Client } from '../../lib/client/connect.ts';
import { removalEffects } from '../../lib/reports/deletion.ts';
import { planDead, planKept, planPurge, planWaiting } from '../../lib/reports/plans.ts';
import { inProcess } from '../support/api-test.ts';
import { clientOf } from '../support/client/client-api.ts';
import { withKeptJobs, withKeptLetters } from '../support/queues/kept-steps.ts';

const test = inProcess('the plans do not depend on the transport');

const QUEUE = { create: withKeptJobs, open: (varve: Client) => varve.queue('jobs') };
const STREAM = { create: withKeptLetters, open: (varve: Client) => varve.stream('orders') };
const billing = (varve: Client) => varve.group({ stream: 'orders', name: 'billing' });

const PLANS = {
  'waiting messages': [QUEUE, (varve) => planWaiting(varve.queue('jobs'), { offsets: [3] })],
  'kept messages of a queue': [QUEUE, (varve) => planKept(varve.queue('jobs').kept, {})],
  'kept messages of a group': [STREAM, (varve) => planKept(billing(varve).kept, {})],
  'dead messages of a group': [STREAM, (varve) => planDead(billing(varve), {})],
  'the purge of a queue': [QUEUE, (varve) => planPurge(varve, 'queue', 'jobs')],
  'the purge of a stream': [STREAM, (varve) => planPurge(varve, 'stream', 'orders')],
  'the deletion of a queue': [
    QUEUE,
    (varve) => removalEffects(varve, { queue: 'jobs' }, 'deletion'),
  ],
  'the deletion of a stream': [
    STREAM,
    (varve) => removalEffects(varve, { stream: 'orders' }, 'deletion'),
  ],
};

test.for(Object.keys(PLANS))(
  'CF2 CF7: a recount for %s notices a new resource with as many messages',
  async (name, { api }) => {
    const [{ create, open }, plan] = PLANS[name];
    const varve = clientOf(api);
    await create(varve);
    const { recount } = await plan(varve);
    expect(await recount()).toBeUndefined();

    await open(varve).delete();
    await create(varve);

    expect(await recount()).toBe('it was deleted and created again');
  },
);

test('CF7: kept messages that have gone are no sign of a new queue', async ({ api }) => {
  const { kept } = await withKeptJobs(clientOf(api));
  const { recount } = await planKept(kept, {});

  await kept.discard();

  expect(await recount()).toBeUndefined();
});
