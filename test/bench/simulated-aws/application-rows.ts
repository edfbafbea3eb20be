/** Small applications: their bill from publish to handler, beside the estimate of `varve cost`. */
import { HOURS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import {
  type Application,
  MESSAGE_BYTES,
  measureApplication,
  type Source,
} from './application-load.ts';
import { estimatedDollarsPerHour } from './live-stage.ts';
import { meanOfSeeds } from './seeds.ts';

interface PricedApplication extends Application {
  /** For `varve cost`, besides the rate, the number of sources and the handlers' mean time. */
  readonly flags?: object;
  readonly seeds?: number;
}

const HANDLER_MS = [200, 50, 1_000, 100, 3_000];
const SCHEDULES = ['*/5 * * * *', '*/15 * * * *', '0 * * * *'];
const QUEUE = { queue: true, retention: '1s' };
const FLAGS = {
  queue: { ...QUEUE, push: true },
  group: { push: true, 'idempotency-keys': true },
  work: QUEUE,
  consume: {},
};

/** The rates fall as 1, 1/2, 1/3 and so on, and add up to `rate`. */
export function unevenSources(count: number, rate: number, sourceAt): Source[] {
  const weights = Array.from({ length: count }, (_, at) => 1 / (at + 1));
  const total = weights.reduce((sum, weight) => sum + weight);
  return weights.map((weight, at) => ({ rate: (rate * weight) / total, ...sourceAt(at) }));
}

/** By default 20 queues and 10 streams, all pushed. */
function thirtySources(rate: number, overrides = {}): Source[] {
  return unevenSources(30, rate, (at) => ({
    kind: at % 3 === 1 ? 'group' : 'queue',
    handlerMs: HANDLER_MS[at % HANDLER_MS.length],
    ...overrides,
  }));
}

function shortRetries(rate: number): PricedApplication {
  return {
    sources: thirtySources(rate),
    failedShare: 0.01,
    schedules: SCHEDULES,
    seconds: 600,
    flags: { ...FLAGS.queue, retries: '1%', 'deliver-hours': 5 },
  };
}

/** One stream with seven groups in key order. Each group's filter matches the share `matching` of the messages. */
function bus(rate: number, matching: number, seconds: number): PricedApplication {
  const groups = 7;
  const settings = { ordering: 'key' };
  return {
    sources: [{ kind: 'group', rate, handlerMs: 100, settings, bus: { groups, matching } }],
    seconds,
    warmUpSeconds: 30,
    flags: { ...FLAGS.group, ...settings, readers: groups },
    seeds: 1,
  };
}

const LONG_BACKOFF = { settings: { backoff: { base: '30s' } } };
const LONG_RETRIES = {
  sources: thirtySources(2, LONG_BACKOFF),
  failedShare: 0.03,
  seconds: 600,
  flags: { ...FLAGS.queue, retries: '3%@30s' },
};
const BUSY = { ...shortRetries(20), seconds: 120, warmUpSeconds: 120 };

const SINGLE_SOURCES = Object.entries(FLAGS).flatMap(([kind, flags]) =>
  [
    { rate: 0.01, seconds: 10_800 },
    { rate: 0.1, seconds: 2_400 },
    { rate: 1, seconds: 360, warmUpSeconds: 120 },
    { rate: 10, seconds: 60, warmUpSeconds: 120 },
  ].map(({ rate, ...times }) => [
    `one source, ${kind} at ${rate}/s`,
    { sources: [{ kind, rate, handlerMs: 100 }], flags, seeds: 1, ...times },
  ]),
);

export const APPLICATIONS: Record<string, PricedApplication> = {
  '2 a second': shortRetries(2),
  '20 a second': BUSY,
  'retries after 30 s': LONG_RETRIES,
  'a stream and six queues': {
    sources: unevenSources(7, 4, (at) => ({
      kind: at === 0 ? 'group' : 'queue',
      handlerMs: 300,
      settings: { backoff: { base: '20s' } },
    })),
    failedShare: 0.02,
    seconds: 300,
    flags: { ...FLAGS.queue, retries: '2%@20s' },
    seeds: 1,
  },
  'a bus': bus(2, 0.17, 180),
  'a bus, nothing matches': bus(2, 0, 180),
  'a bus, all match': bus(2, 1, 180),
  'a quiet bus': bus(0.1, 0.17, 1_200),
  'a busy bus': bus(20, 0.17, 30),
  // As `varve cost --provisioned` of version 0.8.0 sizes the table.
  'provisioned, 2/s': { ...shortRetries(2), writeUnits: 30, seeds: 1 },
  'provisioned, long retries': { ...LONG_RETRIES, writeUnits: 30, seeds: 1 },
  'provisioned, 20/s': { ...BUSY, writeUnits: 176, seeds: 1 },
  'three hours': {
    ...shortRetries(2),
    // A default segment would be sealed and packed only after a day.
    streamSettings: { segmentMaxAge: '1h' },
    seconds: 10_800,
    seeds: 1,
  },
  'short delays': { sources: thirtySources(2), delayMsMax: 5_000, seconds: 300, warmUpSeconds: 60 },
  "workers' retries": {
    sources: thirtySources(2, { kind: 'work', ...LONG_BACKOFF }),
    failedShare: 0.03,
    seconds: 300,
    warmUpSeconds: 60,
  },
  'TTLs of a minute': {
    sources: thirtySources(2, { kind: 'queue', settings: { messageTtl: '1m' } }),
    seconds: 300,
    warmUpSeconds: 60,
  },
  'very quiet queues': {
    sources: Array(20).fill({ kind: 'queue', rate: 0.001, handlerMs: 100 }),
    seconds: 7_200,
    // Removals begin after an hour or two.
    warmUpSeconds: 7_200,
    flags: FLAGS.queue,
    seeds: 1,
  },
  idle: { sources: [{ kind: 'queue', rate: 0, handlerMs: 100 }], seconds: 3_600, seeds: 1 },
  ...Object.fromEntries(SINGLE_SOURCES),
};

export const APPLICATION_ROWS = Object.fromEntries(
  Object.entries(APPLICATIONS).map(([name, application]) => [
    `small application: ${name}`,
    ({ seed }) => priceApplication(application, seed),
  ]),
);

export async function priceApplication(application: PricedApplication, first: number) {
  const { flags, seeds: count } = application;
  const figures = await meanOfSeeds({ first, count }, (seed) =>
    measureApplication(application, seed),
  );
  if (!flags) return figures;
  return { ...figures, 'dollars/month, estimated': estimate(application, figures['messages/s']) };
}

export function estimate({ sources, flags }: PricedApplication, measuredRate: number): number {
  const rate = sources.reduce((sum, source) => sum + source.rate, 0);
  const handlerMs = sources.reduce((sum, source) => sum + source.rate * source.handlerMs, 0) / rate;
  const perHour = estimatedDollarsPerHour({
    'messages-per-second': measuredRate.toFixed(6),
    size: MESSAGE_BYTES,
    batch: 1,
    streams: sources.length,
    readers: 1,
    ...(flags.push && { handler: `${Math.round(handlerMs)}ms` }),
    ...flags,
  });
  return perHour * HOURS_PER_MONTH;
}
