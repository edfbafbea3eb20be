/** An application on the fleet model, from the real client's publish to the handler, with what the stage is billed. */

import { SECONDS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import { connect } from '../../../lib/client/connect.ts';
import { decodeRecord } from '../../../lib/wire/record.ts';
import { VarintReader } from '../../../lib/wire/varint.ts';
import { timerOf } from '../../support/client/client-timers.ts';
import { handlerResult } from '../../support/push/declared-order.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { INVOKE_MS, runTicking } from './api-function.ts';
import { sendAtRandom } from './arrivals.ts';
import { createLiveStage } from './live-stage.ts';
import { percentiles } from './push-rows.ts';

export interface Source {
  /** A pushed queue, a stream with keyed publishes and a pushed group, or a client's loop on a queue or stream. */
  readonly kind: 'queue' | 'group' | 'work' | 'consume';
  readonly rate: number;
  readonly handlerMs: number;
  /** Of the queue or group. */
  readonly settings?: object;
  /** The stream has this many groups, and the filter of each matches this share of the messages. */
  readonly bus?: { readonly groups: number; readonly matching: number };
}

export interface Application {
  readonly sources: readonly Source[];
  /** The bill covers this long after the warm-up. */
  readonly seconds: number;
  readonly warmUpSeconds?: number;
  /** Of the attempts. */
  readonly failedShare?: number;
  /** Cron expressions. */
  readonly schedules?: readonly string[];
  /** Each message is delayed for a random time from a second to this. */
  readonly delayMsMax?: number;
  /** The sources have had no message before. */
  readonly isNew?: boolean;
  readonly streamSettings?: object;
  /** Provisions the table. */
  readonly writeUnits?: number;
}

export const MESSAGE_BYTES = 256;
/** Every quiet queue has had a flush by then. */
const WARM_UP_SECONDS = 660;
const EARLIER_MESSAGES = 50;
const DRAIN_SECONDS_MAX = 600;
const TICK_MS = 250;
const GROUP = { start: 'first', maxAttempts: 20, backoff: { base: '10s', cap: '1h' } };
/** Calculated for each invocation: Lambda's three lines and the function's own. */
const LOG_BYTES = { api: 340, push: 570, deliver: 500, maintain: 450, assist: 450 };
const DOLLARS_PER_LOG_BYTE = 0.5 / 2 ** 30;

export async function measureApplication(application: Application, seed: number) {
  const stage = createLiveStage(seed, { mayBeProvisioned: Boolean(application.writeUnits) });
  const { random } = Math;
  // The client's pauses.
  Math.random = seededRandom(seed + 5);
  try {
    const run = new ApplicationRun(stage, application);
    return await runTicking(stage, () => run.measure(seed), TICK_MS);
  } finally {
    Math.random = random;
  }
}

class ApplicationRun {
  readonly #stage;
  readonly #application: Application;
  readonly #sources: Map<string, Source>;
  readonly #publisher;
  readonly #stop = new AbortController();
  readonly #messages = [];
  #refused = 0;

  constructor(stage, application: Application) {
    this.#stage = stage;
    this.#application = application;
    this.#sources = new Map(application.sources.map((source, at) => [`source-${at}`, source]));
    this.#publisher = this.#connect();
    stage.push.call = (request) => this.#handlePush(request);
  }

  async measure(seed: number) {
    const stage = this.#stage;
    const {
      seconds,
      warmUpSeconds = WARM_UP_SECONDS,
      schedules = [],
      writeUnits,
    } = this.#application;
    for (const [name, source] of this.#sources) await this.#declare(name, source);
    for (const [at, cron] of schedules.entries())
      await this.#open(`source-${at}`)
        .schedule(`tick-${at}`)
        .set({ cron, message: { text: 'tick' } });
    if (writeUnits) stage.provision(writeUnits);

    const rate = this.#application.sources.reduce((sum, source) => sum + source.rate, 0);
    const usageAfter = (passed: number) => stage.sleep(1_000 * passed).then(() => this.#usage());
    const [before, after] = await Promise.all([
      usageAfter(warmUpSeconds),
      usageAfter(warmUpSeconds + seconds),
      sendAtRandom(stage, { rate, seconds: warmUpSeconds + seconds, seed }, (id, random) =>
        this.#publish(id, this.#sourceAt(random() * rate), random),
      ),
    ]);
    const isWaiting = ({ isStored, successes, groups }) => isStored && successes < groups;
    for (let waited = 0; waited < DRAIN_SECONDS_MAX && this.#messages.some(isWaiting); waited++)
      await stage.sleep(1_000);
    this.#stop.abort();

    const billed = this.#messages.slice(before.messages, after.messages);
    const dollars = after.dollars - before.dollars;
    return {
      'messages/s': billed.length / seconds,
      'dollars/month': (dollars / seconds) * SECONDS_PER_MONTH,
      ...(billed.length > 0 && {
        'dollars/million': (1e6 * dollars) / billed.length,
        ...percentiles(
          'lag',
          billed.flatMap(({ lagMs }) => lagMs ?? []),
        ),
      }),
      'open runs': (after.deliverSeconds - before.deliverSeconds) / seconds,
      'write units/s': (after.writeUnits - before.writeUnits) / seconds,
      'refused requests': this.#refused,
      unhandled: this.#messages.filter(isWaiting).length,
      duplicates: this.#messages.filter(({ successes, groups }) => successes > groups).length,
      'logged errors': stage.figures()['logged errors'],
    };
  }

  #usage() {
    const { account, dollars, busySeconds, totals } = this.#stage;
    const logBytes = Object.entries(LOG_BYTES).reduce(
      (sum, [name, bytes]) => sum + account.invocations[name] * bytes,
      0,
    );
    return {
      messages: this.#messages.length,
      dollars: dollars() + logBytes * DOLLARS_PER_LOG_BYTE,
      deliverSeconds: busySeconds('deliver'),
      writeUnits: totals.write,
    };
  }

  #connect() {
    const { sleep, invoke, clock } = this.#stage;
    const fetch = async (url: string, init: RequestInit) => {
      await sleep(INVOKE_MS);
      const { bytes, ...head } = await invoke(new URL(url), init);
      if (head.status >= 429) this.#refused++;
      this.#holdTime();
      return new Response(bytes.length > 0 ? bytes : null, head);
    };
    return connect({ url: 'http://127.0.0.1:4600', fetch, timer: timerOf(clock), onWarning() {} });
  }

  /** The client yields to the real event loop, during which the time would jump to the next tick. */
  #holdTime(): void {
    for (const ms of [1, 2, 3]) this.#stage.clock.alarm(ms, () => {});
  }

  #open(name: string, client = this.#publisher) {
    return isQueue(this.#sources.get(name)) ? client.queue(name) : client.stream(name);
  }

  async #declare(name: string, source: Source): Promise<void> {
    const { kind, settings = {}, bus } = source;
    const { isNew, streamSettings = {} } = this.#application;
    const opened = this.#open(name, this.#connect());
    await opened.declare(isQueue(source) ? settings : streamSettings);
    if (!isNew) await opened.publish(Array(EARLIER_MESSAGES).fill({ text: 'earlier' }));
    if (kind === 'work') void this.#work(name, opened);
    if (kind === 'consume') void this.#consume(name, opened);
    if (kind === 'queue') await opened.push.set({ function: 'target' });
    if (kind !== 'group') return;
    for (const group of groupsOf(source)) {
      const filter = bus && { filter: { [group]: 'yes' } };
      await opened.group(group).declare({ ...GROUP, ...settings, ...filter });
      await opened.group(group).push.set({ function: 'target' }, { acceptLoss: true });
    }
  }

  /** Each source takes a range as wide as its rate. */
  #sourceAt(position: number): string {
    let end = 0;
    return this.#sources.keys().find((name) => {
      end += this.#sources.get(name).rate;
      return position <= end;
    });
  }

  async #publish(id: number, name: string, random: () => number): Promise<void> {
    const { failedShare = 0, delayMsMax } = this.#application;
    const delay = delayMsMax ? Math.round(1_000 + random() * (delayMsMax - 1_000)) : 0;
    const message = { dueMs: this.#stage.clock.elapsedMs() + delay, successes: 0, failures: 0 };
    this.#messages[id] = message;
    while (random() < failedShare) message.failures++;
    const source = this.#sources.get(name);
    const { kind, bus } = source;
    const isKeyed = kind === 'group';
    const matched = groupsOf(source).filter(() => !bus || random() < bus.matching);
    message.groups = matched.length;
    this.#holdTime();
    const published = this.#open(name).publish({
      body: bodyOf(id, random),
      ...(delay > 0 && { delay }),
      ...(bus && { headers: Object.fromEntries(matched.map((group) => [group, 'yes'])) }),
      ...(isKeyed && { key: `user-${id % 997}`, idempotencyKey: `event-${id}` }),
    });
    try {
      await published;
      message.isStored = true;
    } catch (error) {
      if (!(error.status >= 429)) throw error;
    }
  }

  /** Returns whether the attempt succeeded. */
  async #handle(name: string, body: Uint8Array): Promise<boolean> {
    const { clock, sleep } = this.#stage;
    const message =
      body.length === MESSAGE_BYTES && this.#messages[Buffer.from(body).readUInt32BE()];
    if (message) message.lagMs ??= clock.elapsedMs() - message.dueMs;
    await sleep(this.#sources.get(name).handlerMs);
    if (!message) return true;
    if (message.failures-- > 0) return false;
    message.successes++;
    return true;
  }

  async #handlePush(call) {
    const { stream, chunks } = call;
    await this.#stage.sleep(INVOKE_MS);
    const attempts = chunks.flatMap(({ base, count, records }) => {
      const reader = new VarintReader(records);
      return Array.from({ length: count }, async (_, at) => {
        const isDone = await this.#handle(stream, decodeRecord(reader).body);
        return isDone ? [] : [{ offset: base + at, reason: 'failed' }];
      });
    });
    return handlerResult(call, (await Promise.all(attempts)).flat());
  }

  async #work(name: string, queue): Promise<void> {
    const handler = async ({ body }) => {
      if (!(await this.#handle(name, body))) throw new Error('failed');
    };
    await queue.work(handler, { signal: this.#stop.signal, concurrency: 10, onFailure() {} });
  }

  async #consume(name: string, stream): Promise<void> {
    for await (const { messages } of stream.consume({ name: 'reader', signal: this.#stop.signal }))
      await Promise.all(Array.from(messages, ({ body }) => this.#handle(name, body)));
  }
}

function groupsOf({ bus }: Source): string[] {
  return bus ? Array.from({ length: bus.groups }, (_, at) => `handler-${at}`) : ['handler'];
}

function isQueue({ kind }: Source): boolean {
  return kind === 'queue' || kind === 'work';
}

/** Starts with the id, and compresses to about a third. */
function bodyOf(id: number, random: () => number): Buffer {
  const body = Buffer.alloc(MESSAGE_BYTES, ' ');
  body.writeUInt32BE(id);
  for (let at = 4; at < 0.3 * MESSAGE_BYTES; at += 4)
    body.writeUInt32BE(Math.floor(random() * 2 ** 32), at);
  return body;
}
