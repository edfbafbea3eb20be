/** A target that pauses one tenant with many retries, while the jobs of the others fail once (SPEC K16, K17). */
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import type { CallResult, ItemFailure } from '../../../lib/core/push/target.ts';
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { setTarget } from '../../../lib/services/push/manage-target.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import type { Instance } from '../delivery/delivery-stage.ts';
import { isAlive } from '../delivery/places.ts';
import { RetryKeys } from '../delivery/retry-keys.ts';
import { PAUSABLE } from '../delivery/tenant-clients.ts';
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
const DOWN = 0;
/** Every publish has these keys, so a message's key follows from its offset. */
const KEYS: readonly number[] = [DOWN, DOWN, 1, DOWN, DOWN, 2, DOWN, DOWN];
/** Longer than any run, with its stalls. */
const PAUSE_MS = 20 * 86_400_000;
const SETTINGS = { ...PAUSABLE, backoff: { base: 300, factor: 1, cap: 300 } };

const keyAt = (at: number) => KEYS[at % KEYS.length];

class TenantStage extends PushStage {
  readonly #failed = new Set<number>();
  readonly #retryKeys = new RetryKeys();
  isRecovered = false;

  /** Each job of the tenant that is down fails, and one that comes again pauses the tenant. */
  override handler = (call: PushCall, offsets: readonly number[]): CallResult => {
    checkAttempts(this, call);
    const failures = offsets.flatMap((offset): ItemFailure[] => {
      if (this.isRecovered) return [];
      if (this.#failed.has(offset))
        return keyAt(offset) === DOWN ? [{ offset, delayMs: PAUSE_MS, pausesKey: true }] : [];
      this.#failed.add(offset);
      // The delay lets many jobs fail before the pause.
      return [keyAt(offset) === DOWN ? { offset, delayMs: 5_000 } : { offset }];
    });
    return { kind: 'done', failures };
  };

  protected override checkGroups(): void {
    super.checkGroups();
    for (const { entry, places } of this.consumers()) {
      const { root } = this.groups.get(entry.groupId);
      this.#retryKeys.check(root, places, (at) => Buffer.from(`k${keyAt(at)}`));
    }
  }

  get hasHealthyJobs(): boolean {
    const [{ places }] = this.consumers();
    return [...places].some(([at, place]) => keyAt(at) !== DOWN && isAlive(place));
  }
}

async function declare(instance: Instance, isQueue: boolean) {
  if (isQueue) {
    await declareQueue(instance, STREAM, { principal, settings: SETTINGS });
    return queueReference(STREAM);
  }
  const reference = { stream: STREAM, group: 'a' };
  await declareStream(instance, STREAM, {});
  await declareGroup(instance, reference, {
    principal,
    settings: groupSettings({ ...SETTINGS, max_attempts: 100 }),
    start: { position: { kind: 'first' } },
  });
  return reference;
}

async function begin(world: World, options: ClusterOptions): Promise<TenantStage> {
  const stage = new TenantStage(world, { ...options, isUnreliable: true });
  await stage.calmly(async (instance) => {
    const owner = await declare(instance, options.seed % 4 < 2);
    await setTarget(instance, owner, { principal, fields: someTarget(stage) });
  });
  return stage;
}

/** The schedule alone must finish the other tenants' jobs during the pause, and all others after it. */
async function finishTenants(stage: TenantStage): Promise<void> {
  await followSchedule(stage, () => stage.hasHealthyJobs);
  const [{ entry, next }] = stage.consumers();
  for (let at = 0; at < next; at++)
    demand(
      keyAt(at) === DOWN || stage.handled.has(`${entry.groupId} ${at}`),
      'LOST',
      () => `${at}`,
    );
  stage.isRecovered = true;
  // A call that was in flight can renew the pause.
  await stage.calmly(({ clock }) => clock.wait(2 * PAUSE_MS, signal));
  await finishBySchedule(stage);
}

export const PUSHED_TENANTS_SCENARIO: Scenario<TenantStage> = {
  name: 'push-tenants',
  begin,
  finish: finishTenants,
  cast: [
    { work: (stage) => publishKeys(stage, KEYS), clients: 2, rounds: 2 },
    { work: schedule, clients: 1, rounds: 4 },
  ],
};
