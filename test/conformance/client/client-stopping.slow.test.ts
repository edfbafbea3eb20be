/** What a worker leaves behind when it stops or loses a claim. */
import { describe, expect } from 'vitest';
import { Nack } from '../../../lib/client/connect.ts';
import { clientOf, fetchOf } from '../../support/client/client-api.ts';
import { endWithTest, groupOf } from '../../support/client/client-group-steps.ts';
import { createManualTimer } from '../../support/client/client-timers.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { settle } from '../../support/manual-clock.ts';
import { ok } from '../../support/queues/queue-steps.ts';

const jobs = (count: number) => Array.from({ length: count }, () => ({ text: 'job' }));

/** Each declares a source of work. The queue drops a message whose delivery counts once. */
const KINDS = {
  async queue(api, client) {
    await client.queue('q').declare({ deliveryLimit: 0 });
    const publish = (count) => ok(api, 'POST /v1/queues/q/messages', { messages: jobs(count) });
    return { source: client.queue('q'), publish };
  },
  async group(api, client) {
    await client.stream('s').declare();
    await groupOf(client).declare();
    const publish = (count) => ok(api, 'POST /v1/streams/s/messages', { messages: jobs(count) });
    return { source: groupOf(client), publish };
  },
  async 'super stream group'(api, client) {
    await client.superStream('s').declare({ partitions: 2 });
    const source = client.group({ superStream: 's', name: 'g' });
    await source.declare();
    const messages = (count) => jobs(count).map((job) => ({ ...job, key: 'k' }));
    const publish = (count) =>
      ok(api, 'POST /v1/super-streams/s/messages', { messages: messages(count) });
    return { source, publish };
  },
};

/** The attempt of each message that another member can receive now. */
async function attemptsLeft(source, round = 0): Promise<number[]> {
  const claim = await source.receive({ member: 'other', requestId: `${round}` });
  if (claim === undefined) return [];
  return [
    ...claim.messages.map(({ attempt }) => attempt),
    ...(await attemptsLeft(source, round + 1)),
  ];
}

async function until(isMet: () => boolean) {
  while (!isMet()) await settle();
}

/** Holds back the first receive, which then runs to its end as in a function, even if the client has disconnected. */
function withHeldReceive(api, at: 'request' | 'response') {
  const pass = fetchOf(api);
  const gate = Promise.withResolvers<void>();
  const seen = { isHeld: false, leaves: 0 };
  const hold = () => {
    seen.isHeld = true;
    return gate.promise;
  };
  const fetch: typeof pass = async (input, init) => {
    const isFirst = String(input).endsWith('/receive') && !seen.isHeld;
    if (isFirst && at === 'request') await hold();
    const response = await pass(input, { ...init, signal: null });
    if (isFirst && at === 'response') await hold();
    if (init?.method === 'DELETE') seen.leaves++;
    return response;
  };
  return { fetch, seen, letThrough: () => gate.resolve() };
}

describe.each(STORES.flatMap((store) => Object.keys(KINDS).map((kind) => [kind, store])))(
  'a worker of a %s, in %s',
  (kind, store) => {
    const test = groupTest(store);
    const open = (api, options = {}) =>
      KINDS[kind](api, clientOf(api, { timer: createManualTimer(), ...options }));

    test('S18: releases the messages that it claimed ahead when it stops', async ({ api }) => {
      const { source, publish } = await open(api);
      await publish(10);
      const stop = endWithTest();
      await source.work(() => stop.abort(), { max: 10, signal: stop.signal });
      expect(await attemptsLeft(source)).toEqual(Array(9).fill(1));
    });

    test('S18: settles what ran and releases the rest when onFailure throws', async ({ api }) => {
      const { source, publish } = await open(api);
      await publish(5);
      const handler = ({ offset }) => {
        if (offset === 1) throw new Nack('bad', { terminal: true });
      };
      const onFailure = (error) => {
        throw error;
      };
      await expect(source.work(handler, { max: 5, onFailure })).rejects.toThrow('bad');
      expect(await attemptsLeft(source)).toEqual([1, 1, 1]);
    });

    test.for(['request', 'response'] as const)(
      'S18: holds nothing after a stop that overtakes the %s of its receive',
      async (at, { api }) => {
        const { fetch, seen, letThrough } = withHeldReceive(api, at);
        const { source, publish } = await open(api, { fetch });
        await publish(1);
        const stop = endWithTest();
        const working = source.work(() => expect.unreachable(), { signal: stop.signal });
        await until(() => seen.isHeld);
        stop.abort();
        await until(() => seen.leaves > 0);
        letThrough();
        await working;
        await settle();
        expect(await attemptsLeft(source)).toEqual([1]);
      },
    );

    test('S18 S16: ends a waiting receive that arrives after it has left', async ({ api }) => {
      const { fetch, seen, letThrough } = withHeldReceive(api, 'request');
      const timer = createManualTimer();
      const { source, publish } = await open(api, { fetch, timer });
      const stop = endWithTest();
      const next = source.claims({ signal: stop.signal }).next();
      await until(() => seen.isHeld);
      stop.abort();
      await until(() => seen.leaves > 0);
      letThrough();
      await until(() => api.clock.waiting() > 0);
      timer.fire(100);
      expect(await next).toMatchObject({ done: true });
      await publish(1);
      await settle();
      expect(await attemptsLeft(source)).toEqual([1]);
    });

    test('S18: counts the delivery of a batch that its loop abandons', async ({ api }) => {
      const { source, publish } = await open(api);
      await publish(2);
      for await (const claim of source.claims()) {
        expect(await claim.release(claim.messages.slice(1))).toBe(true);
        break;
      }
      expect((await attemptsLeft(source)).sort()).toEqual(kind === 'queue' ? [1] : [1, 2]);
    });

    test('S3: keeps a claim for the lease that it asks for, and warns when it loses one', async ({
      api,
    }) => {
      const warnings: string[] = [];
      const timer = createManualTimer();
      const { source, publish } = await open(api, {
        timer,
        onWarning: (one) => warnings.push(one),
      });
      // The declaration of a queue with one attempt has a warning of its own.
      warnings.length = 0;
      await publish(1);
      const stop = endWithTest();
      const observed: unknown[] = [];
      const blockedHandler = async () => {
        observed.push(timer.waiting());
        await api.clock.advance(89_999);
        observed.push(await source.receive({ member: 'other' }));
        await api.clock.advance(1);
        await api.expire();
        await source.receive({ member: 'other' });
        stop.abort();
      };
      await source.work(blockedHandler, { lease: '1m30s', signal: stop.signal });
      expect(observed).toEqual([[30_000], undefined]);
      expect(warnings).toEqual([expect.stringMatching(/offset 0 .* lease of 90000 ms, raise/)]);
    });
  },
);

groupTest('embedded').for([
  [90_000, 90_000],
  ['1.5m', 90_000],
  ['PT2M', 120_000],
  ['1H', 3_600_000],
])('IN18: the lease %j of a worker is %i ms', async ([lease, ms], { api }) => {
  const { source, publish } = await KINDS.queue(api, clientOf(api));
  await publish(1);
  const claims = source.claims({ lease });
  await claims.next();
  await api.clock.advance(ms - 1);
  expect(await source.describe()).toMatchObject({ unacknowledged: 1 });
  await api.clock.advance(1);
  expect(await source.describe()).toMatchObject({ unacknowledged: 0 });
  await claims.return();
});

groupTest('embedded').for(['90', 'soon', '13h', -1, {}])(
  'IN18: the lease %j of a worker is rejected',
  async (lease, { api }) => {
    const { source } = await KINDS.queue(api, clientOf(api));
    await expect(source.work(() => {}, { lease })).rejects.toThrow(/^lease must be/);
  },
);
