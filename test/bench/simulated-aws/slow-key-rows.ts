/** Pushed keys whose jobs are slow beside quick ones, with a default target and with the settings that isolate keys. */
import { AWS_PRICES } from '../../../lib/cli/cost/prices.ts';
import { decodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { runTicking } from './api-function.ts';
import { sendAtRandom } from './arrivals.ts';
import { createLiveStage } from './live-stage.ts';
import { percentiles } from './push-rows.ts';

const DEFAULTS = {
  settings: { fairness: 'key' },
  target: {},
  /** The key of each job that waits at the start. */
  backlog: [],
  /** Jobs a second: of one busy key, of all quiet keys, and of three slow keys. */
  rates: { busy: 15, quiet: 5, slow: 0 },
  quietKeys: 200,
  jobMs: 20,
  warmUpSeconds: 40,
  seconds: 60,
};
type Load = typeof DEFAULTS;

const SLOW_MS = 8_000;
const INVOKE_MS = 20;
const HANDLER_GIB = 0.5;
const PUBLISH_MESSAGES = 1_000;
const PUBLISH_EVERY_MS = 25;
const DRAIN_MS = 2_000;
const TICK_MS = 250;

function keysOf(count: number, keyAt: (index: number) => string): string[] {
  return Array.from({ length: count }, (_, index) => keyAt(index));
}

function slowKeys(count: number): Partial<Load> {
  return { backlog: keysOf(1_800, (index) => `slow-${index % count}`) };
}

const NO_RATES = { busy: 0, quiet: 0, slow: 0 };
const ISOLATING = { batchSize: 1, concurrency: 100 };
const ORDERED = { settings: { ordering: 'key' }, rates: { ...DEFAULTS.rates, slow: 0.3 } };

/** Each of these runs with a default target, and with the three settings. */
const COMPARED = {
  one: {
    settings: { maxInFlightPerKey: 4, ratePerKey: { messages: 5 } },
    backlog: [...keysOf(1_000, () => 'busy'), ...keysOf(100, () => 'slow')],
    rates: NO_RATES,
    jobMs: 0,
    warmUpSeconds: 0,
  },
  twelve: slowKeys(12),
  importers: {
    settings: { ratePerKey: { messages: 2 } },
    backlog: keysOf(30_000, (index) => `import-${Math.floor(index / 60)}`),
    rates: NO_RATES,
    jobMs: 100,
    warmUpSeconds: 8,
    seconds: 12,
  },
  'the bill': {
    rates: { ...NO_RATES, quiet: 250 },
    quietKeys: 1_000_000,
    jobMs: 100,
    warmUpSeconds: 5,
    seconds: 15,
  },
};

function isolated(load: Partial<Load>) {
  return { ...load, settings: { ...load.settings, maxInFlightPerKey: 4 }, target: ISOLATING };
}

const LOADS = [
  ...Object.entries(COMPARED).flatMap(([name, load]) => [
    [name, load],
    [`${name}, isolated`, isolated(load)],
  ]),
  ['24, isolated', isolated(slowKeys(24))],
  ['25, isolated', isolated(slowKeys(25))],
  ['one, without the limit', { ...slowKeys(1), target: ISOLATING }],
  ['none, in key order', { settings: ORDERED.settings }],
  ['three, in key order', ORDERED],
  ['three, in key order, single messages', { ...ORDERED, target: ISOLATING }],
];

export const SLOW_KEY_ROWS = Object.fromEntries(
  LOADS.map(([name, load]) => [
    `slow keys: ${name}`,
    ({ seed }) => measureSlowKeys({ ...DEFAULTS, ...load }, seed),
  ]),
);

async function measureSlowKeys(load: Load, seed: number) {
  const stage = createLiveStage(seed);
  return await runTicking(stage, () => new SlowKeyRun(stage, load).measure(seed), TICK_MS);
}

class SlowKeyRun {
  readonly #stage;
  readonly #load: Load;
  readonly #source;
  readonly #consumer;
  /** By the number in their text. */
  readonly #jobs = [];
  #handlerDollars = 0;

  constructor(stage, load: Load) {
    this.#stage = stage;
    this.#load = load;
    const isOrdered = 'ordering' in load.settings;
    this.#source = isOrdered ? stage.client().stream('jobs') : stage.client().queue('jobs');
    this.#consumer = isOrdered ? this.#source.group('send') : this.#source;
  }

  async measure(seed: number) {
    const stage = this.#stage;
    const { settings, target, backlog, warmUpSeconds, seconds } = this.#load;
    if (this.#consumer !== this.#source) await this.#source.declare();
    await this.#consumer.declare(settings);
    await this.#publish([...backlog]);
    stage.push.call = (call) => this.#handle(call);
    await this.#consumer.push.set({ function: 'target', ...target });

    const usageAfter = async (afterSeconds: number) => {
      await stage.sleep(1_000 * afterSeconds);
      return { ms: stage.clock.elapsedMs(), dollars: this.#handlerDollars };
    };
    const [before, after] = await Promise.all([
      usageAfter(warmUpSeconds),
      usageAfter(warmUpSeconds + seconds),
      this.#sendLive(seed),
    ]);
    await stage.sleep(DRAIN_MS);

    const done = this.#jobs.filter(({ doneMs }) => doneMs >= before.ms && doneMs < after.ms);
    return {
      'jobs/s': done.length / seconds,
      'busy jobs/s': done.filter(({ key }) => key === 'busy').length / seconds,
      ...this.#waits('busy', before.ms),
      ...this.#waits('quiet', before.ms),
      'handler dollars/million': (1e6 * (after.dollars - before.dollars)) / done.length,
      'logged errors': stage.figures()['logged errors'],
    };
  }

  /** A job that never ran counts with its wait so far. */
  #waits(kind: string, fromMs: number) {
    const nowMs = this.#stage.clock.elapsedMs();
    const waits = this.#jobs
      .filter(({ key, sentMs }) => key.startsWith(kind) && sentMs >= fromMs)
      .map(({ sentMs, doneMs = nowMs }) => doneMs - sentMs);
    return waits.length > 0 && percentiles(`${kind} wait`, waits);
  }

  /** Publishes in small batches, so that the API is not what limits the rate. */
  async #sendLive(seed: number): Promise<void> {
    const { rates, quietKeys, warmUpSeconds } = this.#load;
    const seconds = warmUpSeconds + this.#load.seconds;
    const pending: string[] = [];
    const keyOf = {
      busy: () => 'busy',
      quiet: (random) => `quiet-${Math.floor(random() * quietKeys)}`,
      slow: (random) => `slow-${Math.floor(random() * 3)}`,
    };
    const arrivals = Object.entries(rates)
      .filter(([, rate]) => rate > 0)
      .map(([kind, rate], index) =>
        sendAtRandom(
          this.#stage,
          { rate, seconds, seed: seed + 100 * index },
          async (_, random) => {
            pending.push(keyOf[kind](random));
          },
        ),
      );
    const publishes = [];
    for (let ms = 0; ms < 1_000 * seconds; ms += PUBLISH_EVERY_MS) {
      await this.#stage.sleep(PUBLISH_EVERY_MS);
      publishes.push(this.#publish(pending.splice(0)));
    }
    await Promise.all([...arrivals, ...publishes]);
  }

  async #publish(keys: string[]): Promise<void> {
    while (keys.length > 0) {
      const messages = keys.splice(0, PUBLISH_MESSAGES).map((key) => {
        const count = this.#jobs.push({ key, sentMs: this.#stage.clock.elapsedMs() });
        return { key, text: `${count - 1}`.padEnd(256) };
      });
      await this.#source.publish(messages);
    }
  }

  /** Runs the jobs of a call at once. */
  async #handle({ chunks }) {
    const { clock, sleep } = this.#stage;
    await sleep(INVOKE_MS);
    const beganMs = clock.elapsedMs();
    const runs = chunks.flatMap(decodeBatch).map(async ({ body }) => {
      const job = this.#jobs[Number(`${Buffer.from(body)}`)];
      await sleep(job.key.startsWith('slow') ? SLOW_MS : this.#load.jobMs);
      job.doneMs ??= clock.elapsedMs();
    });
    await Promise.all(runs);
    const gibSeconds = (HANDLER_GIB * (clock.elapsedMs() - beganMs)) / 1_000;
    this.#handlerDollars += AWS_PRICES.lambdaRequest + gibSeconds * AWS_PRICES.lambdaGibSecond;
    return { kind: 'done', failures: [], keepsKeyOrder: true };
  }
}
