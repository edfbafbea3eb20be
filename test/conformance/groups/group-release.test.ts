/** Messages that a member gives back without having started them, and how released messages are counted. */
import { describe, expect } from 'vitest';
import {
  ack,
  attemptsIn,
  declareGroup,
  deliveries,
  GROUP,
  leave,
  nack,
  occupy,
  offsetsIn,
  publishMany,
  receive,
  shown,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { metricValue } from '../../support/http/metric-values.ts';
import { newQueue, ok } from '../../support/queues/queue-steps.ts';

const LEASE_MS = 30_000;

const WAYS = {
  release: (api, path, { claim }) => ok(api, `POST ${path}/release`, { claim }),
  leaving: (api, path) => ok(api, `DELETE ${path}/members/ada?unstarted=true`),
};

describe.each(STORES)('unstarted messages, in %s', (store) => {
  const test = groupTest(store);

  for (const [way, giveBack] of Object.entries(WAYS)) {
    test.for([1, 3])(
      `S18: keep their attempt after ${way}, in claims of %i`,
      async (max, { api }) => {
        await publishMany(api, max);
        await declareGroup(api, { max_attempts: 2, backoff: { base: 0 } });
        await nack(api, await receive(api));
        for (let round = 0; round < 5; round++) {
          const claim = await receive(api, { member: 'ada' });
          expect(Object.values(attemptsIn(claim))).toEqual(Array(max).fill(2));
          await giveBack(api, GROUP, claim);
          expect(await shown(api)).toMatchObject({ ready: max, inflight: 0, dead: 0 });
        }
      },
    );

    test.for([1, 3])(
      `S18 T8: still hold retention after ${way}, in claims of %i`,
      async (max, { api }) => {
        await publishMany(api, 5);
        await declareGroup(api);
        await giveBack(api, GROUP, await receive(api, { member: 'ada', max }));
        await api.clock.advance(LEASE_MS);
        await api.expire();
        expect(await shown(api)).toMatchObject({ committed: 0 });
        expect((await deliveries(api))[0]).toMatchObject({
          offset: 0,
          status: 'ready',
          attempt: 1,
        });
      },
    );

    test(`S18 S17: keep their attempt after ${way} in a lane`, async ({ api }) => {
      await publishMany(api, 67);
      await declareGroup(api);
      await occupy(api, { claims: 64 });
      await giveBack(api, GROUP, await receive(api, { member: 'ada' }));
      expect(attemptsIn(await receive(api, { member: 'bo' }))).toEqual({ 64: 1, 65: 1, 66: 1 });
    });

    test(`S18 Q4: stay in a queue without redeliveries after ${way}`, async ({ api }) => {
      const queue = await newQueue(api, 'q', { delivery_limit: 0 });
      await queue.publish('a', 'b');
      await giveBack(api, '/v1/queues/q', await queue.receive({ member: 'ada' }));
      expect(await queue.describe()).toMatchObject({ ready: 2, unacknowledged: 0, dropped: 0 });
      expect(await queue.peek()).toMatchObject([{ redelivered: false }, { redelivered: false }]);
    });
  }

  test('S18 S3: can be part of a claim, and a retried release is recognized', async ({ api }) => {
    await publishMany(api, 4);
    await declareGroup(api);
    const { claim } = await receive(api);
    for (const selection of [{ offsets: [1] }, { offsets: [0, 2, 3] }]) {
      const release = () => ok(api, `POST ${GROUP}/release`, { claim, ...selection });
      expect(await release()).toMatchObject({ settled: selection.offsets.length });
      expect(await release()).toMatchObject({ already_settled: true });
    }
    expect(await metricValue(api, 'varve_settled_messages_total{outcome="released"}')).toBe(4);
    expect(attemptsIn(await receive(api))).toEqual({ 0: 1, 2: 1, 3: 1 });
    expect(attemptsIn(await receive(api))).toEqual({ 1: 1 });
  });

  test('S18: keep their attempt when the member leaves after releasing them', async ({ api }) => {
    await publishMany(api, 2);
    await declareGroup(api);
    await WAYS.release(api, GROUP, await receive(api, { member: 'ada' }));
    await leave(api, 'ada');
    expect(attemptsIn(await receive(api))).toEqual({ 0: 1, 1: 1 });
  });

  test('S18 S13: stay ahead of later messages with their key', async ({ api }) => {
    await publishMany(api, 4, () => 'k');
    await declareGroup(api, { ordering: 'key' });
    const first = await receive(api, { max: 2 });
    expect(offsetsIn(await receive(api, { member: 'bo' }))).toEqual([]);
    await WAYS.release(api, GROUP, first);
    const again = await receive(api, { member: 'bo' });
    expect(offsetsIn(again)).toEqual([0, 1]);
    await ack(api, again);
    expect(offsetsIn(await receive(api))).toEqual([2, 3]);
  });
});

describe.each(STORES)('the messages of an ended batch, in %s', (store) => {
  const test = groupTest(store);

  test.for(['leaves', 'is silent'])('S10: are ready once its member %s', async (how, { api }) => {
    await publishMany(api, 3);
    await declareGroup(api);
    await receive(api, { member: 'ada' });
    await (how === 'leaves' ? leave(api, 'ada') : api.clock.advance(LEASE_MS));

    expect(await shown(api)).toMatchObject({ ready: 3, inflight: 0, members: [] });
    expect(await ok(api, 'GET /v1/streams/s/groups')).toMatchObject({ items: [{ inflight: 0 }] });
    expect(await deliveries(api, '?status=inflight')).toEqual([]);
    expect(await deliveries(api, '?status=ready')).toMatchObject(
      [0, 1, 2].map((offset) => ({ offset, attempt: 2 })),
    );
    expect(await metricValue(api, 'varve_group_ready{stream="s",group="g"}')).toBe(3);
    expect(await metricValue(api, 'varve_group_inflight{stream="s",group="g"}')).toBe(0);
  });

  test('S10 Q2: are ready in the gauges of a queue before it is swept', async ({ api }) => {
    const queue = await newQueue(api, 'q');
    await queue.publish('a', 'b');
    await queue.receive();
    await api.clock.advance(LEASE_MS);
    expect(await metricValue(api, 'varve_queue_ready{queue="q"}')).toBe(2);
  });
});
