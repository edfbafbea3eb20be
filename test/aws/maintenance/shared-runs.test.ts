/** How a run deals its tasks, and what an assistant does with its share. */
import { expect, test } from 'vitest';
import { findDue, putDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { idOf } from '../../../lib/stores/aws/maintenance/list-tasks.ts';
import { encodeTombstone } from '../../../lib/stores/aws/maintenance/sweep-streams.ts';
import { UPTIME_KEY } from '../../../lib/stores/aws/maintenance/uptime-item.ts';
import { tombstoneKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { settle } from '../../support/manual-clock.ts';
import { range } from '../../support/read/read-steps.ts';
import { HOUR_MS, objectsOf, publishSegments } from '../segments/segment-steps.ts';

const NEVER = new AbortController().signal;
const streamIdOf = (number) => number.toString(16).padStart(32, '0');
const dueIn = (store) => findDue(store.table, store.clock.nowMs());

function addTask(store, [kind, stream], dueMs = store.clock.nowMs()) {
  if (kind === 'tombstone') {
    const item = encodeTombstone(streamIdOf(stream), { deletedMs: dueMs, dueMs });
    return store.table.put({ item }, 'repair');
  }
  return putDue(
    { ...store, random: createSystemRandom() },
    { kind, streamId: streamIdOf(stream), dueMs },
  );
}

/** Each task's stream is missing. Finding that out takes `slowMs` of the stream's number. */
async function startRun(tasks, { slowMs = () => 6_000, report, signal = NEVER, free = 2 } = {}) {
  const store = openMemoryAws({
    table: (table) => ({
      ...table,
      async get(key) {
        const [id] = /[0-9a-f]{32}/.exec(key.k) ?? [];
        if (id) await store.clock.wait(slowMs(Number.parseInt(id, 16)), NEVER);
        return await table.get(key);
      },
    }),
  });
  for (const [kind, stream, dueMs] of tasks) await addTask(store, [kind, stream], dueMs);
  const jobs = [];
  const assistants = {
    free: () => free - jobs.length,
    async run({ sequences }) {
      jobs.push(sequences.flat().map((id) => id.at(-33) + id.at(-1)));
      return await report?.();
    },
  };
  const running = store.maintenance.run(signal, { assistants });
  const pass = async (seconds) => {
    for (const _ of range(0, seconds)) await settle().then(() => store.clock.advance(1_000));
    await settle();
  };
  return { store, jobs, running, pass };
}

test('AS1: a run deals each lane in turn, keeps one share and all long reads, and adds up the reports', async () => {
  const tasks = [1, 2, 3].flatMap((n) =>
    ['segments', 'express', 'expiry', 'consumers'].map((kind) => [kind, n]),
  );
  const report = () => ({ done: 10, failed: 1, overdueMs: HOUR_MS });
  const { store, jobs, running, pass } = await startRun(tasks, { report });
  await pass(20);

  expect(jobs).toEqual([
    ['s2', 'x2'],
    ['s3', 'x3'],
  ]);
  expect(await running).toMatchObject({ done: 28, failed: 2, overdueMs: HOUR_MS });
  expect(await dueIn(store)).toHaveLength(4);
});

test('AS9: at most three assistants sweep at once, however often a run deals', async () => {
  const sweeps = range(1, 200).map((stream) => ['tombstone', stream]);
  const flushes = range(200, 208).map((stream) => ['express', stream]);
  const deadline = new AbortController();
  const report = () => new Promise(() => {});
  const options = { report, signal: deadline.signal, free: 20 };
  const { jobs, pass } = await startRun([...sweeps, ...flushes], options);
  await pass(20);
  deadline.abort();

  expect(jobs.filter((job) => job.length > flushes.length)).toHaveLength(3);
  expect(jobs.length).toBeGreaterThan(3);
});

test('AS5: a run that has finished most of its sequences does the rest alone', async () => {
  const tasks = range(1, 6).map((stream) => ['segments', stream]);
  const { jobs, running, pass } = await startRun(tasks, { slowMs: (n) => (n > 3 ? 7_000 : 1) });
  await pass(20);

  expect([jobs, await running]).toMatchObject([[], { done: 5 }]);
});

test('AS1: a run shares its slow sequences although it keeps finishing quick ones', async () => {
  const tasks = range(1, 7).map((stream) => ['segments', stream]);
  const { store, jobs, pass } = await startRun(tasks, { slowMs: (n) => (n < 3 ? 12_000 : 1) });
  for (const stream of range(7, 20)) {
    await addTask(store, ['express', stream]);
    await addTask(store, ['express', 16 + stream]);
    await pass(1);
  }

  expect(jobs.flat()).toContain('s2');
});

test('AS1: a share has at most about 10,000 tasks, and some of each of its sequences', async () => {
  const long = range(1, 6).flatMap((stream) =>
    range(0, 2_000).map((dueMs) => ['express', stream, dueMs]),
  );
  const short = range(0, 15).flatMap((stream) => ['keys', 'removal'].map((kind) => [kind, stream]));
  const deadline = new AbortController();
  const options = { signal: deadline.signal, report: () => ({ done: 1 }) };
  const { jobs, pass } = await startRun([...long, ...short], options);
  await pass(7);
  deadline.abort();

  const shares = jobs.map((job) => [...Map.groupBy(job, (name) => name).values()]);
  expect(shares.map(({ length }) => length).sort()).toEqual([11, 12]);
  for (const share of shares)
    for (const tasks of share)
      expect(tasks.length).toBeLessThanOrEqual(Math.ceil(10_000 / share.length));
});

test('AS4: a share that is lost until the deadline stays due, and counts as late', async () => {
  const deadline = new AbortController();
  const lost = Promise.withResolvers();
  const options = { signal: deadline.signal, report: () => lost.promise };
  const { store, running, pass } = await startRun(
    [
      ['segments', 1],
      ['segments', 2],
    ],
    options,
  );
  await pass(59);
  deadline.abort();
  lost.resolve();

  expect(await running).toMatchObject({ done: 1, overdueMs: 59_000 });
  expect(await dueIn(store)).toMatchObject([{ streamId: streamIdOf(2) }]);
});

test("AS7: a stream's removal and indexing do not wait for long packing", async () => {
  let calls = 0;
  const slowMs = () => (calls++ === 0 ? HOUR_MS : 1);
  const { store, pass } = await startRun(
    ['segments', 'removal', 'keys'].map((kind) => [kind, 1]),
    { slowMs },
  );
  await pass(4);

  expect(await dueIn(store)).toMatchObject([{ kind: 'segments' }]);
});

test('AS7: a long task does not keep its lane from finding new ones', async () => {
  const slowMs = (stream) => (stream === 1 ? HOUR_MS : 1);
  const { store, pass } = await startRun(
    [
      ['removal', 1],
      ['removal', 2],
    ],
    { slowMs },
  );
  await pass(1);
  await addTask(store, ['removal', 3]);
  await pass(3);

  expect(await dueIn(store)).toMatchObject([{ streamId: streamIdOf(1) }]);
});

test('AS7: a run starts on a backlog that it cannot list before its deadline', async () => {
  const deadline = new AbortController();
  const store = openMemoryAws({
    table: (table) => ({
      ...table,
      async query(request) {
        if (request.k === 'D1') await store.clock.advance(10_000);
        return await table.query({ ...request, limit: 2 });
      },
    }),
  });
  for (const dueMs of range(0, 160)) await addTask(store, ['express', 1], dueMs);
  store.clock.alarm(59_000, () => deadline.abort());

  expect((await store.maintenance.run(deadline.signal)).done).toBeGreaterThan(0);
});

test('AS1: an assistant finishes its own sequences, and neither reads the backlog nor records uptime', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 11, { inSegment: 1 });
  await store.clock.advance(HOUR_MS);
  const share = [(await dueIn(store)).map(idOf)];
  await addTask(store, ['segments', 9]);
  await addTask(store, ['segments', 9], 0);
  const listed = [];
  const assistant = store.another({
    table: (table) => ({
      ...table,
      async query(request) {
        const page = await table.query(request);
        if (request.k.startsWith('D')) listed.push(...page.items.map(({ s }) => s.S));
        return page;
      },
    }),
  });
  await assistant.maintenance.run(NEVER, { share });

  expect(objectsOf(store, 'pieces')).toHaveLength(10);
  const [old, ...recent] = await dueIn(store);
  expect([old, ...recent].map(({ streamId }) => streamId)).toEqual([9, 9].map(streamIdOf));
  expect(listed).not.toContain(old.key.s);
  expect(await store.table.get(UPTIME_KEY)).toBeUndefined();
});

test('AS1 T13: an assistant sweeps a deleted stream', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 3, { inSegment: 10 });
  await store.catalog.remove(STREAM, STREAM_ID);
  await store.clock.advance(HOUR_MS);
  await store.maintenance.run(NEVER, { share: [[idOf({ key: tombstoneKey(STREAM_ID) })]] });

  expect(store.objects.names()).toEqual([]);
});
