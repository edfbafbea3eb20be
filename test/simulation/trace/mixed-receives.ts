/**
 * Every concern of a receive meets the others in one group or queue: settlements in the same request, repeated requests,
 * long polls, members that leave, gaps, and a store that plans jointly as a folder does.
 */

import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { nextStructure } from '../../../lib/core/groups/plan-maintenance.ts';
import type { Components } from '../../../lib/services/components.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { leaveGroup } from '../../../lib/services/groups/leave-group.ts';
import {
  type GroupReference,
  loadView,
  queueReference,
} from '../../../lib/services/groups/load-group.ts';
import { receiveClaim } from '../../../lib/services/groups/receive/receive-claim.ts';
import { saveChange } from '../../../lib/services/groups/save-change.ts';
import type { SettlementRequest } from '../../../lib/services/groups/settlement-request.ts';
import { receiveFromQueue } from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { type Chance, createChance } from '../chance.ts';
import { NO_BACKOFF } from '../delivery/delivery-scenarios.ts';
import { CALM, STORM } from '../faults.ts';
import { Cluster } from '../scenarios/cluster.ts';
import { runOut } from '../scenarios/run-out.ts';
import { createWorld, type Process, type World } from '../world.ts';
import { recordResult } from './recorder.ts';

const STREAM = 'jobs';
const WORKERS = 6;
const ROUNDS = 10;
const BYTES_MAX = 1_000_000;
/** Keeps the claims out of lanes, which rule out a joint plan. */
const LOCAL_ROOT_SIZE = 64;
const NO_ORACLE = { check: () => {} };
const { signal } = new AbortController();

const GROUPS: readonly object[] = [
  {},
  {},
  { max_attempts: 2, backoff: NO_BACKOFF },
  { ordering: 'key' },
  { ordering: 'key', on_failure: 'hold', max_attempts: 1 },
  { mode: 'single_active' },
  { fairness: 'key' },
  { routing_key_globs: ['a'] },
];
const QUEUES: readonly object[] = [
  {},
  { expires: 3_600_000 },
  { max_priority: 2 },
  { message_ttl: 3_000 },
  { fairness: 'key' },
];

interface Instance extends Components {
  readonly process: Process;
}

/** What the seed has chosen for the whole run. */
interface Stage {
  readonly world: World;
  readonly cluster: Cluster<Instance>;
  readonly chance: Chance;
  readonly pick: <Choice>(...choices: Choice[]) => Choice;
  readonly isQueue: boolean;
  readonly reference: GroupReference;
  readonly pauseMsEnd: number;
}

export async function runMixedReceives(
  seed: number,
  onWorld: (world: World) => void,
): Promise<void> {
  const chance = createChance(seed, 'receives');
  const pick: Stage['pick'] = (...choices) => choices[chance.below(choices.length)];
  const world = createWorld({ seed, faults: pick(CALM, CALM, { ...STORM, crash: 0.1 }) });
  onWorld(world);
  const isLocal = chance.percent(40);
  const isQueue = chance.percent(35);
  const cluster = new Cluster(
    world,
    { seed, services: isLocal ? pick(1, 1, 2) : pick(1, 2, 3), waitsForResponses: false },
    (process) => createInstance(process, isLocal),
  );
  const reference = isQueue ? queueReference(STREAM) : { stream: STREAM, group: 'workers' };
  const pauseMsEnd = pick(1, 100, 1_500);
  const stage: Stage = { world, cluster, chance, pick, isQueue, reference, pauseMsEnd };

  const calm = createInstance(world.process('calm', { faults: CALM, skewMs: 0 }), isLocal);
  calm.process.run(() => declare(stage, calm));
  await runOut({ world, oracle: NO_ORACLE });

  cluster.client(() => publish(stage));
  cluster.client(() => disturb(stage));
  for (let worker = 0; worker < WORKERS; worker++) cluster.client(() => work(stage));
  await runOut({ world, oracle: NO_ORACLE });
}

/** The trace also gets what a receive reports to the metrics and to the alarm of leases. */
function createInstance(process: Process, isLocal: boolean): Instance {
  const { clock, random } = process;
  const meter = createPrometheusMeter();
  const store = createAwsStore({ ...process, meter, telemetry: { error() {}, warn() {} } });
  const metrics = createLogMetrics(meter);
  const counters = { ...metrics.claims, ...metrics.settledMessages, all: metrics.groupMessages };
  for (const [name, counter] of Object.entries(counters))
    counter.add = (count: number) => recordResult(`counter ${name}`, count);
  const components = createComponents({
    clock: { ...clock, wait: (ms, until) => clock.wait(Math.ceil(ms), until) },
    random,
    store: {
      ...store,
      groups: { ...store.groups, ...(isLocal && { isLocal, rootSize: LOCAL_ROOT_SIZE }) },
      waker: createLocalWaker(),
    },
    metrics,
    defer: queueMicrotask,
    lanes: 'stream',
  });
  components.leaseAlarm.notice = (dueMs) => recordResult('lease alarm', dueMs);
  return { ...components, process };
}

async function declare({ pick, isQueue, reference }: Stage, instance: Instance): Promise<void> {
  if (isQueue) {
    await declareQueue(instance, STREAM, { principal, settings: pick(...QUEUES) });
    return;
  }
  await declareStream(instance, STREAM, {});
  await declareGroup(instance, reference, {
    principal,
    settings: groupSettings(pick(...GROUPS)),
    start: { position: { kind: 'first' } },
  });
}

async function publish({ cluster, chance, pick, isQueue, pauseMsEnd }: Stage): Promise<void> {
  const someRecord = () => {
    const key = Buffer.from(pick('a', 'a', 'b', 'b', 'c', 'd'));
    return {
      key,
      routingKey: key,
      body: Buffer.from(`m${cluster.newNumber()}`),
      contentType: 'text/plain',
      properties: Buffer.from(JSON.stringify({ priority: chance.below(3) })),
    };
  };
  for (let round = 0; round < ROUNDS; round++) {
    const batch = encodeBatch(Array.from({ length: pick(1, 4, 20) }, someRecord), true);
    await cluster.call((instance) =>
      isQueue
        ? publishToQueue(instance, { principal, queue: STREAM, batch })
        : instance.appends.submit({ stream: STREAM, batch, timeMs: instance.clock.nowMs() }),
    );
    await cluster.pause(chance.below(pauseMsEnd));
  }
}

/** Settles most claims in its next receive. Sometimes it repeats a request, as if the response had been lost. */
async function work(stage: Stage): Promise<void> {
  const { cluster, chance, pick, isQueue, reference } = stage;
  const member = pick('a', 'b', 'c', 'd', 'e', undefined);
  let claim: string | undefined;
  for (let round = 0; round < ROUNDS; round++) {
    const request = {
      member,
      requestId: pick(`r${cluster.newNumber()}`, undefined),
      max: pick(1, 1, 2, 5, 101),
      bytesMax: BYTES_MAX,
      waitMs: pick(0, 0, 2_000),
      leaseMs: pick(undefined, 1_000, 8_000),
      settle: claim && chance.percent(80) ? someSettlement(stage, claim) : undefined,
      takeTurn: async () => {},
    };
    for (let copies = pick(1, 1, 1, 2); copies > 0; copies--) {
      const heard = await cluster.call((instance) => {
        if (isQueue) return receiveFromQueue(instance, { ...request, queue: STREAM }, signal);
        const components = chance.percent(5) ? trimmingBeforeReads(instance) : instance;
        return receiveClaim(components, { ...request, ...reference }, signal);
      });
      claim = heard.kind === 'answer' ? heard.result.delivered?.token : undefined;
      await cluster.pause(chance.below(stage.pauseMsEnd));
    }
  }
}

/** Retention removes all messages between a receive's snapshot and its read. */
function trimmingBeforeReads(instance: Instance): Instance {
  const { log } = instance;
  const readChunks: typeof log.readChunks = async ({ streamId }) => {
    await log.trim(streamId, (await log.tail(STREAM)).next);
    return [];
  };
  return { ...instance, log: { ...log, readChunks } };
}

function someSettlement({ chance, pick }: Stage, claim: string): SettlementRequest {
  const kind = pick(undefined, undefined, undefined, 'failed', 'released', 'delayed', 'terminal');
  return {
    // A claim of another group, or an offset outside the claim, fails the request.
    claim: chance.percent(5) ? claim.replace(/^./, (first) => (first === '0' ? '1' : '0')) : claim,
    selection: chance.percent(5) ? { kind: 'offsets', offsets: [10_000] } : { kind: 'all' },
    rejection: kind && { kind, reason: '', ...(kind === 'delayed' && { delayMs: 500 }) },
  };
}

/** Removes members and messages, and moves the cursor past the end as a restore of the stream does. */
async function disturb(stage: Stage): Promise<void> {
  const { world, cluster, chance, pick, isQueue, reference } = stage;
  const leave = (instance: Instance) =>
    leaveGroup(instance, reference, { member: pick('a', 'b', 'c'), isUnstarted: false });
  const trim = async ({ log }: Instance) => {
    const { streamId, next } = await log.tail(STREAM);
    await log.trim(streamId, chance.below(next + 1));
  };
  const loseObject = async () => {
    const { names } = await world.objects.list({ prefix: '' });
    if (names.length > 0) await world.objects.deleteMany([pick(...names)]);
  };
  const passEnd = async (instance: Instance) => {
    const { loaded, view } = await loadView(instance, reference);
    const structure = { ...nextStructure(view), claimed: view.next + 5 };
    await saveChange(instance, loaded, { structure });
  };
  const disturbance = isQueue ? leave : pick(leave, leave, trim, trim, loseObject, passEnd);
  for (let round = 0; round < ROUNDS; round++) {
    await cluster.pause(chance.below(stage.pauseMsEnd + 400));
    await cluster.call(disturbance);
  }
}
