/** Recognizes a request to pause a key that will not do what its sender meant (SPEC K11). */
import type { GroupView } from '../groups/group-view.ts';
import { common, type OffsetRuns } from '../groups/offset-runs.ts';
import { looksLikeSeconds } from '../values/bare-durations.ts';
import type { Warning } from '../warnings/warning.ts';
import { linesOf } from './group-lines.ts';
import { TICK_MS } from './key-rate.ts';
import { NO_KEY } from './lines.ts';
import type { Fairness } from './settings.ts';

interface Failure {
  readonly pausesKey?: true;
  readonly delayMs?: number;
}

const KEYLESS: Warning = {
  code: 'pause_ignored',
  field: 'pause_key',
  message:
    'a message without a key pauses nothing and has no rate; publish it with a key, such as its tenant',
};

/** Whether one of these leased messages has no key. */
export function hasKeyless(view: GroupView, leased: OffsetRuns): boolean {
  return linesOf(view).some(({ hash, runs }) => hash === NO_KEY && common(runs, leased).length > 0);
}

/**
 * The warning for a pause that will not work as meant, if any. No warning quotes the delay, so that a worker can report
 * each of them once.
 */
export function pauseWarningOf(
  { pausesKey, delayMs }: Failure,
  { fairness }: Fairness,
  lacksKey: boolean,
): Warning | undefined {
  if (!pausesKey) return undefined;
  if (delayMs === undefined)
    return ignored('the failure has no delay; add one, which is the length of the pause');
  if (fairness === undefined)
    return ignored('the group or queue has no fair turns; set fairness to key');
  if (lacksKey) return KEYLESS;
  // A Retry-After of 432 s is also the number of seconds in five days.
  const isWholeSeconds = delayMs % 1_000 === 0;
  if (isWholeSeconds || !looksLikeSeconds(delayMs, { plausibleMs: TICK_MS })) return undefined;
  return {
    code: 'duration_in_milliseconds',
    field: 'delay',
    message:
      'the delay of a pause is in milliseconds, but looks like seconds; multiply a Retry-After by 1000, or add a unit, such as "30s"',
  };
}

function ignored(cause: string): Warning {
  return {
    code: 'pause_ignored',
    field: 'pause_key',
    message: `no key is paused, because ${cause}`,
  };
}
