/** Converts between a schedule and the texts of its form (SPEC CF8). */
import type { Client, ScheduleDescription, ScheduleEntry } from '../../client/connect.ts';
import type { Fields } from '../../wire/fields.ts';
import { time, withZone } from '../shared/format.ts';
import { touchedTexts } from './changes.ts';
import type { Texts } from './schema-fields.ts';

export const DESTINATION_KINDS = ['queue', 'stream', 'exchange'] as const;

/** The stored value of each input. The default time zone is left out, because it would not suit another timing. */
function inputsOf(entry: ScheduleEntry): Fields {
  const { cron, timezone, every, at } = entry;
  const kind = DESTINATION_KINDS.find((one) => entry[one] !== undefined);
  const zone = timezone === 'UTC' ? undefined : timezone;
  return { kind, destination: kind && entry[kind], cron, timezone: zone, every, at };
}

export function scheduleTexts(entry: ScheduleEntry): Texts {
  const texts = Object.entries(inputsOf(entry)).map(([name, value]) => [name, `${value ?? ''}`]);
  return { ...Object.fromEntries(texts), at: entry.at === undefined ? '' : time(entry.at) };
}

/** The destination and timing. A time without a zone is local. */
export function declarationOf(touched: Texts, stored: Fields = {}): object {
  const typed = Object.entries(touched).map(([name, text]) => [name, text || undefined]);
  const { kind, destination, cron, timezone, every, at } = {
    ...stored,
    ...Object.fromEntries(typed),
  };
  return { [kind ?? 'queue']: destination, cron, timezone, every, at: instantOf(at) };
}

function instantOf(at: string | number | undefined): string | number | undefined {
  if (typeof at !== 'string') return at;
  return withZone(at)
    .replace(' ', 'T')
    .replace(/(T\d\d:\d\d)(?=[+Z-])/, '$1:00');
}

/** Keeps the message and the pause as they are by now. Undefined if the form is untouched. */
export async function saveSchedule(
  schedule: ReturnType<Client['schedule']>,
  opened: ScheduleEntry,
  texts: Texts,
): Promise<ScheduleDescription | undefined> {
  const touched = touchedTexts(scheduleTexts(opened), texts);
  if (Object.keys(touched).length === 0) return undefined;
  const stored = await schedule.describe();
  if (JSON.stringify(inputsOf(stored)) !== JSON.stringify(inputsOf(opened)))
    throw new Error('The schedule has changed since you read it. Go back, and edit it again.');
  // Only a description can carry the stored message.
  const { name, state, paused, next, last, missed, message } = stored;
  const kept = { name, state, paused, next, last, missed, message };
  return await schedule.set({ ...kept, ...declarationOf(touched, inputsOf(stored)) });
}
