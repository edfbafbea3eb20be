/** Rows for scheduled work that needs assistants. Each reports the worst of its seeds. */

import { ANYONE } from '../../../lib/core/access/permission.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { setSchedule } from '../../../lib/services/schedules/manage-schedule.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { loadDrafts } from '../../../lib/stores/aws/segments/draft-list.ts';
import { MESSAGES_PER_TASK } from '../../../lib/stores/aws/segments/draft-schedule.ts';
import { batchOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { sendAtRandom } from './arrivals.ts';
import { BENCH_SIZE } from './bench-size.ts';
import { BusyStream } from './busy-stream.ts';
import { numberedDelays } from './numbered-delays.ts';
import { createScaledStage } from './scaled-stage.ts';
import { worstOfSeeds } from './seeds.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
/** It does not divide a minute, so the samples meet every phase of a run. */
const SAMPLE_MS = 13 * SECOND;
const SINGLES = { weight: 64 };
const MEBIBYTES = { bytes: 1024 * 1024 };
const ONE_LARGE_STREAM = { ...MEBIBYTES, rate: 22, minutes: 20 * BENCH_SIZE };
const HIGHER_IS_BETTER = new Set(['merged/s', 'deleted chunks', 'schedules/s']);

const ROWS = {
  '750 publishes a second to one stream for six hours': [
    measurePacking,
    { ...SINGLES, rate: 750, minutes: 360 },
  ],
  '10 000 publishes a second over 32 streams, before collection': [
    measurePacking,
    { ...SINGLES, rate: 10_000, streams: 32, minutes: 15 },
  ],
  '10 000 publishes a second over 32 streams that all collect': [
    measurePacking,
    { ...SINGLES, rate: 10_000, streams: 32, minutes: 15, packedHours: 2.1 },
  ],
  '900 publishes a second over 16 streams at 512 MB': [
    measurePacking,
    { weight: 16, rate: 900, streams: 16, minutes: 20, maintainMemoryMb: 512, seeds: 1 },
  ],
  '400 publishes a second over 8 streams without assistants': [
    measurePacking,
    {
      ...SINGLES,
      rate: 400,
      streams: 8,
      minutes: 60,
      packedHours: 2.1,
      pushInvocations: 1,
      seeds: 1,
    },
  ],
  '500 MiB a second over 32 streams': [
    measurePacking,
    { ...MEBIBYTES, rate: 500, streams: 32, minutes: 8 },
  ],
  'one stream beyond its ceiling of MiB, with punctual runs': [
    measurePacking,
    { ...ONE_LARGE_STREAM, jitterMs: 0 },
  ],
  'one stream beyond its ceiling of MiB, with runs up to 5 s late': [
    measurePacking,
    { ...ONE_LARGE_STREAM, jitterMs: 5 * SECOND },
  ],
  'a stream with 7 million unpacked publishes': [
    measureRecovery,
    { ...SINGLES, rate: 600, minutes: 200, seeds: 1 },
  ],
  'flushes of 3 000 express streams': [measureFlushes, { streams: 3_000 }],
  '1 000 delays a second over 1 000 streams': [
    measureDelays,
    { rate: 1_000, streams: 1_000, seconds: 80 },
  ],
  '300 delays a second to one stream': [measureDelays, { rate: 300, seconds: 80, seeds: 1 }],
  'an overload of 900 delays a second to one stream': [
    measureDelays,
    { rate: 900, seconds: 40, seeds: 1 },
  ],
  '900 delays a second in batches of 100': [measureDelays, { rate: 900, seconds: 40, size: 100 }],
  '900 delays a second in batches of 500': [measureDelays, { rate: 900, seconds: 80, size: 500 }],
  'a burst of 100 000 single delays over 100 streams': [measureBurst, { streams: 100 }],
  'a burst of 100 000 single delays to one stream': [measureBurst, { seeds: 1 }],
  'a burst of 100 000 delays in batches of 1 000': [measureBurst, { size: 1_000 }],
  '2 000 due schedules': [measureSchedules, { count: 2_000 }],
};

export const SCALE_ROWS = Object.fromEntries(
  Object.entries(ROWS).map(([row, [measure, options]]) => [
    `scale: ${row}`,
    ({ seed }) => measureRow(seed, measure, options),
  ]),
);

function measureRow(first: number, measure, options) {
  const isHigherBetter = (name) => HIGHER_IS_BETTER.has(name);
  return worstOfSeeds({ first, count: options.seeds, isHigherBetter }, async (seed) => {
    const stage = createScaledStage(seed, options);
    const measured = await stage.run(measure(stage, { ...options, seed }));
    return { ...measured, assistants: stage.account.peak.assist, ...stage.figures() };
  });
}

/** "Merged" publishes are drafted or packed. "Behind" is the age of the oldest other publish of any stream. */
export async function measurePacking(stage, { rate, streams = 1, minutes, packedHours }) {
  const { weight } = stage.scale;
  const busy = [];
  for (const at of range(0, streams)) {
    const stream = await new BusyStream(stage, `busy-${at}`).declare((at + 1) / streams);
    if (packedHours)
      await stream.seed({ rate: rate / streams, ms: packedHours * HOUR, isPacked: true });
    void stream.pour(rate / streams);
    busy.push(stream);
  }
  const quiet = watchQuietStreams(stage);
  const samples = [];
  while (stage.clock.elapsedMs() < minutes * MINUTE) {
    await stage.sleep(SAMPLE_MS);
    const backlogs = await Promise.all(busy.map((stream) => stream.backlog()));
    samples.push({
      merged: weight * (sum(busy.map(({ next }) => next)) - sum(backlogs.map(({ refs }) => refs))),
      behindMs: Math.max(...backlogs.map(({ ageMs }) => ageMs)),
      lost: sum(backlogs.map(({ lost }) => lost)),
      dollars: stage.dollars(),
    });
  }
  const behind = (some) => Math.max(...some.map(({ behindMs }) => behindMs)) / SECOND;
  const half = samples.length >> 1;
  const growth = (field: string) => samples.at(-1)[field] - samples[half - 1][field];
  return {
    'merged/s': (SECOND * growth('merged')) / ((samples.length - half) * SAMPLE_MS),
    'behind s, first half': behind(samples.slice(0, half)),
    'behind s, second half': behind(samples.slice(half)),
    'cents a million': (1e8 * growth('dollars')) / growth('merged'),
    'deleted chunks': weight * sum(busy.map(({ deleted }) => deleted.size)),
    lost: Math.max(...samples.map(({ lost }) => lost)),
    ...quiet,
  };
}

/** Gives one new stream after another an expired segment, or enough events for a draft, and times the result. */
function watchQuietStreams(stage) {
  const { setUp, table, clock, sleep } = stage;
  const worst = { 'quiet retention late s': 0, 'quiet draft after s': 0 };
  const publish = (stream: string) => publishMessages(setUp, { stream, batch: batchOf('event') });
  async function expire(name: string) {
    await declareStream(setUp, name, { max_age: 20 * SECOND, segment_max_age: SECOND });
    await publish(name);
    await sleep(2 * SECOND);
    await publish(name);
    await sleep(18 * SECOND);
    return async () => (await setUp.log.tail(name)).first > 0;
  }
  async function draft(name: string) {
    await declareStream(setUp, name, {});
    for (const _ of range(0, MESSAGES_PER_TASK)) await publish(name);
    const { streamId } = await setUp.log.tail(name);
    return async () => (await loadDrafts(table, streamId)).end >= MESSAGES_PER_TASK;
  }
  async function repeat(figure: string, prepare) {
    for (let round = 0; ; round++) {
      const isDone = await prepare(`${prepare.name}-${round}`);
      const beganMs = clock.elapsedMs();
      while (!(await isDone())) {
        await sleep(SECOND);
        worst[figure] = Math.max(worst[figure], (clock.elapsedMs() - beganMs) / SECOND);
      }
      await sleep(round * SAMPLE_MS);
    }
  }
  void repeat('quiet retention late s', expire);
  void repeat('quiet draft after s', draft);
  return worst;
}

/** The load has ended, and maintenance has done nothing so far. */
async function measureRecovery(stage, { rate, minutes }) {
  const stream = await new BusyStream(stage, 'stalled').declare();
  await stream.seed({ rate, ms: minutes * MINUTE, isPacked: false });
  const { first: sealedEnd } = (await stage.setUp.log.tail('stalled')).segment;
  const isPacked = async () => (await stream.backlog()).refs <= stream.next - sealedEnd;
  await waitUntil(stage, isPacked, MINUTE);
  const packedMs = stage.clock.elapsedMs();
  await waitUntil(stage, () => stream.deleted.size >= sealedEnd, MINUTE);
  return {
    'packed after min': packedMs / MINUTE,
    'collected after min': stage.clock.elapsedMs() / MINUTE,
    lost: (await stream.backlog()).lost,
  };
}

export async function measureFlushes(stage, { streams }) {
  const { fastApi, table, clock } = stage;
  for (const stream of range(0, streams).map((at) => `express-${at}`)) {
    await declareStream(fastApi, stream, { storage_class: 'express' });
    await publishMessages(fastApi, { stream, batch: batchOf('event') });
  }
  const flushedMs = [];
  table.watch(({ key, before, after }) => {
    if (key.k.startsWith('Z') && before && !after) flushedMs.push(clock.elapsedMs());
  });
  await waitUntil(stage, () => flushedMs.length === streams);
  return { 'first to last s': (flushedMs.at(-1) - flushedMs[0]) / SECOND };
}

/** Requests arrive at random, and each is delayed by 6 s. One more message shows the lateness after the backlog. */
async function measureDelays(stage, { rate, streams = 1, seconds, size = 1, seed }) {
  const { clock } = stage;
  const delays = await numberedDelays(stage, streams);
  const later = await numberedDelays(stage, 1, { prefix: 'later' });
  await sendAtRandom(stage, { rate: rate / size, seconds, seed }, (index) =>
    delays.publish(index, new Array(size).fill(clock.nowMs() + 6 * SECOND)),
  );
  const figures = await arrivalFigures(stage, delays);
  const drainedMs = clock.elapsedMs() - seconds * SECOND;
  await later.publish(0, [clock.nowMs() + 6 * SECOND]);
  return {
    ...figures,
    'refused %': (100 * delays.totals.refused) / (delays.totals.refused + delays.totals.accepted),
    'drained after s': drainedMs / SECOND,
    'then late s': (await arrivalFigures(stage, later))['late s'],
  };
}

/** The neighbour shares the first stream's shard, and has a message that is due a second after the burst. */
async function measureBurst(stage, { streams = 1, size = 1 }) {
  const delays = await numberedDelays(stage, streams);
  const neighbour = await numberedDelays(stage, 1, { prefix: 'neighbour' });
  const dueMs = stage.clock.nowMs() + 135 * SECOND;
  for (const index of range(0, 100_000 / size))
    await (size === 1
      ? delays.write(index, dueMs)
      : delays.publish(index, new Array(size).fill(dueMs)));
  await neighbour.write(0, dueMs + SECOND);
  return {
    ...(await arrivalFigures(stage, delays)),
    'neighbour late s': (await arrivalFigures(stage, neighbour))['late s'],
  };
}

export async function measureSchedules(stage, { count }) {
  const { names, totals } = await numberedDelays(stage, 1);
  const at = stage.clock.nowMs() + 75 * SECOND;
  const schedule = {
    destination: { kind: 'stream', name: names[0] },
    timing: { at },
    message: { record: batchOf('m'.repeat(256)).records, jsonChecked: true },
    paused: false,
  };
  for (const index of range(0, count))
    await setSchedule(stage.fastApi, { name: `due-${index}`, principal: ANYONE }, schedule);
  await waitUntil(stage, () => totals.arrived >= count, 250);
  const tookMs = stage.clock.nowMs() - at;
  await stage.sleep(MINUTE);
  return { 'schedules/s': (SECOND * count) / tookMs, repeated: totals.arrived - count };
}

async function arrivalFigures(stage, { totals, check }) {
  await waitUntil(stage, () => totals.arrived >= totals.accepted);
  const { lateMs, lost, early, repeated } = await check();
  return { 'late s': lateMs / SECOND, 'lost, early or repeated': lost + early + repeated };
}

export async function waitUntil({ sleep }, isDone, everyMs = SECOND) {
  for (let checks = 0; !(await isDone()); checks++) {
    if (checks === 1_000) throw new Error(`not done after ${checks * everyMs} ms: ${isDone}`);
    await sleep(everyMs);
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
