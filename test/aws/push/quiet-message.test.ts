/** The path of a message to a sleeping runner, on instances whose every request takes the same time. */
import { expect, test, vi } from 'vitest';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { redriveGroup } from '../../../lib/services/groups/redrive-group.ts';
import { changeTarget, setTarget } from '../../../lib/services/push/manage-target.ts';
import { runInvocation } from '../../../lib/services/push/start-runners.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { groupKey, hotKey, wakeKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';

const { signal } = new AbortController();
const principal = ANYONE;
const ROUND_TRIP_MS = 10;

/** A stream with the target `a`, whose runner has run once in a warm instance and now sleeps. */
async function openStage() {
  const store = openMemoryAws();
  const { clock } = store;
  const stage = { store, calls: [], counts: [], invokes: 0, handlerMs: 0, isRejecting: false };
  const remote = (service) =>
    new Proxy(service, {
      get:
        (_, method) =>
        async (...args) => {
          await clock.wait(ROUND_TRIP_MS, signal);
          return await service[method](...args);
        },
    });
  const instanceOn = (ports) =>
    createComponents({
      store: { ...ports, waker: { ...createLocalWaker(), polls: true } },
      clock,
      random: createSystemRandom(),
      metrics: createLogMetrics(createPrometheusMeter()),
      defer: queueMicrotask,
      pushCaller: {
        refusal: async () => undefined,
        async call({ group, chunks }) {
          stage.calls.push({ group, atMs: clock.nowMs() });
          stage.counts.push(chunks.reduce((sum, { count }) => sum + count, 0));
          await clock.wait(stage.handlerMs, signal);
          const failures = stage.isRejecting ? [{ offset: chunks[0].base, terminal: true }] : [];
          return { kind: 'done', failures };
        },
      },
    });
  const api = instanceOn(store);
  const runner = instanceOn(store.another({ table: remote, objects: remote }));

  async function finish(work) {
    let isRunning = true;
    const running = work.finally(() => {
      isRunning = false;
    });
    while (isRunning) await clock.advance(ROUND_TRIP_MS);
    return await running;
  }
  Object.assign(stage, {
    api,
    runner,
    finish,
    writer: (layers) =>
      store.another({
        table: remote,
        objects: remote,
        invokeRunner: async () => void stage.invokes++,
        ...layers,
      }),
    publish: (writer = store) => finish(publish(writer, append(['m'], { timeMs: clock.nowMs() }))),
    async addTarget(group) {
      const reference = { stream: STREAM, group };
      await declareGroup(api, reference, { principal, start: { position: { kind: 'next' } } });
      await setTarget(api, reference, { principal, fields: { function: 'f' } });
    },
    /** Returns the calls, with times since the start of the run, and the run's duration. */
    async run(streamId = STREAM_ID) {
      const beganMs = clock.nowMs();
      const invocation = { event: { stream_id: streamId }, claimingMs: 600_000, abandon: signal };
      await finish(runInvocation({ components: runner, telemetry: console }, invocation));
      const tookMs = clock.nowMs() - beganMs;
      await clock.advance(60_000);
      const calls = stage.calls.splice(0).map(({ group, atMs }) => [group, atMs - beganMs]);
      return { calls: Object.fromEntries(calls), tookMs };
    },
  });
  await createStream(store);
  await stage.addTarget('a');
  await stage.publish();
  await stage.run();
  return stage;
}

test('a warm runner calls after three round trips: the lease, the survey, and the claim beside the body', async () => {
  const stage = await openStage();
  await stage.publish();

  expect((await stage.run()).calls).toEqual({ a: 3 * ROUND_TRIP_MS });
});

test("K10 PU26: a queue's first claim follows the queue's rate, and its runner does not wait for the next", async () => {
  const stage = await openStage();
  const { api, store } = stage;
  await declareQueue(api, 'q', {
    principal,
    settings: { rate_per_key: { messages: 1, per: 5_000, burst: 1 } },
  });
  await setTarget(api, queueReference('q'), { principal, fields: { function: 'f' } });
  const records = Array(3).fill({ key: Buffer.from('k'), body: Buffer.from('m'), contentType: '' });
  await publishToQueue(api, { queue: 'q', principal, batch: encodeBatch(records, true) });
  stage.counts.length = 0;

  await stage.run((await store.log.tail('q')).streamId);

  expect(stage.counts).toEqual([1]);
});

test('a read that starts beside a claim and fails is no unhandled rejection, even if the claim conflicts', async () => {
  const stage = await openStage();
  const { log, groups } = stage.runner;
  await stage.publish();
  // Vitest's spies would handle the rejection.
  const { readChunks } = log;
  log.readChunks = () => {
    log.readChunks = readChunks;
    return Promise.reject(new Error('the bucket is down'));
  };
  vi.spyOn(groups, 'change').mockResolvedValueOnce({ kind: 'conflict' });

  expect(Object.keys((await stage.run()).calls)).toEqual(['a']);
});

test.each([
  ['is too old', { ageMs: 251 }, false],
  ['was invalidated', { isInvalidated: true }, false],
  ['is recent', {}, true],
])("a survey's read that %s (%j) is used by the next receive: %s", async (_, offer, isUsed) => {
  const { store, api } = await openStage();
  const [{ entry, read }] = (await store.push.survey(STREAM_ID)).targets;
  const batcher = api.receiveBatchers.of({ stream: STREAM, group: 'a' });
  batcher.offer(entry, read);
  await store.clock.advance(offer.ageMs ?? 0);
  if (offer.isInvalidated) batcher.invalidate();

  const plan = async ({ isFresh }) => ({ kind: 'result', result: !isFresh });

  expect(await batcher.submit({ plan })).toBe(isUsed);
});

test.each([
  ['settings that differ from its entry', { r: { N: '99' } }],
  ['a seek in progress', { q: { N: '0' } }],
])('a survey offers no state with %s', async (_, attributes) => {
  const { table, groups, push } = (await openStage()).store;
  const item = await table.get(hotKey((await groups.load(STREAM_ID, 'a')).entry.groupId));
  await table.put({ item: { ...item, ...attributes } }, 'repair');

  expect((await push.survey(STREAM_ID)).targets[0].read).toBeUndefined();
});

test('a runner that starts before the commit of its writer looks again sooner than its usual 100 ms', async () => {
  const stage = await openStage();
  const { store } = stage;
  const commitMs = 30;
  const upload = (objects) => ({
    ...objects,
    put: (...args) => store.clock.wait(commitMs, signal).then(() => objects.put(...args)),
  });
  void publish(stage.writer({ table: (table) => table, objects: upload }), append(['m']));
  await store.clock.advance(0);

  expect((await stage.run()).calls.a).toBeLessThan(ROUND_TRIP_MS + 100);
});

test('a runner that was started for a retry polls at its usual interval during the call', async () => {
  const stage = await openStage();
  const { push } = stage.runner;
  const { survey } = push;
  // No writer has ended the sleep of such a runner.
  const surveys = vi
    .spyOn(push, 'survey')
    .mockImplementation(async (...args) => ({ ...(await survey(...args)), awaitsAppend: true }));
  stage.handlerMs = 2_000;
  await stage.publish();

  const { tookMs } = await stage.run();

  expect(surveys.mock.calls.length).toBeLessThan(tookMs / 100 + 3);
});

test('a runner stays for its quiet time after an append that it sees', async () => {
  const stage = await openStage();
  await stage.publish();
  const { store } = stage;
  store.clock.alarm(200, () => void publish(store, append(['m'], { timeMs: store.clock.nowMs() })));

  expect((await stage.run()).tookMs).toBeGreaterThanOrEqual(200 + 250);
});

test('PU7: a warm runner sees a target that was added, and one that was paused', async () => {
  const stage = await openStage();
  await stage.addTarget('b');
  const fields = { paused: true };
  await changeTarget(stage.api, { stream: STREAM, group: 'a' }, { principal, fields });
  await stage.publish();

  expect(Object.keys((await stage.run()).calls)).toEqual(['b']);
});

test('a warm runner sees the repair of a damaged entry, which does not change the tail', async () => {
  const stage = await openStage();
  const { table } = stage.store;
  await stage.addTarget('b');
  const item = await table.get(groupKey(STREAM_ID, 'b'));
  await table.put({ item: { ...item, p: { S: 'damaged' } } }, 'repair');
  await stage.publish();
  expect(Object.keys((await stage.run()).calls)).toEqual(['a']);

  await table.put({ item }, 'repair');
  await stage.publish();

  expect(Object.keys((await stage.run()).calls).sort()).toEqual(['a', 'b']);
});

test('S20: a survey offers no damaged state, and still has every target', async () => {
  const stage = await openStage();
  const { table, groups } = stage.store;
  await stage.addTarget('b');
  const item = await table.get(hotKey((await groups.load(STREAM_ID, 'b')).entry.groupId));
  await table.put({ item: { ...item, x: { S: 'damaged' } } }, 'repair');

  const { targets } = await stage.store.push.survey(STREAM_ID);

  expect(targets.map(({ entry, read }) => [entry.name, read !== undefined])).toEqual([
    ['a', true],
    ['b', false],
  ]);
});

test('PU14: a runner waits for a redrive that the tail shows before the group does', async () => {
  const stage = await openStage();
  const { table, groups } = stage.store;
  stage.isRejecting = true;
  await stage.publish();
  await stage.run();
  stage.isRejecting = false;
  const key = hotKey((await groups.load(STREAM_ID, 'a')).entry.groupId);
  let uncommitted = await table.get(key);
  await redriveGroup(stage.api, { stream: STREAM, group: 'a' }, {});
  // Only a transactional read waits for the rest of a transaction (PROTOCOL R20).
  const isHot = ({ k, s }) => k === key.k && s === key.s;
  const { get, transactGet } = table;
  vi.spyOn(table, 'get').mockImplementation(async (one) => (isHot(one) && uncommitted) || get(one));
  vi.spyOn(table, 'transactGet').mockImplementation((keys) => {
    if (keys.some(isHot)) uncommitted = undefined;
    return transactGet(keys);
  });

  expect(Object.keys((await stage.run()).calls)).toEqual(['a']);
});

test('a runner counts its quiet time from the append, and not from the end of its call', async () => {
  const quietMs = 250;
  const stage = await openStage();
  stage.handlerMs = 150;
  await stage.publish();

  const { tookMs } = await stage.run();

  expect(tookMs).toBeGreaterThanOrEqual(quietMs);
  expect(tookMs).toBeLessThan(stage.handlerMs + quietMs);
});

test('PU29: a writer that has never woken the runner invokes it before its commit', async () => {
  const stage = await openStage();
  const writer = stage.writer({
    invokeRunner: async () => invokedAt.push((await stage.store.log.tail(STREAM)).next),
  });
  const invokedAt = [];
  await stage.finish(writer.log.tail(STREAM));

  await stage.publish(writer);

  expect(invokedAt).toEqual([1]);
});

test("PU29: a writer commits although each invoke's response takes longer than the runner stays", async () => {
  const stage = await openStage();
  const invocation = { event: { stream_id: STREAM_ID }, claimingMs: 600_000, abandon: signal };
  const writer = stage.writer({
    async invokeRunner() {
      stage.invokes++;
      void runInvocation({ components: stage.runner, telemetry: console }, invocation);
      await stage.store.clock.wait(400, signal);
    },
  });

  expect(await stage.publish(writer)).toMatchObject([{ kind: 'stored' }]);
  expect(stage.invokes).toBe(2);
  expect(stage.calls).toHaveLength(1);
});

test('PU29: a burst from many writers invokes the runner at most twice', async () => {
  const stage = await openStage();
  const writers = Array.from({ length: 40 }, () => stage.writer());

  await stage.finish(Promise.all(writers.map((writer) => publish(writer, append(['m'])))));

  // The first to raise the wake item, and the one that ends the sleep.
  expect(stage.invokes).toBeOneOf([1, 2]);
  expect(await stage.store.log.tail(STREAM)).toMatchObject({ next: 41 });
});

test('PU29: the writer that ends a sleep invokes the runner if the first one failed before its invoke', async () => {
  const stage = await openStage();
  void publish(stage.writer({ invokeRunner: () => new Promise(() => {}) }), append(['m']));
  while (!(await stage.store.table.get(wakeKey(STREAM_ID))))
    await stage.store.clock.advance(ROUND_TRIP_MS);

  await stage.publish(stage.writer());

  expect(stage.invokes).toBe(1);
});
