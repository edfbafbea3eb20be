/** The scheduled check of a queue that never becomes idle. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { checkQueue } from '../../../lib/services/queues/check-queue.ts';
import { createApi, type LocalApi } from '../../support/api.ts';
import { deadTo, elapse, newQueue, withBackOff } from '../../support/queues/queue-steps.ts';

async function setUp() {
  const api = createApi({ store: 'aws' });
  onTestFinished(() => api.close());
  const q = await newQueue(api, 'q');
  await q.publish(...Array(60).fill('m'));
  return { api, q, ...api.components };
}

test('Q10: superseded schedule items do not accumulate', async () => {
  const { api, q, groups } = await setUp();
  await q.receive({ max: 1, lease: '1h' });
  for (let n = 0; n < 50; n++) {
    await q.post('get', { mode: 'remove' });
    await elapse(api, 7_001 + 13 * n);
  }
  for (let n = 0; n < 70; n++) await elapse(api, 1_000);
  expect(await groups.dueLeases(2 ** 47, 100)).toHaveLength(1);
});

test('S27: one check serves all due items of a queue', async () => {
  const { api, q, groups } = await setUp();
  await q.receive({ max: 1, lease: 1_000 });
  await addSpareItems(api, 20);
  const { mock } = vi.spyOn(groups, 'change');
  await elapse(api, 1_000);
  const writes = mock.calls.length;

  const plain = await setUp();
  await plain.q.receive({ max: 1, lease: 1_000 });
  const plainWrites = vi.spyOn(plain.groups, 'change').mock.calls;
  await elapse(plain.api, 1_000);

  expect(writes).toBe(plainWrites.length);
  expect(await groups.dueLeases(api.clock.nowMs() + 1, 100)).toEqual([]);
});

test.each(['during', 'after'])(
  'S28: a check that a second run performs %s the first leaves one successor',
  async (moment) => {
    const { api, q, groups } = await setUp();
    await q.receive({ max: 1, lease: '1h' });
    const [{ dueMs }] = await groups.dueLeases(2 ** 47, 1);
    await api.clock.advance(dueMs + 100 - api.clock.nowMs());
    const secondRun = async () => {
      await api.clock.advance(7);
      await checkQueue(api.components, 'q');
    };
    if (moment === 'during')
      vi.spyOn(groups, 'change').mockImplementationOnce(async (...args) => {
        await secondRun();
        return await groups.change(...args);
      });
    await withBackOff(api, api.expire());
    if (moment === 'after') await secondRun();

    expect(await groups.dueLeases(2 ** 47, 100)).toMatchObject([{ dueMs: dueMs + 30_000 }]);
  },
);

/** Such as the conflicts of a write leave. All are earlier than the queue's own item. */
async function addSpareItems({ components: { groups }, clock }: LocalApi, count: number) {
  const [own] = await groups.dueLeases(2 ** 47, 1);
  for (let n = 0; n < count; n++)
    await groups.postponeDueLease({ ...own, version: '00' }, clock.nowMs() + n);
}

test('S27: a check that keeps losing to claims goes back to its dead letters', async () => {
  const { api, q, countDead } = await setUpExpiring();
  const { groups } = api.components;
  await api.clock.advance(5_000);
  await q.publish('later');
  await api.clock.advance(5_000);
  const change = groups.change.bind(groups);
  let hasDied = false;
  const spy = vi.spyOn(groups, 'change').mockImplementation(async (group, given) => {
    const { structure } = given;
    if (!structure?.leaseDueMs || structure.outbox || given.rows || given.claims)
      return await change(group, given);
    if (!hasDied) await killWithoutForwarding();
    return await change(group, { ...given, structure: { ...structure, version: 0 } });
  });
  async function killWithoutForwarding() {
    hasDied = true;
    const submit = vi.spyOn(api.components.appends, 'submit');
    submit.mockRejectedValue(unavailableError('throttled'));
    await q.nack(false);
    submit.mockRestore();
  }

  expect(await withBackOff(api, api.expire())).toMatchObject({ isBehind: true });
  expect(await countDead()).toBe(1);
  spy.mockRestore();
  await api.expire();
  expect(await countDead()).toBe(2);
});

test('Q10: a concurrent claim does not prevent trimming', async () => {
  const { api, q, groups, log } = await setUp();
  await q.post('ack', { claim: (await q.receive({ max: 10 })).claim });
  await q.nack(true);
  vi.spyOn(groups, 'change').mockImplementationOnce(async (...args) => {
    await q.receive({ max: 1 });
    return await groups.change(...args);
  });
  await withBackOff(api, elapse(api, 30_000));
  expect(await log.tail('q')).toMatchObject({ first: 10 });
});

async function setUpExpiring() {
  const api = createApi({ store: 'aws' });
  onTestFinished(() => api.close());
  await newQueue(api, 'dead');
  const q = await newQueue(api, 'q', { message_ttl: 10_000, ...deadTo('dead') });
  await q.publish('m');
  return { api, q, countDead: async () => (await api.components.log.tail('dead')).next };
}

test.each([
  [100, 0],
  [5_000, 1],
])('Q6: beside a check that is %i ms overdue, a publish expires %i messages', async (ms, dead) => {
  const { api, q, countDead } = await setUpExpiring();
  await api.clock.advance(10_000 + ms);
  await q.publish('m');
  expect(await countDead()).toBe(dead);
});

test('Q6: a message that arrives just before a check ends expires on time', async () => {
  const { api, q, countDead } = await setUpExpiring();
  const { groups } = api.components;
  await q.post('get', { mode: 'remove' });
  await api.clock.advance(5_000);
  const change = groups.change.bind(groups);
  const spy = vi.spyOn(groups, 'change').mockImplementation(async (...args) => {
    if (args.some((one) => one?.structure?.queue?.expiries.length === 0)) {
      spy.mockRestore();
      await q.publish('late');
    }
    return await change(...args);
  });
  const outcome = await checkQueue(api.components, 'q');
  await elapse(api, 10_000);
  expect({ outcome, dead: await countDead() }).toEqual({ outcome: 'more', dead: 1 });
});
