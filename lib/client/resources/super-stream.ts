/** Declares a super stream, publishes to it and reads a key. The server partitions each batch by key (SPEC SS2, SS5). */

import { asFields } from '../../wire/fields.ts';
import {
  type BatchOptions,
  type OutgoingMessages,
  publishRequest,
} from '../publish/publish-request.ts';
import type { Publisher, SuperStreamPublisherOptions } from '../publish/publisher.ts';
import { Handlers } from '../push/handlers.ts';
import type { Page } from '../read/page.ts';
import type { ReadOptions } from '../read/read.ts';
import type { Reading } from '../read/reading.ts';
import { badAnswer } from '../shared/client-error.ts';
import type { Message } from '../shared/message.ts';
import { normalize } from '../shared/options.ts';
import type { Schema, SchemaOptions } from '../shared/schema.ts';
import { superStreamPath } from '../transport/transport.ts';
import { declarationOf } from './declaration.ts';
import { Group } from './group.ts';
import type { GroupPlace } from './group-request.ts';
import type { GroupEntry } from './group-settings.ts';
import { type Preview, previewChange } from './preview.ts';
import {
  type ChangeOptions,
  type DeleteOptions,
  type Listing,
  type ListOptions,
  Resource,
} from './resource.ts';
import type { StreamInfo, StreamSettings } from './stream.ts';

export type SuperStreamPublishOptions = BatchOptions;

/** Set either `partitions` or `bindingKeys`. The other settings apply to each partition. */
export interface SuperStreamSettings extends StreamSettings {
  readonly partitions?: number;
  readonly bindingKeys?: readonly string[];
}

export interface SuperStreamEntry {
  readonly name: string;
  readonly super_stream_id: string;
  readonly created_at: number;
  readonly partition_count: number;
  readonly binding_keys: readonly string[] | null;
  readonly settings: Fields;
  readonly effective_settings: StreamInfo['effective_settings'];
}

export interface SuperStreamInfo extends SuperStreamEntry {
  readonly partitions: readonly (PartitionOfKey & {
    readonly first: number;
    readonly next: number;
  })[];
}

/** The result for one partition. */
export interface PartitionPublished {
  readonly partition: number;
  /** The partition's stream name. */
  readonly stream: string;
  /** `duplicate`: an earlier request stored all of these messages. `held`: they are delayed. */
  readonly outcome: 'stored' | 'duplicate' | 'held' | 'rejected' | 'failed';
  readonly stored: number;
  readonly duplicates: number;
}

export interface PartitionOfKey {
  readonly partition: number;
  readonly stream: string;
}

type Fields = { readonly [member: string]: unknown };

/** Positions and offsets are those of the key's partition. */
export interface KeyReadOptions
  extends Omit<
    ReadOptions,
    'stream' | 'consumer' | 'commit' | 'generation' | 'track' | 'fromDefault'
  > {
  readonly key: string;
}

/** The readers of one key. */
export interface KeyReaders<Payload = unknown> {
  /** Reads a key's messages from a position to the tail. */
  read(options: KeyReadOptions): Reading<Message<Payload>>;
  /** Reads a key's messages and waits for new ones. */
  follow(options: Omit<KeyReadOptions, 'limit' | 'until' | 'before'>): Reading<Message<Payload>>;
  /** Like `read`, but yields pages. */
  pages(options: KeyReadOptions): Reading<Page<Payload>>;
}

interface SuperStreamTools extends Omit<GroupPlace, 'path'> {
  publisher<Input>(options: SuperStreamPublisherOptions & SchemaOptions): Publisher<Input>;
}

export class SuperStream<Payload = unknown, Input = Payload> extends Handlers<Payload> {
  readonly read: KeyReaders<Payload>['read'];
  readonly follow: KeyReaders<Payload>['follow'];
  readonly pages: KeyReaders<Payload>['pages'];
  readonly #tools: SuperStreamTools;
  readonly #name: string;

  constructor(
    tools: SuperStreamTools & { readonly keyReaders: KeyReaders<Payload> },
    name: string,
    schema?: Schema,
  ) {
    super({ ...tools, isSuperStream: true, path: () => superStreamPath(name) }, schema);
    this.#tools = tools;
    this.#name = name;
    const { read, follow, pages } = tools.keyReaders;
    this.read = read;
    this.follow = follow;
    this.pages = pages;
  }

  get name(): string {
    return this.#name;
  }

  get #resource(): Resource {
    return new Resource(this.#tools, superStreamPath(this.#name));
  }

  /** Creates the super stream idempotently. Rejects with `settings_mismatch` if it exists with other settings. Also takes a description. */
  declare(settings: SuperStreamSettings | SuperStreamEntry): Promise<SuperStreamInfo> {
    const body = settings && declarationOf('superStream', withPartitionCount(settings));
    return this.#resource.call('PUT', { body });
  }

  /** Changes only the given settings, on every partition. After a failure, call it again to finish. */
  update(
    settings: Pick<
      StreamSettings,
      | 'maxAge'
      | 'maxLength'
      | 'maxLengthBytes'
      | 'segmentMaxBytes'
      | 'segmentMaxAge'
      | 'allowDropPastCommitted'
    >,
    options?: ChangeOptions,
  ): Promise<SuperStreamInfo> {
    return this.#resource.change('PATCH', settings, options);
  }

  /** Estimates the messages that `update` would remove, and changes nothing. */
  previewUpdate(settings: Parameters<SuperStream['update']>[0]): Promise<Preview> {
    return previewChange(this.#resource, settings);
  }

  describe(): Promise<SuperStreamInfo> {
    return this.#resource.call('GET');
  }

  delete(options?: DeleteOptions): Promise<void> {
    return this.#resource.delete(options);
  }

  /** A group over all partitions, with this super stream's schema. */
  group(name: string): Group<Payload> {
    return new Group(this.#tools, { superStream: this.#name, name, schema: this.schema });
  }

  groups(options: ListOptions = {}): Listing<GroupEntry> {
    return this.#resource.at('groups').list(options);
  }

  /** The publisher's highest id in each partition, and overall. */
  describePublisher(
    name: string,
  ): Promise<{ readonly partitions: readonly (number | null)[]; readonly max: number }> {
    return this.#resource.at('publishers', name).call('GET');
  }

  /**
   * Resolves when every partition has stored its messages. After a partial failure, `details.partitions` of the {@link
   * ClientError} lists each partition's outcome.
   */
  async publish(
    messages: OutgoingMessages<Input>,
    batch: SuperStreamPublishOptions = {},
  ): Promise<readonly PartitionPublished[]> {
    const options = normalize.routedBatch(batch);
    const request = { messages, options, schema: this.schema, isRouted: true, check };
    const { partitions } = await publishRequest(this.#resource, request);
    return partitions.map(published);
  }

  /** Batches a continuous flow of messages, with this super stream's schema unless it has its own. */
  publisher<Sent = Input>(
    options: Omit<SuperStreamPublisherOptions, 'superStream'> & SchemaOptions<unknown, Sent> = {},
  ): Publisher<Sent> {
    const schema = options?.schema ?? this.schema;
    return this.#tools.publisher({ ...options, schema, superStream: this.#name });
  }

  /** Looks up a key's partition. With binding keys, pass the routing key. */
  async partitionOf(key: string): Promise<PartitionOfKey> {
    const { partition, stream } = await this.#resource
      .at('route')
      .call<Fields>('GET', { query: { key } });
    if (!Number.isSafeInteger(partition)) throw badAnswer('the partition field is missing');
    return { partition: Number(partition), stream: String(stream) };
  }
}

/** A description lists its partitions, and a declaration counts them unless it has binding keys. */
function withPartitionCount(given: SuperStreamSettings | SuperStreamEntry): object {
  const { partitions }: { partitions?: unknown } = asFields(given);
  if (!('partition_count' in asFields(given)) || typeof partitions === 'number') return given;
  const { binding_keys, partition_count } = given as SuperStreamEntry;
  return { ...given, partitions: binding_keys ? undefined : partition_count };
}

function check({ partitions }: { readonly partitions: readonly Fields[] }): void {
  if (!Array.isArray(partitions)) throw badAnswer('the partitions field is missing');
}

function published({ partition, stream, outcome, stored, duplicates }: Fields): PartitionPublished {
  return {
    partition: Number(partition),
    stream: String(stream),
    outcome: outcome as PartitionPublished['outcome'],
    stored: Number(stored),
    duplicates: Number(duplicates),
  };
}
