/** The concurrency of a release, and its takeover by another process (PROTOCOL R12). */
import { expect, test } from 'vitest';
import { append, publish } from '../../contract/contract-steps.ts';
import { bodiesIn, holding, releaseAt } from '../../contract/delayed/timer-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { idOf } from '../../support/batches.ts';

const settle = () => new Promise(setImmediate);

/** Streams of one shard, each with the same single publishes due. */
async function openDue(streams: number, bodies = ['m']) {
  const store = openMemoryAws();
  for (let at = 0; at < streams; at++) {
    const name = `s${at}`;
    await store.catalog.create({ name, streamId: idOf(16 * (at + 1)), settings: {}, createdMs: 1 });
    for (const body of bodies) await delay(store, name, { body, dueMs: 5_000 });
  }
  return store;
}

async function delay(store, stream: string, wanted) {
  const { batch, delays } = holding(wanted);
  await publish(store, append(batch, { delays, stream }));
  return delays[0].id;
}

/** Starts a release in a process whose calls of one S3 method wait until the test resumes them. */
async function startHeld(store, method = 'put') {
  const calls = [];
  let isHeld = true;
  const objects = (inner) => ({
    ...inner,
    async [method](...given) {
      if (isHeld) await new Promise((resume, fail) => calls.push({ resume, fail, given }));
      return await inner[method](...given);
    },
  });
  const report = releaseAt(store.another({ objects }), 9_000);
  await settle();
  const finish = () => {
    isHeld = false;
    for (const { resume } of calls) resume();
    return report;
  };
  return { calls, finish };
}

test('commits to 64 streams at once, and to another as soon as one ends', async () => {
  const { calls, finish } = await startHeld(await openDue(70, ['x'.repeat(4_000)]));
  expect(calls).toHaveLength(64);
  calls[5].resume();
  await settle();
  expect(calls).toHaveLength(65);
  expect(await finish()).toMatchObject({ released: 70, failed: 0 });
});

test('starts no commit after one has failed', async () => {
  const { calls, finish } = await startHeld(await openDue(70));
  calls[0].fail(new Error('down'));
  await settle();
  expect(calls).toHaveLength(64);
  expect(await finish()).toMatchObject({ released: 0, failed: 1 });
});

test('L11: a plan is taken over only once it stops progressing, despite cancellations', async () => {
  const store = await openDue(4);
  const later = await delay(store, 's0', { body: 'later', dueMs: 50_000 });
  const { calls, finish } = await startHeld(store);
  for (const { resume } of calls.slice(0, 3)) {
    await store.clock.advance(1_000);
    resume();
    await settle();
    expect((await releaseAt(store, 9_000)).released).toBe(0);
  }
  await store.clock.advance(1_500);
  expect(await store.timers.cancel(later)).toBe(true);
  expect((await releaseAt(store, 9_000)).released).toBe(4);
  await finish();
  expect(await bodiesIn(store, 's3')).toEqual(['m']);
});

const TWO_PLANS = Array(10).fill('x'.repeat(500_000));

test('L10: reads each body once and ahead of its plan, and it can still be cancelled', async () => {
  const store = await openDue(1, TWO_PLANS);
  const last = await delay(store, 's0', { body: 'y'.repeat(2_000), dueMs: 6_000 });
  const { finish } = await startHeld(store);
  expect(store.objects.calls.get).toBe(11);
  expect(await store.timers.cancel(last)).toBe(true);
  expect((await finish()).released).toBe(10);
  expect(store.objects.calls.get).toBe(11);
});

test('deletes the bodies of a plan in one request, while the next plan runs', async () => {
  const store = await openDue(1, TWO_PLANS);
  const { calls, finish } = await startHeld(store, 'deleteMany');
  expect(calls.map(({ given: [names] }) => names.length)).toEqual([8, 2]);
  await finish();
  expect(store.objects.names().filter((name) => name.includes('/h/'))).toEqual([]);
});
