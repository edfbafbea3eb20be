/**
 * One run of the model. Each round applies random operations while consumers fail at random. Then the consumers
 * recover, and every message must arrive or be accounted for, without any further request but theirs.
 */
import assert from 'node:assert/strict';
import { parseFields } from '../../lib/core/log/field-table.ts';
import type { Chance } from '../simulation/chance.ts';
import { START_MS } from '../support/api.ts';
import { ok, routeToQueues } from '../support/queues/queue-steps.ts';
import { CONSUMERS, type Context } from './consumers.ts';
import { DELAY_MS, idsOf, Ledger } from './ledger.ts';
import { pick, type Row } from './pairwise.ts';
import type { Server } from './server.ts';
import { changesOf, SELECTIONS, SOURCES, type SourceKind } from './settings.ts';

const ROUNDS = 6;
const OPERATIONS_MAX = 14;
const BACKLOG_PUBLISHES = 10;
const RACED_ROUNDS = 2;
/** How late a deliverable message may be. Well below a long poll and the schedule's poll, which hide a lost wake-up. */
const LATENESS_MS_MAX = 6_000;
/** SPEC DL6. */
const FULL_RETRY_MS = 5_000;
/** An AMQP server that took the queue for shared stays a member after its last consumer (SPEC AM12). */
const AMQP_MEMBER_MS = 40_000;
const DEAD_QUEUE = '/v1/queues/failed';

export class Run implements Context {
  readonly kind: SourceKind;
  readonly server: Server;
  readonly chance: Chance;
  readonly ledger: Ledger;
  readonly trace: string[] = [];
  isHealthy = false;
  readonly #source: (typeof SOURCES)[SourceKind];
  readonly #failures: unknown[] = [];
  #declared: Row = {};
  #stopConsumer: (() => Promise<unknown>) | undefined;
  #published = 0;
  /** The offset of the latest publish. */
  #lastSegment = 0;
  /** The case changes the group's selection often, while messages wait. */
  #refilters = false;
  /** Retention races with the group, which keeps the settings and the consumer that protect it. */
  #isRaced = false;
  /** The ids in the dead-letter queue, by offset. */
  #deadLetters = new Map<number, string>();
  /** The offsets of the dead messages that a group has kept. */
  readonly #deadInGroup = new Set<number>();

  constructor(kind: SourceKind, server: Server, chance: Chance) {
    this.kind = kind;
    this.server = server;
    this.chance = chance;
    this.ledger = new Ledger(server.clock);
    this.#source = SOURCES[kind];
  }

  readonly log = (event: string, details: unknown = ''): void => {
    const text = typeof details === 'string' ? details : JSON.stringify(details);
    this.trace.push(`${this.server.clock.nowMs() - START_MS} ms: ${event} ${text}`);
  };

  readonly fail = (error: unknown): void => {
    this.#failures.push(error);
  };

  async play({ consumer, refilters = false, limit, ...settings }: Row): Promise<void> {
    this.#refilters = refilters;
    await ok(this.server, `PUT ${DEAD_QUEUE}`);
    await ok(this.server, 'PUT /v1/exchanges/dead', { type: 'fanout' });
    await routeToQueues(this.server, 'dead', { failed: '' });
    if (this.kind === 'group') await ok(this.server, 'PUT /v1/streams/events');
    await this.#configure(
      'PUT',
      Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== null)),
    );
    // A target protects its group from `inactive_after`, so it comes before the backlog.
    if (settings.inactive_after && limit) await this.switchTo(consumer);
    if (limit) await this.#raceRetention(limit);
    if (!this.#stopConsumer) await this.switchTo(consumer);
    await this.#publish();
    for (let round = 0; round < (limit ? RACED_ROUNDS : ROUNDS); round++) {
      for (let left = 1 + this.chance.below(OPERATIONS_MAX); left > 0; left--) {
        await pick(this.chance, this.#operations(round))();
        await this.#pass(pick(this.chance, [0, 0, 0, 30, 400, 4_000]));
      }
      await this.#drain();
      await this.#releaseHeld();
      await this.#audit();
    }
    if (limit) assert.equal(await this.#retain(), this.#lastSegment, 'retention is still held');
  }

  /** Publishes a backlog, and from then on applies retention after each write of a group. */
  async #raceRetention(limit: Row): Promise<void> {
    const { groups } = this.server.components;
    const { change } = groups;
    this.#isRaced = true;
    await ok(this.server, 'PATCH /v1/streams/events', { ...limit, segment_max_bytes: 1 });
    groups.change = async (...args) => {
      const outcome = await change(...args);
      await this.#retain();
      return outcome;
    };
    for (let count = 0; count < BACKLOG_PUBLISHES; count++) await this.#publish();
    await this.#pass(10);
  }

  /** Returns the first retained offset. */
  async #retain(): Promise<number> {
    const { log, clock } = this.server.components;
    return (await log.retain((await log.tail('events')).streamId, clock.nowMs())).first;
  }

  async switchTo(consumer?: string): Promise<void> {
    this.log('switch to', consumer ?? 'no consumer');
    const stop = this.#stopConsumer;
    this.#stopConsumer = undefined;
    await stop?.();
    this.#stopConsumer = await CONSUMERS[consumer]?.(this);
  }

  /** The first rounds keep the combination that the case was drawn for. */
  #operations(round: number) {
    const publish = () => this.#publish();
    const redrive = () => (this.kind === 'queue' ? this.#redriveQueue() : this.#redriveGroup());
    const replace = () => this.switchTo(pick(this.chance, [...this.#source.consumers, undefined]));
    const change = () =>
      this.#configure('PATCH', pick(this.chance, changesOf(this.kind, this.#declared)));
    const refilter = () => this.#configure('PATCH', pick(this.chance, SELECTIONS));
    if (this.#isRaced) return [publish];
    if (this.#refilters) return [publish, publish, publish, redrive, refilter, refilter];
    return [
      publish,
      publish,
      redrive,
      ...(round >= 1 ? [replace, replace] : []),
      ...(round >= 3 ? [change, change] : []),
    ];
  }

  async #pass(ms: number): Promise<void> {
    await this.server.time.sleep(ms);
    await this.server.time.idle();
    if (this.#failures.length > 0) throw this.#failures[0];
    assert.deepEqual(this.server.errors, []);
  }

  async #configure(method: string, settings: Row): Promise<void> {
    this.log(method, settings);
    if (method === 'PATCH' && settings.single_active_consumer)
      this.ledger.allowPause(AMQP_MEMBER_MS);
    this.#declared = { ...this.#declared, ...settings };
    if (this.#declared.max_in_flight_per_key) this.#declared.fairness = 'key';
    this.ledger.configure(parseFields(this.#source.table, this.#declared));
    await ok(this.server, `${method} ${this.#source.path}`, settings);
  }

  async #publish(): Promise<void> {
    const { chance, ledger } = this;
    this.#lastSegment = this.#published;
    const ids = Array.from({ length: pick(chance, [1, 1, 2, 5]) }, () => `m${this.#published++}`);
    // In a stream, a delay would part the ids from the offsets.
    const delay = this.kind === 'queue' && chance.percent(10) ? DELAY_MS : 0;
    const expiration = this.kind === 'queue' && chance.percent(5) ? '2000' : undefined;
    const messages = ids.map((id) => ({
      text: id.padEnd(100),
      key: pick(chance, ['a', 'b', undefined]),
      routing_key: chance.percent(80) ? 'eu.order' : 'us.order',
      headers: {
        id,
        size: chance.percent(80) ? 'large' : 'small',
        'x-stream-filter-value': pick(chance, ['red', 'red', 'red', 'blue', undefined]),
      },
      properties: { priority: chance.below(4), expiration },
      ...(delay > 0 && { delay_ms: delay }),
    }));
    this.log('publish', { ids, delay: delay || undefined, expiration });
    for (const message of messages) ledger.publish(message, delay);
    const { status, text } = await this.server.call(`POST ${this.#source.publishPath}`, {
      body: { messages },
    });
    if (status < 300) return;
    assert(text.includes('queue_full'), text);
    this.log('refused', ids);
    ledger.refuse(ids);
  }

  async #redriveQueue(): Promise<void> {
    await this.#readDeadLetters();
    const selected = [...this.#deadLetters].slice(0, 6);
    if (selected.length === 0) return;
    this.log(
      'redrive',
      selected.map(([, id]) => id),
    );
    for (const [, id] of selected) this.ledger.revive(id);
    const body = { offsets: selected.map(([offset]) => offset) };
    const response = await this.server.call(`POST ${DEAD_QUEUE}/redrive`, { body });
    assert(response.status === 200 || response.text.includes('queue_full'), response.text);
    await this.#readDeadLetters(body.offsets);
    const stayed = selected.filter(([offset]) => this.#deadLetters.has(offset));
    for (const [, id] of stayed) this.ledger.stayDead(id);
    assert.equal(response.json().redriven ?? 0, selected.length - stayed.length, response.text);
  }

  async #redriveGroup(): Promise<void> {
    const offsets = await this.#readDeadInGroup();
    if (offsets.length === 0) return;
    this.log(
      'redrive',
      offsets.map((offset) => `m${offset}`),
    );
    for (const offset of offsets) {
      this.ledger.revive(`m${offset}`);
      this.#deadInGroup.delete(offset);
    }
    const { redriven } = await ok(this.server, `POST ${this.#source.path}/redrive`, { offsets });
    assert.equal(redriven, offsets.length);
  }

  async #readDeadLetters(redriven: number[] = []): Promise<void> {
    const { messages } = await ok(this.server, `POST ${DEAD_QUEUE}/get`, { max: 1_000 });
    const known = this.#deadLetters;
    this.#deadLetters = new Map(messages.map(({ offset, headers }) => [offset, headers.id]));
    for (const [offset, id] of known)
      assert(
        this.#deadLetters.has(offset) || redriven.includes(offset),
        `dead letter ${id} is gone`,
      );
    for (const { headers } of messages.filter(({ offset }) => !known.has(offset))) {
      const [death] = headers['x-death'];
      this.log(`dead letter ${death.reason}`, headers.id);
      // A group that gains a dead-letter exchange forwards the messages that it had kept.
      if (!this.#deadInGroup.delete(Number(headers.id.slice(1))))
        this.ledger.die(headers.id, death);
    }
  }

  async #readDeadInGroup(): Promise<number[]> {
    const { items } = await ok(this.server, `GET ${this.#source.path}/deliveries?status=dead`);
    const offsets = items.map(({ offset }) => offset);
    for (const offset of new Set(offsets).difference(this.#deadInGroup)) {
      this.log('dead in the group', `m${offset}`);
      this.ledger.die(`m${offset}`);
      this.#deadInGroup.add(offset);
    }
    return offsets;
  }

  get #unforwarded(): number {
    return this.ledger.settings.dead_letter_exchange === null ? 0 : this.#deadInGroup.size;
  }

  /** Sends no request to the source while it waits, because even a description can set stalled work going. */
  async #drain(): Promise<void> {
    const { ledger, server } = this;
    this.log('consumers recover');
    this.isHealthy = true;
    if (!this.#stopConsumer) await this.switchTo(pick(this.chance, this.#source.consumers));
    const { dead_lettering: returning } = await ok(server, `GET ${DEAD_QUEUE}`);
    for (const limit of ['max_length', 'max_length_bytes'])
      if (returning > 0 && ledger.settings[limit] === 0)
        await this.#configure('PATCH', { [limit]: null });
    const endMs =
      Math.max(ledger.dueMs, server.clock.nowMs()) + returning * FULL_RETRY_MS + LATENESS_MS_MAX;
    while ((ledger.open.length > 0 || this.#unforwarded > 0) && server.clock.nowMs() < endMs)
      await this.#pass(500);
    // The last acknowledgement may wait to share a write.
    await this.#pass(200);
    this.isHealthy = false;
  }

  async #releaseHeld(): Promise<void> {
    while (
      this.ledger.settings.on_failure === 'hold' &&
      (await this.#readDeadInGroup()).length > 0
    ) {
      this.isHealthy = true;
      await this.#redriveGroup();
      await this.#drain();
    }
  }

  async #audit(): Promise<void> {
    const { ledger, server } = this;
    await this.#readDeadLetters();
    if (this.kind === 'group')
      assert.deepEqual(new Set(await this.#readDeadInGroup()), this.#deadInGroup);
    const { depth, dead_lettering, lag, ready, inflight, deferred, dropped } = await ok(
      server,
      `GET ${this.#source.path}`,
    );
    const { dead_lettering: returning } = await ok(server, `GET ${DEAD_QUEUE}`);
    const left = {
      depth,
      dead_lettering,
      lag: lag?.messages,
      ready,
      inflight,
      deferred,
      returning,
      unforwarded: this.#unforwarded,
    };
    this.log('audit', { ...left, dropped });
    assert(!Object.values(left).some(Boolean), `some of [${idsOf(ledger.open)}] are overdue`);
    ledger.balance(dropped);
  }
}
