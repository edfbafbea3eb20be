/** Warns that a worker with `stopWhenIdle` has left messages that wait for the rate of their key (SPEC K14). */
import { askGroup, type GroupPlace, parseText } from '../resources/group-request.ts';
import type { KeyLoad } from '../resources/group-settings.ts';
import { warnOnConsole } from '../shared/options.ts';
import { brief } from '../transport/retry.ts';

/** For a worker whose last receive was empty, and said when the next turn is. */
export function warnOfNextTurn(place: GroupPlace, turnAfterMs: number): void {
  warnOfTurn(place, `the next turn is in ${Math.ceil(turnAfterMs / 1_000)} s`);
}

/** A claim does not say whether further messages wait, so a worker that ran out of time asks the description. */
export async function warnOfWaitingKeys(place: GroupPlace): Promise<void> {
  const briefly = { ...place, retrying: brief(place.retrying) };
  const keys = await askGroup(briefly, { method: 'GET' }, topKeysOf).catch(() => []);
  const times = keys.filter(({ waiting }) => waiting > 0).flatMap((key) => key.ready_at ?? []);
  if (times.length === 0) return;
  // biome-ignore lint/style/noRestrictedGlobals: it formats the service's time, and reads no clock.
  warnOfTurn(place, `one has its turn at ${new Date(Math.min(...times)).toISOString()}`);
}

function topKeysOf(description: Uint8Array): readonly KeyLoad[] {
  return parseText(description).top_keys ?? [];
}

function warnOfTurn({ warn = warnOnConsole, path }: GroupPlace, turn: string): void {
  warn(
    `the worker stopped while messages of ${path()} wait for the rate or the pause of their key, and ${turn}; to handle them in the same run, give it a stopAfter that covers their turns`,
  );
}
