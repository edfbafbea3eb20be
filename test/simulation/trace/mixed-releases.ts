/**
 * Every concern of a release meets the others: takeovers, fan-outs, damaged streams and exchanges, lost bodies, invalid
 * values, stalls, and releases that are limited or aborted. With the small limits, no process waits for another's plan.
 */

import { delayedId } from '../../../lib/core/delayed/delayed-id.ts';
import { type DueRouting, planRelease, planStep } from '../../../lib/core/delayed/release-plan.ts';
import type { StreamDestination } from '../../../lib/core/exchanges/route.ts';
import { TTL_HEADER } from '../../../lib/core/log/deduplication.ts';
import type { DueMessage, ReleaseOptions } from '../../../lib/ports/timers.ts';
import { type AwsStore, createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { tailKey, timerShard } from '../../../lib/stores/aws/shared/table-key.ts';
import { streamPrefix } from '../../../lib/stores/format/object-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { batchWith } from '../../support/batches.ts';
import { type Chance, createChance } from '../chance.ts';
import { CALM, STORM } from '../faults.ts';
import { createWorld, type Process, type World } from '../world.ts';

const STREAMS = 5;
const STREAMS_PER_STEP = 2;
/** A shard's publisher is never evicted, and those of all shards would fill a tail under the small limits. */
const SHARDS_USED = 2;
const RELEASERS = 3;
const ROUNDS = 8;
const STEPS_MAX = 200_000;
/** Too large for a message's item, so it is stored in an object. */
const LARGE_BODY = 'x'.repeat(1_000);
const { signal } = new AbortController();

const TROUBLES = [
  'none',
  'damaged streams',
  'damaged exchange',
  'lost bodies',
  'deleted stream',
  'endless conflicts',
] as const;

/** What the seed has chosen for the whole run. */
interface Stage {
  readonly chance: Chance;
  readonly pick: <Choice>(...choices: Choice[]) => Choice;
  readonly trouble: (typeof TROUBLES)[number];
  /** The percentage of plans that start a fan-out. */
  readonly fanOutShare: number;
  readonly streams: readonly StreamDestination[];
}

interface Service extends AwsStore {
  readonly process: Process;
}

export async function runMixedReleases(
  seed: number,
  onWorld: (world: World) => void,
): Promise<void> {
  const stage = someStage(seed);
  const faults = stage.pick(CALM, STORM, { ...STORM, lostAnswer: 8, stall: 4 });
  const world = createWorld({ seed, faults: { ...faults, split: stage.pick(0, 40) } });
  onWorld(world);
  const operator = createService(stage, world.process('operator', { faults: CALM, skewMs: 0 }));
  operator.process.run(() => prepare(stage, operator));
  await world.run({ stepsMax: STEPS_MAX });
  for (let number = 0; number < RELEASERS; number++) {
    const service = createService(stage, world.process(`releaser ${number}`));
    service.process.run(() => release(stage, service));
  }
  await world.run({ stepsMax: STEPS_MAX });
}

function someStage(seed: number): Stage {
  const chance = createChance(seed, 'mixed-releases');
  const pick: Stage['pick'] = (...choices) => choices[chance.below(choices.length)];
  return {
    chance,
    pick,
    trouble: TROUBLES[seed % TROUBLES.length],
    fanOutShare: pick(0, 60),
    streams: Array.from({ length: STREAMS }, (_, at) => ({
      name: `s${at}`,
      id: someStreamId(chance),
    })),
  };
}

function someStreamId(chance: Chance): string {
  const id = chance.hex128();
  return timerShard(id) < SHARDS_USED ? id : someStreamId(chance);
}

function createService({ trouble }: Stage, process: Process): Service {
  const { table } = process;
  const refusingPlans: Table['update'] = (request, resend) => {
    if (request.values?.[':sendings'] === undefined) return table.update(request, resend);
    const condition = `${request.condition} AND attribute_not_exists(#k)`;
    return table.update({ ...request, condition }, resend);
  };
  const store = createAwsStore({
    ...process,
    table: trouble === 'endless conflicts' ? { ...table, update: refusingPlans } : table,
    telemetry: { error() {}, warn() {} },
    meter: createPrometheusMeter(),
  });
  return { process, ...store };
}

/** Creates the streams, delays messages for them, and then causes the trouble. */
async function prepare(stage: Stage, service: Service): Promise<void> {
  const { chance, pick, streams } = stage;
  const { catalog, log, process } = service;
  for (const { name, id } of streams) {
    const deduplication = { header: 'v', cache_size: 4, cache_ttl: null };
    const settings = chance.percent(40) ? { deduplication } : {};
    await catalog.create({ name, streamId: id, settings, createdMs: process.clock.nowMs() });
  }
  for (let round = 0; round < ROUNDS; round++)
    await log.commit([someAppend(stage, process.clock.nowMs())]);
  await causeTrouble(stage, service);
  await process.clock.wait(pick(0, 3_600_000), signal);
}

function someAppend({ chance, pick, streams }: Stage, timeMs: number) {
  const messages = Array.from({ length: pick(1, 2, 12) }, () => [
    pick('small', LARGE_BODY),
    pick(undefined, { v: 'A' }, { v: 'B', [TTL_HEADER]: 'invalid' }),
  ]);
  const dueMs = timeMs + chance.below(4_000);
  const delays = messages.map((_, index) => ({
    index,
    id: delayedId(dueMs, uniqueHex(chance)),
    bytes: pick(0, 10),
  }));
  return { stream: pick(...streams).name, batch: batchWith(...messages), timeMs, delays };
}

/** Starts with zeros, because the ids of one request share their creation time. */
function uniqueHex(chance: Chance): string {
  return chance.hex128().slice(12).padStart(32, '0');
}

async function causeTrouble(stage: Stage, { process, catalog }: Service): Promise<void> {
  const { chance, trouble, streams } = stage;
  const { table, objects } = process;
  for (const { name, id } of streams.filter(() => chance.percent(40))) {
    if (trouble === 'deleted stream') await catalog.remove(name, id);
    if (trouble === 'damaged streams') {
      const item = { ...(await table.get(tailKey(name))), n: { S: 'damaged' } };
      await table.put({ item }, 'once');
    }
    if (trouble === 'lost bodies')
      await objects.deleteMany((await objects.list({ prefix: streamPrefix(id) })).names);
  }
}

async function release(stage: Stage, { process, timers }: Service): Promise<void> {
  const { chance } = stage;
  for (let round = 0; round < ROUNDS; round++) {
    await process.clock.wait(chance.below(1_500), signal);
    await timers.release(someOptions(stage, process));
  }
}

function someOptions(stage: Stage, { clock }: Process): ReleaseOptions {
  const { chance } = stage;
  const controller = new AbortController();
  return {
    ...(chance.percent(30) && { shard: chance.below(SHARDS_USED) }),
    ...(chance.percent(20) && { targetsMax: 1 }),
    nowMs: () => clock.nowMs(),
    plan: async (due) => somePlan(stage, due),
    postpone: (due, destination) =>
      due.map((message) => ({
        ...message,
        id: delayedId(clock.nowMs() + 3_000, uniqueHex(chance)),
        target: destination ? { kind: 'stream', ...destination } : message.target,
      })),
    released() {
      if (chance.percent(10)) controller.abort();
    },
    signal: controller.signal,
  };
}

function somePlan(
  { chance, pick, trouble, fanOutShare, streams }: Stage,
  due: readonly DueMessage[],
) {
  const { sentThrough, target } = due[0];
  const isPostponed = trouble === 'damaged exchange' && chance.percent(30);
  const routed = (message: DueMessage, destinations: readonly StreamDestination[]) => {
    const routing: DueRouting =
      isPostponed && message.target.id === target.id && message.record.length > 0
        ? { kind: 'postponed', exchange: target.id }
        : { kind: 'to', destinations, isDirect: chance.percent(50) };
    return { bytes: message.bytes, routing };
  };
  if (sentThrough === undefined && !chance.percent(fanOutShare))
    return planRelease(due.map((message) => routed(message, pick([message.target], streams))));
  // A later step must cover all messages of its fan-out.
  const wide = sentThrough === undefined ? due.slice(0, 2) : due;
  const messages = wide.map((message) => routed(message, streams));
  return planStep(messages, sentThrough, STREAMS_PER_STEP);
}
