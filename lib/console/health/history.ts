/** The samples behind the plots, and how long work has stood still. Both are observed by this tab. */
import { events } from '../shared/session.ts';

export interface Counts {
  /** Running totals, whose changes are the rates. */
  readonly published: number | null;
  readonly finished: number | null;
  /** Names the readers behind `finished`, which is comparable only while they stay the same. */
  readonly readers?: string;
  readonly size: number | null;
  readonly lag: number | null;
}

export interface Sample extends Counts {
  readonly seconds: number;
  /** Per second, since the previous sample. */
  readonly rate: number | null;
  readonly acks: number | null;
}

const SAMPLES_MAX = 300;
const SERIES_MAX = 500;
const SAVED_SERIES_MAX = 60;
const SAMPLE_AGE_SECONDS_MAX = 3_600;
const STORAGE_KEY = `varve samples ${location.pathname}`;
const series = new Map<string, readonly Sample[]>(
  JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? '[]'),
);

addEventListener('pagehide', () =>
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify([...series].slice(-SAVED_SERIES_MAX))),
);

events.addEventListener('signout', () => series.clear());

export function extended(before: readonly Sample[], counts: Counts, seconds: number): Sample[] {
  const last = before.at(-1);
  const rateOf = (field: 'published' | 'finished') => {
    const [from = null, to] = [last?.[field], counts[field]];
    // A seek backwards lowers a total.
    return last && from !== null && to !== null && to >= from
      ? (to - from) / (seconds - last.seconds)
      : null;
  };
  const acks = last?.readers === counts.readers ? rateOf('finished') : null;
  return [...before, { ...counts, seconds, rate: rateOf('published'), acks }];
}

/** Adds a sample and returns the series. */
export function record(id: string, counts: Counts): readonly Sample[] {
  const seconds = Date.now() / 1_000;
  // A sample right after another replaces it, because a short interval gives a noisy rate.
  const before = (series.get(id) ?? []).filter(
    (one) => one.seconds <= seconds - 1 && one.seconds > seconds - SAMPLE_AGE_SECONDS_MAX,
  );
  const samples = extended(before, counts, seconds).slice(-SAMPLES_MAX);
  series.delete(id);
  series.set(id, samples);
  const [oldest = ''] = series.keys();
  if (series.size > SERIES_MAX) series.delete(oldest);
  return samples;
}

export function forgetSamples(id: string): void {
  series.delete(id);
}

/** A short stand-in for a long list of ids. */
export function digest(ids: readonly string[]): string {
  return `${[...ids.join()].reduce((hash, letter) => (hash * 31 + letter.charCodeAt(0)) % 2 ** 45, 0)}`;
}

const stalls = new Map<string, { finished: number; since: number }>();

/** How long messages have waited without `finished` changing. */
export function stalledMs(id: string, finished: number | null, waiting: number): number {
  if (waiting === 0 || finished === null) stalls.delete(id);
  else if (stalls.get(id)?.finished !== finished) stalls.set(id, { finished, since: Date.now() });
  return Date.now() - (stalls.get(id)?.since ?? Date.now());
}
