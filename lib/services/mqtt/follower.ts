/** Reads the log for the sessions of one server run: once for all live messages, and again for sessions that it takes over or that are behind. */
import { MQTT_STREAM } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import { forEachSubscriber, type Subscription } from '../../core/mqtt/client-record.ts';
import { isShared } from '../../core/mqtt/shared-subscription.ts';
import { FilterTrie } from '../../core/mqtt/topics.ts';
import type { Components } from '../components.ts';
import type { ReadPage } from '../read/read-page.ts';
import { inWaves } from '../shared/in-waves.ts';
import { coalesce, recordsOf } from '../subscriptions/consumer.ts';
import { isCycle, type Logged, type LoggedMessage, toMessage, topicOf } from './messages.ts';
import type { Outbox } from './outbox.ts';
import { type SharedLog, TAKEOVER_TYPE } from './shared-log.ts';

/** Each message of a live page can go to every connection, without a pause. */
const LIVE_PAGE = { limit: 256, bytesMax: 256 * 1024 };
/** Each page costs a read of the store, which a server that is behind must use better. */
const PAGE = { limit: 10_000, bytesMax: 1024 * 1024 };

export interface Reader {
  readonly id: string;
  readonly outbox: Outbox;
  /** The first offset that it gets live. */
  readonly liveFrom: number;
}

interface Range {
  readonly id: string;
  readonly queue: string | undefined;
  readonly subscriptions: readonly Subscription[];
  readonly from: number;
  readonly to: number;
}

export interface Replay extends Range {
  /** Gets the matching QoS 1 messages, a page at a time. */
  store(messages: readonly LoggedMessage[]): Promise<unknown>;
}

export interface FollowerEvents<Session> {
  takeTurn(): Promise<void>;
  /** The client may have moved to another server. */
  moved(clientId: string): void;
  /** The session's outbox is full. The log does not wait for it. */
  spill(session: Session): void;
}

/** A shared subscription has its own queue. */
function isReplayed({ qos, filter }: Subscription): boolean {
  return qos > 0 && !isShared(filter);
}

export class Follower<Session extends Reader> {
  /** Every message below it has reached its outboxes. */
  cursor: number;
  readonly filters = new FilterTrie<Session, Subscription>();
  readonly #components: Components;
  readonly #log: SharedLog;
  readonly #events: FollowerEvents<Session>;
  readonly #replayAll = coalesce(() => this.#scan(this.#replays.splice(0)));
  readonly #replays: Replay[] = [];
  readonly #failures = new WeakMap<Replay, unknown>();

  constructor(
    { components, log, cursor }: { components: Components; log: SharedLog; cursor: number },
    events: FollowerEvents<Session>,
  ) {
    this.#components = components;
    this.#log = log;
    this.cursor = cursor;
    this.#events = events;
  }

  /** Reads one page, and returns whether it was the last. */
  async advance(): Promise<boolean> {
    const page = await this.#log.read(this.cursor, PAGE);
    this.#reportGap(page.gap);
    const nowMs = this.#components.clock.elapsedMs();
    const touched = new Set<Session>();
    let [count, bytes] = [0, 0];
    for (const logged of recordsOf(page.chunks)) {
      const [at, record] = logged;
      const topic = topicOf(record);
      if (topic !== undefined) this.#offer({ logged, topic, nowMs }, touched);
      else if (record.contentType === TAKEOVER_TYPE)
        this.#events.moved(Buffer.from(record.body).toString());
      this.cursor = at + 1;
      bytes += record.body.length;
      if (++count < LIVE_PAGE.limit && bytes < LIVE_PAGE.bytesMax) continue;
      [count, bytes] = [0, 0];
      await this.#send(touched);
    }
    this.cursor = page.next;
    await this.#send(touched);
    return page.next >= page.state.next;
  }

  /** Concurrent replays share one pass over the log. */
  async replay(replay: Replay): Promise<void> {
    if (replay.from >= replay.to || !replay.subscriptions.some(isReplayed)) return;
    this.#replays.push(replay);
    await this.#replayAll();
    if (this.#failures.has(replay)) throw this.#failures.get(replay);
  }

  #offer(
    { logged, topic, nowMs }: { logged: Logged; topic: string; nowMs: number },
    touched: Set<Session>,
  ): void {
    const matches = this.filters.match(topic);
    if (matches.length === 0) return;
    const message = toMessage(logged, topic);
    forEachSubscriber(matches, message, (session, qos) => {
      if (message.offset < session.liveFrom) return;
      if (isCycle(message, session.outbox.queue?.name))
        return this.#components.metrics.dropped.cycle.add(1);
      session.outbox.offer(message, message.qos && qos, nowMs);
      touched.add(session);
    });
  }

  async #send(touched: Set<Session>): Promise<void> {
    if (touched.size === 0) return;
    for (const session of touched) {
      session.outbox.send();
      if (session.outbox.fullness === 1) this.#events.spill(session);
    }
    touched.clear();
    await this.#events.takeTurn();
  }

  /** A pass of its own, so that a slow queue delays no other. */
  async *reread(range: Range): AsyncGenerator<LoggedMessage[]> {
    for await (const matched of this.#pages([range])) yield* matched.values();
  }

  async #scan(replays: readonly Replay[]): Promise<void> {
    for await (const matched of this.#pages(replays)) {
      await inWaves([...matched], async ([replay, messages]) => {
        if (!this.#failures.has(replay))
          await replay.store(messages).catch((error) => this.#failures.set(replay, error));
      });
      if (replays.every((replay) => this.#failures.has(replay))) return;
    }
  }

  async *#pages<One extends Range>(replays: readonly One[]) {
    const filters = new FilterTrie<One, Subscription>();
    for (const replay of replays)
      for (const one of replay.subscriptions)
        if (isReplayed(one)) filters.set(one.filter, replay, one);
    const end = Math.max(...replays.map(({ to }) => to));
    for (let at = Math.min(...replays.map(({ from }) => from)); at < end;) {
      const page = await this.#log.read(at, PAGE);
      this.#reportGap(page.gap);
      yield matchPage(page, filters);
      if (page.next >= page.state.next) return;
      at = page.next;
      await this.#events.takeTurn();
    }
  }

  /** Which sessions the messages were for is unknown. */
  #reportGap(gap: Gap | undefined): void {
    if (gap === undefined) return;
    const { lost, missing, requested } = gap;
    this.#components.metrics.reportDrop({
      reason: lost ? 'lost' : 'retention',
      count: missing,
      stream: MQTT_STREAM,
      offsets: [requested, requested + missing - 1],
    });
  }
}

function matchPage<One extends Range>(
  { chunks }: ReadPage,
  filters: FilterTrie<One, Subscription>,
): Map<One, LoggedMessage[]> {
  const matched = new Map<One, LoggedMessage[]>();
  for (const logged of recordsOf(chunks)) {
    const [at, record] = logged;
    const topic = topicOf(record);
    const matches = topic === undefined ? [] : filters.match(topic);
    if (topic === undefined || matches.length === 0) continue;
    const message = toMessage(logged, topic);
    forEachSubscriber(matches, message, (replay) => {
      if (message.qos === 0 || at < replay.from || at >= replay.to) return;
      if (isCycle(message, replay.queue)) return;
      matched.getOrInsert(replay, []).push(message);
    });
  }
  return matched;
}
