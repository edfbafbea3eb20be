/** Tenants that import jobs through an API with a limit for each, beside quiet tenants. */
import { Nack } from '../../../lib/client/work/nack.ts';
import { decodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { TenantApi } from '../../support/tenant-api.ts';
import { INVOKE_MS, runTicking } from './api-function.ts';
import { sendAtRandom } from './arrivals.ts';
import { createLiveStage } from './live-stage.ts';
import { percentiles } from './push-rows.ts';
import { worstOfSeeds } from './seeds.ts';

const DEFAULTS = {
  importers: 1,
  /** Of each importer. */
  jobs: 1_000,
  isInterleaved: false,
  /** The importers that the API always tells to wait for a minute. */
  blocked: 0,
  /** Jobs a second, of 200 quiet tenants together. */
  quietRate: 1,
  /** Without workers, the jobs are pushed. */
  workers: 0,
  /** Of the target, or of each worker. */
  concurrency: 10,
  warmUpSeconds: 10,
  seconds: 60,
};
const JOB_MS = 100;
const BLOCKED_SECONDS = 60;
const QUIET_TENANTS = 200;
const PUBLISH_MESSAGES = 1_000;
const DRAIN_MS = 6_000;
const TICK_MS = 250;

const MANY = {
  importers: 500,
  jobs: 200,
  concurrency: 100,
  quietRate: 2,
  warmUpSeconds: 5,
  seconds: 10,
};
const LOADS = {
  'one importer, pushed': {},
  'one importer, four workers': { workers: 4 },
  '500 importers, one after another': MANY,
  '500 importers, interleaved': { ...MANY, isInterleaved: true },
  '3 of 20 importers told to wait': { importers: 20, jobs: 500, blocked: 3, quietRate: 0.3 },
};

export const KEY_RATE_ROWS = Object.fromEntries(
  Object.entries(LOADS).map(([name, load]) => [
    `rate per key: ${name}`,
    ({ seed: first }) =>
      worstOfSeeds({ first, isHigherBetter: (figure) => figure.endsWith('/s') }, (seed) =>
        measureKeyRate({ ...DEFAULTS, ...load }, seed),
      ),
  ]),
);

async function measureKeyRate(load: typeof DEFAULTS, seed: number) {
  const stage = createLiveStage(seed);
  const stop = new AbortController();
  try {
    const run = new ImportRun(stage, load);
    return await runTicking(stage, () => run.measure(seed, stop.signal), TICK_MS);
  } finally {
    stop.abort();
  }
}

class ImportRun {
  readonly #stage;
  readonly #load: typeof DEFAULTS;
  readonly #queue;
  readonly #api = new TenantApi();
  /** The quiet jobs, by their text. */
  readonly #quiet = new Map<string, { readonly sentMs: number; waitMs?: number }>();
  #done = 0;
  #refused = 0;

  constructor(stage, load: typeof DEFAULTS) {
    this.#stage = stage;
    this.#load = load;
    this.#queue = stage.client().queue('jobs');
  }

  async measure(seed: number, signal: AbortSignal) {
    const stage = this.#stage;
    const { quietRate, warmUpSeconds, seconds } = this.#load;
    await this.#queue.declare({ lease: '2m', ratePerKey: { messages: 2 } });
    await this.#publishImports();
    await this.#consume(signal);

    const usageAfter = (passed: number) => stage.sleep(1_000 * passed).then(() => this.#usage());
    const arrivals = { rate: quietRate, seconds: warmUpSeconds + seconds, seed };
    const [before, after] = await Promise.all([
      usageAfter(warmUpSeconds),
      usageAfter(warmUpSeconds + seconds),
      sendAtRandom(stage, arrivals, (number, random) => this.#publishQuiet(number, random)),
    ]);
    await stage.sleep(DRAIN_MS);

    const done = after.done - before.done;
    const quiet = [...this.#quiet.values()].filter(({ sentMs }) => sentMs >= before.ms);
    return {
      'jobs/s': done / seconds,
      '429s/minute': (60 * (after.refused - before.refused)) / seconds,
      'write units/job': (after.writeUnits - before.writeUnits) / done,
      'dollars/10,000': (10_000 * (after.dollars - before.dollars)) / done,
      ...percentiles(
        'quiet',
        quiet.map(({ waitMs }) => waitMs ?? Number.POSITIVE_INFINITY),
      ),
      'logged errors': stage.figures()['logged errors'],
    };
  }

  #usage() {
    const { clock, totals, dollars } = this.#stage;
    return {
      ms: clock.elapsedMs(),
      done: this.#done,
      refused: this.#refused,
      writeUnits: totals.write,
      dollars: dollars(),
    };
  }

  async #publishImports(): Promise<void> {
    const { importers, jobs, isInterleaved } = this.#load;
    const messages = Array.from({ length: importers * jobs }, (_, at) => ({
      key: `importer-${isInterleaved ? at % importers : Math.floor(at / jobs)}`,
      text: `${at}`.padEnd(100),
    }));
    while (messages.length > 0) await this.#queue.publish(messages.splice(0, PUBLISH_MESSAGES));
  }

  #publishQuiet(number: number, random: () => number): Promise<unknown> {
    const text = `quiet ${number}`.padEnd(100);
    this.#quiet.set(text, { sentMs: this.#stage.clock.elapsedMs() });
    return this.#queue.publish({ key: `quiet-${Math.floor(random() * QUIET_TENANTS)}`, text });
  }

  async #consume(signal: AbortSignal): Promise<void> {
    const { workers, concurrency } = this.#load;
    const work = async (job) => {
      const delay = await this.#runJob(job.key, job.text());
      if (delay > 0) throw new Nack('rate limited', { delay, pauseKey: true });
    };
    for (let worker = 0; worker < workers; worker++)
      void this.#stage
        .client()
        .queue('jobs')
        .work(work, { concurrency, signal, onFailure() {} });
    if (workers > 0) return;
    this.#stage.push.call = (call) => this.#handleCall(call);
    await this.#queue.push.set({ function: 'target', concurrency, timeout: '2m' });
  }

  async #handleCall({ chunks }) {
    await this.#stage.sleep(INVOKE_MS);
    const results = chunks.flatMap((chunk) =>
      decodeBatch(chunk).map(async ({ key, body }, at) => ({
        offset: chunk.base + at,
        delayMs: await this.#runJob(`${Buffer.from(key)}`, `${Buffer.from(body)}`),
        pausesKey: true,
      })),
    );
    const failures = (await Promise.all(results)).filter(({ delayMs }) => delayMs > 0);
    return { kind: 'done', failures };
  }

  /** Returns the pause that the API asks for, or 0. */
  async #runJob(key: string, text: string): Promise<number> {
    const nowMs = this.#stage.clock.elapsedMs();
    const isBlocked = Number(/^importer-(\d+)$/.exec(key)?.[1]) < this.#load.blocked;
    const seconds = isBlocked ? BLOCKED_SECONDS : this.#api.call(key, nowMs);
    await this.#stage.sleep(JOB_MS);
    if (seconds > 0) this.#refused++;
    else this.#done++;
    const quiet = this.#quiet.get(text);
    if (quiet && seconds === 0) quiet.waitMs ??= nowMs - quiet.sentMs;
    return 1_000 * seconds;
  }
}
