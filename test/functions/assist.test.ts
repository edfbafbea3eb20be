/** Runs of `maintain` and `deliver` that share their work, on the fleet model. Slow calls make small backlogs large. */
import { describe, expect, test } from 'vitest';
import { parseAssistEvent } from '../../functions/assist-job.ts';
import { RunAssistants } from '../../functions/run-assistants.ts';
import { catchUp } from '../../functions/shared-loops.ts';
import { ANYONE } from '../../lib/core/access/permission.ts';
import { declareQueue } from '../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../lib/services/queues/publish-to-queue.ts';
import { BusyStream } from '../bench/simulated-aws/busy-stream.ts';
import { numberedDelays } from '../bench/simulated-aws/numbered-delays.ts';
import {
  measureFlushes,
  measurePacking,
  measureSchedules,
  waitUntil,
} from '../bench/simulated-aws/scale-rows.ts';
import { createScaledStage } from '../bench/simulated-aws/scaled-stage.ts';
import { batchOf } from '../support/batches.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { range } from '../support/read/read-steps.ts';

const MINUTE_MS = 60_000;
const ALARM_SECONDS = 600;
const CLEAN = { 'denied calls': 0, 'logged errors': 0, timeouts: 0 };
const INTACT = { lost: 0, early: 0, repeated: 0, reordered: 0 };

const FAULTS = {
  refused: (stage) => Object.assign(stage.account.reserved, { assist: 0 }),
  'partly refused': (stage) => Object.assign(stage.account.reserved, { assist: 1 }),
  failed: (stage) => stage.account.outage('lambda:', 60 * MINUTE_MS),
  async killed(stage) {
    await waitUntil(stage, () => stage.account.invocations.assist > 0, 200);
    await stage.sleep(550);
    stage.kill('assist');
  },
};

describe('maintain', () => {
  test('AS1: keeps up with more than one core can pack, beside quiet streams', async () => {
    const stage = createScaledStage(1, { weight: 128, bytes: 256 });
    const figures = await stage.run(measurePacking(stage, { rate: 2_400, streams: 6, minutes: 5 }));

    expect(figures['behind s, second half']).toBeLessThan(150);
    expect(figures['quiet retention late s']).toBeLessThan(120);
    expect(figures['quiet draft after s']).toBeLessThan(150);
    expect(stage.figures()).toMatchObject(CLEAN);
  });

  test('AS3: uses 58 assistants for more sequences than that', async () => {
    const stage = createScaledStage(1, { callMs: 20 });
    await stage.run(measureFlushes(stage, { streams: 80 }));

    expect([stage.account.peak.assist, stage.figures()]).toMatchObject([58, CLEAN]);
  });

  test.for(Object.keys(FAULTS))(
    'AS4: finishes a share that is %s in the same run',
    async (fault) => {
      const stage = createScaledStage(1, { callMs: 20, pushInvocations: 4 });
      const [figures] = await stage.run(
        Promise.all([measureFlushes(stage, { streams: 40 }), FAULTS[fault](stage)]),
      );

      expect(figures['first to last s']).toBeLessThan(45);
      expect(stage.figures()['logged errors']).toBe({ failed: 3, killed: 1 }[fault] ?? 0);
    },
  );

  test('AS1: an assistant packs at once, without waiting for the lease of its caller', async () => {
    const stage = createScaledStage(1, { weight: 128, bytes: 4_096 });
    const streams = [];
    for (const at of range(0, 6)) {
      streams.push(await new BusyStream(stage, `s${at}`).declare());
      await streams[at].seed({ rate: 1_000, ms: 18_000, isPacked: false });
    }
    await stage.run(stage.sleep(90_000));

    for (const stream of streams) expect((await stream.backlog()).refs).toBe(16);
    expect(stage.account.invocations.maintain).toBe(1);
  });

  test.for([
    ['raises the alarm for', 1, true],
    ['raises no alarm without', 100, false],
  ])('AS6: %s a growing backlog of packing', async ([, pushInvocations, isLate]) => {
    const stage = createScaledStage(1, { weight: 128, bytes: 4_096, pushInvocations });
    await stage.run(measurePacking(stage, { rate: 1_600, streams: 4, minutes: 19 }));

    expect(stage.figures()['maintain reports overdue s'] > ALARM_SECONDS).toBe(isLate);
  });
});

async function releaseBurst(stage, { streams, count }) {
  const delays = await numberedDelays(stage, streams);
  for (const index of range(0, count)) await delays.write(index, stage.clock.nowMs() + 3_000);
  await waitUntil(stage, () => delays.totals.arrived >= count);
  await stage.sleep(2 * MINUTE_MS);
  return await delays.check();
}

describe('deliver', () => {
  test.for([
    ['many targets', { streams: 280, count: 560 }, 4],
    ['a long backlog', { streams: 1, count: 4_000 }, 1],
  ])('AS2: moves each shard with %s to one assistant', async ([, burst, shards]) => {
    const stage = createScaledStage(1);

    expect(await stage.run(releaseBurst(stage, burst))).toMatchObject(INTACT);
    expect([stage.account.invocations.assist, stage.figures()]).toMatchObject([shards, CLEAN]);
    expect(stage.busySeconds('assist')).toBeLessThan(30);
  });

  test.for(Object.keys(FAULTS))(
    'AS4 L5: releases a shard that is %s in the same run',
    async (fault) => {
      const stage = createScaledStage(1);
      const [found] = await stage.run(
        Promise.all([releaseBurst(stage, { streams: 280, count: 560 }), FAULTS[fault](stage)]),
      );

      expect(found).toMatchObject(INTACT);
      expect(found.lateMs).toBeLessThan(45_000);
      expect(stage.figures()['logged errors'] > 0).toBe(!fault.includes('refused'));
    },
  );

  test('AS2 SC3: moves a backlog of schedules', async () => {
    const stage = createScaledStage(1);
    const figures = await stage.run(measureSchedules(stage, { count: 600 }));

    expect(figures.repeated).toBe(0);
    expect(stage.account.invocations.assist).toBeGreaterThan(0);
    // One instance of deliver has the CPU time for about 75.
    expect(figures['schedules/s']).toBeGreaterThan(100);
  });

  test('AS2: an assistant leaves the gap between passes, and returns once its loop is blocked', async () => {
    const stage = createScaledStage(1);
    const { clock } = stage;
    const beganMs = [];
    const schedules = {
      ...stage.setUp.schedules,
      gapMs: 5,
      async wakes(_, limit) {
        if (limit === 1) beganMs.push(clock.elapsedMs());
        return beganMs.length > 5
          ? []
          : range(0, limit).map((at) => ({ name: `${at}`, tag: 't', wakeMs: 0 }));
      },
      load: async () => undefined,
      dropWake: () => (beganMs.length > 2 ? Promise.reject(new Error('down')) : undefined),
    };
    await stage.run(
      catchUp({ ...stage.setUp, schedules }, 'schedules', new AbortController().signal),
    );

    expect(beganMs).toEqual([0, 500, 1_000]);
  });

  test('AS2: moves a backlog of checks', async () => {
    const stage = createScaledStage(1);
    const { setUp } = stage;
    const queues = range(0, 150).map((at) => `q${at}`);
    for (const queue of queues) {
      await declareQueue(setUp, queue, { principal: ANYONE, settings: { message_ttl: 1_000 } });
      await publishToQueue(setUp, { queue, principal: ANYONE, batch: batchOf('work') });
    }
    await stage.run(stage.sleep(30_000));

    expect(await setUp.groups.dueLeases(stage.clock.nowMs() - 1_000, 1)).toEqual([]);
    expect(stage.account.invocations.assist).toBeGreaterThan(0);
    expect(stage.figures()).toMatchObject(CLEAN);
  });
});

test('AS5: a light stage invokes no assistant', async () => {
  const stage = createScaledStage(1, { weight: 4 });
  await stage.run(
    Promise.all([
      measurePacking(stage, { rate: 30, streams: 3, minutes: 4 }),
      measureFlushes(stage, { streams: 20 }),
      releaseBurst(stage, { streams: 20, count: 200 }),
    ]),
  );

  expect([stage.account.invocations.assist, stage.figures()]).toMatchObject([0, CLEAN]);
});

describe('the assistants of a run', () => {
  const JOB = { job: 'delivery', loop: 'checks' };

  function open(settings, invokeAssist = async () => undefined) {
    const clock = createManualClock(0);
    const logged = [];
    const telemetry = { warn: (event) => logged.push(event), error: (event) => logged.push(event) };
    const dependencies = { settings, store: { invokeAssist }, components: { clock }, telemetry };
    const nextRun = () => new RunAssistants(dependencies, MINUTE_MS);
    return { clock, logged, nextRun, assistants: nextRun() };
  }

  test.for([
    [{}, 58],
    [{ pushInvocations: 1 }, 0],
    [{ pushInvocations: 10 }, 9],
    [{ tableWriteUnits: 499 }, 0],
    [{ tableWriteUnits: 1_999 }, 3],
    [{ tableWriteUnits: 5_000, pushInvocations: 2 }, 1],
  ])('AS3: with %j, number %i', ([settings, limit]) => {
    const { assistants } = open(settings, () => new Promise(() => {}));
    for (const _ of range(0, 100)) void assistants.run(JOB);

    expect(assistants.calls).toBe(limit);
  });

  test('AS4: number one more than Lambda accepted in the previous run, until it refuses none', async () => {
    let calls = 0;
    const { assistants, nextRun } = open({}, async () => (++calls <= 4 ? { done: 1 } : undefined));
    await Promise.all(range(0, 20).map(() => assistants.run(JOB)));

    expect([nextRun().free(), nextRun().free()]).toEqual([5, 58]);
  });

  test('AS1: end at its deadline, and take no job just before it', async () => {
    const calls = [];
    const { assistants, clock } = open({}, async (...call) => ({ done: calls.push(call) }));
    await clock.advance(20_000);
    await assistants.run(JOB);
    await clock.advance(36_000);
    await assistants.run(JOB);

    expect(calls).toEqual([[{ ...JOB, until_ms: MINUTE_MS }, 44_000]]);
  });

  test.for([
    ['a refusal', async () => undefined, ['assist_refused']],
    ['an error', () => Promise.reject(new Error('denied')), ['assist_failed']],
    ['a report of nothing but failures', async () => ({ done: 0, failed: 1, overdueMs: 0 }), []],
  ])(
    'AS4: leave the job and the rest of the run to the caller after %s',
    async ([, invoke, events]) => {
      const { assistants, logged } = open({}, invoke);

      expect([await assistants.run(JOB), assistants.free(), logged]).toEqual([
        undefined,
        0,
        events,
      ]);
    },
  );
});

test.for([null, {}, { job: 'maintenance', until_ms: 1 }, { job: 'delivery', loop: 'checks' }])(
  'assist refuses the event %j, which is no job',
  (event) => {
    expect(() => parseAssistEvent(event)).toThrow('invoke maintain or deliver');
  },
);
