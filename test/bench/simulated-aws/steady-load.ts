/** A whole stage under a mixed load, for hours. A lost event fails the run, and steady-verdict.ts judges the figures. */
import { percentiles } from '../load.ts';
import { runTicking } from './api-function.ts';
import { sendAtRandom } from './arrivals.ts';
import { createLiveStage, estimatedDollarsPerHour } from './live-stage.ts';
import { EVENT_BYTES, handlePushes } from './numbered-events.ts';
import { RETENTION_MS, SteadyStream } from './steady-stream.ts';

const MINUTE_MS = 60_000;
/** A stream's first collection comes up to two hours after its first seal, and then one every hour. */
const MINUTES = 210;
export const STEADY_SECONDS = 60 * MINUTES;
const SPIKE = { minute: 120, factor: 5 };
/** What is stored rises and falls each hour, so it is compared at the same point of two cycles. */
const COMPARED_MINUTES = 10;
/** The first segment is packed by then. All that was written until then expires over two hours before the end. */
const EARLY_MS = 10 * MINUTE_MS;
const BATCH = 100;
const EVENTS_PER_DELAYED = 40;
const EVENTS_PER_KEY_READ = 1_000;
const DELAYS = { delayMsMax: 2 * MINUTE_MS, cancelledShare: 1 / 3 };
const QUIET = { streams: 20, rate: 20 / 300 };
const TICK_MS = 20;

/** `rate` is of single events. As many messages arrive in batches. */
export function measureSteady(load: { readonly seed: number; readonly rate: number }) {
  const stage = createLiveStage(load.seed);
  return runTicking(stage, () => new SteadyRun(stage, load).measure(), TICK_MS);
}

class SteadyRun {
  readonly #stage;
  readonly #load;
  readonly #busy: Record<'events' | 'batches' | 'delayed', SteadyStream>;
  readonly #quiet: SteadyStream[];
  readonly #stored = { items: 0, objects: 0 };
  /** One for the end of each minute. */
  readonly #samples = [];
  /** When each collection of the single events began. */
  readonly #collectionsMs: number[] = [];
  /** The remaining objects that the stream of single events wrote early. Totals would hide a leak of drafts or pieces. */
  readonly #earlyObjects = new Set<string>();
  readonly #keyReadsMs: number[] = [];
  readonly #failure = Promise.withResolvers();
  readonly #stop = new AbortController();

  constructor(stage, load) {
    this.#stage = stage;
    this.#load = load;
    const open = (name: string) => new SteadyStream(stage, name);
    this.#busy = { events: open('events'), batches: open('batches'), delayed: open('delayed') };
    this.#quiet = Array.from({ length: QUIET.streams }, (_, at) => open(`quiet-${at}`));
  }

  measure() {
    return Promise.race([this.#run(), this.#failure.promise]).finally(() => this.#stop.abort());
  }

  async #run() {
    const { seed } = this.#load;
    const busy = Object.values(this.#busy);
    await this.#start();
    await this.#watchStores();
    const spike = { seed: seed + 500, factor: SPIKE.factor - 1, seconds: 60 };
    await Promise.all([
      this.#send({ seed, factor: 1, seconds: STEADY_SECONDS }),
      this.#stage.sleep(SPIKE.minute * MINUTE_MS).then(() => this.#send(spike)),
      this.#sample(),
    ]);
    await this.#stage.sleep(DELAYS.delayMsMax + MINUTE_MS);
    for (const stream of busy) stream.checkDelivered();
    for (const stream of [...busy, ...this.#quiet]) await stream.checkRetained();
    return this.#figures();
  }

  async #start() {
    const { events, batches, delayed } = this.#busy;
    const { reject } = this.#failure;
    for (const stream of [events, delayed, ...this.#quiet]) await stream.declare();
    const maxLength = Math.round((this.#load.rate * RETENTION_MS) / 1_000);
    await batches.declare({
      maxLength,
      segmentMaxBytes: Math.round((maxLength * EVENT_BYTES) / 10),
    });
    handlePushes(this.#stage, (message) =>
      Promise.try(() => events.delivered(message)).catch(reject),
    );
    const projection = events.handle.group('projection');
    await projection.declare({
      start: 'first',
      ordering: 'key',
      onFailure: 'hold',
      maxAttempts: 20,
    });
    await projection.push.set({ function: 'target' });
    for (const stream of [batches, delayed]) stream.consume(this.#stop.signal).catch(reject);
  }

  async #watchStores() {
    const { table, objects, setUp, clock } = this.#stage;
    const { streamId } = await setUp.log.tail(this.#busy.events.name);
    const names = new Set<string>();
    this.#stored.items = table.items().length;
    table.watch(({ before, after }) => {
      this.#stored.items += Number(after !== undefined) - Number(before !== undefined);
    });
    objects.watch(({ name, bytes }) => {
      if (bytes) names.add(name);
      else names.delete(name);
      this.#stored.objects = names.size;
      if (!bytes) this.#earlyObjects.delete(name);
      else if (name.includes(streamId) && clock.elapsedMs() < EARLY_MS)
        this.#earlyObjects.add(name);
      if (bytes || !name.includes(`${streamId}/c/`)) return;
      const sinceMs = clock.elapsedMs() - (this.#collectionsMs.at(-1) ?? 0);
      if (sinceMs > 50 * MINUTE_MS) this.#collectionsMs.push(clock.elapsedMs());
    });
  }

  #send({ seed, factor, seconds }) {
    const { events, batches, delayed } = this.#busy;
    const { rate } = this.#load;
    const sources = [
      [rate, (random) => events.publish(random)],
      [rate / BATCH, (random) => batches.publish(random, { batch: BATCH })],
      ...[1, BATCH].map((batch) => [
        rate / EVENTS_PER_DELAYED / batch,
        (random) => delayed.delay(random, { ...DELAYS, batch }),
      ]),
      [
        rate / EVENTS_PER_KEY_READ,
        async (random) => this.#keyReadsMs.push(await events.readKey(random)),
      ],
      [QUIET.rate, (random, index) => this.#quiet[index % QUIET.streams].publish(random)],
    ];
    return Promise.all(
      sources.map(([perSecond, send], at) =>
        sendAtRandom(
          this.#stage,
          { seed: seed + 1_000 * at, rate: factor * perSecond, seconds },
          (index, random) => send(random, index).catch(this.#failure.reject),
        ),
      ),
    );
  }

  async #sample() {
    while (this.#samples.length < MINUTES) {
      await this.#stage.sleep(MINUTE_MS);
      const figures = this.#stage.figures();
      this.#samples.push({
        ...this.#stored,
        dollars: this.#stage.dollars(),
        late: Math.max(figures['deliver reports overdue s'], figures['maintain reports overdue s']),
      });
    }
  }

  #figures() {
    const period = (from: number, end: number) => ({
      fromMs: from * MINUTE_MS,
      endMs: end * MINUTE_MS,
    });
    const mean = (name: string, end: number) =>
      this.#samples
        .slice(end - COMPARED_MINUTES, end)
        .reduce((sum, sample) => sum + sample[name], 0) / COMPARED_MINUTES;
    const lags = Object.values(this.#busy).flatMap((stream) => [
      [`${stream.name} p99 ms, earlier`, stream.lagP99Ms(period(0, 60))],
      [`${stream.name} p99 ms, spike`, stream.lagP99Ms(period(SPIKE.minute, SPIKE.minute + 2))],
      [`${stream.name} p99 ms`, stream.lagP99Ms(period(MINUTES - 60, MINUTES))],
    ]);
    const earlier = this.#samples.at(-61);
    const last = this.#samples.at(-1);
    const { 'logged errors': errors, 'denied calls': denied, timeouts } = this.#stage.figures();
    return {
      messages: [...Object.values(this.#busy), ...this.#quiet].reduce(
        (sum, one) => sum + one.published,
        0,
      ),
      cancelled: this.#busy.delayed.cancelled,
      collections: this.#collectionsMs.length,
      errors: errors + denied + timeouts,
      ...Object.fromEntries(lags),
      'read by key p99 ms': percentiles(this.#keyReadsMs).p99Ms,
      'latest work s, earlier': earlier.late,
      'latest work s': last.late,
      'items, earlier': mean('items', MINUTES - 60),
      items: mean('items', MINUTES),
      'objects, earlier': mean('objects', MINUTES - 60),
      objects: mean('objects', MINUTES),
      'expired objects left': this.#earlyObjects.size,
      'dollars/hour': last.dollars - earlier.dollars,
      'dollars/hour, estimated': this.#estimate(),
    };
  }

  /** `varve cost` prices one kind of stream at a time. It has no flag for reads by key, and none for varied due times in a batch. */
  #estimate(): number {
    const { rate } = this.#load;
    const common = {
      size: EVENT_BYTES,
      batch: 1,
      readers: 1,
      publishers: 0,
      retention: `${RETENTION_MS}ms`,
    };
    const workloads = [
      { 'messages-per-second': rate, push: true, ordering: 'key' },
      { 'messages-per-second': rate, batch: BATCH },
      {
        'messages-per-second': (2 * rate) / EVENTS_PER_DELAYED,
        delayed: true,
        cancelled: `${(100 * DELAYS.cancelledShare).toFixed(1)}%`,
      },
      { 'messages-per-second': QUIET.rate, streams: QUIET.streams, readers: 0 },
    ];
    return workloads.reduce(
      (sum, flags) => sum + estimatedDollarsPerHour({ ...common, ...flags }),
      0,
    );
  }
}
