/** A session in the group of a shared subscription. While it is connected, it consumes the group's queue (SPEC MT27). */
import type { Subscription } from '../../core/mqtt/client-record.ts';
import type { Components } from '../components.ts';
import type { Subscription as Consuming } from '../subscriptions/consumer.ts';
import type { QueueConsumer, QueueDelivery } from '../subscriptions/queue-dispatcher.ts';
import type { LoggedMessage } from './messages.ts';
import type { Outbox, SharedEntry } from './outbox.ts';

/** A message that has found no member this often is then tried less frequently. */
const QUICK_TRIES = 10;

export interface MemberGroup {
  readonly members: ReadonlySet<GroupMember>;
  readonly components: Components;
  matches(topic: string): boolean;
  /** Receiving from the queue has failed. */
  fail(error: unknown): void;
  /** No connected member of this server can take the message now. */
  reportTooLarge(message: LoggedMessage): void;
}

export class GroupMember {
  subscription: Subscription;
  readonly outbox: Outbox;
  readonly #group: MemberGroup;
  /** When the consumer timeout of each ends, in order of delivery. */
  readonly #unsettled = new Map<SharedEntry, number>();
  #consuming: Promise<Consuming | undefined> | undefined;
  #wake: (() => void) | undefined;

  constructor(group: MemberGroup, outbox: Outbox, subscription: Subscription) {
    this.#group = group;
    this.outbox = outbox;
    this.subscription = subscription;
  }

  /** Does nothing if it is offline or consumes already. */
  start(subscribe: (consumer: QueueConsumer<LoggedMessage>) => Promise<Consuming>): void {
    if (this.#consuming !== undefined || !this.outbox.link) return;
    let consuming: Promise<Consuming | undefined> | undefined;
    const isCurrent = () => this.#consuming === consuming;
    const fail = (error: unknown) => void (isCurrent() && this.#group.fail(error));
    consuming = subscribe({
      priority: 0,
      exclusive: false,
      credit: () => (isCurrent() ? this.#credit : 0),
      deliver: (delivery) => this.#route(delivery),
      fail,
    }).then((started) => {
      if (isCurrent()) this.#wake = started.wake;
      started.wake();
      return started;
    }, fail);
    this.#consuming = consuming;
  }

  /** Returns its unsent messages. Resolves when its settlements so far are written. */
  async stop(): Promise<void> {
    const consuming = this.#consuming;
    this.#consuming = undefined;
    this.#wake = undefined;
    this.outbox.withdraw((entry) => this.#unsettled.has(entry));
    await (await consuming)?.cancel();
  }

  /** Its outbox may have room again. */
  wake(): void {
    this.#wake?.();
  }

  /** The end of the connection returns its messages. */
  checkTimeout(): void {
    const [dueMs] = this.#unsettled.values();
    if (dueMs !== undefined && dueMs <= this.#group.components.clock.elapsedMs())
      this.outbox.link?.close('a shared message was not acknowledged within the consumer timeout');
  }

  get #credit(): number {
    if (this.#consuming === undefined) return 0;
    return Math.max(this.outbox.sharedWindow - this.#unsettled.size, 0);
  }

  #route(delivery: QueueDelivery<LoggedMessage>): void {
    const { message, receipt, delays } = delivery;
    const group = this.#group;
    // A binding matches more than a filter, and scopes were checked only for the filter.
    if (!group.matches(message.topic)) {
      group.components.metrics.dropped.unroutable.add(1);
      return void receipt.settle('ack');
    }
    if (this.#take(delivery)) return;
    for (const other of group.members) if (other.#credit > 0 && other.#take(delivery)) return;
    if (delays === QUICK_TRIES) group.reportTooLarge(message);
    receipt.settle(delays < QUICK_TRIES ? 'retrySoon' : 'retryLater');
  }

  /** Returns false if the message exceeds the client's maximum packet size. */
  #take({ message, receipt, redelivered, timeoutMs }: QueueDelivery<LoggedMessage>): boolean {
    const { outbox, subscription } = this;
    const { link } = outbox;
    const qos = message.qos && subscription.qos;
    const entry: SharedEntry = {
      message,
      qos,
      subscription,
      isRepeat: redelivered,
      settle: (outcome) => {
        this.#unsettled.delete(entry);
        receipt.settle(outcome);
      },
    };
    if (!outbox.fits(entry)) return false;
    receipt.onLost = (error) => link?.close(error);
    const { clock } = this.#group.components;
    this.#unsettled.set(
      entry,
      timeoutMs ? clock.elapsedMs() + timeoutMs : Number.POSITIVE_INFINITY,
    );
    outbox.offerShared(entry);
    return true;
  }
}
