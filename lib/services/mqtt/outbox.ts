/**
 * The messages on their way to one client. Retained messages go first, then those in the session's queue, then live
 * ones. A live message that is acknowledged promptly is never written (SPEC MT7). Those of shared subscriptions take turns
 * with all of these (SPEC MT27).
 */
import type { Principal } from '../../core/access/permission.ts';
import { isEcho, type Qos, type Subscription } from '../../core/mqtt/client-record.ts';
import { isTopic, permitsTopic } from '../../core/mqtt/topics.ts';
import { recordBytes } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { type LoggedMessage, type Message, readRetained } from './messages.ts';
import type { SessionQueue } from './session-queue.ts';

const MIB = 1024 * 1024;
/** Deliveries pause at this many unacknowledged messages, or bytes. */
const WINDOW = { messages: 256, bytes: MIB };
/** Beyond this, a persistent session moves its waiting messages to its queue, and leaves further ones in the log. */
const SPILL_BYTES = MIB;
/** Beyond this, QoS 0 is dropped, and QoS 1 disconnects a clean session. */
const WAITING_BYTES_MAX = 8 * MIB;
/** The memory of a waiting message besides its record. */
const ENTRY_BYTES = 256;
const RETRY_MS = 1_000;
/** A hub subscribes to thousands of single topics, whose retained messages are read this many at a time. */
const TOPICS_AT_ONCE = 16;

/** A message as one client gets it. */
export interface Delivery extends Message {
  readonly subscriptionIds?: number[];
  readonly leftMs?: number | undefined;
}

/** A client's connection. */
export interface Link {
  readonly principal: Principal;
  /** The client sent DISCONNECT. */
  readonly isGraceful: boolean;
  /** No CONNACK can reach the client any more. */
  readonly isAbandoned: boolean;
  /** When its CONNECT arrived. */
  readonly startedMs: number;
  readonly canSend: boolean;
  /** The unacknowledged messages that the client takes. */
  readonly receiveMax: number | undefined;
  /** The session expiry that an MQTT 5 client has asked for last. */
  readonly expiryMs: number | undefined;
  /** Without a packet id, the QoS is 0. Returns false if the packet is too large for the client. */
  send(message: Delivery, packetId: number | undefined, isRepeat: boolean): boolean;
  /** Whether the packet would be larger than the client allows. */
  exceedsPacketSize(message: Delivery, qos: Qos): boolean;
  /** `reason` is a text or an error. */
  close(reason: unknown): void;
}

/** Outlives its message's payload. */
interface Flight {
  readonly packetId: number;
  isAcknowledged: boolean;
}

interface Entry<Sent extends Message = Message> {
  readonly message: Sent;
  readonly qos: Qos;
  readonly isRepeat?: boolean;
  /** The subscription that requested a retained or shared message. */
  readonly subscription?: Subscription;
  flight?: Flight | undefined;
  isDropped?: boolean;
}

/** A message that the queue of a shared subscription has leased. */
export interface SharedEntry extends Entry<LoggedMessage> {
  settle(outcome: 'ack' | 'abandoned' | 'unsent'): void;
}

function isSharedEntry(entry: Entry): entry is SharedEntry {
  return 'settle' in entry;
}

interface LiveEntry extends Entry<LoggedMessage> {
  readonly arrivedMs: number;
}

/** A range of the log whose QoS 1 messages the outbox had no room for. */
interface Skipped {
  from: number;
  readonly to: number;
  count: number;
}

type Reread = (range: Skipped) => AsyncIterable<readonly LoggedMessage[]>;

function sizeOf({ message }: Entry<LoggedMessage>): number {
  return recordBytes(message.record) + ENTRY_BYTES;
}

function windowOf({ receiveMax = WINDOW.messages }: Link): number {
  return Math.min(receiveMax, WINDOW.messages);
}

export class Outbox {
  link: Link | undefined;
  /** Set for a persistent session that has subscribed. */
  queue: SessionQueue | undefined;
  /** Below this offset of the queue, messages may have been sent. */
  sentBelow = 0;
  /** The filters whose retained messages are not acknowledged yet. */
  readonly owed = new Map<string, Subscription>();
  /** Finds the subscriptions for a topic. Set if any has an option that changes its deliveries. */
  matching: ((topic: string) => Subscription[]) | undefined;
  /** Resolves when no stored messages are being sent or settled. */
  fed: Promise<void> = Promise.resolve();
  /** Called when {@link sharedWindow} opens again. */
  onSharedRoom: (() => void) | undefined;
  readonly #components: Components;
  readonly #clientId: string;
  /** The live QoS 1 messages of a persistent session that are neither acknowledged nor in its queue, in log order. */
  readonly #unsafe = new Set<LiveEntry>();
  readonly #inFlight = new Map<number, Entry>();
  /** The queued messages that were sent, by their offset in the queue. */
  readonly #copies = new Map<number, Flight>();
  /** These precede and follow the unsafe messages. */
  #before: Skipped | undefined;
  #after: Skipped | undefined;
  #waiting: LiveEntry[] = [];
  /** The unsent rest of a page of stored messages. */
  #stored: Entry[] = [];
  #sharedWaiting: SharedEntry[] = [];
  #sharedInFlight = 0;
  /** The size of the shared messages that are waiting or in flight. */
  #sharedBytes = 0;
  #isSharedNext = false;
  #waitingBytes = 0;
  #inFlightBytes = 0;
  #lastPacketId = 0;
  #hasBacklog = false;
  #isSpilling = false;
  #hasLoggedDrop = false;
  /** Set while stored messages go ahead of live ones. */
  #feeding: AbortController | undefined;
  #onDrained: (() => void) | undefined;

  constructor(components: Components, clientId: string) {
    this.#components = components;
    this.#clientId = clientId;
  }

  get oldestUnsafe(): LiveEntry | undefined {
    return this.#unsafe.size > 0 ? this.#unsafe.values().next().value : undefined;
  }

  get unsafeCount(): number {
    return this.#unsafe.size + (this.#before?.count ?? 0) + (this.#after?.count ?? 0);
  }

  /** The first offset of the log that the session still needs. */
  get neededFrom(): number | undefined {
    return this.#before?.from ?? this.oldestUnsafe?.message.offset ?? this.#after?.from;
  }

  /** From 0 to 1, at which the session must spill. */
  get fullness(): number {
    if (this.#before || this.#after) return 1;
    return this.#unsafe.size > 0 ? Math.min(this.#waitingBytes / SPILL_BYTES, 1) : 0;
  }

  /** How many unsettled messages each shared subscription may have here now. */
  get sharedWindow(): number {
    return this.link && this.#sharedBytes < WINDOW.bytes ? windowOf(this.link) : 0;
  }

  /** Call after {@link spill}. */
  attach(link: Link, hasBacklog: boolean): void {
    this.link = link;
    this.#hasLoggedDrop = false;
    this.#hasBacklog ||= hasBacklog && this.queue !== undefined;
    this.send();
  }

  detach(): void {
    this.link = undefined;
    this.#feeding?.abort();
    this.#feeding = undefined;
    for (const entry of this.#inFlight.values().filter(isSharedEntry))
      this.#settle(entry, 'abandoned');
    this.withdraw(() => true);
    this.#sharedInFlight = 0;
    this.#inFlight.clear();
    this.#inFlightBytes = 0;
    this.#stored = [];
    this.#onDrained?.();
    this.#setWaiting([...this.#unsafe]);
  }

  /** Leaves a range of the log, which precedes every live message, to the next {@link spill}. */
  postpone(range: Skipped): void {
    if (range.count > 0) this.#before = range;
  }

  /** Call {@link send} afterwards. */
  offer(message: LoggedMessage, qos: Qos, arrivedMs: number): void {
    const entry = { message, qos, arrivedMs };
    if (qos > 0 && this.queue) {
      if (this.#after || this.#waitingBytes > SPILL_BYTES) {
        const { from = message.offset, count = 0 } = this.#after ?? {};
        this.#after = { from, to: message.offset + 1, count: count + 1 };
        return;
      }
      this.#unsafe.add(entry);
    } else if (!this.link) return;
    else if (this.#waitingBytes > WAITING_BYTES_MAX) return void this.#overflow(qos);
    this.#waiting.push(entry);
    this.#waitingBytes += sizeOf(entry);
  }

  fits(entry: SharedEntry): boolean {
    return this.link?.exceedsPacketSize(this.#deliveryOf(entry), entry.qos) === false;
  }

  offerShared(entry: SharedEntry): void {
    this.#sharedWaiting.push(entry);
    this.#sharedBytes += sizeOf(entry);
    this.send();
  }

  /** Returns unsent shared messages to their queues. */
  withdraw(isSelected: (entry: SharedEntry) => boolean): void {
    const selected = this.#sharedWaiting.filter(isSelected);
    this.#sharedWaiting = this.#sharedWaiting.filter((entry) => !isSelected(entry));
    for (const entry of selected) this.#settle(entry, 'unsent');
  }

  #settle(entry: SharedEntry, outcome: Parameters<SharedEntry['settle']>[0]): void {
    const wasFull = this.#sharedBytes >= WINDOW.bytes;
    this.#sharedBytes -= sizeOf(entry);
    entry.settle(outcome);
    if (wasFull) this.onSharedRoom?.();
  }

  acknowledge(packetId: number): void {
    const entry = this.#inFlight.get(packetId);
    if (!entry?.flight) return;
    entry.flight.isAcknowledged = true;
    this.#land(entry, packetId);
    this.send();
  }

  #land(entry: Entry, packetId = 0): void {
    if (this.#inFlight.delete(packetId)) this.#inFlightBytes -= entry.message.payload.length;
    this.#unsafe.delete(entry as LiveEntry);
    if (!isSharedEntry(entry)) return;
    if (entry.flight) this.#sharedInFlight--;
    this.#settle(entry, 'ack');
  }

  /** Sends what the window and the connection accept. */
  send(): void {
    const { link } = this;
    if (!link) return;
    if (this.#sharedWaiting.length === 0) return void this.#sendOwn(link);
    if (this.#isSharedNext) this.#sendFrom(this.#sharedWaiting, link);
    this.#sendOwn(link);
    this.#sendFrom(this.#sharedWaiting, link);
  }

  #sendOwn(link: Link): void {
    if (!this.#feeding && (this.#hasBacklog || this.owed.size > 0)) this.#startFeeding(link);
    if (this.#feeding) {
      this.#sendFrom(this.#stored, link);
      if (this.#stored.length === 0 && this.#inFlight.size === this.#sharedInFlight)
        this.#onDrained?.();
    } else if (!this.#isSpilling && !this.#before)
      for (const entry of this.#sendFrom(this.#waiting, link)) this.#waitingBytes -= sizeOf(entry);
  }

  /** Moves the unsafe and the skipped messages to the queue, in log order. Calls must not overlap. */
  async spill(generation: number, reread: Reread): Promise<void> {
    if (this.#before) await this.#catchUp(this.#before, generation, reread);
    await this.#spillUnsafe(generation);
    if (!this.#after || this.#unsafe.size > 0) return;
    [this.#before, this.#after] = [this.#after, undefined];
    await this.#catchUp(this.#before, generation, reread);
  }

  async #catchUp(range: Skipped, generation: number, reread: Reread): Promise<void> {
    for await (const messages of reread(range)) {
      await this.queue?.append(messages, generation);
      range.from = (messages.at(-1) as LoggedMessage).offset + 1;
      range.count -= messages.length;
      this.#hasBacklog = true;
      this.send();
    }
    this.#before = undefined;
    this.send();
  }

  async #spillUnsafe(generation: number): Promise<void> {
    const entries = [...this.#unsafe];
    if (!this.queue || entries.length === 0) return;
    this.#isSpilling = true;
    try {
      const offsets = await this.queue.append(
        entries.map(({ message }) => message),
        generation,
      );
      for (const entry of entries) {
        this.#unsafe.delete(entry);
        this.#noteCopy(offsets.get(entry.message), entry);
      }
      this.#setWaiting(this.#waiting.filter((entry) => entry.qos === 0 || this.#unsafe.has(entry)));
      this.#hasBacklog = true;
    } finally {
      this.#isSpilling = false;
      this.send();
    }
  }

  #noteCopy(offset: number | undefined, { flight }: Entry): void {
    if (offset === undefined || flight === undefined) return;
    this.#copies.set(offset, flight);
    this.sentBelow = Math.max(this.sentBelow, offset + 1);
  }

  #setWaiting(entries: LiveEntry[]): void {
    this.#waiting = entries;
    this.#waitingBytes = entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
  }

  #overflow(qos: Qos): void {
    const { metrics } = this.#components;
    if (qos === 0) return void metrics.dropped.slow_subscriber.add(1);
    const count = this.#waiting.length + 1;
    metrics.reportDrop({ reason: 'slow_subscriber', count, client: this.#clientId });
    const { link } = this;
    this.detach();
    link?.close('the client does not keep up with its subscriptions; use a persistent session');
  }

  /** Removes and returns the entries that it sent. */
  #sendFrom<Sent extends Entry>(entries: Sent[], link: Link): Sent[] {
    const windowSize = windowOf(link);
    let count = 0;
    for (const entry of entries) {
      const isFull = this.#inFlight.size >= windowSize || this.#inFlightBytes >= WINDOW.bytes;
      if (!link.canSend || (entry.qos > 0 && isFull)) break;
      this.#sendOne(entry, link);
      count++;
    }
    return entries.splice(0, count);
  }

  #sendOne(entry: Entry, link: Link): void {
    const delivery = this.#deliveryOf(entry);
    const isRepeat = entry.isRepeat || entry.flight !== undefined;
    const packetId = entry.qos > 0 ? this.#launch(entry) : undefined;
    const isExpired = delivery.leftMs === 0;
    this.#isSharedNext = !isSharedEntry(entry);
    if (isExpired || !link.send(delivery, packetId, isRepeat))
      this.#drop(entry, packetId, isExpired);
    else if (packetId === undefined && isSharedEntry(entry)) this.#land(entry);
  }

  #drop(entry: Entry, packetId: number | undefined, isExpired: boolean): void {
    entry.isDropped = true;
    this.#land(entry, packetId);
    const { metrics } = this.#components;
    const reason = isExpired ? 'expired' : 'packet_too_large';
    if (isExpired || this.#hasLoggedDrop) return void metrics.dropped[reason].add(1);
    this.#hasLoggedDrop = true;
    metrics.reportDrop({ reason, count: 1, client: this.#clientId, topic: entry.message.topic });
  }

  /** Most clients get the message itself, and so share its encoding. */
  #deliveryOf({
    message,
    subscription,
  }: Entry<Message & Partial<Omit<LoggedMessage, 'record'>>>): Delivery {
    const { topic, expiresMs, origin, wasRetained = false } = message;
    if (!this.matching && expiresMs === undefined) return message;
    const matched = subscription
      ? [subscription]
      : (this.matching?.(topic) ?? []).filter((one) => !isEcho(one, this.#clientId, origin));
    return {
      ...message,
      retain: message.retain || (wasRetained && matched.some(({ keeps_retain }) => keeps_retain)),
      subscriptionIds: matched.flatMap(({ id }) => id ?? []),
      leftMs: expiresMs && Math.max(expiresMs - this.#components.clock.nowMs(), 0),
    };
  }

  /** A redelivery keeps its packet id. */
  #launch(entry: Entry): number {
    let packetId = entry.flight?.packetId;
    while (packetId === undefined || this.#inFlight.has(packetId)) {
      this.#lastPacketId = (this.#lastPacketId % 0xffff) + 1;
      packetId = this.#lastPacketId;
    }
    entry.flight = { packetId, isAcknowledged: false };
    this.#inFlight.set(packetId, entry);
    if (isSharedEntry(entry)) this.#sharedInFlight++;
    this.#inFlightBytes += entry.message.payload.length;
    return packetId;
  }

  #startFeeding(link: Link): void {
    const feeding = new AbortController();
    const { signal } = feeding;
    this.#feeding = feeding;
    this.fed = this.fed
      .then(async () => {
        while (!signal.aborted && (this.#hasBacklog || this.owed.size > 0))
          await (this.owed.size > 0 ? this.#sendRetained(signal) : this.#sendQueued(link, signal));
        if (signal.aborted) return;
        this.#feeding = undefined;
        this.send();
      })
      .catch((error) => link.close(error));
  }

  /** Resolves when nothing is unsent or unacknowledged, or the client is gone. */
  async #sendAll(entries: readonly Entry[], signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    await new Promise<void>((resolve) => {
      this.#stored = [...entries];
      this.#onDrained = resolve;
      this.send();
    });
  }

  async #sendRetained(signal: AbortSignal): Promise<void> {
    const next = [...this.owed.values().take(TOPICS_AT_ONCE)];
    const wildcard = next.findIndex(({ filter }) => !isTopic(filter));
    const isOwed = (one: Subscription) => this.owed.get(one.filter) === one;
    const readers = next
      .slice(0, wildcard < 0 ? undefined : Math.max(wildcard, 1))
      .map((subscription) => ({
        subscription,
        pages: readRetained(this.#components, subscription.filter),
      }));
    while (!signal.aborted && readers.some(({ subscription }) => isOwed(subscription))) {
      const read = await Promise.all(
        readers.map(async ({ subscription, pages }) => ({
          subscription,
          page: await pages.next(),
        })),
      );
      const entries = read.flatMap(({ subscription, page }) => {
        if (!isOwed(subscription)) return [];
        if (!page.done)
          return page.value.map((message) => ({
            message,
            qos: message.qos && subscription.qos,
            subscription,
          }));
        this.owed.delete(subscription.filter);
        return [];
      });
      if (entries.length > 0) await this.#sendAll(entries, signal);
    }
  }

  async #sendQueued({ principal }: Link, signal: AbortSignal): Promise<void> {
    const { queue } = this;
    const { clock, metrics } = this.#components;
    // Spilled messages may be in flight, and are not sent again if they are acknowledged.
    await this.#sendAll([], signal);
    if (signal.aborted) return;
    this.#hasBacklog = false;
    const claimed = await queue?.take(signal);
    if (!queue || claimed === undefined || claimed === 'empty') {
      if (!this.#hasBacklog) this.#copies.clear();
      return;
    }
    this.#hasBacklog = true;
    if (claimed === 'later') return await clock.wait(RETRY_MS, signal);
    const entries: Entry<LoggedMessage>[] = claimed.messages.map((message) => ({
      message,
      qos: 1 as const,
      isRepeat: message.offset < this.sentBelow || claimed.again.has(message.offset),
      flight: this.#copies.get(message.offset),
    }));
    // `a/#` also matches `a`.
    const isAllowed = ({ message: { topic } }: Entry) =>
      permitsTopic(principal, 'read', topic) || permitsTopic(principal, 'read', `${topic}/#`);
    const denied = new Set(entries.filter((entry) => !isAllowed(entry)));
    const isDone = (entry: (typeof entries)[number]) =>
      denied.has(entry) || entry.isDropped || entry.flight?.isAcknowledged;
    await this.#sendAll(
      entries.filter((entry) => !isDone(entry)),
      signal,
    );
    for (const entry of entries) this.#noteCopy(entry.message.offset, entry);
    const done = entries.filter(isDone).map(({ message }) => message.offset);
    metrics.reportDrop({ reason: 'access_revoked', count: denied.size, queue: queue.name });
    await queue.settle(claimed, done);
    for (const offset of done) this.#copies.delete(offset);
  }
}
