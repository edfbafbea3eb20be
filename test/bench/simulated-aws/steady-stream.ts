/** One stream of the steady stage. It remembers what was published, and compares every delivery and read with that. */
import assert from 'node:assert/strict';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { percentiles } from '../load.ts';
import { eventRecord, idOf, KEYS, keyText } from './numbered-events.ts';

/** A stream that expires within an hour would not be packed. */
export const RETENTION_MS = 75 * 60_000;

export class SteadyStream {
  readonly name: string;
  readonly handle;
  readonly #stage;
  /** By number. */
  readonly #events = [];
  readonly #byKey = new Map<number, number[]>();
  readonly #lastOffsets = new Map<number, number>();
  #maxLength: number | undefined;

  constructor(stage, name: string) {
    this.#stage = stage;
    this.name = name;
    this.handle = stage.client().stream(name);
  }

  get published(): number {
    return this.#events.length;
  }

  async declare(settings = { maxAge: `${RETENTION_MS}ms` }) {
    this.#maxLength = settings.maxLength;
    await this.handle.declare(settings);
  }

  async publish(random: () => number, { batch = 1, delayMs = 0 } = {}) {
    const dueMs = this.#stage.clock.elapsedMs() + delayMs;
    const events = Array.from({ length: batch }, (_, at) => ({
      id: this.published + at,
      key: Math.floor(random() * KEYS),
      dueMs,
      lagMs: undefined,
      offset: undefined,
    }));
    this.#events.push(...events);
    const records = events.map((event) => eventRecord(event, random));
    const delayed = [{ index: 0, field: 'delay_ms', delay: { kind: 'after', ms: delayMs } }];
    const request = {
      stream: this.name,
      batch: encodeBatch(records, true),
      ...(delayMs > 0 && { delayed }),
    };
    const ms = await this.#stage.request((api) => publishMessages(api, request));
    assert(ms !== undefined, `${this.name} refused a publish`);
    for (const { id, key } of events) {
      if (!this.#byKey.has(key)) this.#byKey.set(key, []);
      this.#byKey.get(key).push(id);
    }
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
    const missing = this.#events.filter(({ lagMs }) => lagMs === undefined);
    assert.equal(missing.length, 0, `${this.name} did not deliver ${missing.length} events`);
  }

  /** Call after the last delivery. */
  async checkRetained() {
    const found = await this.#read({});
    assert(!found.has(0), `${this.name} has expired nothing`);
    this.#checkFound([...this.#events.keys()], found);
  }

  /** Of the events that were due in the period. */
  lagP99Ms({ fromMs, endMs }): number {
    const due = this.#events.filter(({ dueMs }) => fromMs <= dueMs && dueMs < endMs);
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
