/** Runners in functions, each of which stops claiming after a time and invokes its successor. */
import { expect, test } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { runInvocation, startDueRunners } from '../../../lib/services/push/start-runners.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { interceptTable } from '../../simulation/scenarios/intercept.ts';
import { createApi } from '../../support/api.ts';
import { DONE, GROUP, HOOK, messagesOf, STREAM } from '../../support/push/pushing.ts';
import { ok } from '../../support/queues/queue-steps.ts';

const { signal } = new AbortController();

/** Every invocation and every API instance has its own caches. */
async function stage(fields: object, { callMs = 0, claimingMs = 540_000, retryMs = 0 } = {}) {
  const api = createApi({ store: 'aws' });
  const { clock } = api;
  const { telemetry } = api.http;
  const seen = { requests: 0, invokes: 0, open: 0, openMax: 0, dropsInvokes: false, isDown: false };
  const calls: { texts: string[]; atMs: number }[] = [];
  const objects = createMemoryObjects();
  const table = interceptTable(createMemoryTable(), (_, send) => {
    seen.requests++;
    return seen.isDown ? Promise.reject(unavailableError('down')) : send();
  });
  const pushCaller = {
    refusal: async () => undefined,
    async call(call) {
      calls.push({ ...messagesOf(call), atMs: clock.nowMs() });
      seen.openMax = Math.max(seen.openMax, ++seen.open);
      await clock.wait(callMs, signal);
      seen.open--;
      const failsOnce = retryMs > 0 && calls.length === 1;
      return failsOnce ? { ...DONE, failures: [{ offset: 0, reason: 'failed' }] } : DONE;
    },
  };
  const invokeRunner = async (event) => {
    seen.invokes++;
    if (seen.dropsInvokes) return;
    const host = { components: instance(), telemetry };
    void runInvocation(host, { event, claimingMs, abandon: signal });
  };
  function instance() {
    const parts = { clock, random: createSystemRandom(), meter: createPrometheusMeter() };
    const store = createAwsStore({ ...parts, table, objects, telemetry, invokeRunner });
    return createComponents({
      ...parts,
      store: { ...store, waker: { ...createLocalWaker(), polls: true } },
      metrics: createLogMetrics(parts.meter),
      pushCaller,
      defer: setImmediate,
    });
  }
  Object.assign(api.components, instance());
  const pass = async (ms: number) => {
    for (let left = ms; left >= 0; left -= 50) await clock.advance(50);
  };
  const publish = (count: number) =>
    ok(api, `POST ${STREAM}/messages?create=true`, { messages: Array(count).fill({ text: 'm' }) });
  await ok(api, `PUT ${STREAM}`);
  await ok(api, `PUT ${GROUP}`, retryMs ? { backoff: { base: retryMs } } : undefined);
  await ok(api, `PUT ${GROUP}/push`, { ...HOOK, batch_size: 1, ...fields });
  await pass(500);
  Object.assign(seen, { requests: 0, invokes: 0 });
  return { api, seen, calls, pass, publish, instance };
}

test.each([
  { retryMs: 10_000, fields: {}, attempts: 2 },
  { retryMs: 12_000, fields: {}, attempts: 1 },
  { retryMs: 5_000, fields: { rate: { calls: 10, per: '1s' } }, attempts: 1 },
])(
  'PU26: without deliver, a backoff of $retryMs ms and $fields give $attempts attempts',
  async ({ retryMs, fields, attempts }) => {
    const { calls, pass, publish } = await stage(fields, { retryMs });
    await publish(1);
    await pass(retryMs + 1_000);
    expect(calls).toHaveLength(attempts);
  },
);

test('PU14: concurrency holds across successors, which go on as soon as a call ends', async () => {
  const { seen, calls, pass, publish } = await stage(
    { concurrency: 2 },
    { callMs: 1_500, claimingMs: 1_000 },
  );

  await publish(8);
  await pass(6_000);

  expect(calls).toHaveLength(8);
  expect(seen.openMax).toBe(2);
  expect(seen.invokes).toBeGreaterThan(4);
});

test('PU14: a rate holds across successors', async () => {
  const { calls, pass, publish } = await stage(
    { rate: { calls: 1, per: '700ms' } },
    { claimingMs: 1_000 },
  );

  await publish(6);
  await pass(5_000);

  expect(calls).toHaveLength(6);
  for (const [at, { atMs }] of calls.slice(1).entries())
    expect(atMs - calls[at].atMs).toBeGreaterThanOrEqual(700);
});

test('PU14: an idle target makes no request, and a hundred instances wake its runner once', async () => {
  const { api, seen, calls, pass, publish, instance } = await stage({ batch_size: 100 });
  await api.clock.advance(3_600_000);
  expect(seen.requests).toBe(0);
  const instances = Array.from({ length: 100 }, instance);
  for (const one of instances) await one.log.tail('s');

  for (const one of instances) {
    Object.assign(api.components, one);
    await publish(1);
  }
  await pass(500);

  expect(seen.invokes).toBe(1);
  expect(calls.flatMap(({ texts }) => texts)).toHaveLength(100);
});

test('PU14: the schedule repeats a lost invoke, at most every ten seconds, and reports the delay', async () => {
  const { api, seen, calls, pass, publish } = await stage({});
  const schedule = () => startDueRunners(api.components, api.clock.nowMs() + 60_000);
  seen.dropsInvokes = true;
  await publish(1);
  await api.clock.advance(30_000);

  expect(await schedule()).toMatchObject({ done: 1, overdueMs: 30_000 });
  await api.clock.advance(9_000);
  expect(await schedule()).toMatchObject({ done: 0, overdueMs: 39_000 });
  seen.dropsInvokes = false;
  await api.clock.advance(1_000);
  await schedule();
  await pass(500);

  expect(calls).toHaveLength(1);
  expect(await schedule()).toEqual({ done: 0, overdueMs: 0 });
});

test('PU14: a runner that cannot reach the table gives up without a successor', async () => {
  const { api, seen, pass, publish } = await stage({}, { claimingMs: 20_000 });
  await publish(1);
  seen.isDown = true;

  await pass(25_000);

  expect(api.clock.waiting()).toBe(0);
  expect(seen.invokes).toBe(1);
});
