/**
 * Packing and replay of single events. These rows add what matters to a replay to the fleet model: the S3 adapter's
 * hedged GETs, a function's bandwidth, and the time to reach it. Each measurement starts with empty caches.
 */
import { INVOKE_MS, openInstance } from './api-function.ts';
import { createHistory, FILTERS, readHistory, requirePacked } from './histories.ts';
import { BYTES_PER_MS } from './instance-cpu.ts';

const { signal } = new AbortController();

async function measure({ fleet, matches }, work) {
  const startMs = fleet.clock.elapsedMs();
  const getsBefore = fleet.objects.calls.get;
  await fleet.run(work(openInstance(fleet)));
  const seconds = (fleet.clock.elapsedMs() - startMs) / 1_000;
  return { seconds, rate: matches.all / seconds, gets: fleet.objects.calls.get - getsBefore };
}

/** Reads the streams at once on one instance. */
export function modelRead(history, name: keyof typeof FILTERS, streams = ['s']) {
  const respond = (bytes: number) => history.fleet.sleep(INVOKE_MS + bytes / BYTES_PER_MS);
  return measure(history, async ({ components }) => {
    const counts = await Promise.all(
      streams.map((stream) => readHistory(components, { stream, filter: FILTERS[name], respond })),
    );
    const found = counts.reduce((sum, count) => sum + count);
    const expected = history.matches[name] ?? history.matches.all;
    if (found !== expected) throw new Error(`${name}: found ${found} events`);
  });
}

export async function modelPacking(history) {
  const measured = await measure(history, ({ store }) => store.maintenance.run(signal));
  requirePacked(history.fleet.table.items());
  return measured;
}

async function measureToday(seed: number, autoExpress: true | 'all') {
  const history = createHistory({ seed });
  await history.fleet.run(history.publishSingles(12_000, autoExpress));
  const all = await modelRead(history, 'all');
  const key = await modelRead(history, 'key');
  await history.fleet.run(history.seal());
  const packing = await modelPacking(history);
  return {
    'read/s': all.rate,
    'searched/s': key.rate,
    'packed/s': packing.rate,
    'GETs of a read': all.gets,
  };
}

async function measurePacked(seed: number, count: number, names: readonly string[]) {
  const history = createHistory({ seed });
  await history.fleet.run(history.publishPacked(count));
  requirePacked(history.fleet.table.items());
  const figures = {};
  for (const name of names) {
    const { seconds, gets } = await modelRead(history, name);
    Object.assign(figures, { [`${name} s`]: seconds, [`${name} GETs`]: gets });
  }
  return figures;
}

const MEASURES = {
  "today's events, from S3": (seed) => measureToday(seed, true),
  "today's events, auto_express: all": (seed) => measureToday(seed, 'all'),
  '1 million packed events': (seed) => measurePacked(seed, 1_000_000, ['key', '1%']),
  '10 million packed events': (seed) => measurePacked(seed, 10_000_000, ['key']),
};

export const REPLAY_ROWS = Object.fromEntries(
  Object.entries(MEASURES).flatMap(([name, run]) =>
    [1, 2, 3].map((seed) => [`replay: ${name}, seed ${seed}`, () => run(seed)]),
  ),
);
