/** Failed messages: redelivery, back-off and attempt limits. */
import { describe, expect } from 'vitest';
import type { LocalApi } from '../../support/api.ts';
import {
  ack,
  attemptsIn,
  committed,
  declareGroup,
  deliveries,
  GROUP,
  nack,
  offsetsIn,
  receive,
  redrive,
  shown,
  statuses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream, readMessages } from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

const LEASE_MS = 30_000;

/** Fails one message up to `failures` times or until it is dead, and returns the seconds between deliveries. */
async function waitsOf(api: LocalApi, failures: number): Promise<readonly number[]> {
  const waits: number[] = [];
  for (let count = 0; count < failures; count++) {
    await nack(api, await receive(api));
    const [{ due } = {}] = await deliveries(api, '?status=ready');
    if (due === undefined) return waits;
    waits.push((due - api.clock.nowMs()) / 1_000);
    await api.clock.advance(due - api.clock.nowMs());
  }
  return waits;
}

/** Receives up to `max` messages and lets their lease expire. */
async function expireOnce(api: LocalApi, max: number) {
  const received = await receive(api, { max });
  await api.clock.advance(LEASE_MS);
  return received;
}

describe.each(STORES)('messages whose lease expired, in %s', (store) => {
  const test = groupTest(store);

  test('S5 S9: are redelivered before fresh ones', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 8);
    await declareGroup(api);
    const first = await receive(api, { max: 4 });
    await api.clock.advance(LEASE_MS);
    const again = await receive(api, { max: 4 });
    expect(attemptsIn(again)).toEqual({ 0: 2, 1: 2, 2: 2, 3: 2 });
    expect(again.claim).not.toBe(first.claim);
    const fresh = await receive(api, { max: 4 });
    expect(offsetsIn(fresh)).toEqual([4, 5, 6, 7]);
    for (const message of fresh.messages) expect(message).not.toHaveProperty('attempt');
  });

  test('S5: are delivered to another member', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    await receive(api, { member: 'gone', max: 10 });
    await api.clock.advance(LEASE_MS);
    expect(offsetsIn(await receive(api, { member: 'other' }))).toEqual(range(0, 10));
  });

  test('S5: are delivered one at a time after three attempts as a batch', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    await declareGroup(api, { max_attempts: 10 });
    for (const attempt of [1, 2, 3]) {
      expect(attemptsIn(await expireOnce(api, 4))).toEqual(
        Object.fromEntries(range(0, 4).map((at) => [at, attempt])),
      );
    }
    for (const at of [0, 1, 2, 3]) {
      const one = await receive(api, { member: `m${at}`, max: 4 });
      expect(attemptsIn(one)).toEqual({ [at]: 4 });
      if (at !== 2) await ack(api, one);
    }
    await api.clock.advance(LEASE_MS);
    await receive(api);
    expect(await statuses(api)).toEqual({ 2: 'ready' });
    expect(await committed(api)).toBe(4);
  });

  test('S5 S8 S9: count an attempt, but become dead only when delivered individually', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 4);
    await declareGroup(api, { max_attempts: 2 });
    for (let count = 0; count < 3; count++) await expireOnce(api, 4);
    const singles = [];
    for (let count = 0; count < 4; count++)
      singles.push(await receive(api, { member: `m${count}`, max: 4 }));
    expect(singles.map(attemptsIn)).toEqual(range(0, 4).map((at) => ({ [at]: 4 })));
    const [zero, one, , three] = singles;
    if (!(zero && one && three)) throw new Error('not all were given');
    await ack(api, one);
    await ack(api, three);
    await nack(api, zero);
    expect(await statuses(api)).toEqual({ 0: 'dead', 2: 'inflight' });
    await api.clock.advance(LEASE_MS);
    expect(await api.expire()).toMatchObject({ done: 1 });
    expect(await statuses(api)).toEqual({ 0: 'dead', 2: 'dead' });
  });

  test('S5 S8: get an individual attempt even if they failed before', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 2);
    await declareGroup(api, { backoff: { base: 0 } });
    await nack(api, await receive(api, { max: 2 }));
    for (let count = 0; count < 3; count++) await expireOnce(api, 2);

    const healthy = await receive(api, { max: 2 });
    expect(attemptsIn(healthy)).toEqual({ 0: 5 });
    await ack(api, healthy);
    expect(attemptsIn(await expireOnce(api, 2))).toEqual({ 1: 5 });
    await api.expire();
    expect(await deliveries(api)).toMatchObject([
      { offset: 1, status: 'dead', reason: 'lease_expired' },
    ]);
  });

  test('S5 S9: are retried while they have attempts left', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    await declareGroup(api, { max_attempts: 10 });
    for (let count = 0; count < 3; count++) await expireOnce(api, 4);
    for (let count = 0; count < 4; count++) {
      const one = await receive(api, { member: `m${count}` });
      if (offsetsIn(one)[0] !== 2) await ack(api, one);
    }
    await api.clock.advance(LEASE_MS);
    await api.expire();
    expect(await deliveries(api)).toMatchObject([
      { offset: 2, status: 'ready', attempt: 5, reason: 'lease_expired' },
    ]);
    await api.clock.advance(5_000);
    expect(attemptsIn(await receive(api))).toEqual({ 2: 5 });
  });

  test('S10 T8: end up dead only if they are never acknowledged', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 200);
    await declareGroup(api, { max_attempts: 3 });
    const bad = range(0, 200).filter((at) => at % 10 === 7);
    for (let round = 0; round < 40 && (await shown(api))['dead'] !== 20; round++) {
      for (;;) {
        const received = await receive(api, { max: 200 });
        if (received.claim === null) break;
        const good = offsetsIn(received).filter((at) => !bad.includes(at));
        if (good.length > 0) await ack(api, received, { offsets: good });
      }
      await api.clock.advance(LEASE_MS);
    }
    expect(await shown(api)).toMatchObject({ dead: 20, ready: 0, inflight: 0, committed: 200 });
    expect(await statuses(api)).toEqual(Object.fromEntries(bad.map((at) => [at, 'dead'])));
    expect(await readMessages(api)).toHaveLength(200);
    await api.call('POST /v1/streams/s/trim', { body: { before: 100 } });
    expect(await shown(api)).toMatchObject({ dead: 10 });
  });
});

describe.each(STORES)('nacked messages, in %s', (store) => {
  const test = groupTest(store);

  test('S7 S9: wait for the back-off, and report their attempt number', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 1);
    await declareGroup(api);
    await nack(api, await receive(api), { reason: 'no connection' });
    await api.clock.advance(4_999);
    expect(offsetsIn(await receive(api))).toEqual([]);
    expect(await deliveries(api)).toEqual([
      {
        offset: 0,
        status: 'ready',
        attempt: 2,
        due: api.clock.nowMs() + 1,
        reason: 'no connection',
        history: [{ at: api.clock.nowMs() - 4_999, reason: 'no connection' }],
      },
    ]);
    await api.clock.advance(1);
    expect(attemptsIn(await receive(api))).toEqual({ 0: 2 });
  });

  test('S7: are redelivered immediately with a back-off of 0', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 1);
    await declareGroup(api, { backoff: { base: 0 } });
    await nack(api, await receive(api));
    expect(attemptsIn(await receive(api))).toEqual({ 0: 2 });
  });

  test.for([
    [{}, [5, 10, 20, 40, 80, 160, 300, 300, 300]],
    [{ backoff: { base: 1_000, factor: 3, cap: '10s' } }, [1, 3, 9, 10, 10]],
  ] as const)(
    'S7 S8: back off exponentially up to the cap: %j',
    async ([wanted, waits], { api }) => {
      await createStream(api);
      await publishEach(api, 1);
      await declareGroup(api, { max_attempts: 20, ...wanted });
      expect(await waitsOf(api, waits.length)).toEqual(waits);
    },
  );

  test('S7: are dead immediately with terminal', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 2);
    await declareGroup(api);
    const claim = await receive(api);
    await nack(api, claim, { offsets: [0], terminal: true, reason: 'bad schema' });
    await ack(api, claim);
    expect(await deliveries(api, '?status=dead')).toMatchObject([
      { offset: 0, status: 'dead', attempt: 1, reason: 'bad schema' },
    ]);
    await api.clock.advance(86_400_000);
    expect(offsetsIn(await receive(api))).toEqual([]);
  });

  test('S7 S8: do not use up attempts when they specify a delay', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 1);
    await declareGroup(api, { max_attempts: 2 });
    for (const delays of [1, 2, 3, 4, 5]) {
      await nack(api, await receive(api), { delay: '60s' });
      await api.clock.advance(59_999);
      expect(offsetsIn(await receive(api))).toEqual([]);
      await api.clock.advance(1);
      expect(await deliveries(api)).toMatchObject([{ offset: 0, attempt: 1, delays }]);
    }
    const last = await receive(api);
    expect(last.messages).toEqual([
      { offset: 0, timestamp: expect.any(Number), delays: 5, text: '0' },
    ]);
    await nack(api, last);
    expect(await statuses(api)).toEqual({ 0: 'ready' });
    await api.clock.advance(5_000);
    await nack(api, await receive(api));
    expect(await statuses(api)).toEqual({ 0: 'dead' });
  });

  test('S7: are dead after exceeding max_delays', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 1);
    await declareGroup(api, { max_delays: 1 });
    await nack(api, await receive(api), { delay: 0 });
    await nack(api, await receive(api), { delay: 0 });
    expect(await deliveries(api)).toMatchObject([
      { offset: 0, status: 'dead', reason: 'delay_limit' },
    ]);
  });

  test.for([
    [{}, 4],
    [{ max_attempts: 1 }, 1],
    [{ max_attempts: 7 }, 7],
  ] as const)('S8 S9: are dead after the last attempt: %j', async ([wanted, attempts], { api }) => {
    await createStream(api);
    await publishEach(api, 1);
    await declareGroup(api, wanted);
    expect(await waitsOf(api, 20)).toHaveLength(attempts - 1);
    expect(await shown(api)).toMatchObject({ committed: 1, lag: { messages: 0, ms: 0 }, dead: 1 });
    expect(await deliveries(api)).toMatchObject([
      { offset: 0, status: 'dead', attempt: attempts, reason: 'delivery_limit' },
    ]);
  });

  test('S8: die immediately when max_attempts is lowered, and get more attempts when it is raised', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 1);
    await declareGroup(api);
    expect(await waitsOf(api, 3)).toEqual([5, 10, 20]);
    await api.call(`PATCH ${GROUP}`, { body: { max_attempts: 1 } });
    expect(await shown(api)).toMatchObject({ dead: 1, ready: 0 });
    expect(await deliveries(api, '?status=dead')).toMatchObject([
      { offset: 0, attempt: 3, reason: 'delivery_limit' },
    ]);
    expect(await deliveries(api, '?status=ready')).toEqual([]);
    expect(await redrive(api)).toMatchObject({ redriven: 1 });
    await nack(api, await receive(api));
    expect(offsetsIn(await receive(api))).toEqual([]);
    expect(await statuses(api)).toEqual({ 0: 'dead' });

    await publishEach(api, 1);
    await api.call(`PATCH ${GROUP}`, { body: { max_attempts: 2 } });
    expect(await waitsOf(api, 1)).toEqual([5]);
    await api.call(`PATCH ${GROUP}`, { body: { max_attempts: 4 } });
    expect(await waitsOf(api, 20)).toEqual([10, 20]);
    expect(await statuses(api)).toEqual({ 0: 'dead', 1: 'dead' });
  });

  test("S10: are reported separately from the group's lag", async ({ api }) => {
    await createStream(api);
    await publishEach(api, 100);
    await declareGroup(api);
    const claim = await receive(api);
    await nack(api, claim, { offsets: [5], reason: 'no price' });
    await ack(api, claim);
    await api.clock.advance(5_000);
    expect(await shown(api)).toMatchObject({
      committed: 100,
      lag: { messages: 0, ms: 0 },
      ready: 1,
      oldest: { offset: 5, timestamp: api.clock.nowMs() - 5_000 },
    });
    await waitsOf(api, 20);
    expect(await shown(api)).toMatchObject({
      committed: 100,
      lag: { messages: 0 },
      ready: 0,
      dead: 1,
      oldest: null,
    });
    expect(await deliveries(api, '?status=dead')).toMatchObject([{ offset: 5, attempt: 4 }]);
    expect((await readMessages(api))[5]).toMatchObject({ offset: 5, text: '5' });
  });
});
