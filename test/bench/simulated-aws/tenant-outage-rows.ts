/** Healthy tenants whose jobs sometimes fail once, beside tenants whose jobs all fail, each with its own error text. */
import { Nack } from '../../../lib/client/work/nack.ts';
import { decodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { runTicking } from './api-function.ts';
import { sendAtRandom } from './arrivals.ts';
import { createLiveStage } from './live-stage.ts';
import { percentiles } from './push-rows.ts';
import { worstOfSeeds } from './seeds.ts';

const DEFAULTS = {
  downJobs: 3_000,
  /** They share those jobs. */
  downTenants: 1,
  /** Healthy jobs a second, of 200 tenants together. */
  rate: 10,
  percent: 10,
  /** Without workers, the jobs are pushed. */
  workers: 0,
  ratePerKey: undefined,
  /** From this second on, the failing tenant's jobs pause it for an hour. */
  pauseAt: Number.POSITIVE_INFINITY,
};
const TENANTS = 200;
const JOB_MS = 50;
const BACKOFF_MS = 10_000;
const PAUSE_MS = 3_600_000;
const CONCURRENCY = 10;
const PUBLISH_MESSAGES = 1_000;
const WARM_UP_SECONDS = 12;
const SECONDS = 36;
const DRAIN_MS = 5_000;
const TICK_MS = 250;

const PAUSED = { ratePerKey: { messages: 50, burst: 50 }, pauseAt: 9 };
const LIMITED = { ratePerKey: { messages: 1, burst: 1_000 } };
const LOADS = {
  'none is down': { downJobs: 0 },
  pushed: {},
  'pushed, one healthy job a second': { rate: 1, percent: 30 },
  'pushed, paused': PAUSED,
  'pushed, at a rate': LIMITED,
  'pushed, and 199 others': { downTenants: 200, downJobs: 200 },
  'pushed, paused, and 1 099 others': {
    ...PAUSED,
    downTenants: 1_100,
    downJobs: 3_300,
    pauseAt: 0,
  },
  'four workers': { workers: 4 },
  'four workers, paused': { ...PAUSED, workers: 4 },
  'four workers, at a rate': { ...LIMITED, workers: 4 },
};

export const TENANT_OUTAGE_ROWS = Object.fromEntries(
  Object.entries(LOADS).map(([name, load]) => [
    `a tenant is down: ${name}`,
    ({ seed: first }) =>
      worstOfSeeds({ first, isHigherBetter: () => false }, (seed) =>
        measureOutage({ ...DEFAULTS, ...load }, seed),
      ),
  ]),
);

async function measureOutage(load: typeof DEFAULTS, seed: number) {
  const stage = createLiveStage(seed);
  const stop = new AbortController();
  try {
    const run = new OutageRun(stage, load);
    return await runTicking(stage, () => run.measure(seed, stop.signal), TICK_MS);
  } finally {
    stop.abort();
  }
}

class OutageRun {
  readonly #stage;
  readonly #load: typeof DEFAULTS;
  readonly #queue;
  /** By the number in their text. */
  readonly #jobs = [];
  #startMs = 0;

  constructor(stage, load: typeof DEFAULTS) {
    this.#stage = stage;
    this.#load = load;
    this.#queue = stage.client().queue('jobs');
  }

  async measure(seed: number, signal: AbortSignal) {
    const stage = this.#stage;
    const { downJobs, downTenants, rate, percent, ratePerKey } = this.#load;
    const backoff = { base: BACKOFF_MS, cap: '1h' };
    await this.#queue.declare({
      fairness: 'key',
      lease: '2m',
      maxAttempts: 20,
      backoff,
      ratePerKey,
    });
    const down = Array.from({ length: downJobs }, (_, at) =>
      this.#newJob(`down-${at % downTenants}`, { isDown: true }),
    );
    while (down.length > 0) await this.#queue.publish(down.splice(0, PUBLISH_MESSAGES));
    this.#startMs = stage.clock.elapsedMs();
    await this.#consume(signal);

    const usageAfter = (seconds: number) =>
      stage
        .sleep(1_000 * seconds)
        .then(() => ({ ms: stage.clock.elapsedMs(), dollars: stage.dollars() }));
    const [before, after] = await Promise.all([
      usageAfter(WARM_UP_SECONDS),
      usageAfter(WARM_UP_SECONDS + SECONDS),
      sendAtRandom(stage, { rate, seconds: WARM_UP_SECONDS + SECONDS, seed }, (_, random) => {
        const key = `tenant-${Math.floor(random() * TENANTS)}`;
        return this.#queue.publish(this.#newJob(key, { failsOnce: 100 * random() < percent }));
      }),
    ]);
    await stage.sleep(DRAIN_MS);
    return {
      ...this.#waits(before.ms, after.ms),
      'dollars/hour': (3_600 * (after.dollars - before.dollars)) / SECONDS,
      'logged errors': stage.figures()['logged errors'],
    };
  }

  /** A job that never ran counts with its wait so far. */
  #waits(fromMs: number, untilMs: number) {
    const nowMs = this.#stage.clock.elapsedMs();
    const healthy = this.#jobs.filter(({ isDown }) => !isDown);
    const sent = healthy.filter(({ sentMs }) => sentMs >= fromMs);
    const retried = healthy.filter(({ dueMs }) => dueMs >= fromMs && dueMs < untilMs);
    return {
      ...percentiles(
        'lag',
        sent.map(({ attemptsMs, sentMs }) => (attemptsMs[0] ?? nowMs) - sentMs),
      ),
      ...percentiles(
        'retry late',
        retried.map(({ attemptsMs, dueMs }) => (attemptsMs[1] ?? nowMs) - dueMs),
      ),
      'retries that never ran': retried.filter(({ attemptsMs }) => attemptsMs.length < 2).length,
    };
  }

  #newJob(key: string, fields: object) {
    const count = this.#jobs.push({
      sentMs: this.#stage.clock.elapsedMs(),
      attemptsMs: [],
      ...fields,
    });
    return { key, text: `${count - 1}`.padEnd(256) };
  }

  async #consume(signal: AbortSignal): Promise<void> {
    const options = { concurrency: CONCURRENCY, signal, onFailure() {} };
    for (let worker = 0; worker < this.#load.workers; worker++)
      void this.#stage
        .client()
        .queue('jobs')
        .work((job) => this.#run(job.text()), options);
    if (this.#load.workers > 0) return;
    const failuresOf = (chunk) =>
      decodeBatch(chunk).map(({ body }, at) =>
        this.#run(`${Buffer.from(body)}`).then(
          () => [],
          ({ message, options: { delay, pauseKey } }) => ({
            offset: chunk.base + at,
            reason: message,
            ...(pauseKey && { delayMs: delay, pausesKey: true }),
          }),
        ),
      );
    this.#stage.push.call = async ({ chunks }) => ({
      kind: 'done',
      failures: (await Promise.all(chunks.flatMap(failuresOf))).flat(),
    });
    await this.#queue.push.set({ function: 'target', concurrency: CONCURRENCY });
  }

  async #run(text: string): Promise<void> {
    const { clock, sleep } = this.#stage;
    const job = this.#jobs[Number(text)];
    const attempt = job.attemptsMs.push(clock.elapsedMs());
    await sleep(JOB_MS);
    if (job.isDown && clock.elapsedMs() - this.#startMs >= 1_000 * this.#load.pauseAt)
      throw new Nack('rate limited', { delay: PAUSE_MS, pauseKey: true });
    if (!job.isDown && !(job.failsOnce && attempt === 1)) return;
    job.dueMs = clock.elapsedMs() + BACKOFF_MS;
    throw new Nack(`the endpoint refused order ${Number(text)}`);
  }
}
