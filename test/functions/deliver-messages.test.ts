/** The deliver function's timing: it keeps running for messages that are due soon, and is woken for new ones. */
import { beforeEach, describe, expect, test } from 'vitest';
import { deliverMessages } from '../../functions/deliver-messages.ts';
import { createPrometheusMeter } from '../../lib/http/system/prometheus-meter.ts';
import { createLocalWaker } from '../../lib/process/local-waker.ts';
import { createSystemRandom } from '../../lib/process/system-random.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { createLogMetrics } from '../../lib/services/shared/log-metrics.ts';
import { append, createStream, publish, STREAM } from '../contract/contract-steps.ts';
import { bodiesIn, holding } from '../contract/delayed/timer-steps.ts';
import { createGroupSteps } from '../contract/groups/group-steps.ts';
import { type MemoryAws, openMemoryAws } from '../support/aws/memory-aws.ts';
import { claimOf } from '../support/groups/stored-groups.ts';
import { settle } from '../support/manual-clock.ts';

const RAISES = 'SET #w = :one';
const TAKES_DOWN = 'SET #w = :zero';

let store: MemoryAws;
let meanwhile:
  | { update: string; moment: 'before' | 'after'; work: () => Promise<void> }
  | undefined;
let woken: number;

beforeEach(async () => {
  woken = 0;
  meanwhile = undefined;
  store = openMemoryAws({
    table: (table) => ({
      ...table,
      async update(request, repeat) {
        const concurrent = meanwhile?.update === request.update ? meanwhile : undefined;
        if (concurrent !== undefined) meanwhile = undefined;
        if (concurrent?.moment === 'before') await concurrent.work();
        const result = await table.update(request, repeat);
        if (concurrent?.moment === 'after') await concurrent.work();
        return result;
      },
    }),
    wakeDeliverer: async () => {
      woken++;
    },
  });
  await createStream(store);
});

/** Runs `work` once, just before or after the next update of this kind. */
function interleaved(update: string, moment: 'before' | 'after', work: () => Promise<void>) {
  meanwhile = { update, moment, work };
}

async function delay(body: string, inMs: number) {
  const nowMs = store.clock.nowMs();
  const { batch, delays } = holding({ body, dueMs: nowMs + inMs });
  await publish(store, append(batch, { delays, timeMs: nowMs }));
}

/** Starts a run of the function, which advances with the manual clock. */
function deliver() {
  const { clock } = store;
  const metrics = createLogMetrics(createPrometheusMeter());
  const parts = { clock, random: createSystemRandom(), metrics, defer: (run: () => void) => run() };
  const components = createComponents({ store: { ...store, waker: createLocalWaker() }, ...parts });
  const stop = new AbortController();
  const run = { report: undefined as unknown, stop };
  const ended = deliverMessages({ components, store }, stop.signal).then((report) => {
    run.report = report;
  });
  return { ended, run };
}

async function pass(ms: number) {
  for (let left = ms; left > 0; left -= 250) {
    await store.clock.advance(Math.min(left, 250));
    await settle();
  }
}

const bodies = () => bodiesIn({ ...store, close: async () => {} }, STREAM);

describe('a run', () => {
  test('L11: ends immediately when nothing is due before its deadline', async () => {
    await delay('later', 90_000);
    const { ended } = deliver();
    await ended;
    expect(store.clock.waiting()).toBe(0);
    expect(woken).toBe(0);
  });

  test('L11: waits for a message that is due before its deadline, and releases it on time', async () => {
    await delay('soon', 10_000);
    const { ended, run } = deliver();
    await settle();
    await pass(9_750);
    expect(await bodies()).toEqual([]);
    await pass(250);
    expect(await bodies()).toEqual(['soon']);
    await ended;
    expect(run.report).toEqual({ done: 1, failed: 0, overdueMs: 0 });
  });

  test('L11: picks up an earlier message that arrives while it waits', async () => {
    await delay('last', 50_000);
    const { ended } = deliver();
    await settle();
    await pass(5_000);
    await delay('first', 1_000);
    await pass(2_000);
    expect(await bodies()).toEqual(['first']);
    await pass(50_000);
    await ended;
    expect(await bodies()).toEqual(['first', 'last']);
  });
});

test('S5: an open lease keeps the function running, a settled one does not', async () => {
  const steps = createGroupSteps({ ports: () => store });
  const key = await steps.create('g');
  const deadlineMs = store.clock.nowMs() + 30_000;
  const claim = claimOf(1, [0, 1], { isSingle: true, deadlineMs });
  await steps.claim(key, claim, { structure: { leaseDueMs: deadlineMs } });
  const { run } = deliver();
  await pass(2_000);
  expect(run.report).toBeUndefined();

  await steps.change(key, { claims: [{ before: claim }] });
  await pass(500);

  expect(run.report).toEqual({ done: 0, failed: 0, overdueMs: 0 });
});

describe('accepting a delayed message', () => {
  test('wakes the function for a message due within a minute, once until it has run', async () => {
    await delay('a', 10_000);
    await delay('b', 5_000);
    await delay('c', 70_000);
    expect(woken).toBe(1);
    const { ended } = deliver();
    await settle();
    await pass(15_000);
    await ended;
    expect(await bodies()).toEqual(['b', 'a']);
    await delay('d', 5_000);
    expect(woken).toBe(2);
  });

  test.each(['before', 'after'] as const)(
    'is not missed just %s the function clears its last wake marker',
    async (moment) => {
      await delay('early', 1_000);
      interleaved(TAKES_DOWN, moment, () => delay('late', 5_000));
      const { ended } = deliver();
      await settle();
      await pass(10_000);
      await ended;
      const isReleased = (await bodies()).includes('late');
      expect(isReleased || woken === 2).toBe(true);
    },
  );

  test('wakes the function only after the message is stored', async () => {
    let there = 0;
    interleaved(RAISES, 'before', async () => {
      there = await store.timers.count();
    });
    await delay('a', 1_000);
    expect({ there, woken }).toEqual({ there: 1, woken: 1 });
  });
});
