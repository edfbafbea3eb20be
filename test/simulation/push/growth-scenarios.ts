/** Targets without a `batch_size`, whose calls grow, fail and return messages unstarted (SPEC PU64-PU68). */

import { ANYONE } from '../../../lib/core/access/permission.ts';
import type { CallResult } from '../../../lib/core/push/target.ts';
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import { setTarget } from '../../../lib/services/push/manage-target.ts';
import { demand } from '../oracle/violation.ts';
import type { Scenario, Work } from '../scenarios/scenario.ts';
import { checkKeyOrder, KEYS } from './order-oracles.ts';
import { declare, finishBySchedule, publishKeys, schedule, toggle } from './push-scenarios.ts';
import { type EndedCall, PushStage, processedIn } from './push-stage.ts';

const SMALL_CALL = 10;
const ASKED_SIZE = 24;
const BACKLOG = Array.from({ length: 6 }, () => KEYS).flat();

const publish: Work<PushStage> = (stage) => publishKeys(stage, BACKLOG);

/** A grown call that fails as a whole uses no attempt. */
function usedAttempt({ offsets, result }: EndedCall, at: number): boolean {
  if (result.kind !== 'done') return offsets.includes(at) && offsets.length <= SMALL_CALL;
  return result.failures.some(({ offset, isUnstarted }) => offset === at && !isUnstarted);
}

function checkStreamOrder({ ended }: PushStage, [first, ...rest]: readonly number[]): void {
  const isNext = first === 0 || ended.some((call) => processedIn(call).includes(first - 1));
  const hasNoGap = rest.every((at, index) => at === first + index + 1);
  demand(isNext && hasNoGap, 'OUT_OF_ORDER', () => `${first},${rest}`);
}

function checkCall(stage: PushStage, call: PushCall, offsets: readonly number[]): void {
  const sizeMax = stage.receiver.asks ? ASKED_SIZE : SMALL_CALL;
  demand(offsets.length <= sizeMax, 'CALL_TOO_LARGE', () => `${offsets.length}`);
  for (const [at, { attempt }] of call.again) {
    const failures = stage.ended.filter((ended) => usedAttempt(ended, at)).length;
    demand(attempt - 1 <= failures, 'ATTEMPT_USED', () => `${at}`);
  }
  if (call.ordering === 'key') checkKeyOrder(stage, offsets);
  if (call.ordering === 'stream') checkStreamOrder(stage, offsets);
}

/** Like `handler()`, it lists what it has not started. Only grown calls go wrong, so that the others let calls grow. */
function respond({ chance, receiver }: PushStage, offsets: readonly number[]): CallResult {
  const done = {
    kind: 'done',
    failures: [],
    keepsKeyOrder: true,
    ...(receiver.asks && { maxBatchSize: ASKED_SIZE }),
  } as const;
  if (offsets.length <= SMALL_CALL || receiver.faults-- <= 0) return done;
  if (chance.percent(40)) return { kind: 'failed', code: 'function_error' };
  const [last, ...rest] = offsets.slice(1 + chance.below(offsets.length - 1));
  const unstarted = rest.map((offset) => ({ offset, isUnstarted: true as const }));
  return { ...done, failures: [{ offset: last }, ...unstarted] };
}

function growing(
  name: string,
  groupsOf: (stage: PushStage) => readonly object[],
): Scenario<PushStage> {
  return {
    name,
    async begin(world, options) {
      const stage = new PushStage(world, { ...options, isUnreliable: true });
      const { chance } = stage;
      stage.receiver = { asks: chance.percent(85), faults: 1 + chance.below(3) };
      stage.handler = (call, offsets) => {
        checkCall(stage, call, offsets);
        const result = respond(stage, offsets);
        return call.ordering === 'stream' ? { ...result, keepsOrder: true } : result;
      };
      const fields = { function: 'f', concurrency: 1 + chance.below(2) };
      await stage.calmly(async (instance) => {
        const [owner] = await declare(instance, groupsOf(stage));
        await setTarget(instance, owner, { principal: ANYONE, fields });
      });
      return stage;
    },
    async finish(stage) {
      await finishBySchedule(stage);
      const [{ entry, next }] = stage.consumers();
      const isHandled = (at: number) => stage.handled.has(`${entry.groupId} ${at}`);
      for (let at = 0; entry.push.paused === false && at < next; at++)
        demand(isHandled(at), 'ACKNOWLEDGED_UNHANDLED', () => `${at}`);
    },
    cast: [
      { work: publish, clients: 1, rounds: 2 },
      { work: toggle, clients: 1, rounds: 1 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  };
}

/** No message dies, so each must be handled. */
const RETRIES = { max_attempts: 100, backoff: { base: 100 } };

export const GROWTH_SCENARIOS: readonly Scenario<PushStage>[] = [
  growing(
    'push-growing',
    ({ chance }) => [[], [RETRIES], [{ ...RETRIES, ordering: 'stream' }]][chance.below(3)],
  ),
  growing('push-growing-keys', () => [{ ...RETRIES, ordering: 'key' }]),
];
