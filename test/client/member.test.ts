/** Lease extension for a member with slow handlers, lost responses or an expired lease. */
import { expect, onTestFinished } from 'vitest';
import type { ConnectOptions } from '../../lib/client/connect.ts';
import type { LocalApi } from '../support/api.ts';
import { clientOf, fetchOf, interceptedFetch, offsets } from '../support/client/client-api.ts';
import { groupOf, QUIET, work } from '../support/client/client-group-steps.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { shown } from '../support/groups/group-steps.ts';
import { groupTest } from '../support/groups/group-test.ts';
import { settle } from '../support/manual-clock.ts';
import { createStream, publish } from '../support/publish/publish-steps.ts';
import { publishEach, range } from '../support/read/read-steps.ts';

const test = groupTest('embedded');

const LEASE_MS = 15_000;
/** A third of the lease. */
const BEAT_MS = 5_000;

/** Starts a member that works on the first of three messages until `goOn` is called. */
async function workSlowly(api: LocalApi, options: Partial<ConnectOptions> = {}) {
  await createStream(api);
  await publishEach(api, 3);
  const timer = createManualTimer();
  const group = groupOf(clientOf(api, { timer, ...options }));
  await group.declare({ lease: LEASE_MS, backoff: { base: 0 } });
  const gate = Promise.withResolvers<void>();
  const signals: AbortSignal[] = [];
  const lost: (readonly number[])[] = [];
  const working = work(group, {
    count: 3,
    max: 3,
    onLost: (messages) => lost.push(offsets(messages)),
    async handler({ offset }, { signal }) {
      signals.push(signal);
      if (offset === 0) await gate.promise;
    },
  });
  await settle();
  return { working, group, timer, goOn: () => gate.resolve(), signals, lost };
}

test('S3: a claim is extended while its handler runs', async ({ api }) => {
  const { working, group, timer, goOn, lost } = await workSlowly(api);
  for (const _ of range(0, 5)) {
    expect(timer.waiting()).toEqual([BEAT_MS]);
    await api.clock.advance(LEASE_MS - 1);
    timer.fire(BEAT_MS);
    await settle();
  }
  expect(await group.receive({ member: 'bo' })).toBeUndefined();
  goOn();

  expect(offsets(await working)).toEqual(range(0, 3));
  expect(lost).toEqual([]);
  expect(timer.waiting()).toEqual([]);
  expect(await shown(api)).toMatchObject({ committed: 3 });
});

test('S2 S3: a claim whose response was lost is extended immediately', async ({ api }) => {
  const pass = fetchOf(api);
  let isLost = false;
  const fetch: typeof pass = async (input, init) => {
    const response = await pass(input, init);
    if (isLost || !String(input).endsWith('/receive')) return response;
    isLost = true;
    throw new TypeError('fetch failed');
  };
  const { working, group, timer, goOn } = await workSlowly(api, { fetch });
  await api.clock.advance(LEASE_MS - 1);
  timer.fire(50);
  await settle();
  await api.clock.advance(LEASE_MS - 1);
  expect(await group.receive({ member: 'bo' })).toBeUndefined();
  goOn();

  expect(offsets(await working)).toEqual(range(0, 3));
});

test('S3 S13: a claim with no messages left is not reported as lost', async ({ api }) => {
  await createStream(api);
  await publish(api, [
    { text: 'a', key: 'k' },
    { text: 'b', key: 'k' },
  ]);
  const timer = createManualTimer();
  const group = groupOf(clientOf(api, { timer }));
  await group.declare({ lease: LEASE_MS, ordering: 'key' });
  const lost: object[] = [];
  for await (const claim of group.claims({ onLost: (messages) => lost.push(messages) })) {
    expect(await claim.nack(claim.messages.slice(0, 1))).toBe(true);
    timer.fire(BEAT_MS);
    await settle();
    expect(claim.signal.aborted).toBe(false);
    break;
  }
  expect(lost).toEqual([]);
});

test('S3: a hanging extension is aborted when the next one is due', async ({ api }) => {
  const pass = fetchOf(api);
  const signals: (AbortSignal | null | undefined)[] = [];
  const hanging: typeof fetch = (input, init) => {
    if (!String(input).endsWith('/extend') || signals.push(init?.signal) > 1)
      return pass(input, init);
    return new Promise(() => {});
  };
  const { working, timer, goOn, lost } = await workSlowly(api, { fetch: hanging });
  for (const _ of range(0, 2)) {
    timer.fire(BEAT_MS);
    await settle();
    await api.clock.advance(BEAT_MS);
  }
  expect(signals.map((signal) => signal?.aborted)).toEqual([true, true]);
  await api.clock.advance(LEASE_MS - BEAT_MS - 1);
  goOn();

  expect(offsets(await working)).toEqual(range(0, 3));
  expect(lost).toEqual([]);
});

test('S3 S5: a member whose lease expired starts no more messages of that claim', async ({
  api,
}) => {
  const { working, timer, goOn, signals, lost } = await workSlowly(api);
  await api.clock.advance(LEASE_MS);
  timer.fire(BEAT_MS);
  await settle();
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  goOn();

  // The finished message is still acknowledged, because no other member has claimed it.
  expect(offsets(await working)).toEqual(range(0, 3));
  expect(lost).toEqual([[1, 2]]);
  expect(await shown(api)).toMatchObject({ committed: 3 });
});

test('S1: a missing group fails immediately, without retries', async ({ api }) => {
  await createStream(api);
  const calls: string[] = [];
  const fetch = interceptedFetch(api, (call) => void calls.push(call));
  const working = work(groupOf(clientOf(api, { fetch })), { count: 1 });

  await expect(working).rejects.toMatchObject({ code: 'group_not_found' });
  expect(calls).toHaveLength(1);
});

test('S2: a running member outlasts any outage, but gives up once it is stopping', async ({
  api,
}) => {
  await createStream(api);
  await publishEach(api, 4);
  let number = 0;
  const isOut = () => number > 2 && number < 60;
  const fetch = interceptedFetch(api, () => {
    number++;
    return isOut() ? Promise.reject(new TypeError('fetch failed')) : undefined;
  });
  const group = groupOf(clientOf(api, { fetch, retry: { attempts: 2 } }));
  await group.declare(QUIET);
  expect(offsets(await work(group, { count: 4, max: 2 }))).toEqual(range(0, 4));

  number = 0;
  const ended = work(group, { count: 1 });
  await publishEach(api, 1);
  await expect(ended).rejects.toMatchObject({ code: 'connection_failed' });
  expect(number).toBeLessThan(10);
});

/** Starts a worker whose timer never fires by itself, and whose handlers run until their offset is ended. */
async function workByHand(api: LocalApi) {
  await createStream(api);
  const timer = createManualTimer();
  const group = groupOf(clientOf(api, { timer }));
  await group.declare(QUIET);
  await publishEach(api, 1);
  const ends: (() => void)[] = [];
  const handler = () => new Promise<void>((resolve) => ends.push(resolve));
  void work(group, { count: 99, concurrency: 4, handler });
  await settle();
  onTestFinished(() => {
    for (const end of ends) end();
  });
  return { timer, ends };
}

test('LR33: a worker asks for the next claim without a timer once its only claim has ended', async ({
  api,
}) => {
  const { timer, ends } = await workByHand(api);
  await publishEach(api, 1);
  await settle();
  expect(ends).toHaveLength(1);

  ends[0]();
  await settle();
  expect(ends).toHaveLength(2);
  expect(timer.waiting().filter((ms) => ms === 0)).toHaveLength(1);
});

test('LR33: a worker with several claims waits a tick for the handlers that end in it', async ({
  api,
}) => {
  const { timer, ends } = await workByHand(api);
  await publishEach(api, 1);
  timer.fire(0);
  await settle();
  await publishEach(api, 1);
  for (const end of ends) end();
  await settle();
  expect(ends).toHaveLength(2);

  timer.fire(0);
  await settle();
  expect(ends).toHaveLength(3);
});
