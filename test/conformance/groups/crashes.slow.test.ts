/** Messages that end their worker or receiver, among healthy ones, in virtual time. */

import { describe, expect, test } from 'vitest';
import { clientOf, fetchOf } from '../../support/client/client-api.ts';
import { IS_FULL, storesOr } from '../../support/full-run.ts';
import { DONE, GROUP, HOOK, QUEUE } from '../../support/push/pushing.ts';
import { LEASE_MS, open, receiveAll, SOURCES } from './crash-steps.ts';

const RESET = { kind: 'failed', code: 'connection_reset' };
const BAD_GATEWAY = { kind: 'failed', code: 'http_502' };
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

function crashesOn({ crashes }, texts) {
  const bad = texts.find((text) => crashes.has(text));
  if (bad !== undefined) crashes.set(bad, crashes.get(bad) + 1);
  return bad !== undefined;
}

/** A process fills its slots, and then finishes all of its claims or none. */
async function workUntil(world, worker, isFinished) {
  for (let run = 0, waits = 0; waits < 300;) {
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

describe.each(storesOr('embedded'))('in %s', (store) => {
  test.for(CASES)(
    'S22: in a $source, only the messages die that end a worker with $concurrency claims of $max',
    async (size) => {
      const world = await open(store, size, 3);
      await workUntil(world, size, () => isSettled(world));

      await expectOnlyBadDead(world, 'lease_expired');
    },
  );

  test.for(CASES.filter(({ source }) => IS_FULL || source === 'super stream'))(
    'S22: in a $source, only the messages die that end work() with $concurrency handlers and claims of $max',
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
    async (size) => {
      const world = await open(store, size, 3);
      await pushUntilSettled(world, size);

      await expectOnlyBadDead(world, RESET.code, size.source === 'super stream' ? 13 : 4);
    },
  );

  test.for(PROXY_CASES)(
    'PU16: in a $source, only the messages die that end a receiver behind a proxy, with $concurrency calls of $max',
    async (size) => {
      const world = await open(store, size, 3);
      await pushUntilSettled(world, { ...size, proxyError: BAD_GATEWAY });

      await expectOnlyBadDead(world, BAD_GATEWAY.code, 25);
    },
  );

  test('PU16: the messages that shared a crash finish within minutes, although the receiver is slow to restart', async () => {
    const size = { source: 'group', count: 60, concurrency: 50, max: 1 };
    const world = await open(store, size, 3);
    await startReceiver(world, { ...size, proxyError: BAD_GATEWAY, restartMs: 4_000 });
    await world.api.clock.run(300_000);

    expect(world.done.size).toBe(57);
  });

  test('PU16: a message dies although each of its crashes looks like an outage to the other calls', async () => {
    const size = { source: 'queue', count: 24, concurrency: 10, max: 1 };
    const world = await open(store, size, 3);
    await startReceiver(world, { ...size, proxyError: BAD_GATEWAY, restartMs: 4_000 });
    while (world.all.length < 400 && (await world.dead()).length < 3) {
      world.all.push(`${world.all.length}`);
      await world.publish(world.path, world.all.at(-1));
      await world.api.clock.run(1_000);
    }
    await world.api.clock.run(30_000);

    await expectOnlyBadDead(world, BAD_GATEWAY.code, 25);
  });

  test.for(CASES.filter(({ source }) => source.endsWith('queue')))(
    'S22: a $source without a limit finishes the healthy messages of an unnamed worker with $concurrency claims of $max',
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
});
