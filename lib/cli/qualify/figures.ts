/** Measures a stage. Latencies are taken inside AWS, so they exclude the network of the machine that asks. */
import { setTimeout as pause } from 'node:timers/promises';
import { REQUIRED_FUNCTIONS } from '../../deploy/stage/stage.ts';
import { CPU_MS, computingMs, elapsedMs, initMs } from '../cost/function-cpu.ts';
import { OPERATION_UNITS, PUBLISHES_PER_SPILL } from '../cost/operation-units.ts';
import { INVOKE_LATENCY, type Latency, meanMs, STORE_LATENCY } from '../cost/store-latency.ts';
import { type Page, publish, Skipped } from '../smoke/checks.ts';
import { ASSUMED_MIB_PER_SECOND, serverMs, transferBatch } from './transfers.ts';
import { echoes, pushToEcho, type Trial, type TrialContext, until } from './trial.ts';

export interface Figure {
  readonly figure: string;
  /** Null without samples. */
  readonly measured: number | null;
  readonly assumed: number;
  readonly samples: number;
}

const { s3Put, s3Get, dynamodbWrite, dynamodbRead } = STORE_LATENCY;
/** The assumptions are for the API's default memory. */
const API_MB = 1_024;
const PUBLISH_MS = s3Put.medianMs + dynamodbWrite.medianMs + computingMs(2, API_MB);
const EXPRESS_MS = 2 * dynamodbWrite.medianMs + computingMs(2, API_MB);
const PUBLISHES = 2 * PUBLISHES_PER_SPILL;
const ROUNDS = 7;

function figureOf(
  figure: string,
  [value, samples]: readonly [number, number],
  assumed: number,
): Figure {
  const round = (number: number) => Number(number.toPrecision(3));
  return { figure, measured: samples ? round(value) : null, assumed: round(assumed), samples };
}

const median = (values: number[]) =>
  [values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0, values.length] as const;

async function timedPublish({ target, stream }: TrialContext): Promise<number> {
  const request = { headers: { 'content-type': 'text/plain' }, body: 'x'.repeat(256) };
  const response = await target.request(`POST ${stream}/messages`, request);
  await response.arrayBuffer();
  return serverMs(response);
}

/** Each instance has its own counters, and Lambda chooses the one that answers a scrape. */
export function increase(scrapes: readonly string[], series: string): number {
  const read = (text: string, name: string) =>
    Number(new RegExp(`^varve_${name}\\S* (\\S+)`, 'm').exec(text)?.[1] ?? 0);
  const byInstance = (texts: readonly string[]) =>
    new Map(texts.map((text) => [read(text, 'process_start_time_seconds'), read(text, series)]));
  const [first, last] = [byInstance(scrapes.toReversed()), byInstance(scrapes)];
  return [...last].reduce((sum, [instance, value]) => sum + value - (first.get(instance) ?? 0), 0);
}

const scrape = async ({ target }: TrialContext) => (await target.request('GET ../metrics')).text();

function latencyOf(scrapes: readonly string[], operation: string, assumed: Latency): Figure {
  const total = (part: string) =>
    increase(scrapes, `aws_request_seconds_${part}\\S*"${operation}"`);
  const ms = (1_000 * total('sum')) / total('count');
  return figureOf(`${operation}, mean ms`, [ms, total('count')], meanMs(assumed));
}

/** Reads messages that `deliver` stored, because an instance caches what it wrote. */
async function reading(context: TrialContext): Promise<Figure[]> {
  const scrapes = [await scrape(context)];
  for (let offset = 0; offset < ROUNDS; offset++) {
    const read = `GET ${context.stream}/messages?from=${offset}`;
    await publish(context, { text: 'later', delay_ms: 500 });
    await until(context, async () => (await context.target.json<Page>(read)).messages[0]);
    scrapes.push(await scrape(context));
  }
  return [latencyOf(scrapes, 'GetObject', s3Get), latencyOf(scrapes, 'GetItem', dynamodbRead)];
}

async function publishing(context: TrialContext): Promise<Figure[]> {
  const { target, stream } = context;
  const [standard, express, scrapes]: [number[], number[], string[]] = [[], [], []];
  while (scrapes.length <= PUBLISHES) {
    standard.push(await timedPublish(context));
    scrapes.push(await scrape(context));
  }
  await target.json(`PATCH ${stream}`, { storage_class: 'express' });
  while (express.length < PUBLISHES) express.push(await timedPublish(context));
  const put = latencyOf(scrapes, 'PutObject', s3Put);
  const puts = put.samples;
  const units = increase(scrapes, 'aws_consumed_units_total\\S*"write"');
  const { publish: each, spill } = OPERATION_UNITS;
  return [
    figureOf('publish, median ms', median(standard), PUBLISH_MS),
    figureOf('express publish, median ms', median(express), EXPRESS_MS),
    put,
    latencyOf(scrapes, 'UpdateItem', dynamodbWrite),
    figureOf(
      'write units per publish',
      [units / puts, units && puts],
      each.writeUnits + spill.writeUnits / PUBLISHES_PER_SPILL,
    ),
  ];
}

async function transfers(context: TrialContext): Promise<Figure[]> {
  const [inward, outward]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    const speeds = await transferBatch(context, round);
    inward.push(speeds.inward);
    outward.push(speeds.outward);
  }
  return [
    figureOf('in from this machine, median MiB/s', median(inward), ASSUMED_MIB_PER_SECOND),
    figureOf('out to this machine, median MiB/s', median(outward), ASSUMED_MIB_PER_SECOND),
  ];
}

async function wakeUps(context: TrialContext): Promise<Figure[]> {
  const settled = await pushToEcho(context);
  for (let count = 1; count <= ROUNDS; count++) {
    await pause(1_000, undefined, { signal: context.signal });
    await publish(context, { json: {} });
    await settled(count);
  }
  const times = (await echoes(context, ROUNDS)).map(({ late_ms }) => late_ms);
  const [ms] = median(times);
  // The schedule also starts runners, and would hide wake-ups that never arrive.
  if (ms > 10_000) throw new Error(`the median wake-up took ${ms} ms`);
  const { callMs, startMs, handlerMs } = INVOKE_LATENCY;
  const assumed = PUBLISH_MS + callMs + startMs + handlerMs;
  return [figureOf('publish to a sleeping target, median ms', median(times), assumed)];
}

interface Report {
  readonly durationMs: number;
  /** Only an instance's first invocation has one. */
  readonly initMs: number | undefined;
}

async function reportsOf({ stage }: TrialContext, name: string): Promise<Report[]> {
  const lines = await stage.logged(`${stage.name}-${name}`, '"REPORT RequestId"');
  return lines.flatMap(({ message }) => {
    const [, duration] = /RequestId: \S+\s+Duration: ([\d.]+)/.exec(message) ?? [];
    const [, init] = /Init Duration: ([\d.]+)/.exec(message) ?? [];
    if (duration === undefined) return [];
    return { durationMs: Number(duration), initMs: init === undefined ? init : Number(init) };
  });
}

function requestFigures(reports: readonly Report[]): Figure[] {
  const durations = (isFirst: boolean) =>
    reports.filter((one) => (one.initMs !== undefined) === isFirst).map((one) => one.durationMs);
  const firstMs = PUBLISH_MS + elapsedMs(CPU_MS.firstInvocation.api, API_MB);
  return [
    figureOf('first request of an instance, median ms', median(durations(true)), firstMs),
    figureOf('later requests, median ms', median(durations(false)), PUBLISH_MS),
  ];
}

function coldStartOf(name: string, reports: readonly Report[]): Figure {
  const inits = reports.flatMap((one) => one.initMs ?? []);
  const assumed = initMs(name === 'api' ? name : 'other');
  return figureOf(`cold start of ${name}, median ms`, median(inits), assumed);
}

async function coldStarts(context: TrialContext): Promise<Figure[]> {
  const figures: Figure[] = [];
  let requests: Figure[] = [];
  for (const name of REQUIRED_FUNCTIONS) {
    const reports = await reportsOf(context, name);
    figures.push(coldStartOf(name, reports));
    // The other functions run for as long as they have work.
    if (name === 'api') requests = requestFigures(reports);
  }
  if (!figures.some(({ samples }) => samples))
    throw new Skipped('the logs report no Init Duration');
  // Programs may read the report's figures by position, so a new one goes last.
  return [...figures, ...requests, coldStartOf('assist', await reportsOf(context, 'assist'))];
}

/** Trials that add to `figures`. */
export function measurements(figures: Figure[]) {
  const trial = (name: string, measure: typeof publishing): Trial => ({
    name,
    hint: "see the report's errors, and the concurrency quota",
    run: async (context) => void figures.push(...(await measure(context))),
  });
  return {
    publishing: trial('timed publishes', publishing),
    reading: trial('timed reads', reading),
    wakeUps: trial('push from sleep', wakeUps),
    coldStarts: trial('cold starts', coldStarts),
    transfers: trial('timed transfers', transfers),
  };
}
