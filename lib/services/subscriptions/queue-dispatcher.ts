/**
 * A server is one member of each queue that it consumes. It receives at most the free prefetch of its consumers and
 * distributes the messages round-robin, highest consumer priority first (SPEC AM12).
 */
import type { MemberName } from '../../core/groups/group.ts';
import type { StreamId } from '../../core/log/ids.ts';
import { queueGroupId } from '../../core/queues/queue.ts';
import {
  effectiveQueueSettings,
  queueRulesOf,
  type StatedCapacity,
} from '../../core/queues/queue-settings.ts';
import { dependsOnCredit } from '../../core/queues/queue-state.ts';
import { ENDLESS_TURN, type ServerTurn, serverTurn } from '../../core/queues/server-turns.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { parseToken } from '../groups/claim-token.ts';
import {
  leaveQueue,
  QUEUE_REJECTIONS,
  receiveFromQueue,
  settleInQueue,
} from '../queues/consume-queue.ts';
import { enforceQueue } from '../queues/enforce-queue.ts';
import { findQueue, type QueueEntry } from '../queues/queue-catalog.ts';
import { touchQueue } from '../queues/sweep-queue.ts';
import { isMissing, LogError, queueNotFound } from '../shared/log-error.ts';
import {
  type Consumer,
  coalesce,
  type Delivery,
  isReturn,
  recordsOf,
  type Subscription,
} from './consumer.ts';
import { LEASE_MS, OpenClaims, type QueueReceipt } from './open-claims.ts';
import { attributesOf, exclusiveUse, type Presence } from './presence.ts';

const RECEIVE_MESSAGES_MAX = 2_000;
const RECEIVE_BYTES_MAX = 512 * 1024;
/** The length of a long poll, and the interval between lease extensions. */
const TICK_MS = LEASE_MS / 3;
const TICK_MS_MIN = 20;
/** While messages flow, a server that alternates looks this often for the consumers of others. */
const RECOUNT_MS = 500;

interface Dependencies<Message> {
  readonly components: Components;
  readonly telemetry: Telemetry;
  readonly presence: Presence;
  takeTurn(): Promise<void>;
  /** Called for each batch, whose records it converts to the gateway's messages. */
  createMapper(): { map(record: WireRecord, offset: number, timeMs: number): Message };
  /** The default is AMQP's. */
  readonly failureEvent?: 'mqtt_failed';
  /** It waits for messages only in its turn among the servers. A backlog is received at any time. */
  readonly alternates?: boolean | undefined;
}

export interface QueueConsumer<Message> extends Consumer<Message> {
  readonly priority: number;
  readonly exclusive: boolean;
  deliver(delivery: QueueDelivery<Message>): void;
}

export interface QueueDelivery<Message> extends Delivery<Message> {
  readonly receipt: QueueReceipt;
  /** How often it was returned with a delay. */
  readonly delays: number;
}

export class Dispatchers<Message> {
  readonly #dependencies: Dependencies<Message>;
  readonly #byQueue = new Map<StreamId, QueueDispatcher<Message>>();

  constructor(dependencies: Dependencies<Message>) {
    this.#dependencies = dependencies;
  }

  /** Applies the settings of `queue`, which must be current. Use the result immediately: an idle dispatcher retires. */
  of(queue: QueueEntry): QueueDispatcher<Message> {
    const { streamId } = queue;
    const known = this.#byQueue.get(streamId);
    known?.adopt(queue);
    const dispatcher =
      known ?? new QueueDispatcher(this.#dependencies, queue, () => this.#byQueue.delete(streamId));
    this.#byQueue.set(streamId, dispatcher);
    return dispatcher;
  }

  /** Resolves when the queue's requeued messages are ready again. Undefined if there are none. */
  flushRequeues({ streamId }: QueueEntry): Promise<void> | undefined {
    return this.#byQueue.get(streamId)?.flushRequeues();
  }

  notifyDeleted({ streamId }: QueueEntry): void {
    this.#byQueue.get(streamId)?.onDeleted();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#byQueue.values()].map((dispatcher) => dispatcher.stop()));
  }
}

class QueueDispatcher<Message> {
  readonly #dependencies: Dependencies<Message>;
  readonly #member: MemberName;
  readonly #claims: OpenClaims;
  readonly #stopping = new AbortController();
  readonly #maintained: Promise<void>;
  readonly #saveConsumers = coalesce(() => this.#writeConsumers());
  #queue: QueueEntry;
  /** In order of arrival. */
  #consumers: QueueConsumer<Message>[] = [];
  #eligible: readonly QueueConsumer<Message>[] = [];
  /** The consumers of each priority, and whose turn is next. */
  #tiers: { readonly consumers: readonly QueueConsumer<Message>[]; turn: number }[] = [];
  #poll: AbortController | undefined;
  #round: Promise<void> | undefined;
  #leaving: Promise<unknown> | undefined;
  #receiving = 0;
  #isRunning = false;
  #isCountStale = false;
  #dependsOnCredit = false;
  #timeoutMs: number | undefined;
  #statedCapacity = 0;
  #isDrained = false;
  #recountAtMs = 0;

  constructor(dependencies: Dependencies<Message>, queue: QueueEntry, retire: () => void) {
    this.#dependencies = dependencies;
    this.#queue = queue;
    this.adopt(queue);
    this.#member = dependencies.presence.run as MemberName;
    this.#claims = new OpenClaims(dependencies.components, queue, {
      settling: (outcome) => {
        if (isReturn(outcome)) this.#poll?.abort();
        this.#wake();
      },
      isAckUrgent: () => this.#dependsOnCredit,
      emptied: () => this.#leaveIfIdle(),
    });
    this.#maintained = this.#maintain(retire);
  }

  async subscribe(consumer: QueueConsumer<Message>): Promise<Subscription> {
    const [first] = this.#consumers;
    if (first && (first.exclusive || consumer.exclusive)) throw exclusiveUse(this.#queue.name);
    try {
      await this.#setConsumers([...this.#consumers, consumer]);
    } catch (error) {
      await this.#cancel(consumer);
      throw error;
    }
    const wake = () => {
      this.#wake();
      this.#raiseCapacity();
    };
    return { wake, cancel: () => this.#cancel(consumer) };
  }

  async get(): Promise<QueueDelivery<Message> | undefined> {
    const [delivery] = await this.#receive({ max: 1, waitMs: 0 }, this.#stopping.signal);
    this.#raiseCapacity();
    await this.#leaveIfIdle();
    return delivery;
  }

  flushRequeues(): Promise<void> | undefined {
    return this.#claims.needsFlush ? this.#claims.flush() : undefined;
  }

  onDeleted(): void {
    this.#claims.clear();
    this.#failAll(queueNotFound(this.#queue.name));
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#maintained;
    await this.#claims.flush();
  }

  get #settings() {
    return effectiveQueueSettings(this.#queue.definition);
  }

  adopt(queue: QueueEntry): void {
    this.#queue = queue;
    this.#dependsOnCredit = dependsOnCredit(queueRulesOf(queue.definition));
    this.#timeoutMs = this.#settings.consumer_timeout ?? undefined;
  }

  get #isIdle(): boolean {
    return this.#consumers.length + this.#claims.size + this.#receiving === 0;
  }

  #setConsumers(consumers: QueueConsumer<Message>[]): Promise<void> {
    this.#consumers = consumers;
    this.#rank();
    this.#isCountStale = true;
    return this.#saveConsumers();
  }

  #rank(): void {
    this.#eligible = this.#settings.single_active_consumer
      ? this.#consumers.slice(0, 1)
      : this.#consumers.toSorted((a, b) => b.priority - a.priority);
    this.#tiers = [...Map.groupBy(this.#eligible, ({ priority }) => priority).values()].map(
      (consumers, index) => ({ consumers, turn: this.#tiers[index]?.turn ?? 0 }),
    );
  }

  async #writeConsumers(): Promise<void> {
    const { components, presence } = this.#dependencies;
    // New credit must not save a message that has already expired.
    if (this.#dependsOnCredit && this.#capacity() > this.#statedCapacity)
      await enforceQueue(components, this.#queue.name);
    const [consumers, capacity] = [this.#consumers, this.#capacity()];
    const stated: StatedCapacity =
      this.#settings.limits_apply_to === 'waiting'
        ? { capacity, stated_ms: components.clock.nowMs() }
        : {};
    await presence.setConsumers(this.#queue, {
      count: consumers.length,
      exclusive: consumers[0]?.exclusive ?? false,
      ...stated,
    });
    this.#statedCapacity = capacity;
    this.#isCountStale = consumers !== this.#consumers;
  }

  /** Deliveries and acks leave it unchanged, so a busy queue does not write it. */
  #capacity(): number {
    const consumers = this.#eligible;
    const credit = consumers.reduce((sum, one) => sum + (one.expectedCredit?.() ?? 0), 0);
    return consumers.length === 0 ? 0 : this.#claims.unsettled + credit;
  }

  /** A lower capacity waits for the next tick, because until then it only spares too many messages. */
  #raiseCapacity(): void {
    if (this.#dependsOnCredit && this.#capacity() > this.#statedCapacity)
      this.#saveConsumers().catch((error) => this.#log(error));
  }

  /** Waits for a receive in flight, so that no message stays claimed for the consumer. */
  async #cancel(consumer: QueueConsumer<Message>): Promise<void> {
    const round = this.#round;
    this.#poll?.abort();
    const saved = this.#setConsumers(this.#consumers.filter((other) => other !== consumer));
    this.#wake();
    await saved.then(() => this.#touch()).catch((error) => this.#log(error));
    await round;
    await this.#claims.flush();
  }

  #failAll(error: unknown): void {
    for (const consumer of this.#consumers) consumer.fail(error);
  }

  #wake(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    for (;;) {
      await this.#dependencies.takeTurn();
      if (this.#claims.needsFlush) await this.#claims.flush();
      const max = this.#credit();
      if (max === 0) break;
      // A store may sync them together with the next claim.
      this.#claims.flushFinished();
      this.#round = this.#distribute(max).catch((error) => {
        // At the limit of claims, the next round waits again.
        if (!(error instanceof LogError && error.code === 'too_many_claims')) this.#failAll(error);
      });
      await this.#round;
    }
    this.#isRunning = false;
  }

  #credit(): number {
    let credit = 0;
    for (const consumer of this.#eligible) credit += consumer.credit();
    if (credit > 0) return Math.min(credit, RECEIVE_MESSAGES_MAX);
    return this.#eligible.some(({ turns }) => turns?.mayLineUp()) ? 1 : 0;
  }

  async #distribute(max: number): Promise<void> {
    this.#poll = new AbortController();
    const turn = this.#serverTurn();
    if (!turn.isOwn && this.#isDrained) {
      this.#isDrained = false;
      return await this.#dependencies.components.clock.wait(turn.leftMs, this.#poll.signal);
    }
    const sharing = this.#eligible.filter(
      (one) => one.turns?.isShared() && (one.credit() > 0 || one.turns.mayLineUp()),
    );
    const mayWait = turn.isOwn && !sharing.some(({ turns }) => turns?.isInLine());
    const waitMs = mayWait ? Math.min(turn.leftMs, TICK_MS) : 0;
    // Undefined stands for the messages that found no consumer, after which none is tried.
    const served = new Set<QueueConsumer<Message> | undefined>();
    try {
      for (const delivery of await this.#receive({ max, waitMs }, this.#poll.signal)) {
        const consumer = served.has(undefined) ? undefined : this.#nextConsumer();
        served.add(consumer);
        if (consumer) consumer.deliver(delivery);
        else delivery.receipt.settle('unsent');
      }
    } finally {
      const joined = this.#eligible.filter(({ turns }) => turns?.mayLineUp());
      const order = [...new Set([...sharing, ...joined])].sort(
        (a, b) => Number(served.has(a)) - Number(served.has(b)),
      );
      for (const { turns } of order) turns?.end(served.size > 0);
    }
    this.#isDrained = served.size === 0;
    if (this.#dependencies.alternates && !this.#isDrained) await this.#recount();
  }

  #serverTurn(): ServerTurn {
    const { alternates, components } = this.#dependencies;
    if (!alternates) return ENDLESS_TURN;
    const own = { [this.#member]: { count: this.#consumers.length } };
    const consumers = { ...attributesOf(this.#queue).consumers, ...own };
    return serverTurn(consumers, this.#member, components.clock.nowMs());
  }

  async #recount(): Promise<void> {
    const { components } = this.#dependencies;
    if (components.clock.elapsedMs() < this.#recountAtMs) return;
    this.#recountAtMs = components.clock.elapsedMs() + RECOUNT_MS;
    const queue = await findQueue(components, this.#queue.name).catch((error) => this.#log(error));
    if (queue?.streamId === this.#queue.streamId) this.adopt(queue);
  }

  #nextConsumer(): QueueConsumer<Message> | undefined {
    for (const tier of this.#tiers) {
      for (let left = tier.consumers.length; left > 0; left--) {
        const consumer = tier.consumers[tier.turn++ % tier.consumers.length];
        if (consumer?.credit()) return consumer;
      }
    }
    return undefined;
  }

  async #receive(
    bounds: { readonly max: number; readonly waitMs: number },
    signal: AbortSignal,
  ): Promise<QueueDelivery<Message>[]> {
    const { components, takeTurn } = this.#dependencies;
    const { name: queue, streamId } = this.#queue;
    this.#receiving++;
    try {
      await this.#leaving;
      const { delivered } = await receiveFromQueue(
        components,
        {
          ...bounds,
          queue,
          member: this.#member,
          isGateway: true,
          bytesMax: RECEIVE_BYTES_MAX,
          leaseMs: LEASE_MS,
          takeTurn,
        },
        signal,
      );
      if (!delivered) return [];
      // The name may now belong to a new queue.
      if (parseToken(delivered.token).groupId !== queueGroupId(streamId)) {
        await settleInQueue(components, queue, {
          claim: delivered.token,
          selection: { kind: 'all' },
          rejection: QUEUE_REJECTIONS.unsent,
        });
        throw queueNotFound(queue);
      }
      const mapper = this.#dependencies.createMapper();
      const messages = Array.from(recordsOf(delivered.chunks), ([at, record, timeMs]) => ({
        at,
        message: mapper.map(record, at, timeMs),
      }));
      if (messages.length === 0) return [];
      const receiptOf = this.#claims.open(delivered.token);
      const timeoutMs = this.#timeoutMs;
      return messages.map(({ at, message }) => ({
        message,
        redelivered: delivered.again.has(at),
        delays: delivered.again.get(at)?.delays ?? 0,
        receipt: receiptOf(at),
        timeoutMs,
      }));
    } finally {
      this.#receiving--;
    }
  }

  /** Hands a single-active queue to the next server without waiting for the membership to expire. */
  async #leaveIfIdle(): Promise<void> {
    if (!this.#isIdle || !this.#settings.single_active_consumer) return;
    this.#leaving ??= leaveQueue(this.#dependencies.components, this.#queue.name, {
      member: this.#member,
    })
      .catch((error) => this.#log(error))
      .then(() => {
        this.#leaving = undefined;
      });
    await this.#leaving;
  }

  async #maintain(retire: () => void): Promise<void> {
    const { signal } = this.#stopping;
    do {
      const touchMs = (this.#settings.expires ?? Number.POSITIVE_INFINITY) / 3;
      await this.#dependencies.components.clock.wait(
        Math.max(Math.min(touchMs, TICK_MS), TICK_MS_MIN),
        signal,
      );
      if (signal.aborted) break;
      await this.#tick().catch((error) => this.#log(error));
    } while (!this.#isIdle || this.#isCountStale || this.#leaving !== undefined);
    retire();
  }

  /** Covers consumers without credit, for which no receive notices changes or records use. */
  async #tick(): Promise<void> {
    const queue = await findQueue(this.#dependencies.components, this.#queue.name);
    if (queue?.streamId !== this.#queue.streamId) {
      this.onDeleted();
      this.#isCountStale = false;
      return;
    }
    this.adopt(queue);
    this.#rank();
    this.#wake();
    await this.#claims.extend();
    if (this.#consumers.length > 0) await this.#touch();
    const isCapacityStale = this.#dependsOnCredit && this.#capacity() !== this.#statedCapacity;
    if (this.#isCountStale || isCapacityStale) await this.#saveConsumers();
  }

  async #touch(): Promise<void> {
    if (this.#settings.expires !== null)
      await touchQueue(this.#dependencies.components, this.#queue.name);
  }

  #log(error: unknown): void {
    const { telemetry, failureEvent = 'amqp_failed' } = this.#dependencies;
    if (!isMissing(error)) telemetry.error(failureEvent, { queue: this.#queue.name, error });
  }
}
