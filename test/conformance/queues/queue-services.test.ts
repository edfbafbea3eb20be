/** The client, metrics, and the service options that a protocol gateway uses. */

import { expect } from 'vitest';
import { Nack } from '../../../lib/client/work/nack.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { publishToExchange } from '../../../lib/services/exchanges/publish-to-exchange.ts';
import { QUEUE_REJECTIONS, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import {
  deleteQueue,
  findQueue,
  saveDefinition,
} from '../../../lib/services/queues/queue-catalog.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { inProcess } from '../../support/api-test.ts';
import { clientOf } from '../../support/client/client-api.ts';
import {
  deadTo,
  elapse,
  newQueue,
  ok,
  routeToQueues,
  textsIn,
} from '../../support/queues/queue-steps.ts';

const timed = inProcess('its hand on the clock');

timed('Q2: a worker requeues failures and dead-letters terminal ones', async ({ api }) => {
  const dead = await newQueue(api, 'dead');
  const queue = clientOf(api).queue('q');
  await queue.declare({ backoff: { base: 0 }, deadLetterQueue: 'dead' });
  await queue.publish(['flaky', 'broken', 'last'].map((text) => ({ text })));
  const stop = new AbortController();
  const seen = [];
  await queue.work(
    (message) => {
      if (seen.push(`${message.text()} ${message.attempt}`) === 4) stop.abort();
      if (message.text() !== 'last' && !message.redelivered)
        throw new Nack('failed', { terminal: message.text() === 'broken' });
    },
    { signal: stop.signal },
  );
  expect(seen).toEqual(['flaky 1', 'flaky 2', 'broken 1', 'last 1']);
  expect(await dead.texts()).toEqual(['broken']);
  expect(await queue.describe()).toMatchObject({ depth: 0 });
});

timed('gauges show the depth and age of a queue', async ({ api }) => {
  const q = await newQueue(api, 'q');
  await q.publish('a', 'b', 'c');
  await q.receive({ max: 1 });
  await api.clock.advance(3_000);
  const { text } = await api.call('GET /metrics');
  for (const [name, value] of Object.entries({ ready: 2, unacknowledged: 1, oldest_seconds: 3 }))
    expect(text).toContain(`varve_queue_${name}{queue="q"} ${value}\n`);
});

timed('Q7: a waiting receive and a long job keep the queue', async ({ api }) => {
  const q = await newQueue(api, 'q', { expires: '3s' });
  const waiting = q.receive({ wait: 20 });
  await api.clock.advance(0);
  for (let n = 0; n < 10; n++) await elapse(api, 1_000);
  await q.publish('a');
  const { claim } = await waiting;
  await elapse(api, 10_000);
  expect(await q.receive({ settle: { claim } })).toMatchObject({ messages: [] });
  await elapse(api, 3_000);
  expect((await api.call('GET /v1/queues/q')).status).toBe(404);
});

timed('DL4: a message from a delayed exchange names that exchange', async ({ api }) => {
  const dead = await newQueue(api, 'dead');
  const q = await newQueue(api, 'q', deadTo('dead'));
  await ok(api, 'PUT /v1/exchanges/later', { type: 'fanout', delayed: true });
  await routeToQueues(api, 'later', { q: '' });
  await ok(api, 'POST /v1/exchanges/later/messages', { messages: [{ text: 'a', delay_ms: 5 }] });
  await api.clock.advance(5);
  await api.release();
  await q.nack(false);
  expect(await dead.deaths()).toMatchObject([[{ exchange: 'later' }]]);
});

timed('Q2 Q5: claims in lanes count, requeue in place and outlast a new limit', async ({ api }) => {
  const q = await newQueue(api, 'q');
  const texts = Array.from({ length: 90 }, (_, n) => `${n}`.padStart(2));
  await q.publish(...texts);
  const claims = [];
  for (let n = 0; n < 80; n++) claims.push((await q.receive({ member: `m${n}`, max: 1 })).claim);
  await q.post('nack', { claim: claims[70] });
  expect(textsIn(await q.receive({ member: 'm71', max: 2 }))).toEqual(['70', '80']);
  expect(await q.change({ max_length_bytes: 170 })).toMatchObject({
    depth: 85,
    unacknowledged: 81,
  });
  await q.post('ack', { claim: claims[79] });
  await q.publish('90');
  expect(textsIn(await q.receive({ max: 1 }))).toEqual(['86']);
  await elapse(api, 30_000);
  expect(await q.texts()).toEqual([...texts.slice(0, 79), '80', ...texts.slice(86), '90']);
});

timed(
  'X7: outcomes are reported per message, and a full queue can store a prefix',
  async ({ api }) => {
    const small = await newQueue(api, 'small', { max_length: 2, overflow: 'reject-publish' });
    const large = await newQueue(api, 'large');
    await routeToQueues(api, 'x', { small: 'k', large: 'k' });
    const records = [...'k?kkk'].map((key, n) => ({
      body: Buffer.from(`${n}`),
      contentType: 'text/plain',
      routingKey: Buffer.from(key),
    }));
    const { undelivered } = await publishToExchange(api.components, {
      exchange: 'x',
      principal: ANYONE,
      batch: encodeBatch(records, true),
      storesPrefix: true,
      async takeTurn() {},
    });
    expect(Object.fromEntries(undelivered)).toEqual({
      1: 'unrouted',
      3: 'rejected',
      4: 'rejected',
    });
    expect([await small.texts(), await large.texts()]).toEqual([[...'02'], [...'0234']]);
  },
);

timed('Q4: returning an unsent message does not count as a delivery', async ({ api }) => {
  const q = await newQueue(api, 'q', { delivery_limit: 0 });
  await q.publish('a');
  await settleInQueue(api.components, 'q', {
    claim: (await q.receive()).claim,
    selection: { kind: 'all' },
    rejection: QUEUE_REJECTIONS.unsent,
  });
  expect(await q.peek()).toMatchObject([{ text: 'a', redelivered: false }]);
});

timed(
  'a gateway updates its attribute and deletes its queue under the revision',
  async ({ api }) => {
    const { components } = api;
    const name = 'amq.gen-1';
    const { description: before } = await declareQueue(components, name, {
      principal: ANYONE,
      gateway: { consumers: 0 },
    });
    const save = () =>
      saveDefinition(components, before, { ...before.definition, gateway: { consumers: 1 } });
    expect([await save(), await save(), await deleteQueue(components, name, before)]).toEqual([
      true,
      false,
      false,
    ]);
    const after = await findQueue(components, name);
    expect(after.definition.gateway).toEqual({ consumers: 1 });
    expect(await deleteQueue(components, name, after)).toBe(true);
    expect(await findQueue(components, name)).toBeUndefined();
    expect((await api.call(`PUT /v1/queues/${name}`)).status).toBe(400);
  },
);
