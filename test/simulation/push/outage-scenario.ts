/** Many tenants fail or are paused at once, and no first attempt of another key waits for them (SPEC PU30, K31). */

import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { PAUSES_MIN } from '../../../lib/core/fairness/plan-postponing.ts';
import { hasOffset } from '../../../lib/core/groups/offset-runs.ts';
import { isProbing } from '../../../lib/core/push/push-status.ts';
import type { CallResult, ItemFailure } from '../../../lib/core/push/target.ts';
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { type GroupReference, queueReference } from '../../../lib/services/groups/load-group.ts';
import { type Retried, retryWaiting } from '../../../lib/services/groups/retry-waiting.ts';
import { setTarget } from '../../../lib/services/push/manage-target.ts';
import { changeQueue, declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import type { Instance } from '../delivery/delivery-stage.ts';
import { isAlive, type Places } from '../delivery/places.ts';
import { RetryWaits } from '../delivery/retry-waits.ts';
import { demand } from '../oracle/violation.ts';
import type { ClusterOptions } from '../scenarios/cluster.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import type { World } from '../world.ts';
import { checkAttempts } from './order-oracles.ts';
import {
  finishBySchedule,
  followSchedule,
  publishKeys,
  schedule,
  someTarget,
} from './push-scenarios.ts';
import { PushStage, STREAM } from './push-stage.ts';

const { signal } = new AbortController();
const PAUSED: readonly number[] = [0, 1, 2];
const HEALTHY = 5;
/** Every publish has these keys, so a message's key follows from its offset. The others always fail. */
const KEYS: readonly number[] = [0, 3, 1, 4, 2, HEALTHY];
/** Enough errors in a row for probes. */
const OUTAGE_PUBLISHES = 7;
/** Longer than any run, with its stalls. */
const PAUSE_MS = 20 * 86_400_000;
/** Of the schedule. Waiting for the probes of retries would take more. */
const ROUNDS_AFTER_PAUSE_MAX = 4;
const SETTINGS = {
  fairness: 'key',
  max_attempts: 1_000,
  backoff: { base: 30_000, factor: 2, cap: 60_000 },
};

const keyAt = (at: number) => KEYS[at % KEYS.length];

class OutageStage extends PushStage {
  readonly waits = new RetryWaits();
  /** The offsets that have been in a call. */
  readonly called = new Set<number>();
  owner: GroupReference;
  isRecovered = false;
  /** Whether the healthy key fails too, so that no success ends the probes of retries until a pause ends. */
  isAllDown = false;
  #places: Places = new Map();

  override handler = (call: PushCall, offsets: readonly number[]): CallResult => {
    checkAttempts(this, call);
    for (const at of offsets) this.called.add(at);
    const failures = offsets.flatMap((offset): ItemFailure[] => {
      const key = keyAt(offset);
      const failure = { offset, reason: `${offset} failed` };
      if (this.isRecovered) return [];
      // The first publish only fails, so the paused keys have retries too.
      if (PAUSED.includes(key) && offset >= KEYS.length)
        return this.isAllDown ? [] : [{ ...failure, delayMs: PAUSE_MS, pausesKey: true }];
      return key === HEALTHY && !this.isAllDown ? [] : [failure];
    });
    return { kind: 'done', failures };
  };

  protected override checkGroups(): void {
    super.checkGroups();
    for (const { entry, places } of this.consumers()) {
      const items = this.groups.get(entry.groupId);
      this.waits.check(this.#places, places, { items, settings: entry.settings });
      this.#places = places;
    }
  }

  /** The unfinished messages of these keys that no call has had. */
  untried(isWanted: (key: number) => boolean): readonly number[] {
    const [{ places }] = this.consumers();
    const waiting = [...places].flatMap(([at, place]) => (isAlive(place) ? at : []));
    return waiting.filter((at) => isWanted(keyAt(at)) && !this.called.has(at));
  }
}

async function declare(instance: Instance, isQueue: boolean): Promise<GroupReference> {
  if (isQueue) {
    await declareQueue(instance, STREAM, { principal, settings: SETTINGS });
    return queueReference(STREAM);
  }
  const reference = { stream: STREAM, group: 'a' };
  await declareStream(instance, STREAM, {});
  const start = { position: { kind: 'first' } } as const;
  await declareGroup(instance, reference, { principal, settings: groupSettings(SETTINGS), start });
  return reference;
}

async function begin(world: World, options: ClusterOptions): Promise<OutageStage> {
  const stage = new OutageStage(world, { ...options, isUnreliable: true });
  await stage.calmly(async (instance) => {
    stage.owner = await declare(instance, options.seed % 2 === 0);
    await setTarget(instance, stage.owner, { principal, fields: someTarget(stage) });
  });
  return stage;
}

async function endPause(instance: Instance, stage: OutageStage, key: number): Promise<void> {
  stage.waits.mayEndEarly = true;
  let cursor: Retried['cursor'];
  do ({ cursor } = await retryWaiting(instance, [stage.owner], { key: `k${key}`, cursor }));
  while (cursor);
}

/** Ends a pause early, or changes a TTL that no message reaches. */
async function operate(stage: OutageStage): Promise<void> {
  const { chance, owner } = stage;
  if (chance.percent(30))
    return void (await stage.call((instance) => endPause(instance, stage, chance.below(3))));
  if (owner.group === 'a') return;
  const ttl = chance.percent(50) && { message_ttl: `${300 + chance.below(50)}D` };
  const change = () => ({ ...SETTINGS, ...ttl });
  await stage.call((instance) => changeQueue(instance, STREAM, { principal, change }));
}

async function publishCalmly(stage: OutageStage): Promise<void> {
  await stage.calmly((instance) => publishKeys(stage, KEYS, instance));
}

async function finishOutage(stage: OutageStage): Promise<void> {
  const isRunning = (key: number): boolean => !PAUSED.includes(key);
  for (let left = 2; left > 0; left--) {
    await publishCalmly(stage);
    await followSchedule(stage, () => stage.untried(isRunning).length > 0);
  }
  // The last publish came while all three keys were paused.
  const [{ entry }] = stage.consumers();
  const { turns, keyTimes } = stage.groups.get(entry.groupId).root;
  const lined = stage
    .untried((key) => !isRunning(key))
    .filter((at) => turns?.lines.some(({ runs, parked }) => !parked && hasOffset(runs, at)));
  demand(
    (keyTimes?.times.size ?? 0) < PAUSES_MIN || lined.length === 0,
    'PAUSED_KEY_HOLDS_LINE',
    () => `${lined}`,
  );

  stage.isAllDown = true;
  for (let left = OUTAGE_PUBLISHES; left > 0; left--) await publishCalmly(stage);
  await followSchedule(stage, () => stage.untried(isRunning).length > 0);
  await stage.calmly(async (instance) => {
    demand(
      !isProbing(await instance.push.status(entry)),
      'ERRORS_HOLD_FIRST_ATTEMPTS',
      () => entry.name,
    );
    if (stage.chance.percent(50)) await instance.clock.wait(PAUSE_MS, signal);
    else for (const key of PAUSED) await endPause(instance, stage, key);
  });
  const untried = () => stage.untried(() => true);
  let rounds = 0;
  await followSchedule(stage, () => untried().length > 0 && rounds++ < ROUNDS_AFTER_PAUSE_MAX);
  demand(untried().length === 0, 'FIRST_ATTEMPT_BEHIND_RETRIES', () => `${untried()}`);

  stage.isRecovered = true;
  await stage.calmly(({ clock }) => clock.wait(2 * PAUSE_MS, signal));
  await finishBySchedule(stage);
}

export const PUSHED_OUTAGE_SCENARIO: Scenario<OutageStage> = {
  name: 'push-outage',
  begin,
  finish: finishOutage,
  cast: [
    { work: (stage) => publishKeys(stage, KEYS), clients: 2, rounds: 2 },
    { work: schedule, clients: 1, rounds: 4 },
    { work: operate, clients: 1, rounds: 3 },
  ],
};
