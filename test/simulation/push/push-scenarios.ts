/** Push targets under publishes, redrives, seeks and pauses (PROTOCOL R28). */

import { ANYONE } from '../../../lib/core/access/permission.ts';
import { runOf } from '../../../lib/core/groups/offset-runs.ts';
import type { CallResult } from '../../../lib/core/push/target.ts';
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import { type GroupReference, queueReference } from '../../../lib/services/groups/load-group.ts';
import { redriveGroup } from '../../../lib/services/groups/redrive-group.ts';
import { seekGroup } from '../../../lib/services/groups/seek-group.ts';
import { changeTarget, deleteTarget, setTarget } from '../../../lib/services/push/manage-target.ts';
import { startDueRunners } from '../../../lib/services/push/start-runners.ts';
import { enforceQueue } from '../../../lib/services/queues/enforce-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { readStored } from '../../../lib/services/queues/queued-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { raiseWakeItem } from '../../../lib/stores/aws/push/wake-runner.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import type { Instance } from '../delivery/delivery-stage.ts';
import { isAlive } from '../delivery/places.ts';
import { CALM, STORM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Scenario, Work } from '../scenarios/scenario.ts';
import {
  checkAttempts,
  checkKeyOrder,
  checkPriorities,
  KEYS,
  RANKED_BATCHES,
} from './order-oracles.ts';
import { PushStage, STREAM } from './push-stage.ts';
import { SLOT_SCENARIOS } from './slot-scenarios.ts';

const { signal } = new AbortController();
/** Other results do not declare key order, so a target changes between both sizes of call. */
const DONE: CallResult = { kind: 'done', failures: [], keepsKeyOrder: true };
const ROUNDS_MAX = 60;
const principal = ANYONE;
const GROUP = { stream: STREAM, group: 'a' };

const isQueue = (stage: PushStage) => stage.entries.has('varve.queue');
const ownersOf = (stage: PushStage) =>
  [...stage.entries.keys()].map((group) => ({ stream: STREAM, group }));
const anyOwner = (stage: PushStage) => ownersOf(stage)[stage.chance.below(stage.entries.size)];

export function someTarget({ chance }: PushStage) {
  return { function: 'f', batch_size: 1 + chance.below(3), concurrency: 1 + chance.below(3) };
}

const publish: Work<PushStage> = (stage) =>
  publishKeys(
    stage,
    Array.from({ length: 1 + stage.chance.below(3) }, () => stage.chance.below(2)),
  );

const publishPairs: Work<PushStage> = (stage) => publishKeys(stage, [0, 1, 0, 1, 0, 1]);

export async function publishKeys(
  stage: PushStage,
  keys: readonly number[],
  through?: Instance,
): Promise<void> {
  const records = keys.map((key) => ({
    body: Buffer.from('m'),
    contentType: 'text/plain',
    key: Buffer.from(`k${key}`),
  }));
  const batch = encodeBatch(records, false);
  const publish = (instance: Instance) =>
    isQueue(stage)
      ? publishToQueue(instance, { principal, queue: STREAM, batch })
      : instance.appends.submit({ stream: STREAM, batch, timeMs: instance.clock.nowMs() });
  await (through ? publish(through) : stage.call(publish));
}

const redrive: Work<PushStage> = async (stage) => {
  await stage.call((instance) => redriveGroup(instance, GROUP, {}));
};

/** A clock that is ahead would make the messages due later, which is the schedule's job. */
const redriveOnTime: Work<PushStage> = async (stage) => {
  await stage.call((instance) =>
    redriveGroup(
      { ...instance, clock: { ...instance.clock, nowMs: () => stage.nowMs() } },
      GROUP,
      {},
    ),
  );
};

/** A writer fails between its write of the wake item and its invoke. Another then publishes. */
const publishAfterFailedWriter: Work<PushStage> = async (stage) => {
  await stage.call(async ({ process }) => {
    const tail = decodeTail(stage.tail);
    if (tail.isAsleep) await raiseWakeItem(process, tail, 'if lower');
  });
  await publish(stage);
};

const seek: Work<PushStage> = async (stage) => {
  await stage.call((instance) => seekGroup(instance, GROUP, { position: { kind: 'first' } }));
};

/** A seek begins between the redrive's read and its write. */
const redriveDuringSeek: Work<PushStage> = async (stage) => {
  await stage.call((instance) => {
    const change = async (...args) => {
      await new Promise((begun) => {
        stage.world.table.watch(({ key, after }) => key.s === 'h' && after?.q && begun());
        stage.client(() => seek(stage).then(begun));
      });
      return await instance.openRows.change(...args);
    };
    const openRows = new Proxy(instance.openRows, {
      get: (rows, name) => (name === 'change' ? change : rows[name].bind(rows)),
    });
    return redriveGroup({ ...instance, openRows }, GROUP, {});
  });
};

export const toggle: Work<PushStage> = async (stage) => {
  const fields = { paused: stage.chance.percent(40) };
  const owner = anyOwner(stage);
  await stage.call((instance) => changeTarget(instance, owner, { principal, fields }));
};

const resume: Work<PushStage> = async (stage) => {
  const fields = { paused: false };
  await stage.call((instance) =>
    changeTarget(instance, queueReference(STREAM), { principal, fields }),
  );
};

const replace: Work<PushStage> = async (stage) => {
  await stage.call((instance) => deleteTarget(instance, GROUP, principal));
  await stage.pause(stage.chance.below(1_500));
  const fields = someTarget(stage);
  await stage.call((instance) => setTarget(instance, GROUP, { principal, fields }));
};

export const schedule: Work<PushStage> = async (stage) => {
  await stage.call((instance) => startDueRunners(instance, instance.clock.nowMs() + 1));
};

function anyResult(stage: PushStage, offsets: readonly number[]): CallResult {
  const { chance } = stage;
  const failures = offsets.filter(() => chance.percent(30)).map((offset) => ({ offset }));
  const results: readonly CallResult[] = [
    { kind: 'done', failures, ...(failures.length === 1 && { keepsOrder: true }) },
    { kind: 'failed', code: 'http_500' },
    { kind: 'unavailable', code: 'http_503', retryAfterMs: chance.below(8_000) },
    chance.percent(20) ? { kind: 'gone' } : DONE,
  ];
  return results[chance.below(10)] ?? DONE;
}

interface Setup {
  readonly isUnreliable: boolean;
  /** Otherwise the messages of `prepare` would be delivered before any fault. */
  readonly isPaused?: true;
  /** The settings of each group. Without any, the stream is a queue. */
  groups(stage: PushStage): readonly object[];
  /** Replaces {@link declare}. */
  prepare?(instance: Instance): Promise<readonly GroupReference[]>;
  result(stage: PushStage, offsets: readonly number[], call: PushCall): CallResult;
}

function pushing({
  isUnreliable,
  isPaused,
  groups,
  prepare,
  result,
}: Setup): Pick<Scenario<PushStage>, 'begin' | 'finish'> {
  return {
    async begin(world, options) {
      const stage = new PushStage(world, { ...options, isUnreliable });
      stage.handler = (call, offsets) => result(stage, offsets, call);
      await stage.calmly(async (instance) => {
        for (const owner of await (prepare?.(instance) ?? declare(instance, groups(stage))))
          await setTarget(instance, owner, {
            principal,
            fields: { ...someTarget(stage), ...(isPaused && { paused: true }) },
          });
      });
      return stage;
    },
    finish,
  };
}

export async function declare(instance: Instance, groups: readonly object[]) {
  if (groups.length === 0) {
    await declareQueue(instance, STREAM, { principal, settings: {} });
    return [queueReference(STREAM)];
  }
  await declareStream(instance, STREAM, {});
  const owners = groups.map((_, at) => ({ stream: STREAM, group: 'ab'[at] }));
  for (const [at, owner] of owners.entries())
    await declareGroup(instance, owner, {
      principal,
      settings: groupSettings(groups[at]),
      start: { position: { kind: 'first' } },
    });
  return owners;
}

function unfinished(stage: PushStage): readonly string[] {
  return stage
    .consumers()
    .filter(({ entry, places }) => entry.push?.paused === false && places.values().some(isAlive))
    .map(({ entry }) => entry.name);
}

export async function followSchedule(stage: PushStage, hasWork: () => boolean): Promise<void> {
  for (let round = 0; hasWork(); round++) {
    demand(round < ROUNDS_MAX, 'WOKEN_FOREVER', () => `${unfinished(stage)}`);
    await stage.calmly(async (instance) => {
      await instance.clock.wait(60_000, signal);
      await expireLeases(instance, instance.clock.nowMs(), signal);
      await startDueRunners(instance, instance.clock.nowMs() + 1);
    });
  }
}

async function finish(stage: PushStage): Promise<void> {
  if (!stage.isUnreliable && !stage.hasGivenUp)
    demand(unfinished(stage).length === 0, 'LEFT_TO_THE_SCHEDULE', () => `${unfinished(stage)}`);
  await finishBySchedule(stage);
}

/** The schedule alone must finish every message, and then have nothing left. */
export async function finishBySchedule(stage: PushStage): Promise<void> {
  // A refusing receiver recovers by itself, and goes on checking its calls.
  if (!stage.receiver) stage.handler = () => DONE;
  await followSchedule(stage, () => stage.wakeItem !== undefined);
  demand(unfinished(stage).length === 0, 'NEVER_FINISHED', () => `${unfinished(stage)}`);
  if (!isQueue(stage)) return;
  const [{ entry, next, places }] = stage.consumers();
  for (let at = 0; at < next; at++)
    demand(
      places.has(at) || stage.handled.has(`${entry.groupId} ${at}`),
      'ACKNOWLEDGED_UNHANDLED',
      () => `${at}`,
    );
}

function someGroups({ chance }: PushStage): readonly object[] {
  return Array.from({ length: chance.below(3) }, () => ({
    max_attempts: 1 + chance.below(3),
    backoff: { base: chance.below(4_000) },
    ordering: chance.percent(40) ? 'key' : 'none',
  }));
}

/** Messages are finished after one call, so that the runner sleeps often. */
const DYING: Omit<Setup, 'isUnreliable'> = {
  groups: () => [{ max_attempts: 1 }],
  result: ({ chance }) => (chance.percent(60) ? { kind: 'failed', code: 'http_500' } : DONE),
};
/** Refuses some messages, or all, for its first calls. No handler ever fails, so nothing may use an attempt. */
function refusing(stage: PushStage, offsets: readonly number[], call: PushCall): CallResult {
  const { chance, handled } = stage;
  const { groupId, settings } = stage.consumers()[0].entry;
  demand(call.again.size === 0, 'ATTEMPT_USED', () => `${offsets}`);
  // Keys alternate from one offset to the next.
  const step = settings.mode === 'single_active' ? 1 : 2;
  if (settings.mode === 'single_active' || settings.ordering === 'key')
    for (const at of offsets)
      demand(
        at < step || offsets.includes(at - step) || handled.has(`${groupId} ${at - step}`),
        'OUT_OF_ORDER',
        () => `${at}`,
      );
  stage.receiver ??= {
    calls: 4 + chance.below(12),
    every: 1 + chance.below(4),
    isGateway: chance.percent(50),
  };
  const { every, isGateway } = stage.receiver;
  if (stage.receiver.calls-- <= 0 || offsets.every((at) => at % every > 0)) return DONE;
  // Later ones could count, because a wrong clock can make the outage seem long.
  const isUncounted = isGateway && !stage.receiver.hasRefused;
  stage.receiver.hasRefused = true;
  return isUncounted
    ? { kind: 'failed', code: 'http_502' }
    : { kind: 'unavailable', code: 'http_503' };
}

const REFUSING: Omit<Setup, 'isUnreliable'> = {
  groups: ({ chance }) =>
    [[], [{}], [{}], [{ ordering: 'key' }], [{ mode: 'single_active' }]][chance.below(5)],
  result: refusing,
};

/** Checks each call, and fails in every way for the first ones. No message dies, so each must wait for its key. */
function checked(check: (stage: PushStage, offsets: readonly number[]) => void): Setup['result'] {
  return (stage, offsets, call) => {
    check(stage, offsets);
    checkAttempts(stage, call);
    stage.receiver ??= { calls: stage.chance.below(16) };
    return stage.receiver.calls-- > 0 ? anyResult(stage, offsets) : DONE;
  };
}

const KEYED: Omit<Setup, 'isUnreliable'> = {
  groups: ({ chance }) => [
    { ordering: 'key', max_attempts: 100, backoff: { base: chance.below(1_000) } },
  ],
  result: checked(checkKeyOrder),
};

const RANKED: Omit<Setup, 'isUnreliable'> = {
  groups: () => [],
  async prepare(instance) {
    await declareQueue(instance, STREAM, { principal, settings: { max_priority: 3 } });
    for (const priorities of RANKED_BATCHES) {
      const records = priorities.map((priority) => ({
        body: Buffer.from('m'),
        contentType: 'text/plain',
        properties: Buffer.from(JSON.stringify({ priority })),
      }));
      await publishToQueue(instance, {
        principal,
        queue: STREAM,
        batch: encodeBatch(records, false),
      });
      await enforceQueue(instance, STREAM);
    }
    return [queueReference(STREAM)];
  },
  result: checked(checkPriorities),
};

const isBad = (offset: number) => offset % 3 > 0;

/** A bad message fails with its offset as the error, until one of its failures is terminal. */
const REJECTING: Omit<Setup, 'isUnreliable'> = {
  groups: () => [],
  async prepare(instance) {
    // Unlike a queue, a stream adds no group to the stage.
    await declareStream(instance, 'dead', {});
    const settings = { dead_letter_exchange: '', dead_letter_routing_key: 'dead' };
    await declareQueue(instance, STREAM, { principal, settings });
    return [queueReference(STREAM)];
  },
  result(stage, offsets) {
    const failures = offsets
      .filter(isBad)
      .map((offset) => ({ offset, reason: `${offset}`, terminal: stage.chance.percent(80) }));
    return { kind: 'done', failures };
  },
};

/** The schedule alone must leave one dead letter for each bad message, with its own error. */
async function finishRejecting(stage: PushStage): Promise<void> {
  await followSchedule(stage, () => stage.consumers()[0].places.size > 0);
  await stage.calmly(async (instance) => {
    const stream = await instance.log.tail('dead');
    const stored = await Array.fromAsync(
      readStored(instance.log, { stream }, runOf(0, stream.next)),
    );
    const errors = stored
      .flat()
      .map(({ record }) => JSON.parse(Buffer.from(record.headers))['x-death'][0].error);
    const bad = [...Array(stage.consumers()[0].next).keys()].filter(isBad);
    const code = errors.length > bad.length ? 'COPIED_TWICE' : 'LOST';
    demand(`${errors.sort((a, b) => a - b)}` === `${bad}`, code, () => `${errors}, not ${bad}`);
  });
}

const LATE = { ...CALM, late: 2, lateTwin: 3, repeated: 3, lostAnswer: 2 };

export const PUSH_SCENARIOS: readonly Scenario<PushStage>[] = [
  {
    name: 'pushing',
    ...pushing({ isUnreliable: true, groups: someGroups, result: anyResult }),
    cast: [
      { work: publish, clients: 2, rounds: 3 },
      { work: toggle, clients: 1, rounds: 2 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'push-refused',
    ...pushing({ isUnreliable: true, ...REFUSING }),
    cast: [
      { work: publishPairs, clients: 1, rounds: 2 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'push-keys',
    ...pushing({ isUnreliable: true, ...KEYED }),
    cast: [
      { work: (stage) => publishKeys(stage, KEYS), clients: 1, rounds: 2 },
      { work: toggle, clients: 1, rounds: 2 },
      { work: replace, clients: 1, rounds: 1 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'push-priorities',
    ...pushing({ isUnreliable: true, ...RANKED, isPaused: true }),
    cast: [
      { work: resume, clients: 1, rounds: 1 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'push-dead-letters',
    ...pushing({ isUnreliable: true, ...REJECTING }),
    finish: finishRejecting,
    cast: [
      { work: publish, clients: 2, rounds: 3 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'push-waking',
    ...pushing({ isUnreliable: true, groups: () => [{}], result: () => DONE }),
    faults: LATE,
    cast: [
      { work: publish, clients: 3, rounds: 4 },
      { work: schedule, clients: 1, rounds: 8 },
    ],
  },
  {
    name: 'reviving',
    ...pushing({ isUnreliable: true, ...DYING }),
    faults: { ...LATE, shortPage: STORM.shortPage },
    pauseMsEnd: 3_000,
    cast: [
      { work: publish, clients: 1, rounds: 2 },
      { work: redrive, clients: 2, rounds: 4 },
      { work: seek, clients: 1, rounds: 2 },
      { work: schedule, clients: 1, rounds: 6 },
    ],
  },
  {
    name: 'race-reviving',
    ...pushing({ isUnreliable: true, ...DYING }),
    faults: CALM,
    cast: [
      { work: publish, clients: 1, rounds: 2 },
      { work: redriveDuringSeek, clients: 1, rounds: 5 },
    ],
  },
  {
    name: 'retargeting',
    ...pushing({ isUnreliable: true, ...DYING }),
    faults: CALM,
    cast: [
      { work: publish, clients: 1, rounds: 2 },
      { work: replace, clients: 1, rounds: 4 },
      { work: redrive, clients: 2, rounds: 6 },
    ],
  },
  {
    name: 'pushing-calmly',
    ...pushing({ isUnreliable: false, ...DYING }),
    faults: CALM,
    waitsForResponses: true,
    cast: [
      { work: publish, clients: 3, rounds: 3 },
      { work: redriveOnTime, clients: 1, rounds: 3 },
      { work: toggle, clients: 1, rounds: 2 },
    ],
  },
  {
    name: 'push-failed-writers',
    ...pushing({ isUnreliable: false, ...DYING }),
    faults: CALM,
    waitsForResponses: true,
    pauseMsEnd: 5_000,
    cast: [{ work: publishAfterFailedWriter, clients: 2, rounds: 3 }],
  },
  ...SLOT_SCENARIOS,
];
