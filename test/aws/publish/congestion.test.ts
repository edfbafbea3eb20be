/** Commits to a busy, throttled stream leave room for its spills (PROTOCOL R35). */
import { expect, test } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { append, createStream, publish, STREAM } from '../../contract/contract-steps.ts';
import { interceptTable } from '../../simulation/scenarios/intercept.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf } from '../../support/batches.ts';

const NEVER = Number.NEGATIVE_INFINITY;

const send = (store) => publish(store, append(batchOf('m'), { timeMs: store.clock.nowMs() }));
const intercepted = (store, interceptor, options = {}) =>
  store.another({ ...options, table: (table) => interceptTable(table, interceptor) });

/** A stream that has just spilled, and a process that sees its commits throttled while `seen.throttles` lasts. */
async function openBusy() {
  const store = openMemoryAws();
  await createStream(store);
  const seen = { throttles: 0, readsLeft: 1_000, write: NEVER, read: NEVER, commits: [] };
  async function throttle({ method, args: [request] }, call) {
    if (method === 'get' && seen.readsLeft-- <= 0) {
      seen.read = store.clock.elapsedMs();
      seen.write = seen.read;
      throw unavailableError('throttled');
    }
    if (method !== 'update' || !request.update.includes('list_append')) return await call();
    seen.commits.push(request.isPerishable === true);
    if (seen.throttles-- <= 0) return await call();
    seen.write = store.clock.elapsedMs();
    throw unavailableError('throttled');
  }
  const writer = intercepted(store, throttle, { throttledMs: (only) => seen[only ?? 'write'] });
  for (let sent = 0; sent < 16; sent++) await send(writer);
  Object.assign(seen, { write: store.clock.elapsedMs(), commits: [] });
  return { store, writer, seen };
}

async function fillTail(store) {
  const unspilling = intercepted(store, ({ method }, call) =>
    method === 'put' ? Promise.reject(unavailableError('throttled')) : call(),
  );
  for (let sent = 0; sent < 32; sent++) await send(unspilling);
}

test('a commit waits while spills are behind, but not for long after they have stopped', async () => {
  const { store, writer, seen } = await openBusy();
  await fillTail(store);

  const sending = send(writer);
  await store.clock.run(900);
  expect(seen.commits).toEqual([]);
  await store.clock.run(2_100);
  await sending;
  expect(await store.log.tail(STREAM)).toMatchObject({ next: 49 });
});

test.for([
  ['was not throttled', ({ seen }) => Object.assign(seen, { write: NEVER })],
  ['lacks read capacity', ({ seen }) => Object.assign(seen, { read: seen.write })],
  ['writes a quiet stream', ({ store }) => store.clock.advance(1_000)],
])('a process that %s commits at once, and lets the adapter retry', async ([, prepare]) => {
  const busy = await openBusy();
  await fillTail(busy.store);
  await prepare(busy);

  await send(busy.writer);
  expect(busy.seen.commits).toEqual([false]);
});

test('a throttled commit is planned again, with the same object', async () => {
  const { store, writer, seen } = await openBusy();
  const objects = store.objects.names().length;
  seen.throttles = 2;

  await Promise.all([send(writer), store.clock.run(900)]);
  expect(seen.commits).toEqual([true, true, true]);
  expect(store.objects.names()).toHaveLength(objects + 1);
  expect(await store.log.tail(STREAM)).toMatchObject({ next: 17 });
});

test('a commit that stays throttled fails without effect, after at least five seconds', async () => {
  const { store, writer, seen } = await openBusy();
  const startMs = store.clock.elapsedMs();
  seen.throttles = Number.POSITIVE_INFINITY;

  const failing = send(writer).catch((error) => error);
  for (let sent = 0; sent < 400; sent++) await Promise.all([send(store), store.clock.run(30)]);
  expect(await failing).toMatchObject({
    sideEffects: 'none',
    message: expect.stringContaining('use batches or a super stream'),
  });
  expect(seen.write - startMs).toBeGreaterThanOrEqual(5_000);
  expect(await store.log.tail(STREAM)).toMatchObject({ next: 416 });
});

test.for([
  ['its upload', { readsLeft: 0 }, [false]],
  ['a pause', { readsLeft: 1, throttles: 1 }, [true, false]],
])('a commit goes on if the table refuses its read after %s', async ([, faults, commits]) => {
  const { store, writer, seen } = await openBusy();
  Object.assign(seen, faults);

  await Promise.all([send(writer), store.clock.run(900)]);
  expect(seen.commits).toEqual(commits);
  expect(await store.log.tail(STREAM)).toMatchObject({ next: 17 });
});
