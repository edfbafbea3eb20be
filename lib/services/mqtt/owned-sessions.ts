/**
 * The sessions that one server run owns, and the changes to their client records. A run forgets a persistent session
 * only after the record has changed or the session has ended, because its watermark records the session's position
 * (PROTOCOL R29).
 */
import type { ConsumerName } from '../../core/log/ids.ts';
import { type ClientRecord, newRecord } from '../../core/mqtt/client-record.ts';
import { isShared } from '../../core/mqtt/shared-subscription.ts';
import { quote } from '../../core/quote.ts';
import { decodeClient } from '../../ports/mqtt-items.ts';
import type { SmallItem } from '../../ports/small-items.ts';
import { corruptError, StoreError } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { isMissing, LogError } from '../shared/log-error.ts';
import type { Follower } from './follower.ts';
import { type Link, Outbox } from './outbox.ts';
import { findSessionQueue, SessionQueue } from './session-queue.ts';
import type { SharedGroups } from './shared-groups.ts';
import type { LogDependencies, SharedLog } from './shared-log.ts';

const RETRY_MS = 250;
export const TAKEN_OVER = 'another connection has taken over the client id';

export interface SessionsDependencies extends LogDependencies {
  readonly log: SharedLog;
  readonly groups: SharedGroups;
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
  /** The QoS 2 publishes that await their PUBREL, by packet id. Each resolves once it is stored, or with its refusal. */
  readonly received: Map<number, Promise<unknown>>;
  record: ClientRecord;
  /** The record's `offline_ms`, and when this run first saw it, on the elapsed clock. */
  offline?: { readonly atMs: number; readonly seenMs: number };
  /** The version tag of the stored record. */
  tag: string | undefined;
  /** The connection that the record describes, until its end is handled. */
  link: Link | undefined;
  /** The will was published, or the client sent DISCONNECT. */
  isWillDone: boolean;
  /** As of the end of the last connection, whose DISCONNECT can change it. */
  expiryMs: number | undefined;
  /** The stored record is certain to have `is_held`. */
  isHeld?: boolean;
  /** A subscription leaves out the client's own publishes, so they must name it. */
  hasNoLocal?: boolean;
  /** After a failure, only `Sessions.tendAll` starts it again. */
  backgroundTask?: Promise<void> | 'failed' | undefined;
}

interface Stored {
  readonly tag: string;
  readonly record: ClientRecord;
}

export class OwnedSessions {
  readonly #byId = new Map<string, Session>();
  readonly byId: ReadonlyMap<string, Session> = this.#byId;
  readonly #dependencies: SessionsDependencies;
  readonly #components: Components;
  readonly #follower: Follower<Session>;
  #highestMark = 0;

  constructor(dependencies: SessionsDependencies, follower: Follower<Session>) {
    this.#dependencies = dependencies;
    this.#components = dependencies.components;
    this.#follower = follower;
  }

  /** Below it, every QoS 1 message for the sessions that are not held is acknowledged or in a queue (SPEC MT8). */
  takeWatermark(): number {
    let lowest = this.#follower.cursor;
    for (const { outbox, isHeld } of this.#byId.values())
      if (!isHeld) lowest = Math.min(lowest, outbox.neededFrom ?? lowest);
    this.#highestMark = Math.max(this.#highestMark, lowest);
    return lowest;
  }

  /** A watermark has passed a message that the session needs, so it must stay held. */
  isPassed({ outbox }: Session): boolean {
    return (outbox.neededFrom ?? this.#highestMark) < this.#highestMark;
  }

  /** The first offset that the log must keep for held sessions. */
  get heldFrom(): number | undefined {
    let lowest: number | undefined;
    for (const { record } of this.#byId.values())
      if (record.is_held && !record.is_expired)
        lowest = Math.min(lowest ?? record.position, record.position);
    return lowest;
  }

  /** Forgets the session if its record has changed. A damaged record without a queue counts as that of an ended connection. */
  async load(id: string): Promise<Stored | undefined> {
    const item = await this.#components.smallItems.load('client', id);
    const local = this.#byId.get(id);
    if (local && local.tag !== item?.tag) this.forget(local, TAKEN_OVER);
    if (item === undefined) return undefined;
    const record = decodeClient(item.value) ?? this.#byId.get(id)?.record;
    if (record) return { tag: item.tag, record };
    // Without the record, nothing shows which user may read or delete the queue (SPEC FD6).
    const queue = await findSessionQueue(this.#components, id);
    if (queue)
      throw corruptError(
        `the record of the session is damaged; delete its queue ${quote(queue)} to end it`,
      );
    return { tag: item.tag, record: newRecord(true) };
  }

  /** Matches live messages from now on, and appends the earlier ones that may be missing to the queue (SPEC MT9). */
  async resume(id: string, { tag, record }: Stored, mayHold = false): Promise<Session> {
    const { log, groups, run } = this.#dependencies;
    // Read after the record. The watermark covers the session unless the record has changed, which the save detects.
    const mark =
      record.queue && record.owner !== run && !record.is_held
        ? await this.#components.consumers.load(log.streamId, record.owner as ConsumerName)
        : undefined;
    const from = Math.max(record.position, mark?.next ?? 0);
    const session = this.register(id, { tag, record }, Math.max(from, this.#follower.cursor));
    const { outbox, liveFrom: to } = session;
    const { queue } = outbox;
    if (queue === undefined) return session;
    // Once an append fails, a session that may be held only counts its further messages.
    const missed = { from, to, count: 0 };
    const store = async (messages: Parameters<SessionQueue['append']>[0]) => {
      if (missed.count > 0) missed.count += messages.length;
      else
        await queue.append(messages, record.generation).catch((error) => {
          if (!mayHold || isMissing(error)) throw error;
          Object.assign(missed, { from: messages[0]?.offset, count: messages.length });
        });
    };
    // The earlier owner may release the session's groups as soon as the record has changed, unless it has ended.
    await groups.save(record.subscriptions.map(({ filter }) => filter)).catch((error) => {
      if (mayHold) return this.#dependencies.report(error, id);
      this.forget(session, error);
      throw error;
    });
    try {
      await this.#follower.replay({ ...record, id, queue: queue.name, from, to, store });
      // This only decides which messages have the DUP flag.
      const state =
        record.offline_ms === undefined
          ? await queue.inspect().catch(this.#dependencies.report)
          : undefined;
      outbox.sentBelow = state?.next ?? record.sent_below ?? 0;
    } catch (error) {
      // The next append ends the session.
      if (isMissing(error)) return session;
      this.forget(session, error);
      throw error;
    }
    outbox.postpone(missed);
    if (missed.count > 0) session.record = { ...record, is_held: true };
    const owed = new Set(record.owed);
    for (const one of record.subscriptions.filter(({ filter }) => owed.has(filter)))
      outbox.owed.set(one.filter, one);
    return session;
  }

  register(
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
      record: { ...record, subscriptions: [] },
      expiryMs: record.expiry_ms,
      tag,
      link: undefined,
      isWillDone: false,
    };
    this.#byId.set(id, session);
    this.#apply(session, record);
    return session;
  }

  #apply(session: Session, record: ClientRecord): void {
    const { filters } = this.#follower;
    const { outbox } = session;
    const { subscriptions } = record;
    // A hub has thousands, of which a change leaves most in place.
    const same = session.record.subscriptions.findIndex((one, at) => one !== subscriptions[at]);
    const start = same < 0 ? session.record.subscriptions.length : same;
    const added = new Map(subscriptions.slice(start).map((one) => [one.filter, one]));
    for (const one of session.record.subscriptions.slice(start)) {
      if (!added.has(one.filter)) {
        filters.delete(one.filter, session);
        outbox.owed.delete(one.filter);
      } else if (added.get(one.filter) === one) added.delete(one.filter);
    }
    for (const [filter, one] of added) if (!isShared(filter)) filters.set(filter, session, one);
    this.#dependencies.groups.assign(outbox, subscriptions);
    session.hasNoLocal = subscriptions.some(({ no_local }) => no_local);
    outbox.matching = subscriptions.some(({ id, keeps_retain }) => id || keeps_retain)
      ? (topic) => filters.match(topic).flatMap((all) => all.get(session) ?? [])
      : undefined;
    session.record = record;
    if (record.queue)
      outbox.queue ??= new SessionQueue(this.#dependencies, session.id, record.queue);
  }

  unlink(session: Session, reason?: unknown): void {
    const { link } = session;
    session.link = undefined;
    if (link) session.expiryMs = link.expiryMs;
    session.isWillDone ||= link?.isGraceful === true;
    session.outbox.detach();
    const endsWithLink = !session.record.is_persistent || session.expiryMs === 0;
    if (link)
      this.#dependencies.groups.stopDelivery(session.outbox, endsWithLink && !link.isGraceful);
    if (reason !== undefined) link?.close(reason);
  }

  forget(session: Session, reason: unknown): void {
    this.unlink(session, reason);
    for (const { filter } of session.record.subscriptions)
      this.#follower.filters.delete(filter, session);
    this.#dependencies.groups.assign(session.outbox, []);
    this.#byId.delete(session.id);
  }

  /** Stores a change of subscriptions, unless the session is clean. */
  async update(
    session: Session,
    record: ClientRecord,
    owed: readonly string[] = [],
  ): Promise<boolean> {
    if (record.is_persistent) return await this.save(session, record, owed);
    this.#apply(session, record);
    return true;
  }

  /** Without a record, deletes it. Returns false, and forgets the session, if another run has changed it. */
  async save(
    session: Session,
    changed?: ClientRecord,
    owed: readonly string[] = [],
  ): Promise<boolean> {
    const { outbox, liveFrom } = session;
    const isHeld = changed?.is_held === true;
    session.isHeld &&= isHeld;
    const record = changed && {
      ...changed,
      position: outbox.neededFrom ?? Math.max(this.#follower.cursor, liveFrom),
      sent_below: outbox.sentBelow,
      owed: [...new Set([...outbox.owed.keys(), ...owed])],
    };
    const next = record && {
      tag: this.#components.random.hex128(),
      value: Buffer.from(JSON.stringify(record)),
    };
    const isSaved = await this.#swap(session, next).catch((error) => {
      if (session.record.owner !== this.#dependencies.run) this.forget(session, error);
      throw error;
    });
    session.tag = next?.tag;
    session.isHeld = isHeld;
    if (isSaved && record) this.#apply(session, record);
    else this.forget(session, TAKEN_OVER);
    return isSaved;
  }

  /** Repeats the write until its outcome is known, because the run must know which records name it. */
  async #swap(
    { id: key, tag: expected }: Session,
    next: Omit<SmallItem, 'key'> | undefined,
  ): Promise<boolean> {
    const { signal } = this.#dependencies;
    for (let isInDoubt = false; ; isInDoubt = true) {
      if (signal.aborted) throw new LogError('the server is stopping', { code: 'unavailable' });
      try {
        return await this.#components.smallItems.swap({ kind: 'client', key, expected, next });
      } catch (error) {
        if (!isInDoubt && error instanceof StoreError && error.sideEffects === 'none') throw error;
        await this.#components.clock.wait(RETRY_MS, signal);
      }
    }
  }
}
