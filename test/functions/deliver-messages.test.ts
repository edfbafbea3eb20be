/** The deliver function's timing: it keeps running for messages that are due soon, and is woken for new ones. */
import { beforeEach, describe, expect, test } from 'vitest';
import { deliverMessages } from '../../functions/deliver-messages.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { createLogMetrics } from '../../lib/services/shared/log-metrics.ts';
import { InvokeRefused } from '../../lib/stores/aws/shared/retry-invoke.ts';
import { wakeKey } from '../../lib/stores/aws/shared/table-key.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { append, createStream, publish, STREAM } from '../contract/contract-steps.ts';
import { bodiesIn, holding } from '../contract/delayed/timer-steps.ts';
import { createGroupSteps } from '../contract/groups/group-steps.ts';
import { type MemoryAws, openMemoryAws } from '../support/aws/memory-aws.ts';
import { claimOf } from '../support/groups/stored-groups.ts';
import { settle } from '../support/manual-clock.ts';

const RAISES = 'SET #w = :one';
const TAKES_DOWN = 'SET #w = :zero';

const ON_TIME = { overdue_ms: 0, checks_overdue_ms: 0, push_overdue_ms: 0 };

let store: MemoryAws;
let meanwhile:
  | { update: string; moment: 'before' | 'after'; work: () => Promise<void> }
  | undefined;
let woken: number;
let updates: string[];
let isInvokeFailing: boolean;

beforeEach(async () => {
  woken = 0;
  updates = [];
  isInvokeFailing = false;
  meanwhile = undefined;
  store = openMemoryAws({
    table: (table) => ({
      ...table,
      async update(request, repeat) {
        updates.push(request.update);
        const concurrent = meanwhile?.update === request.update ? meanwhile : undefined;
        if (concurrent !== undefined) meanwhile = undefined;
        if (concurrent?.moment === 'before') await concurrent.work();
        const result = await table.update(request, repeat);
        if (concurrent?.moment === 'after') await concurrent.work();
        return result;
      },
    }),
    wakeDeliverer: async () => {
      if (isInvokeFailing) throw new InvokeRefused();
      woken++;
    },
  });
  await createStream(store);
});

async function scheduleIn(ms: number) {
  const at = store.clock.nowMs() + ms;
  const destination = { kind: 'stream', name: STREAM };
  const after = {
    name: 'n',
    tag: '0',
    destination,
    timing: { at },
    dueMs: at,
    missed: 0,
    paused: false,
    createdMs: 0,
  };
  const message = { record: holding({ body: 'last', dueMs: at }).batch.records };
  await store.schedules.save({ name: 'n', after, message });
}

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
function deliver(ports = {}, instance = store) {
  const { clock } = instance;
  const metrics = createLogMetrics(createPrometheusMeter());
  const parts = { clock, random: createSystemRandom(), metrics, defer: (run: () => void) => run() };
  const components = createComponents({
    store: { ...instance, waker: createLocalWaker(), ...ports },
    ...parts,
  });
  const stop = new AbortController();
  const run = { report: undefined as unknown, stop };
  const ended = deliverMessages({ components, store: instance }, stop.signal).then((report) => {
    run.report = report;
  });
  return { ended, run };
}

/** Sets the flags as a run does that has just started. */
function flagAsRunOf({ wakeFlags, clock }: MemoryAws, endMs = clock.nowMs() + 62_000) {
  return wakeFlags.set(Number.POSITIVE_INFINITY, endMs);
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
    expect(run.report).toEqual({ done: 1, failed: 0, overdue: ON_TIME });
  });

  test('SC3: releases the occurrence that it stores in its last moment', async () => {
    await scheduleIn(61_750);
    const { ended } = deliver();
    await settle();
    await pass(63_000);
    await ended;
    expect(await bodies()).toEqual(['last']);
  });

  test('SC3: releases an occurrence without waiting for the next poll', async () => {
    await scheduleIn(100);
    await delay('keeps it running', 5_000);
    const { ended } = deliver();
    await settle();
    await store.clock.advance(100);
    await settle();
    expect(await bodies()).toEqual(['last']);
    await pass(6_000);
    await ended;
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

/** Creates groups that each have a single-message claim. */
async function claimUntil(deadlineMs: number, names: readonly string[]) {
  const steps = createGroupSteps({ ports: () => store });
  const claim = claimOf(1, [0, 1], { isSingle: true, deadlineMs });
  for (const name of names)
    await steps.claim(await steps.create(name), claim, { structure: { leaseDueMs: deadlineMs } });
}

test('S5 L11: an open claim does not keep the function running, and a later run expires it', async () => {
  await claimUntil(store.clock.nowMs() + 30_000, ['g']);
  const { run } = deliver();
  await settle();
  expect(run.report).toEqual({ done: 0, failed: 0, overdue: ON_TIME });

  await store.clock.advance(60_000);
  const later = deliver();
  await later.ended;
  expect(later.run.report).toMatchObject({ done: 1, overdue: { checks_overdue_ms: 30_000 } });
});

test('L11: a slow check delays neither delayed messages nor the checks of other groups', async () => {
  await claimUntil(store.clock.nowMs(), ['slow', 'quick']);
  await delay('soon', 2_000);
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>();
  const load = async (id, name) => {
    if (name === 'slow') await resumed;
    return await store.groups.load(id, name);
  };
  const { ended, run } = deliver({ groups: { ...store.groups, load } });
  await settle();
  await pass(2_000);

  expect(await bodies()).toContain('soon');
  expect(await store.groups.dueLeases(store.clock.nowMs(), 10)).toMatchObject([{ name: 'slow' }]);
  resume();
  await ended;
  expect(run.report).toMatchObject({ done: 3, overdue: { overdue_ms: 0 } });
});

test('L11: a run reports how late it released a message', async () => {
  await delay('late', 1_000);
  await store.clock.advance(8_000);
  const { ended, run } = deliver();
  await ended;
  expect(run.report).toMatchObject({ done: 1, overdue: { overdue_ms: 7_000 } });
});

describe('a scheduled run that waits', () => {
  const flags = () =>
    store.table.items().filter(({ k, w }) => k.S.startsWith('M') && Number(w?.N) > 0).length;

  async function startWaiting() {
    await delay('soon', 70_000);
    await store.clock.advance(60_000);
    const started = deliver();
    await settle();
    return started;
  }

  test('L32: is joined by no other run, and leaves no flag', async () => {
    const { ended } = await startWaiting();
    await delay('sooner', 1_000);
    expect({ woken, flags: flags() }).toEqual({ woken: 0, flags: 4 });
    await pass(10_000);
    await ended;
    expect(await bodies()).toEqual(['sooner', 'soon']);
    expect(flags()).toBe(0);
  });

  test.each(['before', 'after'] as const)(
    'L32: outlasts a failure %s it sets a flag',
    async (moment) => {
      interleaved(RAISES, moment, () => Promise.reject(new Error('throttled')));
      const { ended, run } = await startWaiting();
      await pass(10_000);
      await ended;
      expect(run.report).toEqual({ done: 1, failed: 0, overdue: ON_TIME });
      expect({ meanwhile, flags: flags() }).toEqual({ meanwhile: undefined, flags: 0 });
    },
  );

  test.each([
    ['is late', 0],
    ['has started', 4],
  ])('L32: at its end, if the next run %s, leaves %i flags', async (next, left) => {
    await delay('a', 110_000);
    await delay('b', 160_000);
    await store.clock.advance(60_000);
    const { ended } = deliver();
    await pass(60_000);
    if (next === 'has started') await flagAsRunOf(store.another());
    await pass(3_000);
    await ended;
    expect(flags()).toBe(left);
  });

  test('L36: leaves its work and its flags to a later run that waits', async () => {
    const first = await startWaiting();
    await pass(3_000);
    const second = deliver({}, store.another());
    await pass(1_000);
    expect(first.run.report).toMatchObject({ done: 0 });
    expect(flags()).toBe(4);
    await pass(6_000);
    await second.ended;
    expect(second.run.report).toEqual({ done: 1, failed: 0, overdue: ON_TIME });
    expect(flags()).toBe(0);
  });

  test('L36: does not rely on a run of version 0.9.0, whose mark is the present time', async () => {
    const { ended, run } = await startWaiting();
    await pass(3_000);
    await flagAsRunOf(store.another(), store.clock.nowMs());
    await pass(7_000);
    await ended;
    expect(run.report).toEqual({ done: 1, failed: 0, overdue: ON_TIME });
  });

  test('L36: goes on if the later run has ended since the poll that showed its mark', async () => {
    const later = store.another();
    const { handOver } = store.wakeFlags;
    store.wakeFlags.handOver = async () => {
      await later.wakeFlags.clear();
      return await handOver.call(store.wakeFlags);
    };
    const { ended, run } = await startWaiting();
    await pass(3_000);
    await flagAsRunOf(later);
    await pass(7_000);
    await ended;
    expect(run.report).toEqual({ done: 1, failed: 0, overdue: ON_TIME });
  });

  test('L36: a warm instance does not compare a mark with that of its previous run', async () => {
    await flagAsRunOf(store, store.clock.nowMs() + 1_000);
    // This run has been killed.
    await flagAsRunOf(store.another(), store.clock.nowMs() + 30_000);

    await deliver().ended;

    expect(flags()).toBe(0);
  });

  test('L36: clears its mark, although another run had set every flag', async () => {
    await flagAsRunOf(store.another());
    await flagAsRunOf(store);
    expect(await store.wakeFlags.clear()).toBe(true);
    expect(flags()).toBe(3);
  });

  test('L32: clears the flags that it has set, although no poll has seen them', async () => {
    await flagAsRunOf(store);
    await store.wakeFlags.clear();
    expect(flags()).toBe(0);
  });

  test('L32: does not end while the write of a flag is open', async () => {
    interleaved(RAISES, 'before', () => store.clock.wait(64_000, new AbortController().signal));
    const { ended, run } = await startWaiting();
    await pass(63_000);
    expect(run.report).toBeUndefined();
    await pass(2_000);
    await ended;
  });

  test('L32: takes back a flag whose write was slow', async () => {
    interleaved(RAISES, 'before', () => store.clock.wait(3_000, new AbortController().signal));
    await startWaiting();
    await pass(4_000);
    expect(flags()).toBe(3);
  });

  test('L32: sets no flag after a long first pass', async () => {
    await delay('soon', 70_000);
    await store.clock.advance(60_000);
    const release = async (options) => {
      await store.clock.wait(3_000, options.signal);
      return await store.timers.release(options);
    };
    deliver({ timers: { ...store.timers, release } });
    await pass(5_000);
    expect(updates).not.toContain(RAISES);
  });
});

test('L32: an idle run writes nothing', async () => {
  await deliver().ended;
  expect(updates).toEqual([]);
});

describe('accepting a delayed message', () => {
  test('wakes the function for a message due within a minute, once until it has run', async () => {
    await delay('a', 10_000);
    await delay('b', 5_000);
    await delay('c', 80_000);
    expect(woken).toBe(1);
    const { ended } = deliver();
    await settle();
    await pass(15_000);
    await ended;
    expect(await bodies()).toEqual(['b', 'a']);
    await delay('d', 5_000);
    expect(woken).toBe(2);
  });

  test('does not start more runs under a steady load', async () => {
    await delay('first', 30_000);
    const { ended } = deliver();
    for (let seconds = 10; seconds <= 70; seconds += 10) {
      await pass(10_000);
      // As the next scheduled run does.
      if (seconds === 60) await flagAsRunOf(store.another());
      await delay(String(seconds), 30_000);
    }
    await ended;
    expect(woken).toBe(1);
  });

  test('does not write a flag that is already set', async () => {
    for (const body of 'abc') await delay(body, 10_000);
    expect(updates.filter((update) => update === RAISES)).toEqual([RAISES]);
    expect(woken).toBe(1);
  });

  test('wakes the function again after an invocation failed', async () => {
    isInvokeFailing = true;
    await delay('a', 10_000);
    isInvokeFailing = false;
    await delay('b', 10_000);
    expect(woken).toBe(1);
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
    await delay('first', 1);
    await store.clock.advance(1);
    await deliver().ended;
    let there = 0;
    interleaved(RAISES, 'before', async () => {
      there = await store.timers.count();
    });
    await delay('a', 1_000);
    expect({ there, woken }).toEqual({ there: 1, woken: 2 });
  });
});

test('L32: the poll after clearing the flags does not reuse the list of push wake-ups', async () => {
  const nowMs = store.clock.nowMs();
  const sleepUntil = (dueMs: number) =>
    store.table.update(
      {
        key: wakeKey('a'.repeat(32)),
        update: 'SET #d = :due',
        values: { ':due': { N: `${dueMs}` } },
      },
      'hint',
    );
  await sleepUntil(nowMs + 3_600_000);
  await flagAsRunOf(store);
  expect(await store.push.wakeUps(nowMs + 60_000)).toEqual([]);

  await sleepUntil(nowMs + 20_000);
  await store.wakeFlags.clear();

  expect(await store.push.wakeUps(nowMs + 60_000)).toMatchObject([{ dueMs: nowMs + 20_000 }]);
});

test('L36: a run stays briefly after it has started a runner, which may soon sleep again', async () => {
  const key = wakeKey('a'.repeat(32));
  const values = { ':due': { N: `${store.clock.nowMs() + 1_000}` } };
  await store.table.update({ key, update: 'SET #d = :due', values }, 'hint');
  const start = () => store.table.delete({ key }, 'obsolete');
  const { run } = deliver({ push: { ...store.push, start } });

  await pass(2_250);
  expect(run.report).toBeUndefined();
  await pass(1_000);
  expect(run.report).toMatchObject({ done: 1 });
});
