/** Events of 256 B arrive at random while consumers handle them. A lost, repeated or reordered event fails the run. */

import { ANYONE } from '../../../lib/core/access/permission.ts';
import { hashPartition } from '../../../lib/core/super-streams/partition-router.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { publishToSuperStream } from '../../../lib/services/super-streams/publish-to-super-stream.ts';
import { DIGEST } from '../../support/batches.ts';
import { percentiles } from '../load.ts';
import { runTicking } from './api-function.ts';
import { sendAtRandom } from './arrivals.ts';
import { createLiveStage, withServers } from './live-stage.ts';
import { eventRecord, handlePushes, idOf, KEYS, keyText } from './numbered-events.ts';

const NAME = 'events';
const DRAIN_MS_MAX = 600_000;
/** Lag and rates exclude the events of this time. */
const WARM_UP_MS = 5_000;

export interface Consumer {
  readonly kind: 'push' | 'follow' | 'work';
  readonly ordering?: 'key' | 'stream';
  /** Of the target, or of `work`. */
  readonly options?: object;
  readonly workers?: number;
}

export interface LiveLoad {
  readonly seed: number;
  /** Publishes a second. */
  readonly rate: number;
  readonly seconds: number;
  readonly consumers: Readonly<Record<string, Consumer>>;
  readonly batch?: number;
  /** Of an event. */
  readonly bytes?: number;
  /** Two servers take the publishes, instead of the API function. */
  readonly hasServers?: boolean;
  /** One for each publish, unless `idempotencyKeys` says more. */
  readonly hasIdempotencyKeys?: boolean;
  readonly idempotencyKeys?: number;
  /** The price also covers this time after the load, for the last flushes and drafts. */
  readonly settlingMs?: number;
  readonly isQueue?: boolean;
  readonly partitions?: number;
  /** The super stream divides each publish by its keys. Otherwise a publish goes to one partition. */
  readonly isDivided?: boolean;
  /** Events that are stored before the consumers start. The table then gets `readUnits`. */
  readonly backlog?: number;
  readonly readUnits?: number;
  /** Options of the stage. */
  readonly stage?: object;
}

export function measureLive(load: LiveLoad): Promise<Record<string, number>> {
  const functions = createLiveStage(load.seed, load.stage);
  const stage = load.hasServers ? withServers(functions) : functions;
  return runTicking(stage, () => new LiveRun(stage, load).measure());
}

class LiveRun {
  readonly #stage;
  readonly #load: LiveLoad;
  readonly #events = [];
  /** By consumer: when it handled each event, and the last offset of each ordered sequence. */
  readonly #seen = new Map();
  readonly #faults = [];
  readonly #stop = new AbortController();

  constructor(stage, load: LiveLoad) {
    this.#stage = stage;
    this.#load = load;
    handlePushes(stage, ({ body, offset }, group) => this.#handle(group, body, offset));
  }

  async measure() {
    const stage = this.#stage;
    const { partitions, consumers, backlog = 0, readUnits, seed, seconds } = this.#load;
    const publish = (_, random) => this.#publish(random, this.#load.hasIdempotencyKeys);
    await this.#source().declare({ ...(partitions && { partitions }) });
    await sendAtRandom(stage, { seed, rate: 500, seconds: backlog / 500 }, (_, random) =>
      this.#publish(random),
    );
    for (const [name, consumer] of Object.entries(consumers)) await this.#start(name, consumer);
    if (readUnits) stage.provisionReads(readUnits);
    const startMs = stage.clock.elapsedMs();
    const dollarsBefore = stage.dollars();
    const results = await sendAtRandom(stage, this.#load, publish);
    const stored = this.#events.filter(({ isStored }) => isStored);
    await this.#drain(stored);
    await stage.sleep(this.#load.settlingMs ?? 0);
    const acks = results.filter((ms) => ms !== undefined);
    const { p50Ms, p99Ms } = percentiles(acks);
    const period = { fromMs: startMs + WARM_UP_MS, endMs: startMs + 1_000 * seconds };
    return {
      'refused publishes': results.length - acks.length,
      'publishes/s': acks.length / seconds,
      'ack p50 ms': p50Ms,
      'ack p99 ms': p99Ms,
      'dollars/million': (1e6 * (stage.dollars() - dollarsBefore)) / stored.length,
      'logged errors': stage.figures()['logged errors'],
      ...Object.fromEntries(
        this.#seen.keys().flatMap((name) => this.#figuresOf(name, stored, period)),
      ),
    };
  }

  #figuresOf(name, stored, { fromMs, endMs }) {
    const { handledMs } = this.#seen.get(name);
    const measured = stored.filter(({ sentMs }) => sentMs >= fromMs);
    const lag = percentiles(measured.map(({ id, sentMs }) => handledMs.get(id) - sentMs));
    const handled = [...handledMs.values()].filter((ms) => fromMs <= ms && ms < endMs);
    return [
      [`${name}: events/s`, (1_000 * handled.length) / (endMs - fromMs)],
      [`${name}: p50 ms`, lag.p50Ms],
      [`${name}: p99 ms`, lag.p99Ms],
    ];
  }

  async #drain(stored) {
    const isDone = ({ handledMs }) =>
      handledMs.size >= stored.length && stored.every(({ id }) => handledMs.has(id));
    for (let waitedMs = 0; !this.#seen.values().every(isDone); waitedMs += 100) {
      if (waitedMs > DRAIN_MS_MAX) this.#faults.push(new Error('some events never arrived'));
      if (this.#faults.length > 0) break;
      await this.#stage.sleep(100);
    }
    this.#stop.abort();
    if (this.#faults.length > 0) throw this.#faults[0];
  }

  /** With a client of its own. */
  #source() {
    const client = this.#stage.client();
    if (this.#load.isQueue) return client.queue(NAME);
    return this.#load.partitions ? client.superStream(NAME) : client.stream(NAME);
  }

  /** The stream, or each partition. */
  #streams() {
    const { partitions } = this.#load;
    if (!partitions) return [this.#source()];
    const client = this.#stage.client();
    return Array.from({ length: partitions }, (_, number) => client.stream(`${NAME}-${number}`));
  }

  async #start(name: string, { kind, ordering, options, workers = 1 }: Consumer) {
    const { isQueue } = this.#load;
    const { signal } = this.#stop;
    const order = kind === 'follow' ? 'stream' : ordering;
    this.#seen.set(name, { order, handledMs: new Map(), lastOffsets: new Map() });
    const handle = ({ body, offset }) => this.#handle(name, body, offset);
    const fail = (error) => this.#faults.push(error);
    if (kind === 'follow') {
      for (const stream of this.#streams())
        Array.fromAsync(stream.follow({ from: 0, signal }), handle).catch(fail);
      return;
    }
    const group = () => (isQueue ? this.#source() : this.#source().group(name));
    const ordered = ordering && { ordering, onFailure: 'hold', maxAttempts: 20 };
    if (!isQueue) await group().declare({ start: 'first', ...ordered });
    if (kind === 'push')
      await group().push.set({ function: 'target', ...options }, { acceptLoss: true });
    for (let worker = 0; kind === 'work' && worker < workers; worker++)
      group()
        .work(handle, { ...options, signal })
        .catch(fail);
  }

  #handle(name: string, body: Uint8Array, offset: number) {
    const { order, handledMs, lastOffsets } = this.#seen.get(name);
    const { id, stream, key } = this.#events[idOf(body)];
    const sequence = order === 'key' ? `${stream} ${key}` : stream;
    // On a throttled table, a lease can expire.
    const isRepeated = handledMs.has(id) && !this.#load.readUnits;
    if (isRepeated || lastOffsets.get(sequence) > offset)
      this.#faults.push(new Error(`${name} got offset ${offset} twice or out of order`));
    handledMs.set(id, this.#stage.clock.elapsedMs());
    if (order) lastOffsets.set(sequence, offset);
  }

  async #publish(random: () => number, hasIdempotencyKeys = false) {
    const { batch = 1, idempotencyKeys = 1, partitions, isDivided, isQueue } = this.#load;
    const below = (end: number) => Math.floor(random() * end);
    const stream = partitions ? `${NAME}-${below(partitions)}` : NAME;
    const sentMs = this.#stage.clock.elapsedMs();
    const first = this.#events.length;
    const events = Array.from({ length: batch }, () => below(KEYS)).map((key, at) => ({
      id: first + at,
      stream: isDivided
        ? `${NAME}-${hashPartition(Buffer.from(keyText(key)), partitions)}`
        : stream,
      key,
      sentMs,
      isStored: false,
    }));
    this.#events.push(...events);
    const records = events.map((event) => eventRecord(event, random, this.#load.bytes));
    const keys = events
      .slice(0, idempotencyKeys)
      .map(({ id }, index) => ({ index, key: `event-${id}`, digest: DIGEST }));
    const idempotency = { kind: 'messages', keys };
    const request = {
      batch: encodeBatch(records, true),
      ...(hasIdempotencyKeys && { idempotency }),
    };
    const ms = await this.#stage.request((api) => {
      if (isDivided) return publishToSuperStream(api, { ...request, superStream: NAME });
      return isQueue
        ? publishToQueue(api, { ...request, queue: stream, principal: ANYONE })
        : publishMessages(api, { ...request, stream });
    });
    for (const event of events) event.isStored = ms !== undefined;
    return ms;
  }
}
