/** Counts, sizes and durations for people to read. */
import type { ScheduleEntry } from '../client/connect.ts';

const NUMBER = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

export function count(value: number | null | undefined): string {
  return value === undefined || value === null ? '–' : NUMBER.format(value);
}

export function plural(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

export function bytes(value: number | null | undefined): string {
  if (value === undefined || value === null) return '–';
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), 4);
  return `${count(value / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

export function duration(ms: number): string {
  const [unit, size] = UNITS.find(([, length]) => ms >= 1.9 * length) ?? ['s', 1_000];
  return `${count(Math.round(ms / size))} ${unit}`;
}

export function backlogNote(backlog: number): string {
  return `it starts with a backlog of ${plural(backlog, 'message')}`;
}

export function leftBehindNote(dead: number): string {
  return `it leaves ${plural(dead, 'dead message')} behind in the other group`;
}

export function timingText({ at, every, cron, timezone }: ScheduleEntry): string {
  if (cron) return `${cron} ${timezone}`;
  if (every) return `every ${every}`;
  return at === undefined ? 'unknown' : 'once';
}

/** Keys are quoted, so that none can pass for the absence of a key or for another column. */
export function keyText(key: string | null): string {
  return key === null ? '(no key)' : JSON.stringify(key);
}
