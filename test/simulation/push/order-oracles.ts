/** What a target must see when one claim feeds many calls (SPEC PU7, PU10, Q3). */
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import { demand } from '../oracle/violation.ts';
import { type EndedCall, type PushStage, processedIn } from './push-stage.ts';

/** Every publish has these keys, so a message's key follows from its offset. */
export const KEYS: readonly number[] = [0, 1, 0, 2, 3, 1, 4, 0];
/** The priorities of two publishes. Under the small limits, the second is parked although it belongs amid the first. */
export const RANKED_BATCHES: readonly (readonly number[])[] = [
  [3, 1, 3, 1, 3, 1, 1],
  [2, 0, 2, 0],
];
const PRIORITIES = RANKED_BATCHES.flat();

const keyAt = (at: number) => KEYS[at % KEYS.length];

function hasFailed({ offsets, result }: EndedCall, at: number): boolean {
  if (result.kind === 'done') return result.failures.some(({ offset }) => offset === at);
  return result.kind === 'failed' && offsets.includes(at);
}

/** A message follows the earlier ones of its key: in the same call, or after a call that succeeded has ended. */
export function checkKeyOrder({ ended }: PushStage, offsets: readonly number[]): void {
  const isDone = (at: number) => ended.some((call) => processedIn(call).includes(at));
  for (const [index, at] of offsets.entries())
    for (let earlier = 0; earlier < at; earlier++)
      demand(
        keyAt(earlier) !== keyAt(at) ||
          offsets.slice(0, index).includes(earlier) ||
          isDone(earlier),
        'OUT_OF_ORDER',
        () => `${at} before ${earlier}`,
      );
}

/** Only a message's own failures use its attempts. */
export function checkAttempts({ ended }: PushStage, { again }: PushCall): void {
  for (const [at, { attempt }] of again)
    demand(
      attempt - 1 <= ended.filter((call) => hasFailed(call, at)).length,
      'ATTEMPT_USED',
      () => `${at}`,
    );
}

/** No message is sent while a more urgent one has never been claimed. All were published before the target was set. */
export function checkPriorities({ leased, ended }: PushStage, offsets: readonly number[]): void {
  // After a refusal, probes take the newest message or a random one (SPEC PU11).
  if (ended.some(({ result }) => result.kind === 'unavailable')) return;
  const lowest = Math.min(...offsets.map((at) => PRIORITIES[at]));
  for (const [at, priority] of PRIORITIES.entries())
    demand(priority <= lowest || leased.has(at), 'OUT_OF_ORDER', () => `${offsets} before ${at}`);
}
