/** One stream of the steady stage. It remembers what was published, and compares every delivery and read with that. */
import assert from 'node:assert/strict';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { percentiles } from '../load.ts';
import { eventRecord, idOf, KEYS, keyText } from './numbered-events.ts';

/** A stream that expires within an hour would not be packed. */
export const RETENTION_MS = 75 * 60_000;
const LATE_CANCELLATION_MS = 1_000;

export class SteadyStream {
  readonly name: string;
  readonly handle;
  readonly #stage;
  readonly #delayed;
  /** By number. */
  readonly #events = [];
  readonly #byKey = new Map<number, number[]>();
  readonly #lastOffsets = new Map<number, number>();
  #maxLength: number | undefined;

  constructor(stage, name: string) {
    this.#stage = stage;
    this.name = name;
    const varve = stage.client();
    this.handle = varve.stream(name);
    this.#delayed = varve.delayed;
  }

  get published(): number {
    return this.#events.length;
  }

  get cancelled(): number {
    return this.#events.filter(({ isCancelled }) => isCancelled).length;
  }

  async declare(settings = { maxAge: `${RETENTION_MS}ms` }) {
    this.#maxLength = settings.maxLength;
    await this.handle.declare(settings);
  }

  /** `drawDelayMs` gives each message its delay. Returns the events, and the receipts of the delayed ones. */
  async publish(random: () => number, { batch = 1, drawDelayMs = () => 0 } = {}) {
    const nowMs = this.#stage.clock.elapsedMs();
    const events = Array.from({ length: batch }, (_, at) => ({
      id: this.published + at,
      key: Math.floor(random() * KEYS),
      dueMs: nowMs + drawDelayMs(),
      lagMs: undefined,
      offset: undefined,
      isCancelled: false,
    }));
    this.#events.push(...events);
    const records = events.map((event) => eventRecord(event, random));
    const delayed = events
      .map(({ dueMs }, index) => {
        const delay = { kind: 'after', ms: Math.round(dueMs - nowMs) };
        return { index, field: 'delay_ms', delay };
      })
      .filter(({ delay }) => delay.ms > 0);
    const request = {
      stream: this.name,
      batch: encodeBatch(records, true),
      ...(delayed.length > 0 && { delayed }),
    };
    let result: unknown;
    const ms = await this.#stage.request(async (api) => {
      result = await publishMessages(api, request);
    });
    assert(ms !== undefined, `${this.name} refused a publish`);
    for (const { id, key } of events) {
      if (!this.#byKey.has(key)) this.#byKey.set(key, []);
      this.#byKey.get(key).push(id);
    }
    return { events, held: result?.held };
  }

  /** Cancels some of the messages, each at a random time until just after it is due. */
  async delay(random: () => number, { batch, delayMsMax, cancelledShare }) {
    const { clock, sleep } = this.#stage;
    const drawDelayMs = () => Math.ceil(random() * delayMsMax);
    const { events, held } = await this.publish(random, { batch, drawDelayMs });
    const cancel = async ({ index, id }) => {
      const event = events[index];
      await sleep(random() * Math.max(event.dueMs + LATE_CANCELLATION_MS - clock.elapsedMs(), 0));
      try {
        await this.#delayed.cancel(id);
        event.isCancelled = true;
      } catch (error) {
        if (error.code !== 'delayed_not_found') throw error;
      }
    };
    await Promise.all(held.filter(() => random() < cancelledShare).map(cancel));
  }

  /** Call for each message that the stream's consumer gets. */
  delivered({ body, offset }) {
    const event = this.#events[idOf(body)];
    assert(event.lagMs === undefined, `${this.name} repeated an event`);
    assert(offset > (this.#lastOffsets.get(event.key) ?? -1), `${this.name} reordered a key`);
    this.#lastOffsets.set(event.key, offset);
    event.offset = offset;
    event.lagMs = this.#stage.clock.elapsedMs() - event.dueMs;
    assert(event.lagMs >= 0, `${this.name} delivered an event early`);
  }

  async consume(signal: AbortSignal) {
    for await (const page of this.handle.consume({ name: 'reader', signal }))
      for (const message of page.messages) this.delivered(message);
  }

  /** Returns how long it took. */
  async readKey(random: () => number): Promise<number> {
    const { clock } = this.#stage;
    const startMs = clock.elapsedMs();
    const key = Math.floor(random() * KEYS);
    const acknowledged = [...(this.#byKey.get(key) ?? [])];
    const found = await this.#read({ key: keyText(key) });
    this.#checkFound(acknowledged, found);
    assert(
      found.values().every((id) => this.#events[id].key === key),
      'a read returned another key',
    );
    return clock.elapsedMs() - startMs;
  }

  checkDelivered() {
    const undelivered = this.#events.filter(({ lagMs }) => lagMs === undefined);
    const missing = undelivered.filter(({ isCancelled }) => !isCancelled);
    assert.equal(missing.length, 0, `${this.name} did not deliver ${missing.length} events`);
    assert.equal(undelivered.length, this.cancelled, `${this.name} delivered a cancelled event`);
  }

  /** Call after the last delivery. */
  async checkRetained() {
    const found = await this.#read({});
    const ids = this.#events.filter(({ isCancelled }) => !isCancelled).map(({ id }) => id);
    assert(!found.has(ids[0]), `${this.name} has expired nothing`);
    this.#checkFound(ids, found);
  }

  /** Of the events that were due in the period. */
  lagP99Ms({ fromMs, endMs }): number {
    const due = this.#events.filter(
      ({ dueMs, isCancelled }) => !isCancelled && fromMs <= dueMs && dueMs < endMs,
    );
    return percentiles(due.map(({ lagMs }) => lagMs)).p99Ms;
  }

  async #read(options: object): Promise<Set<number>> {
    // Retention can overtake a read. What it may drop is checked afterwards.
    const messages = this.handle.read({ ...options, from: 'first', onGap() {} });
    const ids = await Array.fromAsync(messages, ({ body }) => idOf(body));
    const found = new Set(ids);
    assert.equal(found.size, ids.length, `${this.name} stored an event twice`);
    return found;
  }

  #checkFound(ids: readonly number[], found: Set<number>) {
    const expiredMs = this.#stage.clock.elapsedMs() - RETENTION_MS;
    const mustRemain = ({ dueMs, offset }) =>
      this.#maxLength ? offset >= this.published - this.#maxLength : dueMs > expiredMs;
    const lost = ids.filter((id) => mustRemain(this.#events[id]) && !found.has(id));
    assert.equal(lost.length, 0, `${this.name} lost ${lost.length} events`);
  }
}
