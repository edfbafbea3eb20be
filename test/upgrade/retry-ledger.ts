/** Tenants' jobs that fail by plan, with a record of what each acknowledged message may do next. */
import { expect } from 'vitest';

export const MINUTE_MS = 60_000;
export const FAIR = 'queues/fair';
export const RATED = 'queues/rated';
export const BILLING = 'streams/orders/groups/billing';
export const PUSHED = 'streams/events/groups/pushed';
export const DEAD = 'queues/dead';

const ATTEMPTS = 3;
const BACKOFF_MS = 60 * MINUTE_MS;
const DELAY_MS = 40 * MINUTE_MS;
const PAUSE_MS = 90 * MINUTE_MS;
const RETRIES = { max_attempts: ATTEMPTS, backoff: { base: '1h', cap: '1h' }, lease: '10m' };
const FORWARDED = { ...RETRIES, dead_letter_queue: 'dead' };
/** Only `BILLING` keeps its dead messages. */
const SOURCES = {
  'queues/plain': FORWARDED,
  [FAIR]: { ...FORWARDED, fairness: 'key' },
  [RATED]: { ...FORWARDED, rate_per_key: { messages: 10, per: '1s', burst: 2 } },
  [BILLING]: { ...RETRIES, fairness: 'key' },
  [PUSHED]: { ...FORWARDED, fairness: 'key' },
};
const KEYS = ['a', 'b', 'c'];

const eventually = (read) => expect.poll(read, { timeout: 120_000, interval: 50 });

/** Unlike the client, it repeats no request, and so hides no failure. */
export async function call(url: string, request: string, body?: object) {
  const [method, path] = request.split(' ');
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/v1/${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${request}: ${response.status} ${text}`);
  return text && JSON.parse(text);
}

/** Returns a function that gives each item in turn. */
export function inTurn<Item>(items: readonly Item[]): () => Item {
  let turn = 0;
  return () => items[turn++ % items.length];
}

export class RetryLedger {
  /** By text. */
  readonly #jobs = new Map();
  readonly #faults: string[] = [];
  /** Of the key `c` in `RATED`. */
  #pauseEndMs = 0;

  async declare(url: string, target: object): Promise<void> {
    for (const path of [DEAD, 'streams/orders', 'streams/events']) await call(url, `PUT ${path}`);
    for (const [path, settings] of Object.entries(SOURCES))
      await call(url, `PUT ${path}`, settings);
    await call(url, `PUT ${PUSHED}/push`, target);
  }

  /** In each source, each key gets a job that succeeds, one that fails once, and one that dies. One more is delayed. */
  async publish(urls: readonly string[]): Promise<void> {
    for (const source of Object.keys(SOURCES)) {
      const plans = KEYS.flatMap((key) => [0, 1, ATTEMPTS].map((failures) => ({ key, failures })));
      const isPaused = Date.now() < this.#pauseEndMs;
      const pausing =
        source === RATED && !isPaused ? [{ key: 'c', failures: 0, pauses: true }] : [];
      const delayed = { key: 'a', failures: 1, delayMs: DELAY_MS };
      const nextUrl = inTurn(this.#jobs.size % 2 === 0 ? urls : urls.toReversed());
      for (const batch of [[...plans, ...pausing], [delayed]]) {
        const messages = batch.map((plan) => this.#add(source, plan));
        await call(nextUrl(), `POST ${source.split('/groups')[0]}/messages`, { messages });
      }
    }
  }

  #add(source: string, { key, failures, pauses = false, delayMs }) {
    const text = `job ${this.#jobs.size}`;
    const dueMs = Date.now() + (delayMs ?? 0);
    this.#jobs.set(text, { source, key, failures, pauses, dueMs, attempt: 1, state: 'waiting' });
    return { text, key, delay_ms: delayMs };
  }

  #startMs({ source, key, dueMs }): number {
    return source === RATED && key === 'c' ? Math.max(dueMs, this.#pauseEndMs) : dueMs;
  }

  /** Records a delivery, and returns its outcome. `pauseEndMs` is as of its request. */
  #handle(text: string, attempt: number, pauseEndMs = 0): 'ack' | 'fail' | 'pause' {
    const job = this.#jobs.get(text);
    const fault = (problem) => this.#faults.push(`${text} in ${job.source}: ${problem}`);
    const earlyMs = Math.max(job.dueMs, job.key === 'c' ? pauseEndMs : 0) - Date.now();
    if (job.state !== 'waiting') fault(`came although it is ${job.state}`);
    if (attempt !== job.attempt) fault(`had attempt ${attempt} instead of ${job.attempt}`);
    if (earlyMs > 0) fault(`came ${earlyMs} ms early`);
    if (job.pauses) {
      job.pauses = false;
      this.#pauseEndMs = Date.now() + PAUSE_MS;
      return 'pause';
    }
    if (job.attempt > job.failures) {
      job.state = 'handled';
      return 'ack';
    }
    job.dueMs = Date.now() + BACKOFF_MS;
    if (job.attempt++ === ATTEMPTS) job.state = 'dead';
    return 'fail';
  }

  /** The push target's handler. */
  answer({ Records }) {
    const failed = Records.filter(
      ({ body, attributes }) =>
        this.#handle(body, Number(attributes.ApproximateReceiveCount)) === 'fail',
    );
    return { batchItemFailures: failed.map(({ messageId }) => ({ itemIdentifier: messageId })) };
  }

  /** Settles one claim of each source that has workers. Each request goes to the next service. */
  async work(nextUrl: () => string): Promise<void> {
    const workOn = async (source: string) => {
      const pauseEndMs = source === RATED ? this.#pauseEndMs : 0;
      const { claim, messages } = await call(nextUrl(), `POST ${source}/receive`, {
        member: 'worker',
        max: 10,
      });
      const outcomes = Object.groupBy(messages, ({ text, attempt = 1 }) =>
        this.#handle(text, attempt, pauseEndMs),
      );
      const settle = (action, some, fields) =>
        call(nextUrl(), `POST ${source}/${action}`, {
          claim,
          offsets: some.map(({ offset }) => offset),
          ...fields,
        });
      for (const one of outcomes.fail ?? []) await settle('nack', [one], { reason: 'down' });
      if (outcomes.pause)
        await settle('nack', outcomes.pause, { delay: PAUSE_MS, pause_key: true });
      if (outcomes.ack) await settle('ack', outcomes.ack);
    };
    const pulled = Object.keys(SOURCES).filter((source) => source !== PUSHED);
    await Promise.all(pulled.map(workOn));
  }

  #texts(matches): string[] {
    return [...this.#jobs].filter(([, job]) => matches(job)).map(([text]) => text);
  }

  /** The jobs that should have been delivered by now. */
  due(): string[] {
    return this.#texts((job) => job.state === 'waiting' && this.#startMs(job) <= Date.now());
  }

  waiting(): string[] {
    return this.#texts(({ state }) => state === 'waiting');
  }

  expectNoFaults(): void {
    expect(this.#faults).toEqual([]);
  }

  /** The service must count exactly the retries that are recorded, and each source must have some. */
  async expectRetriesWaiting(url: string): Promise<void> {
    for (const source of [FAIR, 'queues/plain', BILLING, PUSHED]) {
      const { length } = this.#texts(
        (job) => job.source === source && job.state === 'waiting' && job.attempt > 1,
      );
      const { retrying, ready } = await call(url, `GET ${source}`);
      expect(length).toBeGreaterThan(0);
      expect(retrying ?? ready, source).toBe(length);
    }
  }

  /** Every job is handled or dead, and the service holds nothing but the dead ones. */
  async expectFinished(url: string, deliver: () => Promise<void>): Promise<void> {
    const kept = this.#texts(({ state, source }) => state === 'dead' && source === BILLING);
    const forwarded = this.#texts(({ state, source }) => state === 'dead' && source !== BILLING);
    const letters = [];
    await eventually(async () => {
      await deliver();
      const { messages } = await call(url, `POST ${DEAD}/get`, { max: 100, mode: 'remove' });
      return letters.push(...messages.map(({ text }) => text));
    }).toBeGreaterThanOrEqual(forwarded.length);

    expect(this.waiting()).toEqual([]);
    expect(letters.sort()).toEqual(forwarded.sort());
    for (const source of [...Object.keys(SOURCES), DEAD]) {
      const left = source.startsWith('queues')
        ? { depth: 0, dead_lettering: 0 }
        : { ready: 0, inflight: 0, dead: source === BILLING ? kept.length : 0 };
      await eventually(() => call(url, `GET ${source}`)).toMatchObject({ ...left, dropped: 0 });
    }
  }
}
