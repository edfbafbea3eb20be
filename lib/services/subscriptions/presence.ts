/**
 * Ties exclusive queues and consumer counts to the server run that holds their connections. Each run renews one record.
 * When a record expires, any other server treats that run's connections as closed (SPEC AM7).
 */

import { isAhead } from '../../core/clock-skew.ts';
import type { MemberName } from '../../core/groups/group.ts';
import {
  type ConsumerName,
  offset,
  PRESENCE_STREAM,
  type StreamId,
  type StreamName,
} from '../../core/log/ids.ts';
import { LIST_LIMIT_MAX } from '../../core/log/limits.ts';
import { quote } from '../../core/quote.ts';
import { isDiskFull } from '../../ports/store-error.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Components } from '../components.ts';
import { retryGroupUpdate } from '../groups/save-change.ts';
import { leaveQueue } from '../queues/consume-queue.ts';
import {
  deleteQueue,
  findQueue,
  listQueues,
  type QueueEntry,
  saveDefinition,
} from '../queues/queue-catalog.ts';
import { ignoreMissing, LogError, queueNotFound } from '../shared/log-error.ts';
import { declareStream } from '../streams/declare-stream.ts';
import { loadStream } from '../streams/load-stream.ts';

const RENEW_EVERY_MS = 5_000;
/** A run that cannot renew disconnects its clients before others may act, with a margin for clock skew. */
const GIVE_UP_MS = 20_000;
const EXPIRES_MS = 30_000;
const FIRST_PAGE = { prefix: '', startAfter: '', limit: LIST_LIMIT_MAX };

export interface ConsumerCount {
  readonly count: number;
  readonly exclusive: boolean;
}

/** The stored `gateway` field of a queue. Absent fields describe a queue declared over HTTP. */
export type QueueAttributes = {
  readonly durable?: boolean;
  readonly auto_delete?: boolean;
  /** `caller` identifies the authenticated user or token subject. */
  readonly owner?: { readonly run: string; readonly connection: string; readonly caller?: string };
  /** By run. Absent until the first consumer arrives. */
  readonly consumers?: Record<string, ConsumerCount>;
};

export function attributesOf({ definition }: QueueEntry): QueueAttributes {
  return definition.gateway ?? {};
}

export function consumerCount(queue: QueueEntry): number {
  return Object.values(attributesOf(queue).consumers ?? {}).reduce(
    (sum, { count }) => sum + count,
    0,
  );
}

export function exclusiveUse(name: string): LogError {
  return new LogError(
    `an exclusive consumer cannot share queue ${quote(name)} with other consumers`,
    { code: 'forbidden' },
  );
}

interface PresenceDependencies {
  readonly components: Components;
  readonly telemetry: Telemetry;
  /** No other process can open the store, so all earlier runs have ended. */
  readonly ownsStore: boolean;
}

export class Presence {
  /** Identifies this run, and is its member name in every queue. */
  run: string;
  /** False while the record may have expired. */
  isValid = false;
  /** No other process can open the store. */
  readonly ownsStore: boolean;
  readonly #dependencies: PresenceDependencies;
  readonly #components: Components;
  readonly #seenAhead = new Map<string, { writtenMs: number; elapsedMs: number }>();
  readonly #lossHandlers: (() => void)[] = [];
  /** Exclusive queues by connection id. */
  readonly #owned = new Map<string, Set<StreamName>>();
  readonly #stopping = new AbortController();
  #streamId = '' as StreamId;
  #loops: Promise<void>[] = [];
  #hasLeftovers = false;
  #isRegistered = false;
  /** In elapsed time. */
  #giveUpMs = Number.POSITIVE_INFINITY;
  #cancelDeadline = () => {};

  constructor(dependencies: PresenceDependencies) {
    this.#dependencies = dependencies;
    this.#components = dependencies.components;
    this.ownsStore = dependencies.ownsStore;
    this.run = this.#newRun();
  }

  /** False as soon as others may take the run for ended, even if a suspended process has not run its timers yet. */
  isCurrent(run: string): boolean {
    return run === this.run && this.#components.clock.elapsedMs() < this.#giveUpMs;
  }

  /** Calls `handle` whenever the record may have expired. It must close the run's connections. */
  onLost(handle: () => void): void {
    this.#lossHandlers.push(handle);
  }

  async start(): Promise<void> {
    const { ownsStore } = this;
    await this.#register().catch((error) => {
      // Consumers must be able to drain a full disk. With one server, the record only speeds up the next start.
      if (!ownsStore || !isDiskFull(error)) throw error;
      this.#log(error);
      this.isValid = true;
    });
    if (ownsStore) await this.#sweep().catch((error) => this.#log(error));
    else this.#loops.push(this.#repeat(() => this.#renew()));
    this.#loops.push(
      this.#repeat(async () => {
        if (!this.#isRegistered) await this.#register();
        await this.#sweep();
      }),
    );
  }

  async #register(): Promise<void> {
    await declareStream(this.#components, PRESENCE_STREAM, undefined);
    this.#streamId = (await loadStream(this.#components, PRESENCE_STREAM)).streamId;
    await this.#renew();
    this.#isRegistered = true;
  }

  /** Call after all connections have ended. A record that remains makes the next server clean up. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#loops);
    this.#cancelDeadline();
    if (!this.#hasLeftovers)
      await this.#components.consumers
        .remove(this.#streamId, this.run as ConsumerName)
        .catch((error) => this.#log(error));
  }

  /** Call before creating an exclusive queue. */
  own(connection: string, name: StreamName): NonNullable<QueueAttributes['owner']> {
    this.#owned.getOrInsert(connection, new Set()).add(name);
    return { run: this.run, connection };
  }

  async deleteOwnedQueues(connection: string): Promise<void> {
    const names = this.#owned.get(connection) ?? [];
    this.#owned.delete(connection);
    try {
      for (const name of names) await this.findQueue(name);
    } catch (error) {
      this.#hasLeftovers = true;
      throw error;
    }
  }

  async deleteQueue(queue: QueueEntry): Promise<boolean> {
    const { name, streamId } = queue;
    const { owner } = attributesOf(queue);
    const isDeleted = await deleteQueue(this.#components, name, { streamId });
    if (isDeleted && owner) this.#owned.get(owner.connection)?.delete(name);
    return isDeleted;
  }

  /** Drops the consumers of ended runs, and deletes the queue if its owner or its last consumer is gone. */
  async findQueue(name: StreamName): Promise<QueueEntry | undefined> {
    for (;;) {
      const queue = await findQueue(this.#components, name);
      if (!queue || !(await this.#prune(queue))) return queue;
    }
  }

  /** Records this run's consumers. Throws if they conflict with those of another run. */
  async setConsumers({ name, streamId }: QueueEntry, own: ConsumerCount): Promise<void> {
    await retryGroupUpdate(this.#components, async () => {
      const queue = await this.findQueue(name);
      if (queue?.streamId !== streamId) throw queueNotFound(name);
      const { [this.run]: before, ...consumers } = attributesOf(queue).consumers ?? {};
      if (own.count > 0) {
        if (Object.values(consumers).some(({ exclusive }) => exclusive || own.exclusive))
          throw exclusiveUse(name);
        consumers[this.run] = own;
      } else if (!before) return true;
      return (await this.#saveConsumers(queue, consumers)) || undefined;
    });
    if (own.count === 0) await this.findQueue(name);
  }

  /** Returns true if the entry is now outdated. An emptied consumer map is final, so no consumer races the deletion. */
  async #prune(queue: QueueEntry): Promise<boolean> {
    const { owner, auto_delete, consumers } = attributesOf(queue);
    const runs = Object.entries(consumers ?? {});
    const isOrphaned =
      owner &&
      !(owner.run === this.run ? this.#owned.has(owner.connection) : await this.isAlive(owner.run));
    if (isOrphaned || (auto_delete && consumers && runs.length === 0)) {
      await this.deleteQueue(queue);
      return true;
    }
    const alive = await Promise.all(runs.map(([run]) => this.isAlive(run)));
    if (alive.every(Boolean)) return false;
    await this.#saveConsumers(queue, Object.fromEntries(runs.filter((_, index) => alive[index])));
    return true;
  }

  #saveConsumers(queue: QueueEntry, consumers: QueueAttributes['consumers']): Promise<boolean> {
    return saveDefinition(this.#components, queue, {
      ...queue.definition,
      gateway: { ...attributesOf(queue), consumers },
    });
  }

  async isAlive(run: string): Promise<boolean> {
    if (run === this.run) return true;
    if (this.ownsStore) return false;
    const nowMs = this.#components.clock.nowMs();
    const record = await this.#components.consumers.load(this.#streamId, run as ConsumerName);
    if (record && isAhead(record.writtenMs, nowMs)) return this.#isRenewing(run, record.writtenMs);
    this.#seenAhead.delete(run);
    return record !== undefined && nowMs < record.writtenMs + EXPIRES_MS;
  }

  /** A time in the future does not show a record's age, so its run lives for as long as the time keeps changing. */
  #isRenewing(run: string, writtenMs: number): boolean {
    const elapsedMs = this.#components.clock.elapsedMs();
    const seen = this.#seenAhead.get(run);
    if (seen?.writtenMs === writtenMs) return elapsedMs - seen.elapsedMs < EXPIRES_MS;
    this.#seenAhead.set(run, { writtenMs, elapsedMs });
    return true;
  }

  #newRun(): string {
    return `amqp-${this.#components.random.hex128()}`;
  }

  async #renew(): Promise<void> {
    const { consumers, clock } = this.#components;
    const { run } = this;
    const nowMs = clock.nowMs();
    const giveUpMs = clock.elapsedMs() + GIVE_UP_MS;
    await consumers.save(this.#streamId, run as ConsumerName, {
      kind: 'set',
      next: offset(0),
      nowMs,
    });
    if (!this.isCurrent(run)) return;
    this.isValid = true;
    if (this.ownsStore) return;
    this.#giveUpMs = giveUpMs;
    this.#cancelDeadline();
    this.#cancelDeadline = clock.alarm(Math.max(giveUpMs - clock.elapsedMs(), 0), () => {
      this.isValid = false;
      this.#giveUpMs = Number.POSITIVE_INFINITY;
      this.run = this.#newRun();
      for (const handle of this.#lossHandlers) handle();
    });
  }

  /** Removes an expired record last, so that an interrupted sweep is repeated. */
  async #sweep(): Promise<void> {
    const { consumers } = this.#components;
    const ended: ConsumerName[] = [];
    for (const { name } of await consumers.list(this.#streamId, FIRST_PAGE))
      if (!(await this.isAlive(name))) ended.push(name);
    if (ended.length === 0 && !this.#hasLeftovers) return;
    this.#hasLeftovers = false;
    await this.#sweepQueues(ended).catch((error) => {
      this.#hasLeftovers = true;
      throw error;
    });
    for (const name of ended) await consumers.remove(this.#streamId, name);
  }

  async #sweepQueues(ended: readonly string[]): Promise<void> {
    // On a shared store, claims expire together with the record.
    const members = (this.ownsStore ? ended : []) as readonly MemberName[];
    for (let startAfter: string | undefined = ''; startAfter !== undefined;) {
      const { items, hasMore } = await listQueues(this.#components, { ...FIRST_PAGE, startAfter });
      for (const { name, definition } of items) {
        if (definition.gateway) await this.findQueue(name);
        for (const member of members)
          await leaveQueue(this.#components, name, { member }).catch(ignoreMissing);
      }
      startAfter = hasMore ? items.at(-1)?.name : undefined;
    }
  }

  async #repeat(task: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    for (;;) {
      await this.#components.clock.wait(RENEW_EVERY_MS, signal);
      if (signal.aborted) return;
      await task().catch((error) => this.#log(error));
    }
  }

  #log(error: unknown): void {
    this.#dependencies.telemetry.error('amqp_presence_failed', { error });
  }
}
