/** Declares an exchange, manages its bindings and publishes through it. */

import {
  type BatchOptions,
  type DelayedReceipt,
  type OutgoingMessages,
  publishRequest,
} from '../publish/publish-request.ts';
import { badAnswer } from '../shared/client-error.ts';
import type { JsonMembers } from '../shared/message.ts';
import { normalize, requireObject } from '../shared/options.ts';
import { notWritten } from '../transport/redirects.ts';
import { declarationOf } from './declaration.ts';
import type { KeptCount } from './group-settings.ts';
import { KeptMessages } from './kept.ts';
import type { DeleteOptions, Listing, ListOptions, Resource } from './resource.ts';
import type { Deduplication, StreamEntry } from './stream.ts';

type RoutingType = 'direct' | 'fanout' | 'topic' | 'headers' | 'x-consistent-hash';

export interface ExchangeSettings {
  readonly type: RoutingType | 'x-delayed-message';
  readonly delayed?: boolean;
  readonly delayedType?: RoutingType;
  readonly alternateExchange?: string;
  readonly internal?: boolean;
  readonly autoDelete?: boolean;
  readonly arguments?: JsonMembers;
  readonly deduplication?: Deduplication;
}

export interface ExchangeInfo {
  readonly name: string;
  readonly type: ExchangeSettings['type'];
  readonly delayed: boolean;
  readonly delayed_type: RoutingType | null;
  readonly alternate_exchange: string | null;
  readonly internal: boolean;
  readonly auto_delete: boolean;
  readonly arguments: JsonMembers;
  readonly deduplication: JsonMembers | null;
  readonly effective_settings: StreamEntry['effective_settings'];
  readonly exchange_id: string | null;
  readonly created_at: number | null;
  /** Set if the exchange has kept messages. Only `describe` returns it. */
  readonly kept?: readonly KeptCount[];
}

export interface BindingOptions {
  readonly destination: string;
  /** `stream` by default. A super stream is bound as an `exchange`. */
  readonly destinationType?: 'stream' | 'queue' | 'exchange';
  readonly routingKey?: string;
  readonly arguments?: JsonMembers;
}

export interface Binding {
  readonly name: string;
  readonly source: string;
  readonly destination_type: 'stream' | 'queue' | 'exchange';
  readonly destination: string;
  readonly routing_key: string;
  readonly arguments: JsonMembers;
  readonly properties_key: string;
}

export interface ExchangePublished {
  readonly routed: boolean;
  /** The number of messages that matched no binding and were discarded, as under `mandatory: false`. */
  readonly unrouted: number;
  readonly deduplicated?: readonly number[];
  readonly held: readonly DelayedReceipt[];
  /** For delayed duplicates by idempotency key, the first messages that still wait. */
  readonly already_held?: readonly DelayedReceipt[];
  readonly destinations: readonly {
    readonly stream?: string;
    readonly queue?: string;
    readonly exchange?: string;
    readonly outcome: 'stored' | 'duplicate' | 'held' | 'rejected' | 'failed';
    readonly stored: number;
    readonly duplicates: number;
    readonly start?: number | null;
    readonly end?: number | null;
    readonly code?: string;
    readonly message?: string;
  }[];
}

export interface ExchangePublishOptions extends BatchOptions {
  /** If false, a message that matches no binding is discarded, instead of rejecting the call with `no_route`. */
  readonly mandatory?: boolean;
}

export class Exchange {
  /** The delayed messages that matched no binding, and in `mqtt.default` the invalid publishes. */
  readonly kept: KeptMessages;
  readonly #resource: Resource;

  constructor(resource: Resource) {
    this.#resource = resource;
    this.kept = new KeptMessages(resource);
  }

  /** Creates the exchange idempotently. Rejects with `settings_mismatch` if it exists with other settings. Also takes a description. */
  async declare(settings: ExchangeSettings | ExchangeInfo): Promise<ExchangeInfo> {
    const body = settings && declarationOf('exchange', settings);
    return await this.#resource.call('PUT', { body });
  }

  describe(): Promise<ExchangeInfo> {
    return this.#resource.call('GET');
  }

  delete(options?: DeleteOptions): Promise<void> {
    return this.#resource.delete(options);
  }

  /** Also takes a description. */
  async bind(binding: BindingOptions | Binding): Promise<Binding> {
    const body = declarationOf('binding', { destination_type: 'stream', ...binding });
    const bound = await this.#resource.at('bindings').call<Binding>('POST', { body });
    if (typeof bound.properties_key !== 'string') throw notWritten('a binding');
    return bound;
  }

  /** Takes a result of {@link bind} or {@link bindings}. */
  unbind(binding: Binding): Promise<void> {
    const { destination_type, destination, properties_key } = requireObject(
      binding,
      'binding',
      'the result of bind()',
    );
    return this.#resource
      .at('bindings', destination_type, destination, properties_key)
      .call('DELETE');
  }

  bindings(options: ListOptions = {}): Listing<Binding> {
    return this.#resource.at('bindings').list(options);
  }

  /** Rejects unless every message is routed and every destination succeeds. The error's `details.destinations` lists each outcome. */
  async publish(
    messages: OutgoingMessages,
    batch: ExchangePublishOptions = {},
  ): Promise<ExchangePublished> {
    const options = normalize.exchangeBatch(batch);
    const query = { mandatory: options.mandatory === true ? undefined : options.mandatory };
    return await publishRequest(this.#resource, {
      messages,
      options,
      query,
      isRouted: true,
      check,
    });
  }
}

function check({ destinations }: ExchangePublished): void {
  if (!Array.isArray(destinations)) throw badAnswer('the destinations field is missing');
}
