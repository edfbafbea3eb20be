/** Declares a queue, publishes to it and consumes it (SPEC Q). */

import {
  type BatchOptions,
  type OutgoingMessages,
  publishRequest,
} from '../publish/publish-request.ts';
import { type HandlerError, Push, type PushStatus } from '../push/push.ts';
import { normalize } from '../shared/options.ts';
import type { Schema } from '../shared/schema.ts';
import type { DeliveredMessage } from '../work/received.ts';
import {
  addErrorCounts,
  countErrors,
  type ErrorCounts,
  type ErrorOptions,
} from './count-errors.ts';
import { declarationOf } from './declaration.ts';
import type { Duration, GroupSettings, KeptCount, KeyLoad } from './group-settings.ts';
import { KeptMessages } from './kept.ts';
import { type Preview, previewChange } from './preview.ts';
import { Receiver } from './receiver.ts';
import type { ChangeOptions, DeleteOptions, ListOptions, Resource } from './resource.ts';
import { type Retried, type RetryNowOptions, retryWaiting } from './retry-waiting.ts';
import { type Schedule, scheduleOf } from './schedule.ts';
import { type Bounded, purgeQuery } from './selection.ts';
import {
  checkStored,
  type Deduplication,
  type EarlyEviction,
  type RetentionState,
  type StreamEntry,
  type StreamPublished,
} from './stream.ts';
import {
  type DiscardOptions,
  discardWaiting,
  type GetOptions,
  getWaiting,
  type Redriven,
  type RedriveOptions,
  redriveWaiting,
} from './waiting-messages.ts';

/** `null` restores a setting's default. */
export interface QueueSettings {
  readonly type?: 'standard' | 'priority';
  /** 1 to 255. Makes this a priority queue. */
  readonly maxPriority?: number;
  readonly maxLength?: number | null;
  /** Bytes, or a size such as `'1GB'`. */
  readonly maxLengthBytes?: number | string | null;
  readonly overflow?: 'drop-head' | 'reject-publish' | 'reject-publish-dlx' | null;
  /** `waiting` spares the messages that are unacknowledged, or that an AMQP consumer can take at once. */
  readonly limitsApplyTo?: 'all' | 'waiting' | null;
  readonly messageTtl?: Duration | null;
  /** Deletes the queue after this long without use. */
  readonly expires?: Duration | null;
  /** The delay before a failed message is delivered again. `{}` is 5 s, doubling up to 5 min, which a failure with a reason also gets by default. */
  readonly backoff?: GroupSettings['backoff'] | null;
  /** How long a worker keeps a message without extending the lease; 30 s by default. */
  readonly lease?: Duration | null;
  /** Deliveries before a message is dead-lettered. Described as `delivery_limit`, which is one less. */
  readonly maxAttempts?: number | null;
  /** Redeliveries before a message is dead-lettered. By default, a message that keeps getting the default backoff is dead after 300 attempts. */
  readonly deliveryLimit?: number | null;
  /** Sets `x-delivery-count` on redeliveries even without a limit. */
  readonly countDeliveries?: boolean | null;
  /** How long an AMQP consumer may hold a message before its channel is closed. */
  readonly consumerTimeout?: Duration | null;
  /** Receives the dead messages. Described as an empty `dead_letter_exchange` with this routing key. */
  readonly deadLetterQueue?: string | null;
  /** An empty string is the default exchange, which routes by queue name. */
  readonly deadLetterExchange?: string | null;
  readonly deadLetterRoutingKey?: string | null;
  readonly deduplication?: Deduplication | null;
  /** How long an `idempotencyKey` is remembered: 1 second to 30 days, 24 hours by default. */
  readonly idempotencyWindow?: Duration | null;
  /** With `key`, the keys of waiting messages take turns, so one key's backlog delays no other. */
  readonly fairness?: 'none' | 'key' | null;
  /** Unsettled messages that one key may have, over all workers. Turns `fairness` on. */
  readonly maxInFlightPerKey?: number | null;
  /** Deliveries of one key in `per` (1 s by default), over all workers. Turns `fairness` on. */
  readonly ratePerKey?: GroupSettings['ratePerKey'] | null;
  readonly singleActiveConsumer?: boolean | null;
  /** On AWS, `express` lowers the latency of small publishes. */
  readonly storageClass?: 'standard' | 'express' | null;
}

export interface QueueEntry extends Omit<StreamEntry, 'stream_id'> {
  readonly queue_id: string;
  readonly type: 'standard' | 'priority' | 'mqtt';
  /** The shared MQTT subscription that created the queue, and that it ends with. */
  readonly mqtt_subscription?: string;
}

export interface QueueInfo extends QueueEntry {
  /** Messages stored since the queue was created. */
  readonly published: number;
  /** Ready and unacknowledged messages. */
  readonly depth: number;
  readonly ready: number;
  /** The ready messages that were returned with a backoff or delay. */
  readonly retrying: number;
  readonly unacknowledged: number;
  readonly dead_lettering: number;
  readonly dropped: number;
  /** Set if the queue has kept messages. Only `describe` and a list with `counts` return it. */
  readonly kept?: readonly KeptCount[];
  /** The failed message behind which others wait, in a single-active queue without a backoff. Only `describe` and a list with `counts` return it. */
  readonly failing_head?: {
    readonly offset: number;
    readonly failures: number;
    readonly age_ms: number;
    /** The reason for the latest failure. */
    readonly reason?: string;
    readonly error?: HandlerError;
  };
  readonly early_eviction?: EarlyEviction;
  /** With `fairness: key`, the keys with the most messages waiting and in flight. Only `describe` and a list with `counts` return them. */
  readonly top_keys?: readonly KeyLoad[];
  /** Set if more keys wait than can take turns. */
  readonly waiting_keys_full?: true;
  readonly members: number;
  /** The timestamp of the oldest waiting or leased message. */
  readonly oldest: number | null;
  readonly oldest_age_ms: number;
  /** Includes settled messages that an older one keeps in storage. */
  readonly retained_bytes: number;
  /** Set if the queue has a push target. */
  readonly push?: PushStatus;
}

export interface QueueListOptions extends ListOptions {
  /** Adds the fields of `describe` to each queue. A service before 0.13.0 refuses it. */
  readonly counts?: boolean;
}

/** Has counts only if they were requested, and not for a queue that is damaged, is being deleted, or has yet to apply its limits. */
export type ListedQueue = QueueEntry & Partial<QueueInfo>;

/** A failed message is requeued after the queue's `backoff`, if it has one. A terminal nack dead-letters it. */
export class Queue<Payload = unknown, Input = Payload> extends Receiver<Payload> {
  /** The function or URL that Varve calls with the messages, instead of workers. */
  readonly push: Push;
  /** The dead messages that no route took. They have new offsets, so the queue's own `redrive` and `discard` leave them. */
  readonly kept: KeptMessages;
  readonly #resource: Resource;

  constructor(resource: Resource, schema?: Schema) {
    super(
      { ...resource.tools, isQueue: true, path: (...steps) => resource.at(...steps).path },
      schema,
    );
    this.#resource = resource;
    this.push = new Push(resource.at('push'));
    this.kept = new KeptMessages(resource);
  }

  get name(): string {
    return this.#resource.name;
  }

  /** A schedule that publishes to this queue. All schedules share their names, so it refuses to act on one with another destination. */
  schedule(name: string): Schedule<Input> {
    const destination = { field: 'queue', name: this.name, schema: this.schema } as const;
    return scheduleOf(this.#resource.tools, name, destination);
  }

  /** This form also serves a value that may be a group. */
  declare(
    settings?: Pick<
      GroupSettings,
      'lease' | 'backoff' | 'deadLetterQueue' | 'deadLetterExchange' | 'deadLetterRoutingKey'
    >,
  ): Promise<QueueInfo>;
  /** Creates the queue idempotently. Rejects with `settings_mismatch` if it exists with other settings. Also takes a description. */
  declare(settings?: QueueSettings | QueueEntry): Promise<QueueInfo>;
  async declare(settings: QueueSettings | QueueEntry = {}): Promise<QueueInfo> {
    return await this.#resource.call('PUT', { body: declarationOf('queue', settings) });
  }

  /** Changes only the given settings. */
  async update(settings: QueueSettings, options?: ChangeOptions): Promise<QueueInfo> {
    const info = await this.#resource.change<QueueInfo>('PATCH', settings, options);
    this.terms = undefined;
    return info;
  }

  /** Estimates the messages that `update` would remove, and changes nothing. */
  previewUpdate(settings: QueueSettings): Promise<Preview> {
    return previewChange(this.#resource, settings);
  }

  describe(): Promise<QueueInfo> {
    return this.#resource.call('GET');
  }

  /** Names the oldest unsettled message, with an `excess` if it keeps more than twice `maxLengthBytes`, in more than two segments. */
  retention(): Promise<RetentionState> {
    return this.#resource.at('retention').call('GET');
  }

  delete(options?: DeleteOptions): Promise<void> {
    return this.#resource.delete(options);
  }

  /** Stores all of the messages or none. A full queue is retried, and dead-letters only the last attempt. */
  async publish(
    messages: OutgoingMessages<Input>,
    batch: BatchOptions = {},
  ): Promise<StreamPublished> {
    const options = normalize.routedBatch(batch);
    return await publishRequest(this.#resource, {
      messages,
      options,
      schema: this.schema,
      mayShare: true,
      check: checkStored,
    });
  }

  /** Returns the next waiting messages without a lease. With `remove`, a lost response loses them. */
  get(options: GetOptions = {}): Promise<readonly DeliveredMessage[]> {
    return getWaiting(this.#resource, options);
  }

  /** Counts the waiting dead letters and the kept messages by error type, and with `keys` by key. */
  async errors(options?: ErrorOptions): Promise<ErrorCounts> {
    const own = await countErrors(this.#resource, options);
    return options?.waiting ? own : addErrorCounts(own, await this.kept.errors(options ?? {}));
  }

  /** Ends the backoff or nack delay of waiting messages, each at most once: all, or the selected ones. They keep their attempts. */
  retry(options: RetryNowOptions = {}): Promise<Retried> {
    return retryWaiting(this.#resource, options);
  }

  /** Moves waiting dead letters back to the queues that they died in. After a failure, call it again. */
  redrive(options: RedriveOptions = {}): Promise<Redriven> {
    return redriveWaiting(this.#resource, options);
  }

  /**
   * Discards the selected waiting messages without dead letters, and returns their number. It takes only those that were
   * stored when it began. Messages in flight and delayed messages stay.
   */
  discard(selection: DiscardOptions): Promise<number> {
    return discardWaiting(this.#resource, selection);
  }

  /** Discards all waiting messages, but not the kept ones. For those of one key, use {@link discard}. */
  purge(): Promise<{ readonly purged: number }>;
  purge(options: Bounded): Promise<{ readonly purged: number }>;
  // The rest parameter keeps `length` at 0, or test frameworks would pass a callback to a hook.
  async purge(...[options]: readonly unknown[]): Promise<{ readonly purged: number }> {
    return await this.#resource
      .at('purge')
      .call('POST', { query: purgeQuery(options), once: true });
  }
}
