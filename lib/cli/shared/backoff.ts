/** The `--backoff` flags of groups and queues (SPEC GS3). */

import type { Command } from 'commander';
import { BACK_OFF_DEFAULT } from '../../core/groups/group.ts';
import { formatDuration } from '../../core/values/duration.ts';
import { asFields } from '../../wire/fields.ts';
import { milliseconds, settingsOf } from './arguments.ts';

interface Flags {
  readonly backoff?: string;
  readonly backoffCap?: string;
  readonly set?: Record<string, string>;
}

export function withBackoff(command: Command): Command {
  return command
    .option(
      '--backoff <duration>',
      'wait this long before the first retry, and longer before later ones',
      durationText,
    )
    .option(
      '--backoff-cap <duration>',
      'the longest wait (default: 5m, or --backoff if that is longer)',
      durationText,
    );
}

function durationText(text: string): string {
  milliseconds(text);
  return text;
}

/** Keeps the fields of the `current` backoff that no flag sets, but raises a cap that is below the new base. */
export async function settingsWithBackoff<Settings>(
  { backoff: baseText, backoffCap: capText, ...flags }: Flags,
  current?: () => Promise<unknown>,
): Promise<Settings> {
  if (baseText === undefined && capText === undefined) return settingsOf(flags);
  const kept = asFields(await current?.());
  const baseMs = baseText === undefined ? 0 : milliseconds(baseText);
  const keptCapMs = kept['cap'] ? milliseconds(String(kept['cap'])) : BACK_OFF_DEFAULT.capMs;
  const backoff = {
    ...kept,
    base: withUnit(baseText) ?? kept['base'],
    cap: withUnit(capText) ?? (baseMs > keptCapMs ? unambiguous(baseMs) : kept['cap']),
  };
  return { backoff, ...settingsOf<Settings>(flags) };
}

/** In the form that every service reads. A bare `M` stays as it is, and so gets its warning (SPEC T38). */
function withUnit(text: string | undefined): string | undefined {
  return text === undefined || /^[\d.]+ ?M$/.test(text) ? text : unambiguous(milliseconds(text));
}

function unambiguous(ms: number): string {
  return formatDuration(ms).replace(/M$/, 'month');
}
