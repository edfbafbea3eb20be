/** Schedules are set, replaced and deleted while concurrent runs publish them (PROTOCOL R32). */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { releaseDue } from '../../../lib/services/delayed/release-due.ts';
import { deleteSchedule, setSchedule } from '../../../lib/services/schedules/manage-schedule.ts';
import { runSchedules } from '../../../lib/services/schedules/run-schedules.ts';
import { decodeBatch, parsePart } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchOf } from '../../support/batches.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { Cluster } from './cluster.ts';
import { runOut } from './run-out.ts';
import { createInstance } from './wake-scenario.ts';

const { signal } = new AbortController();
const [EVERY_MS, DAY_MS] = [1_000, 86_400_000];
const STREAMS = ['s0', 's1'];

/** The body names its stream, so that a mix of two versions shows. One of them is stored in an object. */
function set(components, name, { timing, stream = 's0' }) {
  const message = {
    record: batchOf(stream.padEnd(stream === 's0' ? 0 : 1_000)).records,
    jsonChecked: true,
  };
  return setSchedule(
    components,
    { name, principal: ANYONE },
    { destination: { kind: 'stream', name: stream }, timing, paused: false, message },
  );
}

async function calmly(stage, work) {
  const process = stage.world.process(`calm ${stage.newNumber()}`, { faults: CALM, skewMs: 0 });
  process.run(() => work(createInstance(process).components));
  await runOut(stage);
}

async function begin(world, options) {
  const stage = Object.assign(new Cluster(world, options, createInstance), {
    oracle: { check: () => {} },
    reminders: new Map(),
  });
  await calmly(stage, async (components) => {
    for (const name of STREAMS) await declareStream(components, name, undefined);
    stage.firstMs = (await set(components, 'job', { timing: { every: EVERY_MS } })).after.dueMs;
  });
  return stage;
}

const call = (stage, work) => stage.call(({ components }) => work(components));
const run = (components) => runSchedules(components, components.clock.nowMs());

function replaceJob(stage) {
  const stream = STREAMS[stage.chance.below(2)];
  return call(stage, (components) =>
    set(components, 'job', { timing: { every: EVERY_MS }, stream }),
  );
}

/** Records how many copies the reminder must have. */
async function remind(stage) {
  const [name, isDeleted] = [`r${stage.newNumber()}`, stage.chance.percent(30)];
  const timing = { at: stage.nowMs() + (isDeleted ? DAY_MS / 2 : stage.chance.below(500)) };
  const heard = await Promise.all(
    [0, 1].map(() => call(stage, (components) => set(components, name, { timing }))),
  );
  if (heard.some(({ result }) => !result)) return;
  if (!isDeleted) return void stage.reminders.set(name, 1);
  const { result } = await call(stage, (components) =>
    deleteSchedule(components, { name, principal: ANYONE }),
  );
  if (result && stage.nowMs() < timing.at - DAY_MS / 4) stage.reminders.set(name, 0);
}

async function* published({ log }) {
  for (const stream of STREAMS) {
    const { streamId, next: end } = await log.tail(stream);
    for (let from = 0; from < end;)
      for (const chunk of await log.readChunks({ streamId, from, end, bytesMax: 1 << 20 })) {
        from += chunk.count;
        for (const { body, headers } of decodeBatch(chunk)) {
          const {
            'x-schedule': name,
            'x-scheduled-at': dueMs,
            'x-schedule-missed': missed,
          } = parsePart(headers);
          demand(`${Buffer.from(body)}`.trim() === stream, 'MIXED_VERSIONS', () => name);
          demand(chunk.timeMs >= dueMs, 'PUBLISHED_EARLY', () => name);
          yield { name, dueMs, missed };
        }
      }
  }
}

function finish(stage) {
  return calmly(stage, async (components) => {
    const { clock, timers } = components;
    await clock.wait(DAY_MS, signal);
    const endMs = clock.nowMs();
    await run(components);
    for (let rounds = 0; rounds < 20 && (await timers.count()) > 0; rounds++) {
      await releaseDue(components, signal);
      await clock.wait(10_000, signal);
    }
    const all = (await Array.fromAsync(published(components))).sort((a, b) => a.dueMs - b.dueMs);
    const { job = [], ...others } = Object.groupBy(all, ({ name }) => name);
    let nextMs = stage.firstMs;
    for (const { dueMs, missed } of job) {
      demand(
        dueMs - missed * EVERY_MS === nextMs,
        'OCCURRENCE_NOT_ONCE',
        () => `${dueMs} after ${nextMs}`,
      );
      nextMs = dueMs + EVERY_MS;
    }
    demand(nextMs > endMs, 'RECURRENCE_ENDED', () => `at ${nextMs}`);
    for (const name of [...stage.reminders.keys(), ...Object.keys(others)])
      demand(
        (others[name]?.length ?? 0) === (stage.reminders.get(name) ?? 1),
        'OCCURRENCE_NOT_ONCE',
        () => name,
      );
  });
}

export const SCHEDULE_SCENARIO = {
  name: 'scheduling',
  pauseMsEnd: 1_000,
  begin,
  finish,
  cast: [
    { work: (stage) => call(stage, run), clients: 3, rounds: 8 },
    {
      work: (stage) => call(stage, (components) => releaseDue(components, signal)),
      clients: 2,
      rounds: 2,
    },
    { work: replaceJob, clients: 2, rounds: 4 },
    { work: remind, clients: 2, rounds: 2 },
  ],
};
