/**
 * The real queue services on processes that crash, stall and lose responses, while transactions become visible item by
 * item. QUEUE_SEEDS sets the number of seeds per queue.
 */
import { expect, test } from 'vitest';
import { createAwsStore } from '../../lib/aws/aws-store.ts';
import { decodeHot } from '../../lib/aws/groups/hot-item.ts';
import { hotKey, tailKey } from '../../lib/aws/shared/table-key.ts';
import { decodeTail } from '../../lib/aws/streams/tail-item.ts';
import { depthOf } from '../../lib/core/queues/plan-sweep.ts';
import { createPrometheusMeter } from '../../lib/http/system/prometheus-meter.ts';
import { StoreError } from '../../lib/ports/store-error.ts';
import { createLocalWaker } from '../../lib/process/local-waker.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { expireLeases } from '../../lib/services/groups/expire-leases.ts';
import {
  mergeClaims,
  QUEUE_REJECTIONS,
  receiveFromQueue,
  settleInQueue,
} from '../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../lib/services/queues/publish-to-queue.ts';
import { loadQueue } from '../../lib/services/queues/sweep-queue.ts';
import { getFromQueue } from '../../lib/services/queues/take-waiting.ts';
import { createLogMetrics } from '../../lib/services/shared/log-metrics.ts';
import { decodeBatch, encodeBatch } from '../../lib/services/shared/record-headers.ts';
import { CALM, STORM } from './faults.ts';
import { createWorld } from './world.ts';

const QUEUES = {
  plain: { delivery_limit: 1 },
  expiring: { message_ttl: 400, max_priority: 3 },
  dropping: { max_length: 4, max_length_bytes: 60, max_priority: 3 },
  rejecting: { max_length: 4, overflow: 'reject-publish' },
};
const SEEDS = Array.from({ length: Number(process.env['QUEUE_SEEDS'] ?? 3) }, (_, n) => n + 1);
const FAULTS = { ...STORM, unavailable: 1, lostRequest: 1, lostAnswer: 1, split: 100 };
const { signal } = new AbortController();
const ALL = { max: 1_000, bytesMax: 1_000_000 };

function servicesOn(process) {
  const meter = createPrometheusMeter();
  const store = createAwsStore({
    ...process,
    meter,
    telemetry: { error: (_, { error }) => tolerate(error) },
  });
  return createComponents({
    ...process,
    // Simulated time is in whole milliseconds.
    clock: { ...process.clock, wait: (ms, abort) => process.clock.wait(Math.ceil(ms), abort) },
    store: { ...store, waker: createLocalWaker() },
    metrics: createLogMetrics(meter),
    defer: queueMicrotask,
    lanes: 'stream',
  });
}

function tolerate(error) {
  const isExpected =
    error instanceof StoreError
      ? error.kind !== 'corrupt'
      : ['claim_lost', 'queue_full', 'unavailable'].includes(error.code);
  if (!isExpected) throw error;
}

const messagesOf = (chunks = []) =>
  chunks.flatMap((chunk) =>
    decodeBatch(chunk).map(({ body }, at) => ({
      offset: chunk.base + at,
      text: Buffer.from(body).toString(),
    })),
  );

async function publish(services, history) {
  const texts = [1, 2].map(() => `m${history.sent++}`);
  const records = texts.map((text) => ({
    body: Buffer.from(text),
    contentType: 'text/plain',
    properties: Buffer.from(`{"priority":${services.random.below(3)}}`),
  }));
  await publishToQueue(services, { queue: 'q', batch: encodeBatch(records, true) });
  history.published.push(...texts);
}

/** Receives twice, and merges the two claims as the AMQP gateway does. */
async function receive(services) {
  const claims = [];
  for (const max of [2, 1]) {
    const request = { ...ALL, queue: 'q', max, waitMs: 0, leaseMs: 5_000 };
    const { delivered } = await receiveFromQueue(services, request, signal);
    if (delivered) claims.push(delivered);
  }
  const tokens = claims.map(({ token }) => token);
  const [merged] = await mergeClaims(services, 'q', tokens);
  return claims.flatMap(({ token, chunks }) =>
    messagesOf(chunks).map((message) => ({ ...message, claim: merged ?? token })),
  );
}

async function consume(services, history) {
  for (const { offset, text, claim } of await receive(services)) {
    const rejection = Object.values(QUEUE_REJECTIONS)[services.random.below(4)];
    if (!rejection) history.maybeAcked.push(text);
    await settleInQueue(services, 'q', {
      claim,
      selection: { kind: 'offsets', offsets: [offset] },
      rejection,
    });
    if (!rejection) history.acked.push(text);
  }
}

const runSchedule = (services) => expireLeases(services, services.clock.nowMs() + 1, signal);

/** Lets only the schedule finish the work, and then reads what is left. */
async function finish(services) {
  const { groups, clock } = services;
  for (
    let due = await groups.dueLeases(2 ** 47, 1);
    due[0];
    due = await groups.dueLeases(2 ** 47, 1)
  ) {
    await clock.wait(Math.max(due[0].dueMs - clock.nowMs(), 1), signal);
    await runSchedule(services);
  }
  const { view } = await loadQueue(services, 'q');
  const peek = async (name) =>
    messagesOf((await getFromQueue(services, name, { ...ALL, mode: 'peek' })).chunks);
  return { view, left: await peek('q'), dead: await peek('dead') };
}

/** Follows the decided state of the table, and throws if the queue is ever deeper than the limit. */
function depthCheck({ table }, { loaded, view }, limit) {
  const current = { ...view };
  table.watch(({ key: { k, s }, after }) => {
    const is = (key) => key.k === k && key.s === s;
    if (is(hotKey(loaded.entry.groupId))) current.state = decodeHot(after).state;
    if (is(tailKey('q'))) current.next = decodeTail(after).next;
  });
  return () => {
    if (depthOf(current) > limit) throw new Error('the queue exceeds its limit');
  };
}

test.each(Object.keys(QUEUES).flatMap((name) => SEEDS.map((seed) => [name, seed])))(
  'Q5 Q10 DL6: the %s queue neither loses nor duplicates a message, seed %i',
  async (name, seed) => {
    const world = createWorld({ seed, faults: FAULTS });
    const run = async (check) =>
      expect(await world.run({ stepsMax: 200_000, check })).toEqual({ kind: 'idle' });
    const calmly = async (label, work) => {
      const task = world
        .process(label, { faults: CALM, skewMs: 0 })
        .run((process) => work(servicesOn(process)));
      await run();
      return task.state().result;
    };
    const start = await calmly('set-up', async (services) => {
      await declareQueue(services, 'dead', {});
      await declareQueue(services, 'q', {
        settings: { ...QUEUES[name], dead_letter_exchange: '', dead_letter_routing_key: 'dead' },
      });
      return await loadQueue(services, 'q');
    });
    const history = { sent: 0, published: [], maybeAcked: [], acked: [] };
    for (let n = 0; n < 6; n++) {
      world
        .process(`instance ${n}`, { faults: { ...FAULTS, crash: n % 2 } })
        .run(async (process) => {
          const services = servicesOn(process);
          for (let round = 0; round < 4; round++)
            for (const step of [publish, consume, runSchedule])
              await step(services, history).catch(tolerate);
        });
    }
    await run(name === 'rejecting' ? depthCheck(world, start, 4) : undefined);
    const { view, left, dead } = await calmly('finish', finish);

    const ends = [...[...left, ...dead].map(({ text }) => text), ...history.acked];
    expect(ends).toEqual([...new Set(ends)]);
    expect([...ends, ...history.maybeAcked]).toEqual(expect.arrayContaining(history.published));
    expect(new Set([...ends, ...history.maybeAcked]).size).toBe(view.next);
    expect([view.state.claims.size, view.state.totals.dead, view.state.outbox?.plan]).toEqual([
      0,
      0,
      undefined,
    ]);
    if (depthOf(view) === left.length)
      expect(view.first).toBe(Math.min(view.next, ...left.map(({ offset }) => offset)));
  },
);
