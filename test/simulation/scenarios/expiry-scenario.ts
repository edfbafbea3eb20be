/** `delete_after` races with each request that must keep a stream (PROTOCOL R37). */

import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { NO_ARGUMENTS } from '../../../lib/core/exchanges/binding.ts';
import { bindExchange } from '../../../lib/services/exchanges/bindings.ts';
import { declareExchange } from '../../../lib/services/exchanges/exchanges.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { changeStream } from '../../../lib/services/streams/change-stream.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { batchOf } from '../../support/batches.ts';
import { CALM, STORM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { SKEW_MS_END } from '../simulated-clock.ts';
import { Cluster } from './cluster.ts';
import { runOut } from './run-out.ts';
import { createInstance } from './wake-scenario.ts';

const { signal } = new AbortController();
const AFTER_MS = 3_600_000;
const STEP_MS = 120_000;
const DELAY_MS = 100 * 86_400_000;
const FINAL_RUNS = 5;

function publish(components, stream: string, more = {}) {
  return publishMessages(components, { stream, batch: batchOf('m'), ...more });
}

/** Once acknowledged, a publish keeps the stream for a period, and any other request for good. */
const RIVALS = {
  publish,
  publishBehind(components, stream) {
    const clock = { ...components.clock, nowMs: () => components.clock.nowMs() - 2 * AFTER_MS };
    return publish({ ...components, clock }, stream);
  },
  delay: (components, stream) =>
    publish(components, stream, {
      delayed: [
        {
          index: 0,
          field: 'deliver_at',
          delay: { kind: 'at', ms: components.clock.nowMs() + DELAY_MS },
        },
      ],
    }),
  bind: (components, name) =>
    bindExchange(components, {
      principal,
      source: 'e',
      destination: { kind: 'stream', name },
      routingKey: '',
      arguments: NO_ARGUMENTS,
    }),
  group: (components, stream) =>
    declareGroup(
      components,
      { stream, group: 'g' },
      { principal, start: { position: { kind: 'first' } } },
    ),
  unset: (components, stream) =>
    changeStream(components, stream, { settings: {}, reset: ['delete_after'] }),
};

async function calmly(stage, work) {
  const process = stage.world.process(`calm ${stage.newNumber()}`, { faults: CALM, skewMs: 0 });
  process.run(() => work(createInstance(process)));
  await runOut(stage);
}

async function begin(world, options) {
  const stage = Object.assign(new Cluster(world, options, createInstance), {
    oracle: { check: () => {} },
    witness: createInstance(world.process('witness', { faults: CALM, skewMs: 0 })),
    /** By stream. */
    races: new Map<string, { keptMs: number; mayStay: boolean }>(),
    /** By the partition of a stream's tail. */
    deletedMs: new Map<string, number>(),
  });
  world.table.watch(({ key, before, after }) => {
    if (before && !after) stage.deletedMs.set(key.k, stage.nowMs());
  });
  const settings = { type: 'fanout', internal: false, autoDelete: false };
  await calmly(stage, ({ components }) =>
    declareExchange(components, 'e', { principal, settings }),
  );
  return stage;
}

const maintain = ({ store }) => store.maintenance.run(signal);

/** Without a process that has run throughout, a new instance takes the pause for a stop, and deletes nothing. */
async function passUptime(stage, ms: number) {
  const { process, store } = stage.witness;
  await stage.pause(ms);
  await new Promise((resolve) => process.run(() => store.uptime.record().then(resolve)));
}

/** Runs `inner` just before the first request of `outer` that `isChosen`. */
function interrupt(stage, { outer, inner, isChosen }) {
  let running: Promise<unknown> | undefined;
  return stage.callIntercepted(async (call, send) => {
    if (running === undefined && isChosen(call)) {
      running = stage.call(inner);
      await running;
    }
    return await send();
  }, outer);
}

async function race(stage) {
  const { chance } = stage;
  const stream = `s${stage.newNumber()}`;
  const kind = Object.keys(RIVALS)[chance.below(Object.keys(RIVALS).length)];
  const record = { keptMs: 0, mayStay: !kind.startsWith('publish') };
  stage.races.set(stream, record);
  const { result } = await stage.call(async ({ components }) => {
    await declareStream(components, stream, { delete_after: AFTER_MS });
    return await publish(components, stream);
  });
  if (result === undefined) return;
  await passUptime(stage, STEP_MS);
  await stage.call(maintain);
  await passUptime(stage, AFTER_MS + STEP_MS);

  async function rival({ components }) {
    const beganMs = stage.nowMs();
    await RIVALS[kind](components, stream);
    record.keptMs = record.mayStay
      ? Number.POSITIVE_INFINITY
      : beganMs + AFTER_MS - 2 * SKEW_MS_END;
  }
  const isDeletion = ({ method, args }) =>
    method === 'transact' && args[0][0].key?.k === tailKey(stream).k;
  const isWrite = ({ method }) => ['put', 'update', 'transact'].includes(method);
  const orders = [
    () => interrupt(stage, { outer: maintain, inner: rival, isChosen: isDeletion }),
    () => interrupt(stage, { outer: rival, inner: maintain, isChosen: isWrite }),
    () => Promise.all([maintain, rival, maintain].map((work) => stage.call(work))),
  ];
  await orders[chance.below(orders.length)]();
  await passUptime(stage, STEP_MS);
  await stage.call(maintain);
}

function finish(stage) {
  return calmly(stage, async (instance) => {
    const { clock, catalog } = instance.components;
    for (let runs = 0; runs < FINAL_RUNS; runs++) {
      await clock.wait(AFTER_MS + STEP_MS, signal);
      demand((await maintain(instance)).failed === 0, 'MAINTENANCE_FAILED', () => `run ${runs}`);
    }
    for (const [stream, { keptMs, mayStay }] of stage.races) {
      const deletedMs = stage.deletedMs.get(tailKey(stream).k) ?? Number.POSITIVE_INFINITY;
      demand(deletedMs >= keptMs, 'DELETED_EARLY', () => stream);
      demand(mayStay || !(await catalog.load(stream)), 'NEVER_EXPIRED', () => stream);
    }
  });
}

const IDLING = {
  name: 'idling',
  // A race takes about a hundred requests, and few would get that far in a storm.
  faults: { ...STORM, unavailable: 0.3, lostRequest: 0.3, lostAnswer: 0.5, stall: 0.2, crash: 0.1 },
  begin,
  finish,
  // A second client's maintenance would mostly delete a stream before its race.
  cast: [{ work: race, clients: 1, rounds: 5 }],
};

export const EXPIRY_SCENARIOS = [
  IDLING,
  // A client that times out moves on before most races begin.
  {
    ...IDLING,
    name: 'race-idling',
    faults: { ...IDLING.faults, crash: 0 },
    waitsForResponses: true,
  },
];
