/**
 * Functions stop and start again, and a server with a slow clock comes and goes, while a queue, a group and a stream
 * count their disuse (PROTOCOL R41).
 */

import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { GROUP_DEFAULTS } from '../../../lib/core/groups/parse-group.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue, describeQueue } from '../../../lib/services/queues/manage-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { batchOf } from '../../support/batches.ts';
import { CALM, STORM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { Cluster } from './cluster.ts';
import { runOut } from './run-out.ts';
import { createInstance } from './wake-scenario.ts';

const { signal } = new AbortController();
const MINUTE_MS = 60_000;
const PERIOD_MS = 16 * MINUTE_MS;
/** Functions do not notice a stop of three minutes, which a stalled run can split off a longer one. */
const UNNOTICED_MS = 4 * MINUTE_MS;
const BEHIND_MS = 180 * MINUTE_MS;
const NAMES = ['queue', 'held', 'quiet'];

const createFunction = (process) => createInstance({ ...process, pauseMsMax: 0 });
const maintain = ({ store }) => store.maintenance.run(signal);
const deliver = ({ components }) => expireLeases(components, components.clock.nowMs(), signal);
const publish = (components, stream) =>
  publishMessages(components, { stream, batch: batchOf('m') });

const REQUESTS = [
  ({ components }) => describeQueue(components, 'queue'),
  ({ components }) => publish(components, 'held'),
  deliver,
  maintain,
];

async function calmly(stage, work) {
  const process = stage.world.process(`calm ${stage.newNumber()}`, { faults: CALM, skewMs: 0 });
  process.run(() => work(createFunction(process)));
  await runOut(stage);
}

function declareIdleGroup(components, group) {
  const settings = { ...GROUP_DEFAULTS, inactiveAfterMs: PERIOD_MS };
  const start = { position: { kind: 'first' } };
  return declareGroup(components, { stream: 'held', group }, { principal, settings, start });
}

async function begin(world, options) {
  const stage = Object.assign(new Cluster(world, options, createFunction), {
    oracle: { check: () => {} },
    stops: [],
    /** By name, the time at which its last acknowledged use began. */
    usedMs: new Map(),
    /** By name, when it lost its messages. */
    lostMs: new Map(),
  });
  world.table.watch(({ key, before, after }) => {
    const name = NAMES.find((one) => tailKey(one).k === key.k && tailKey(one).s === key.s);
    const isLost = name && before && (!after || (name === 'held' && decodeTail(after).first > 0));
    if (isLost && !stage.lostMs.has(name)) stage.lostMs.set(name, stage.nowMs());
  });
  for (const name of NAMES) stage.usedMs.set(name, stage.nowMs());
  await calmly(stage, async (instance) => {
    const { components } = instance;
    await maintain(instance);
    await declareQueue(components, 'queue', { principal, settings: { expires: PERIOD_MS } });
    await declareStream(components, 'quiet', { delete_after: PERIOD_MS });
    await declareStream(components, 'held', { max_length: 1, segment_max_bytes: 1 });
    await declareIdleGroup(components, 'first');
    for (const stream of ['held', 'held', 'held', 'quiet']) await publish(components, stream);
  });
  return stage;
}

function anyRequests(stage) {
  const chosen = REQUESTS.filter(() => stage.chance.percent(50));
  return Promise.all([...chosen, maintain].map((work) => stage.call(work)));
}

async function run(stage) {
  for (let runs = stage.chance.below(3); runs >= 0; runs--) {
    await stage.pause(2 * MINUTE_MS);
    await anyRequests(stage);
  }
}

async function stop(stage) {
  const fromMs = stage.nowMs();
  await stage.pause((5 + stage.chance.below(stage.chance.percent(50) ? 15 : 200)) * MINUTE_MS);
  stage.stops.push({ fromMs, toMs: stage.nowMs() });
  await anyRequests(stage);
}

/** It records its uptime, dates one new group by its own clock, and ends. */
async function serveBehind(stage) {
  async function serve({ process }) {
    const clock = { ...process.clock, nowMs: () => process.clock.nowMs() - BEHIND_MS };
    const server = createInstance({ ...process, clock, tableTimeMs: () => stage.nowMs() });
    const beganMs = stage.nowMs();
    await server.store.uptime.record();
    await declareIdleGroup(server.components, `g${stage.newNumber()}`);
    if (!stage.lostMs.has('held')) stage.usedMs.set('held', beganMs);
  }
  await Promise.all([stage.call(serve), stage.call(maintain), stage.call(maintain)]);
}

async function act(stage) {
  await [run, run, stop, serveBehind][stage.chance.below(4)](stage);
}

async function finish(stage) {
  await calmly(stage, async (instance) => {
    for (let at = 0; at < PERIOD_MS + 10 * MINUTE_MS; at += 2 * MINUTE_MS) {
      await instance.components.clock.wait(2 * MINUTE_MS, signal);
      await maintain(instance);
      await deliver(instance);
    }
  });
  for (const [name, usedMs] of stage.usedMs) {
    const lostMs = stage.lostMs.get(name);
    demand(lostMs !== undefined, 'NEVER_EXPIRED', () => name);
    const stopsMs = stage.stops.map(({ fromMs, toMs }) =>
      Math.max(Math.min(toMs, lostMs) - Math.max(fromMs, usedMs), 0),
    );
    const idleMs = stopsMs.reduce((leftMs, ms) => leftMs - ms, lostMs - usedMs);
    demand(idleMs >= PERIOD_MS - UNNOTICED_MS, 'DELETED_EARLY', () => `${name} after ${idleMs} ms`);
  }
}

export const DOWNTIME_SCENARIO = {
  name: 'stopping',
  faults: { ...STORM, unavailable: 0.5, lostRequest: 0.5, lostAnswer: 1, stall: 0.3, crash: 0.1 },
  begin,
  finish,
  // The stage stops as a whole.
  cast: [{ work: act, clients: 1, rounds: 6 }],
};
