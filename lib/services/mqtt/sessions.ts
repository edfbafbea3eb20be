/**
 * The sessions that one server run owns, and the changes to their client records. A run forgets a persistent session
 * only after the record has changed or the session has ended, because its watermark speaks for it (PROTOCOL R29).
 */
import { hasScopeOn } from '../../core/access/permission.ts';
import type { ConsumerName } from '../../core/log/ids.ts';
import {
  addSubscriptions,
  type ClientRecord,
  connectedRecord,
  newRecord,
  permitsClient,
  type Qos,
  withSubscriptions,
} from '../../core/mqtt/client-record.ts';
import { isFilter, MQTT_EXCHANGE, permitsTopic } from '../../core/mqtt/topics.ts';
import { quote } from '../../core/quote.ts';
import type { MqttItem } from '../../ports/mqtt-items.ts';
import { StoreError } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { KeyedMutex } from '../shared/keyed-mutex.ts';
import { isMissing, LogError } from '../shared/log-error.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';
import { Follower } from './follower.ts';
import { fromWill, type Message, recordOf, toWill } from './messages.ts';
import { type Link, Outbox } from './outbox.ts';
import { createSessionQueue, SessionQueue } from './session-queue.ts';
import type { LogDependencies, SharedLog } from './shared-log.ts';

/** A connected client has this long to acknowledge a message before it goes to the queue. */
const PROMPT_MS = 5_000;
/** A slower write gives up its lane, so that a stalled queue blocks no other. */
const LANE_MS_MAX = 2_000;
const RETRY_MS = 250;
const TAKEN_OVER = 'another connection has taken over the client id';

export interface SessionsDependencies extends LogDependencies {
  readonly log: SharedLog;
  readonly run: string;
  readonly cursor: number;
  readonly expiryMs: number;
  /** Aborts when the run may no longer write. */
  readonly signal: AbortSignal;
  report(error: unknown, client?: string): void;
}

export interface Session {
  readonly id: string;
  readonly outbox: Outbox;
  readonly liveFrom: number;
  /** The QoS 2 publishes that await their PUBREL, by packet id. Each resolves once it is stored. */
  readonly received: Map<number, Promise<void>>;
  record: ClientRecord;
  /** Of the stored record. */
  tag: string | undefined;
  /** The connection that the record describes, until its end is handled. */
  link: Link | undefined;
  /** The will was published, or the client sent DISCONNECT. */
  isWillDone: boolean;
  /** Its background work. After a failure, only {@link Sessions.tendAll} starts it again. */
  tending?: Promise<void> | 'failed' | undefined;
}

export interface Connect {
  readonly clientId: string;
  readonly isClean: boolean;
  readonly will: Message | undefined;
  readonly link: Link;
  /** Called before the first delivery, unless the link is abandoned. */
  accept(session: Session, isResumed: boolean): void;
}

export interface Subscribe {
  readonly link: Link;
  readonly filters: readonly { readonly filter: string; readonly qos: Qos }[];
  /** Called before the retained messages are sent. A refused filter has no QoS. */
  accept(granted: readonly (Qos | undefined)[]): void;
}

interface Stored {
  readonly tag: string;
  readonly record: ClientRecord;
}

export class Sessions {
  readonly follower: Follower<Session>;
  readonly #dependencies: SessionsDependencies;
  readonly #components: Components;
  readonly #byId = new Map<string, Session>();
  readonly #mutex = new KeyedMutex();
  readonly #lanes = new KeyedMutex();
  #turn = 0;

  constructor(dependencies: SessionsDependencies) {
    this.#dependencies = dependencies;
    this.#components = dependencies.components;
    this.follower = new Follower(dependencies, {
      takeTurn: dependencies.takeTurn,
      moved: (id) => void this.#recheck(id).catch(dependencies.report),
      spill: (session) => void (session.tending ?? this.#tendSoon(session)),
    });
  }

  get size(): number {
    return this.#byId.size;
  }

  /** Below it, every QoS 1 message for these sessions is acknowledged or in a queue (SPEC MT8). */
  get watermark(): number {
    let lowest = this.follower.cursor;
    for (const { outbox } of this.#byId.values())
      lowest = Math.min(lowest, outbox.neededFrom ?? lowest);
    return lowest;
  }

  async connect(request: Connect): Promise<void> {
    await this.#mutex.run(request.clientId, () =>
      retryOnConflict('client id', () => this.#connect(request)),
    );
  }

  /** Takes over a session of a run that has ended, unless another run was first. */
  async adopt(id: string, endedRun: string): Promise<void> {
    await this.#mutex.run(id, () =>
      retryOnConflict('client id', async () => {
        const stored = await this.#load(id);
        if (stored?.record.owner !== endedRun) return true;
        const session = await this.#resume(id, stored);
        const owned = { ...stored.record, owner: this.#dependencies.run };
        if (!(await this.#save(session, owned))) return undefined;
        await this.#tend(session);
        return true;
      }),
    );
  }

  async subscribe(session: Session, { link, filters, accept }: Subscribe): Promise<void> {
    await this.#change(session, async () => {
      if (session.link !== link) return;
      const { outbox, record } = session;
      // Skipped messages are matched again, which a lower QoS would prevent.
      if (outbox.fullness === 1) await this.#enqueue(session);
      const from = await this.#dependencies.log.end();
      let added = filters
        .filter(({ filter }) => isFilter(filter) && permitsTopic(link.principal, 'read', filter))
        .map((one) => ({ ...one, from }));
      let { queue } = record;
      if (record.is_persistent && added.length > 0) {
        queue ??= await createSessionQueue(this.#components, session.id);
        if (queue === undefined) added = [];
      }
      const next = addSubscriptions(record, added);
      const has = (filter: string) =>
        added.some((one) => one.filter === filter) &&
        next.subscriptions.some((one) => one.filter === filter);
      const granted = filters.filter(({ filter }) => has(filter));
      const owed = granted.map(({ filter }) => filter);
      if (next !== record && !(await this.#update(session, { ...next, queue }, owed))) return;
      accept(filters.map(({ filter, qos }) => (has(filter) ? qos : undefined)));
      for (const { filter, qos } of granted) outbox.owed.set(filter, { qos });
      outbox.send();
    });
  }

  async unsubscribe(session: Session, link: Link, filters: readonly string[]): Promise<void> {
    await this.#change(session, async () => {
      if (session.link !== link) return;
      const { record } = session;
      const kept = record.subscriptions.filter(({ filter }) => !filters.includes(filter));
      const next = withSubscriptions(record, kept);
      if (next !== record) await this.#update(session, next);
    });
  }

  /** If this fails, {@link tendAll} completes it. */
  async disconnect(session: Session, link: Link): Promise<void> {
    if (session.link !== link) return;
    this.#unlink(session);
    await this.#change(session, () => this.#tend(session));
  }

  /** Writes the late messages, completes disconnections and expires sessions. */
  async tendAll(): Promise<void> {
    const due = [...this.#byId.values().filter((session) => this.#isDue(session))];
    await Promise.all(due.map((session) => this.#tendSoon(session)));
  }

  #isDue({ link, outbox: { oldestUnsafe, fullness }, record }: Session): boolean {
    if (!link) return fullness > 0 || record.offline_ms === undefined || this.#isExpired(record);
    const lateMs = this.#components.clock.elapsedMs() - PROMPT_MS;
    return fullness === 1 || (oldestUnsafe !== undefined && oldestUnsafe.arrivedMs <= lateMs);
  }

  /** Few large writes run at a time, because a live publish waits behind them (SPEC MT18). */
  #tendSoon(session: Session): Promise<void> {
    if (session.tending instanceof Promise) return session.tending;
    const { promise, resolve } = Promise.withResolvers<void>();
    session.tending = promise;
    const width = session.outbox.fullness > 1 / 16 ? 2 : 32;
    const tend = async (release: (value?: never) => void) => {
      const cancel = this.#components.clock.alarm(LANE_MS_MAX, release);
      try {
        await this.#change(session, async () => this.#isDue(session) && this.#tend(session));
        session.tending = undefined;
      } catch (error) {
        session.tending = 'failed';
        this.#dependencies.report(error, session.id);
      }
      for (const end of [cancel, release, resolve]) end();
    };
    const lane = `${!session.link} ${width} ${this.#turn++ % width}`;
    void this.#lanes.run(lane, () => new Promise((release) => void tend(release)));
    return promise;
  }

  #isExpired({ offline_ms, is_expired }: ClientRecord): boolean {
    const offlineMs = this.#components.clock.nowMs() - (offline_ms ?? Number.POSITIVE_INFINITY);
    return is_expired || offlineMs >= this.#dependencies.expiryMs;
  }

  /** Runs one change per client at a time, and none for a session that this run has lost. */
  #change(session: Session, change: () => Promise<unknown>): Promise<void> {
    return this.#mutex.run(session.id, async () => {
      if (this.#byId.get(session.id) === session && !this.#dependencies.signal.aborted)
        await change();
    });
  }

  async #recheck(id: string): Promise<void> {
    if (this.#byId.has(id)) await this.#mutex.run(id, () => this.#load(id));
  }

  /** Forgets the session if its record has changed. */
  async #load(id: string): Promise<Stored | undefined> {
    const item = await this.#components.mqtt.load('client', id);
    const local = this.#byId.get(id);
    if (local && local.tag !== item?.tag) this.#forget(local, TAKEN_OVER);
    return item && { tag: item.tag, record: recordOf(item) };
  }

  /** Undefined after a conflict. */
  async #connect(request: Connect): Promise<true | undefined> {
    const { clientId: id, will, link, accept } = request;
    const { run, log, report } = this.#dependencies;
    const stored = await this.#load(id);
    await this.#admit(request, stored?.record);
    if (link.isAbandoned) return true;
    const local = this.#byId.get(id);
    const isClean =
      request.isClean || !(hasScopeOn(link.principal, MQTT_EXCHANGE) || stored?.record.queue);
    if (local) this.#unlink(local, TAKEN_OVER);
    await this.#publishWill(local ?? { record: stored?.record, isWillDone: false });
    const backlog = await this.#keepOrEnd(id, stored?.record, isClean);
    if (local && !backlog) this.#forget(local, TAKEN_OVER);
    const session =
      stored && backlog
        ? (local ?? (await this.#resume(id, stored)))
        : this.#register(
            id,
            { tag: stored?.tag, record: newRecord(isClean) },
            this.follower.cursor,
          );
    const record = connectedRecord(session.record, {
      owner: run,
      principal: link.principal,
      will: will && toWill(will),
    });
    if (!(await this.#save(session, record))) return undefined;
    // The client has no will before its CONNACK.
    session.isWillDone = true;
    if (stored && stored.record.owner !== run) log.announceTakeover(id).catch(report);
    await this.#enqueue(session);
    Object.assign(session, { link, isWillDone: link.isAbandoned });
    accept(session, backlog !== undefined);
    session.outbox.attach(link, session !== local || backlog?.depth !== 0);
    return true;
  }

  /** A deleted queue has ended its session, which frees the id. */
  async #admit({ clientId: id, link, isClean }: Connect, record?: ClientRecord): Promise<void> {
    const current = this.#byId.get(id)?.link ?? link;
    if (current.startedMs > link.startedMs && !link.isAbandoned)
      throw new LogError(TAKEN_OVER, { code: 'invalid_request' });
    if (permitsClient(link.principal, record, isClean)) return;
    const queue = record?.queue && new SessionQueue(this.#dependencies, id, record.queue);
    if (queue && !(await queue.inspect())) return;
    throw new LogError(`the client id ${quote(id)} belongs to another user`, { code: 'forbidden' });
  }

  /** Returns the backlog of a session that goes on. The queue of any other is deleted before its record changes. */
  async #keepOrEnd(
    id: string,
    record: ClientRecord | undefined,
    isClean: boolean,
  ): Promise<{ readonly depth: number } | undefined> {
    if (!record?.is_persistent) return undefined;
    const queue = record.queue && new SessionQueue(this.#dependencies, id, record.queue);
    if (!isClean && !record.is_expired) return queue ? await queue.inspect() : { depth: 0 };
    const count = record.is_expired ? (await queue?.inspect())?.depth : 0;
    if ((await queue?.delete()) && count)
      this.#components.metrics.reportDrop({ reason: 'queue_expired', count, queue: queue?.name });
    return undefined;
  }

  /** Matches live messages from now on, and appends the earlier ones that may be missing to the queue (SPEC MT9). */
  async #resume(id: string, { tag, record }: Stored): Promise<Session> {
    const { log, run } = this.#dependencies;
    // Read after the record. The watermark covers the session unless the record has changed, which the save detects.
    const mark =
      record.queue && record.owner !== run
        ? await this.#components.consumers.load(log.streamId, record.owner as ConsumerName)
        : undefined;
    const from = Math.max(record.position, mark?.next ?? 0);
    const session = this.#register(id, { tag, record }, Math.max(from, this.follower.cursor));
    const { outbox, liveFrom: to } = session;
    const { queue } = outbox;
    if (queue === undefined) return session;
    try {
      const store = (messages: Parameters<SessionQueue['append']>[0]) =>
        queue.append(messages, record.generation);
      await this.follower.replay({ ...record, queue: queue.name, from, to, store });
      const wasConnected = record.offline_ms === undefined;
      outbox.sentBelow = (wasConnected ? (await queue.inspect())?.next : record.sent_below) ?? 0;
    } catch (error) {
      // The next append ends the session.
      if (isMissing(error)) return session;
      this.#forget(session, error);
      throw error;
    }
    for (const { filter, qos } of record.subscriptions)
      if (record.owed?.includes(filter)) outbox.owed.set(filter, { qos });
    return session;
  }

  #register(
    id: string,
    { tag, record }: Pick<Session, 'tag' | 'record'>,
    liveFrom: number,
  ): Session {
    const outbox = new Outbox(this.#components, id);
    const session = {
      id,
      outbox,
      liveFrom,
      received: new Map(),
      record,
      tag,
      link: undefined,
      isWillDone: false,
    };
    this.#byId.set(id, session);
    this.#apply(session, record);
    return session;
  }

  #apply(session: Session, record: ClientRecord): void {
    const { filters } = this.follower;
    const { outbox } = session;
    for (const { filter } of session.record.subscriptions) filters.delete(filter, session);
    for (const one of record.subscriptions) filters.set(one.filter, session, one);
    for (const owed of outbox.owed.keys())
      if (!record.subscriptions.some(({ filter }) => filter === owed)) outbox.owed.delete(owed);
    session.record = record;
    if (record.queue)
      outbox.queue ??= new SessionQueue(this.#dependencies, session.id, record.queue);
  }

  #unlink(session: Session, reason?: unknown): void {
    const { link } = session;
    session.link = undefined;
    session.isWillDone ||= link?.isGraceful === true;
    session.outbox.detach();
    if (reason !== undefined) link?.close(reason);
  }

  #forget(session: Session, reason: unknown): void {
    this.#unlink(session, reason);
    for (const { filter } of session.record.subscriptions)
      this.follower.filters.delete(filter, session);
    this.#byId.delete(session.id);
  }

  /** Stores a change of subscriptions, unless the session is clean. */
  async #update(
    session: Session,
    record: ClientRecord,
    owed: readonly string[] = [],
  ): Promise<boolean> {
    if (record.is_persistent) return await this.#save(session, record, owed);
    this.#apply(session, record);
    return true;
  }

  /** Without a record, deletes it. Returns false, and forgets the session, if another run has changed it. */
  async #save(
    session: Session,
    changed?: ClientRecord,
    owed: readonly string[] = [],
  ): Promise<boolean> {
    const { outbox, liveFrom } = session;
    const record = changed && {
      ...changed,
      position: Math.max(outbox.neededFrom ?? this.follower.cursor, liveFrom),
      sent_below: outbox.sentBelow,
      owed: [...new Set([...outbox.owed.keys(), ...owed])],
    };
    const next = record && {
      tag: this.#components.random.hex128(),
      value: Buffer.from(JSON.stringify(record)),
    };
    const isSaved = await this.#swap(session, next).catch((error) => {
      if (session.record.owner !== this.#dependencies.run) this.#forget(session, error);
      throw error;
    });
    session.tag = next?.tag;
    if (isSaved && record) this.#apply(session, record);
    else this.#forget(session, TAKEN_OVER);
    return isSaved;
  }

  /** Repeats the write until its outcome is known, because the run must know which records name it. */
  async #swap(
    { id: key, tag: expected }: Session,
    next: Omit<MqttItem, 'key'> | undefined,
  ): Promise<boolean> {
    const { signal } = this.#dependencies;
    for (let isInDoubt = false; ; isInDoubt = true) {
      if (signal.aborted) throw new LogError('the server is stopping', { code: 'unavailable' });
      try {
        return await this.#components.mqtt.swap({ kind: 'client', key, expected, next });
      } catch (error) {
        if (!isInDoubt && error instanceof StoreError && error.sideEffects === 'none') throw error;
        await this.#components.clock.wait(RETRY_MS, signal);
      }
    }
  }

  /** Does whatever the state of the session calls for. It can be repeated after a failure at any step. */
  async #tend(session: Session): Promise<void> {
    const { id, outbox, record } = session;
    const isLeaving = !session.link && record.offline_ms === undefined;
    // The announcement of a takeover may have been lost.
    if (outbox.neededFrom !== undefined || (isLeaving && record.will && !session.isWillDone))
      await this.#load(id);
    if (this.#byId.get(id) !== session) return;
    if (isLeaving) await this.#publishWill(session);
    if (!(await this.#spill(session))) return;
    if (isLeaving) {
      await outbox.fed;
      const offline = { ...record, will: undefined, offline_ms: this.#components.clock.nowMs() };
      await this.#save(session, record.is_persistent ? offline : undefined);
    } else if (
      this.#isExpired(record) &&
      (await this.#save(session, { ...record, is_expired: true }))
    ) {
      await this.#keepOrEnd(id, session.record, false);
      await this.#save(session);
    }
  }

  #enqueue({ outbox, record: { generation, subscriptions } }: Session): Promise<void> {
    const own = { subscriptions, queue: outbox.queue?.name };
    return outbox.spill(generation, (range) => this.follower.reread({ ...range, ...own }));
  }

  /** Returns false if the queue was deleted, which ends the session. */
  async #spill(session: Session): Promise<boolean> {
    const { outbox, record } = session;
    try {
      await this.#enqueue(session);
      return true;
    } catch (error) {
      if (!isMissing(error)) throw error;
      this.#unlink(session, error);
      if (record.offline_ms === undefined) await this.#publishWill(session);
      const drop = {
        reason: 'target_deleted',
        count: outbox.unsafeCount,
        queue: outbox.queue?.name,
      } as const;
      if (await this.#save(session)) this.#components.metrics.reportDrop(drop);
      return false;
    }
  }

  /** A will is published before it is cleared, so a crash can repeat it (SPEC MT11). */
  async #publishWill(client: {
    record: ClientRecord | undefined;
    isWillDone: boolean;
  }): Promise<void> {
    const will = client.record?.will;
    if (will === undefined || client.isWillDone) return;
    await this.#dependencies.log.publish([fromWill(will)]).catch((error) => {
      if (!(error instanceof LogError && error.code === 'queue_full')) throw error;
      this.#components.metrics.reportDrop({ reason: 'queue_full', count: 1, will: will.topic });
    });
    client.isWillDone = true;
  }
}
