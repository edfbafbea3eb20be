/** Declares, inspects and maintains one stream, and publishes atomic batches to it. */

import {
  type BatchOptions,
  type DelayedReceipt,
  type OutgoingMessages,
  publishRequest,
} from '../publish/publish-request.ts';
import type { Publisher, PublisherOptions } from '../publish/publisher.ts';
import { Handlers } from '../push/handlers.ts';
import type { ConsumeOptions, ConsumerInfo, ConsumerOptions } from '../read/consumer.ts';
import type { FollowOptions } from '../read/follow.ts';
import type { Page } from '../read/page.ts';
import { type Position, writePosition } from '../read/position.ts';
import type { ReadOptions } from '../read/read.ts';
import type { Reading } from '../read/reading.ts';
import { badAnswer } from '../shared/client-error.ts';
import type { JsonMembers, Message } from '../shared/message.ts';
import { normalize } from '../shared/options.ts';
import type { Schema, SchemaOptions } from '../shared/schema.ts';
import { declarationOf } from './declaration.ts';
import type { Group } from './group.ts';
import type { Duration, GroupEntry } from './group-settings.ts';
import { type Preview, previewChange } from './preview.ts';
import type { ChangeOptions, DeleteOptions, Listing, ListOptions, Resource } from './resource.ts';
import { type Schedule, scheduleOf } from './schedule.ts';
import { type Bounded, purgeQuery } from './selection.ts';
import { type Trace, type TraceOptions, traceAll } from './trace.ts';

export interface Deduplication {
  readonly header?: string;
  readonly cacheSize?: number;
  readonly cacheTtl?: Duration | null;
}

/** `null` restores a setting's default. */
export interface StreamSettings {
  readonly maxAge?: Duration | null;
  readonly maxLength?: number | null;
  /** Bytes, or a size such as `'1GB'`. */
  readonly maxLengthBytes?: number | string | null;
  /** Deletes the whole stream after this long without a publish. Not for super streams. */
  readonly deleteAfter?: Duration | null;
  readonly segmentMaxBytes?: number | string | null;
  readonly segmentMaxAge?: Duration | null;
  readonly allowDropPastCommitted?: boolean | null;
  readonly consumerLimit?: number | null;
  readonly deduplication?: Deduplication | null;
  /** How long an `idempotencyKey` is remembered: 1 second to 30 days, 24 hours by default. */
  readonly idempotencyWindow?: Duration | null;
  /** On AWS, `express` lowers the latency of small publishes. */
  readonly storageClass?: 'standard' | 'express' | null;
}

export interface StreamEntry {
  readonly name: string;
  readonly stream_id: string;
  readonly created_at: number;
  readonly settings: JsonMembers;
  readonly effective_settings: {
    readonly [name: string]: { readonly value: unknown; readonly source: string };
  };
}

export interface StreamInfo extends StreamEntry {
  readonly first: number;
  readonly next: number;
  readonly messages: number;
  readonly bytes: number;
  readonly segments: number;
  readonly oldest: number | null;
  readonly held_by: readonly {
    readonly group: string;
    readonly committed: number;
    /** The destinations that refuse the group's dead letters. */
    readonly refused_by?: readonly string[];
  }[];
  readonly retention: {
    readonly kept: string;
    readonly why: string;
    /** The next segment to be dropped. */
    readonly oldest?: SegmentInfo | null;
    readonly excess?: RetentionExcess;
  };
  /** Present with `deleteAfter`. `waits_for` is `time`, `group`, `binding` or `delayed_messages`. */
  readonly deletion?: {
    readonly waits_for: string;
    readonly at: number | null;
    readonly why: string;
  };
  readonly groups: readonly string[];
  readonly early_eviction?: EarlyEviction;
  /** Present after a restore from a backup, oldest first. The offsets from `next` on were assigned again. */
  readonly restores?: readonly { readonly at: number; readonly next: number }[];
}

/** Reported while unfinished messages keep over twice what a limit allows. */
export interface RetentionExcess {
  readonly setting: 'max_age' | 'max_length' | 'max_length_bytes';
  /** Both are in milliseconds, messages or bytes, as the setting is. */
  readonly limit: number;
  readonly actual: number;
  /** The age of the oldest held segment. */
  readonly age_ms: number;
  /** Those that hold the storage, lowest offset first. */
  readonly messages: readonly UnfinishedMessage[];
}

export interface UnfinishedMessage {
  readonly group?: string;
  readonly offset: number;
  readonly waits_for: 'worker' | 'key' | 'lease' | 'retry' | 'redrive' | 'dead_letter' | 'repair';
  /** The end of the lease, the time of the retry, or the end of the key's pause. */
  readonly until?: number;
  readonly why: string;
  /** The destinations that refuse the dead letters. */
  readonly refused_by?: readonly string[];
}

export interface RetentionState {
  /** The first unfinished message of the queue, or of up to five groups, lowest offset first. */
  readonly unfinished: readonly UnfinishedMessage[];
  readonly excess?: RetentionExcess;
}

/** Reported for 24 hours after newer values evicted a deduplication value too soon. */
export interface EarlyEviction {
  readonly at: number;
  readonly lasted_ms: number;
  readonly cache_size: number;
}

export interface SegmentInfo {
  readonly first: number;
  readonly end: number;
  readonly state: 'active' | 'sealed' | 'packed';
  readonly messages: number;
  readonly bytes: number | null;
  readonly last_timestamp: number | null;
}

export interface PublisherInfo {
  readonly name: string;
  readonly publishing_id: number;
  readonly epoch?: number;
}

export interface StreamPublishOptions extends BatchOptions {
  /** Stores the batch only if its first message gets this offset. */
  readonly expectedOffset?: number;
  readonly fencingToken?: string;
  readonly create?: boolean;
}

export interface StreamPublished {
  readonly start: number | null;
  readonly end: number | null;
  readonly stored: number;
  readonly duplicates: number;
  readonly held: readonly DelayedReceipt[];
  /** For delayed duplicates by idempotency key, the first messages that still wait. */
  readonly already_held?: readonly DelayedReceipt[];
  readonly stream_id: string;
}

export interface ReadPlan {
  readonly objects: readonly {
    readonly kind: 'chunks' | 'segment';
    readonly start: number;
    readonly end: number;
    readonly timestamp_below: number;
    readonly url: string;
  }[];
  readonly next: number;
  readonly expires_at: number;
}

type Own<Options> = Omit<Options, 'stream'>;

/** The client's methods, applied to one stream. */
export interface StreamMethods<Payload = unknown, Sent = Payload> {
  /** Reads from a position to the tail. */
  read(options?: Own<ReadOptions>): Reading<Message<Payload>>;
  /** Reads from a position and waits for new messages. */
  follow(options?: Own<FollowOptions>): Reading<Message<Payload>>;
  group<Output = Payload>(name: string, options?: SchemaOptions<Output, unknown>): Group<Output>;
  publisher<Input = Sent>(
    options?: Own<PublisherOptions> & SchemaOptions<unknown, Input>,
  ): Publisher<Input>;
  /** Like `read`, but yields pages. */
  pages(options?: Own<ReadOptions>): Reading<Page<Payload>>;
  /** Follows pages from a consumer's stored offset. Requesting a page commits the previous one. */
  consume(options: Own<ConsumerOptions> & ConsumeOptions): Reading<Page<Payload>>;
}

export class Stream<Payload = unknown, Input = Payload> extends Handlers<Payload> {
  readonly read: StreamMethods<Payload>['read'];
  readonly follow: StreamMethods<Payload>['follow'];
  readonly pages: StreamMethods<Payload>['pages'];
  readonly consume: StreamMethods<Payload>['consume'];
  readonly group: StreamMethods<Payload>['group'];
  readonly publisher: StreamMethods<Payload, Input>['publisher'];
  readonly #resource: Resource;

  constructor(
    resource: Resource,
    { read, follow, pages, consume, group, publisher }: StreamMethods<Payload, Input>,
    schema?: Schema,
  ) {
    super({ ...resource.tools, path: () => resource.path }, schema);
    this.#resource = resource;
    this.read = read;
    this.follow = follow;
    this.pages = pages;
    this.consume = consume;
    this.group = group;
    this.publisher = publisher;
  }

  get name(): string {
    return this.#resource.name;
  }

  /** A schedule that publishes to this stream. All schedules share their names, so it refuses to act on one with another destination. */
  schedule(name: string): Schedule<Input> {
    const destination = { field: 'stream', name: this.name, schema: this.schema } as const;
    return scheduleOf(this.#resource.tools, name, destination);
  }

  /** This form and the next also serve a value that may be a queue. */
  declare(): Promise<StreamInfo>;
  declare(
    settings: Pick<
      StreamSettings,
      'maxLength' | 'maxLengthBytes' | 'deduplication' | 'idempotencyWindow' | 'storageClass'
    >,
  ): Promise<StreamInfo>;
  /** Creates the stream idempotently. Rejects with `settings_mismatch` if it exists with other settings. Also takes a description. */
  declare(settings?: StreamSettings | StreamEntry): Promise<StreamInfo>;
  async declare(settings: StreamSettings | StreamEntry = {}): Promise<StreamInfo> {
    return await this.#resource.call('PUT', { body: declarationOf('stream', settings) });
  }

  /** Changes only the given settings. */
  update(settings: StreamSettings, options?: ChangeOptions): Promise<StreamInfo> {
    return this.#resource.change('PATCH', settings, options);
  }

  /** Estimates the messages that `update` would remove, and changes nothing. */
  previewUpdate(settings: StreamSettings): Promise<Preview> {
    return previewChange(this.#resource, settings);
  }

  describe(): Promise<StreamInfo> {
    return this.#resource.call('GET');
  }

  /** Names the unfinished messages that retention waits for, even if no limit is reached. */
  retention(): Promise<RetentionState> {
    return this.#resource.at('retention').call('GET');
  }

  delete(options?: DeleteOptions): Promise<void> {
    this.#resource.tools.readers?.forgetSources(this.name);
    return this.#resource.delete(options);
  }

  /** Stores all of the messages or none. For a continuous flow, use `publisher()` of the client. */
  async publish(
    messages: OutgoingMessages<Input>,
    batch: StreamPublishOptions = {},
  ): Promise<StreamPublished> {
    const options = normalize.streamBatch(batch);
    const { expectedOffset, fencingToken, create } = options;
    return await publishRequest(this.#resource, {
      messages,
      options,
      schema: this.schema,
      query: { expected_offset: expectedOffset, fencing_token: fencingToken, create },
      mayShare: expectedOffset === undefined && fencingToken === undefined,
      check: checkStored,
    });
  }

  /** The retained messages with a key or at an offset, each with its state in every group. */
  trace(options: TraceOptions): Listing<Trace<Payload>> {
    const { offset, ...search }: { offset?: number; key?: string } = options;
    if ((offset === undefined) === (search.key === undefined))
      throw new TypeError('trace needs either key or offset');
    const read = offset === undefined ? search : { from: offset, limit: 1, onGap() {} };
    return traceAll(this.#resource.at('trace'), this.read(read), offset);
  }

  /** Drops the messages below an offset. */
  trim(before: number): Promise<{ readonly first: number }> {
    return this.#resource.at('trim').call('POST', { body: { before } });
  }

  /** Drops all messages. Offsets continue. */
  purge(): Promise<{ readonly purged: number }>;
  purge(options: Bounded): Promise<{ readonly purged: number }>;
  // The rest parameter keeps `length` at 0, or test frameworks would pass a callback to a hook.
  async purge(...[options]: readonly unknown[]): Promise<{ readonly purged: number }> {
    return await this.#resource
      .at('purge')
      .call('POST', { query: purgeQuery(options), once: true });
  }

  /** Converts a position, such as `'1h'` or `-100`, to an offset. */
  async resolve(from: Position): Promise<number> {
    const result = await this.#resource
      .at('offsets')
      .call<{ resolved: { offset: number } }>('GET', {
        query: { from: writePosition('from', from) },
      });
    return result.resolved.offset;
  }

  /** Presigned URLs for reading directly from S3. Requires the AWS store. */
  async readPlan(
    options: { readonly from?: Position; readonly maxBytes?: number } = {},
  ): Promise<ReadPlan> {
    const body = { ...options, from: writePosition('from', options?.from) };
    return await this.#resource.at('read-plan').call('POST', { body });
  }

  async fencingToken(): Promise<string | null> {
    const result = await this.#resource
      .at('fencing-token')
      .call<{ fencing_token: string | null }>('GET');
    return result.fencing_token;
  }

  /** `null` removes the token. */
  async setFencingToken(fencingToken: string | null): Promise<void> {
    const resource = this.#resource.at('fencing-token');
    if (fencingToken === null) await resource.call('DELETE', { once: true });
    else await resource.call('PUT', { body: { fencingToken }, once: true });
  }

  async *segments(): Listing<SegmentInfo> {
    for (let from: number | null = 0; from !== null;) {
      const page: { segments: SegmentInfo[]; next: number | null } = await this.#resource
        .at('segments')
        .call('GET', { query: { from } });
      yield* page.segments;
      from = page.next;
    }
  }

  describePublisher(name: string): Promise<PublisherInfo> {
    return this.#resource.at('publishers', name).call('GET');
  }

  publishers(options: ListOptions = {}): Listing<PublisherInfo> {
    return this.#resource.at('publishers').list(options);
  }

  consumers(options: ListOptions = {}): Listing<ConsumerInfo> {
    return this.#resource.at('consumers').list(options);
  }

  groups(options: ListOptions = {}): Listing<GroupEntry> {
    return this.#resource.at('groups').list(options);
  }
}

export function checkStored({ stored }: StreamPublished): void {
  if (!Number.isInteger(stored)) throw badAnswer('the stored field is missing');
}
