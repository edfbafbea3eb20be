/** The work of a sweep in a deep queue, on the fleet model: without derived bundles, single publishes take a request each to read. */
import { expect, test, vi } from 'vitest';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import { receiveFromQueue } from '../../../lib/services/queues/consume-queue.ts';
import { changeQueue, declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { loadQueue } from '../../../lib/services/queues/sweep-queue.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { bundlesIn } from '../../aws/segments/derived-rig.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { createStage } from '../../bench/simulated-aws/stage.ts';
import { deadTo } from '../../support/queues/queue-steps.ts';
import { range } from '../../support/read/read-steps.ts';

const { signal } = new AbortController();

function setUp(fleet = createFleet(1)) {
  const { clock, run, setUp: fast } = fleet;
  const declare = (name, settings = {}) =>
    declareQueue(fast, name, { principal: ANYONE, settings });
  const publish = (all, api = fast) => {
    const records = all.map((properties) => ({
      body: Buffer.from('m'),
      contentType: 'text/plain',
      properties: Buffer.from(JSON.stringify(properties)),
    }));
    const batch = encodeBatch(records, true);
    return publishToQueue(api, { queue: 'q', principal: ANYONE, batch });
  };
  return {
    ...fleet,
    declare,
    publish,
    async fill(count) {
      for (let at = 0; at < count; at++) await publish([{}]);
      await fleet.objects.deleteMany(bundlesIn(fleet));
    },
    change(settings) {
      const change = (declared) => ({ ...declared, ...settings });
      return run(changeQueue(fleet.instance(), 'q', { principal: ANYONE, change }));
    },
    async receive() {
      const request = { queue: 'q', max: 1, bytesMax: 1_000, waitMs: 0, takeTurn: async () => {} };
      const { delivered } = await run(receiveFromQueue(fleet.instance(), request, signal));
      return delivered.chunks[0].base;
    },
    check: (api = fast) => run(expireLeases(api, clock.nowMs() + 60_000, signal)),
    view: async () => (await loadQueue(fast, 'q')).view,
    pass: (ms) => run(fleet.sleep(ms)),
  };
}

test.each([{}, { max_priority: 1 }])(
  'Q6: a new TTL expires the older messages of %j without reading the others',
  async (settings) => {
    const { declare, fill, change, pass, check, objects, receive } = setUp();
    await declare('q', settings);
    await fill(10);
    await pass(60_000);
    await fill(300);
    await pass(60_000);
    await check();
    const before = objects.calls.get;

    expect(await change({ message_ttl: 90_000 })).toMatchObject({ depth: 300, dropped: 10 });
    expect(objects.calls.get - before).toBeLessThan(20);
    expect(await receive()).toBe(10);
  },
);

test('Q5 Q6: a request leaves a long sweep to the schedule, and a receive gets the first live message', async () => {
  const { declare, fill, publish, change, pass, check, view, receive, instance } = setUp();
  await declare('q');
  await fill(1_500);
  expect(await change({ max_length_bytes: 1e6 })).toMatchObject({ depth: 1_500 });
  expect(await receive()).toBe(0);
  const { queue, state, nowMs } = await view();
  expect(queue.indexed).toBeLessThan(1_000);
  expect(state.leaseDueMs).toBeLessThanOrEqual(nowMs);

  expect(await check(instance())).toMatchObject({ isBehind: true });
  await pass(50);
  expect(await check()).not.toHaveProperty('isBehind');
  expect((await view()).queue).toMatchObject({ indexed: 1_500 });

  // With expirations, a new TTL needs every message to be read again.
  await publish([{ expiration: 600_000 }]);
  await change({ message_ttl: 300_000 });
  expect(await receive()).toBe(1);
  const last = await view();
  expect(last.queue.expiries.some(({ dueMs }) => dueMs <= last.nowMs)).toBe(true);
});

test('Q5 L11: a request wakes the deliver function for the rest of a sweep, and it stays to the end', async () => {
  const stage = createStage(1, { callMs: 0 });
  const { declare, fill, pass, view } = setUp(stage);
  await declare('q');
  await fill(1_500);
  await pass(5_000);
  const change = () => ({ max_length_bytes: 1e6 });
  await stage.run(stage.request((api) => changeQueue(api, 'q', { principal: ANYONE, change })));
  await pass(10_000);

  expect((await view()).queue).toMatchObject({ indexed: 1_500 });
  expect(stage.figures()).toMatchObject({ 'wake-ups': 1 });
});

test('Q5: a check makes progress although loading the queue uses up its time', async () => {
  const { declare, publish, pass, check, view, sleep, setUp: fast } = setUp();
  await declare('q', { max_priority: 1 });
  await publish(Array(100).fill({}));
  await pass(60_000);
  const load = (...given) => sleep(1_000).then(() => fast.groups.load(...given));
  const slow = { ...fast, groups: { ...fast.groups, load } };
  for (const _ of range(0, 2)) await check(slow);

  expect((await view()).queue).toMatchObject({ indexed: 100 });
});

test('Q6: messages that have passed a new TTL are found by time, although others have expirations', async () => {
  const { declare, fill, publish, change, pass, view } = setUp();
  await declare('q');
  await fill(900);
  await pass(60_000);
  await publish([{ expiration: 600_000 }]);
  await pass(60_000);

  expect(await change({ message_ttl: 90_000 })).toMatchObject({ depth: 1 });
  expect((await view()).state.totals.dead).toBeGreaterThan(0);
});

test('Q6: an expiry rereads a few hundred messages, however deep the queue is', async () => {
  const { declare, publish, pass, check, view, setUp: fast } = setUp();
  await declare('q');
  for (const batch of range(0, 50))
    await publish(range(0, 1_000).map((at) => ({ expiration: at === 700 ? 1_000 + batch : 1e9 })));
  const reads = vi.spyOn(fast.log, 'readChunks');
  await pass(1_020);
  await check();

  expect((await view()).state.outbox.dropped).toBe(21);
  const spans = reads.mock.calls.map(([{ from, end }]) => end - from);
  expect(spans.reduce((sum, span) => sum + span)).toBeLessThan(21 * 300);
});

test('Q6: of many publishers to a queue without a consumer, only one starts on the backlog', async () => {
  const { declare, fill, publish, run, instance, objects } = setUp();
  await declare('q', { max_priority: 1 });
  await fill(999);
  await run(Promise.all(range(0, 8).map(() => publish([{}], instance()))));
  expect(objects.calls.get).toBeGreaterThan(0);
  expect(objects.calls.get).toBeLessThan(500);
});

test('DL8: the dead letter at which a request runs out of time is due at once', async () => {
  const { declare, publish, run, instance, setUp: fast, clock } = setUp();
  const names = ['q', ...range(1, 12).map((at) => `q${at}`)];
  await declare('last');
  for (const [at, name] of names.entries())
    await declare(name, { message_ttl: 0, ...deadTo(names[at + 1] ?? 'last') });
  await run(publish([{}], instance()));
  expect(await fast.log.tail('last')).toMatchObject({ next: 0 });

  await run(expireLeases(fast, clock.nowMs() + 1, signal));
  expect(await fast.log.tail('last')).toMatchObject({ next: 1 });
});
