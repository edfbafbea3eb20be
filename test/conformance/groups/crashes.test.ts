/** Messages that end their worker or receiver, among healthy ones, in virtual time. */
// @module-tag sampled

import process from 'node:process';
import { describe, expect, test } from 'vitest';
import { createChance } from '../../simulation/chance.ts';
import { clientOf, fetchOf } from '../../support/client/client-api.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { DONE, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

const IS_FULL = process.env['VARVE_TEST_FULL'] === '1';
const SUPER_STREAM = '/v1/super-streams/o';
const SEED = 1;
const LEASE_MS = 2_000;
const RESET = { kind: 'failed', code: 'connection_reset' };
const BAD_GATEWAY = { kind: 'failed', code: 'http_502' };
const SOURCES = {
  group: [GROUP, {}],
  'key-ordered group': [GROUP, { ordering: 'key' }],
  'single-active group': [GROUP, { mode: 'single_active' }],
  'fair group': [GROUP, { fairness: 'key' }],
  queue: [QUEUE, {}],
  'priority queue': [QUEUE, { max_priority: 3 }],
  'fair queue': [QUEUE, { fairness: 'key' }],
  'super stream': [`${SUPER_STREAM}/groups/g`, {}],
};
const SIZES = IS_FULL
  ? [
      [1, 100],
      [50, 1],
      [5, 10],
    ].map(([concurrency, max]) => ({ count: 1_000, concurrency, max }))
  : [{ count: 24, concurrency: 3, max: 2 }];
const CASES = Object.keys(SOURCES).flatMap((source) => SIZES.map((size) => ({ source, ...size })));
// A single-active target has no other call that could tell a crash from an outage.
const PROXY_CASES = [
  { source: 'group', count: 40, concurrency: 10, max: 1 },
  ...CASES.filter(({ source }) => source !== 'single-active group'),
];

async function open(store, { source, count, seed = SEED }, attempts) {
  const world = pushing({ store, random: createChance(seed, 'crashes') });
  const [path, settings] = SOURCES[source];
  if (path.startsWith(SUPER_STREAM)) await world.request(`PUT ${SUPER_STREAM}`, { partitions: 3 });
  await world.request('PUT /v1/queues/dead');
  await world.declare(path, {
    ...settings,
    lease: LEASE_MS,
    max_attempts: attempts,
    dead_letter_queue: 'dead',
  });
  const texts = Array.from({ length: count }, (_, at) => `${at}`);
  await world.publish(
    path,
    ...texts.map((text, at) => ({ text, key: `k${at % 60}`, properties: { priority: at % 3 } })),
  );
  return Object.assign(world, {
    path,
    all: texts,
    draws: 0,
    done: new Set(),
    crashes: new Map(['3', '4', `${count - 5}`].map((text) => [text, 0])),
    post: (action, body) => world.request(`POST ${path}/${action}`, body),
    dead: async () => (await world.request('POST /v1/queues/dead/get', { max: 1_000 })).messages,
  });
}

async function receiveAll({ post }, { concurrency, max }, member?) {
  const claims = [];
  while (claims.length < concurrency) {
    const received = await post('receive', { member, max });
    if (received.messages.length === 0) break;
    claims.push(received);
  }
  return claims;
}

function crashesOn({ crashes }, texts) {
  const bad = texts.find((text) => crashes.has(text));
  if (bad !== undefined) crashes.set(bad, crashes.get(bad) + 1);
  return bad !== undefined;
}

/** A process fills its slots, and then finishes all of its claims or none. */
async function workUntil(world, worker, isFinished) {
  for (let run = 0, waits = 0; waits < 300; ) {
    const claims = await receiveAll(world, worker, worker.isUnnamed ? undefined : `run-${run}`);
    const texts = claims.flatMap(({ messages }) => messages.map(({ text }) => text));
    if (crashesOn(world, texts)) run++;
    else {
      for (const { claim } of claims) await world.post('ack', { claim });
      for (const text of texts) world.done.add(text);
    }
    if (claims.length > 0) continue;
    if (await isFinished()) return;
    await world.api.clock.advance(LEASE_MS);
    waits++;
  }
}

/** Runs `work()`. A crash stops its timers and requests, and another process starts. */
function startWorker(world, size) {
  const { clock } = world.api;
  const running = new AbortController();
  const { signal } = running;
  const never = new Promise(() => {});
  const client = clientOf(world.api, {
    fetch: (url, init) =>
      signal.aborted ? never : fetchOf(world.api)(url, { ...init, signal }).catch(() => never),
    timer: {
      now: clock.elapsedMs,
      after: (ms, run) => clock.alarm(ms, () => signal.aborted || run()),
    },
    random: () => ++world.draws / 100_000,
  });
  const stream = world.path === GROUP ? client.stream('s') : client.superStream('o');
  const handler = async (message) => {
    await clock.wait(50, signal);
    if (!signal.aborted && crashesOn(world, [message.text()])) {
      running.abort();
      world.stopWorker = clock.alarm(300, () => startWorker(world, size));
    }
    await clock.wait(50, signal);
    if (signal.aborted) await never;
    world.done.add(message.text());
  };
  world.stopWorker = () => running.abort();
  void (world.path === QUEUE ? client.queue('q') : stream.group('g')).work(handler, {
    concurrency: size.concurrency,
    max: size.max,
  });
}

const isSettled = async ({ done, dead, all }) => done.size + (await dead()).length >= all.length;

/** A crash ends the open calls, and the receiver takes none until it has restarted. */
async function startReceiver(world, size) {
  const { clock } = world.api;
  let running = new AbortController();
  let restartedMs = 0;
  world.handler = async ({ texts }) => {
    if (clock.nowMs() < restartedMs)
      return size.proxyError ?? { kind: 'unavailable', code: 'connection_refused' };
    const { signal } = running;
    await clock.wait(100, signal);
    if (!signal.aborted && crashesOn(world, texts)) {
      running.abort();
      running = new AbortController();
      restartedMs = clock.nowMs() + (size.restartMs ?? 300);
    }
    await clock.wait(100, signal);
    if (signal.aborted) return size.proxyError ?? RESET;
    for (const text of texts) world.done.add(text);
    return DONE;
  };
  await world.request(`PUT ${world.path}/push`, {
    ...HOOK,
    concurrency: size.concurrency,
    batch_size: size.max,
  });
}

async function pushUntilSettled(world, size) {
  await startReceiver(world, size);
  for (let waits = 0; waits < 600 && !(await isSettled(world)); waits++)
    await world.api.clock.run(5_000);
}

async function expectOnlyBadDead({ dead, done, all, crashes }, error, crashesMax = 4) {
  const letters = await dead();
  expect(letters.map(({ text }) => text).sort()).toEqual([...crashes.keys()].sort());
  expect(done.size).toBe(all.length - crashes.size);
  expect(Math.max(...crashes.values())).toBeLessThanOrEqual(crashesMax);
  for (const { headers } of letters) expect(JSON.stringify(headers['x-death'])).toContain(error);
}

describe.each(STORES)('in %s', (store) => {
  test.for(CASES)(
    'S22: in a $source, only the messages die that end a worker with $concurrency claims of $max',
    { tags: 'slow' },
    async (size) => {
      const world = await open(store, size, 3);
      await workUntil(world, size, () => isSettled(world));

      await expectOnlyBadDead(world, 'lease_expired');
    },
  );

  test.for(CASES.filter(({ source }) => IS_FULL || source === 'super stream'))(
    'S22: in a $source, only the messages die that end work() with $concurrency handlers and claims of $max',
    { tags: 'slow' },
    async (size) => {
      const world = await open(store, size, 3);
      startWorker(world, size);
      for (let waits = 0; waits < 200 && !(await isSettled(world)); waits++)
        await world.api.clock.run(5_000);
      world.stopWorker();

      await expectOnlyBadDead(world, 'lease_expired');
    },
  );

  test.for(CASES)(
    'S22: in a $source, only the messages die that end a receiver with $concurrency calls of $max',
    { tags: 'slow' },
    async (size) => {
      const world = await open(store, size, 3);
      await pushUntilSettled(world, size);

      await expectOnlyBadDead(world, RESET.code, size.source === 'super stream' ? 13 : 4);
    },
  );

  test.for(PROXY_CASES)(
    'PU16: in a $source, only the messages die that end a receiver behind a proxy, with $concurrency calls of $max',
    { tags: 'slow' },
    async (size) => {
      const world = await open(store, size, 3);
      await pushUntilSettled(world, { ...size, proxyError: BAD_GATEWAY });

      await expectOnlyBadDead(world, BAD_GATEWAY.code, 13);
    },
  );

  test('PU16: the messages that shared a crash finish within minutes, although the receiver is slow to restart', {
    tags: 'slow',
  }, async () => {
    const size = { source: 'group', count: 60, concurrency: 50, max: 1 };
    const world = await open(store, size, 3);
    await startReceiver(world, { ...size, proxyError: BAD_GATEWAY, restartMs: 4_000 });
    await world.api.clock.run(300_000);

    expect(world.done.size).toBe(57);
  });

  test('PU16: a message dies although each of its crashes looks like an outage to the other calls', {
    tags: 'slow',
  }, async () => {
    const size = { source: 'queue', count: 24, concurrency: 10, max: 1 };
    const world = await open(store, size, 3);
    await startReceiver(world, { ...size, proxyError: BAD_GATEWAY, restartMs: 4_000 });
    while (world.all.length < 400 && (await world.dead()).length < 3) {
      world.all.push(`${world.all.length}`);
      await world.publish(world.path, world.all.at(-1));
      await world.api.clock.run(1_000);
    }
    await world.api.clock.run(30_000);

    await expectOnlyBadDead(world, BAD_GATEWAY.code, 13);
  });

  test.for(CASES.filter(({ source }) => source.endsWith('queue')))(
    'S22: a $source without a limit finishes the healthy messages of an unnamed worker with $concurrency claims of $max',
    { tags: 'slow' },
    async (size) => {
      const world = await open(store, size, undefined);
      await workUntil(
        world,
        { ...size, isUnnamed: true },
        () => world.done.size === size.count - 3,
      );

      expect(world.done.size).toBe(size.count - 3);
      expect(await world.dead()).toEqual([]);
    },
  );

  test.for(['group', 'queue'])(
    'S22: one crash does not reduce the concurrency of a %s',
    async (source) => {
      const size = { source, count: 6, concurrency: 3, max: 2 };
      const world = await open(store, size, 3);
      await receiveAll(world, size, 'old');
      await world.api.clock.advance(LEASE_MS);

      expect((await receiveAll(world, size, 'new')).map(({ messages }) => messages.length)).toEqual(
        [2, 2, 2],
      );
    },
  );

  test.for(['group', 'queue'])(
    'S22: a %s repeats a last attempt that shared a crash, but not one that was alone',
    async (source) => {
      const size = { source, count: 2, concurrency: 2, max: 1 };
      const world = await open(store, size, 2);
      for (const { claim } of await receiveAll(world, size)) await world.post('nack', { claim });
      await world.api.clock.advance(5_000);
      expect(await receiveAll(world, size)).toHaveLength(2);
      await world.api.clock.advance(20_000);

      const healthy = await world.post('receive', { member: 'a', max: 1 });
      expect(await receiveAll(world, size, 'b')).toHaveLength(1);
      await world.post('ack', { claim: healthy.claim });
      await world.api.clock.run(10_000);
      expect(await world.dead()).toMatchObject([{ text: '1' }]);
    },
  );

  const EXTENSIONS = {
    'without receiving': ({ post }, { claim }) => post('extend', { claim, lease: '20s' }),
    'in its partition alone': async ({ post, request }, { claim }) => {
      const [, partition, own] = claim.match(/^(\d+)\W(.*)/);
      await request(`POST /v1/streams/o-${partition}/groups/g/extend`, {
        claim: own,
        lease: '20s',
      });
      expect((await post('receive', { member: 'a' })).messages).toEqual([]);
    },
  };

  test.for(Object.keys(EXTENSIONS))(
    'S22: a member of a super stream gets no second message while it extends an isolated one %s',
    async (way) => {
      const world = await open(store, { source: 'super stream', count: 1 }, 2);
      await world.post('receive', { member: 'crashing' });
      await world.api.clock.run(10_000);
      const isolated = await world.post('receive', { member: 'a' });
      await world.publish(world.path, ...[...'abcdef'].map((key) => ({ text: key, key })));
      for (let round = 0; round < 6; round++) {
        await EXTENSIONS[way](world, isolated);
        await world.api.clock.run(15_000);
      }

      expect((await world.post('receive', { member: 'a' })).messages).toEqual([]);
      await world.post('ack', { claim: isolated.claim });
      expect((await world.post('receive', { member: 'a' })).messages).not.toEqual([]);
    },
  );

  test('S22 Q4: a queue with one attempt never delivers twice', async () => {
    const size = { source: 'queue', count: 4, concurrency: 2, max: 2 };
    const world = await open(store, size, 1);
    await receiveAll(world, size);
    await world.api.clock.run(10_000);

    expect(await receiveAll(world, size)).toEqual([]);
    expect(await world.dead()).toHaveLength(4);
  });

  test('S8: a lowered limit gives the reason delivery_limit', async () => {
    const world = await open(store, { source: 'group', count: 1 }, 4);
    await world.post('nack', { claim: (await world.post('receive', {})).claim });
    await world.request(`PATCH ${GROUP}`, { max_attempts: 1 });
    await world.post('receive', {});
    await world.api.clock.run(60_000);

    expect((await world.dead())[0].headers['x-death']).toMatchObject([
      { reason: 'delivery_limit' },
    ]);
  });

  test('S8: a lowered limit gives the error type delivery_limit at once', async () => {
    const { declare, publish, request } = pushing({ store });
    await declare(GROUP);
    await publish(GROUP, 'a');
    const { claim } = await request(`POST ${GROUP}/receive`, {});
    await request(`POST ${GROUP}/nack`, { claim });
    await request(`PATCH ${GROUP}`, { max_attempts: 1 });

    expect((await request(`GET ${GROUP}/errors`)).items).toMatchObject([
      { error_type: 'delivery_limit', count: 1 },
    ]);
  });
});
