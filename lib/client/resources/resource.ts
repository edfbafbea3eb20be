/** JSON requests and pagination below one API path. Results keep the API's field names. */

import { abridged } from '../../wire/basis.ts';
import { asFields } from '../../wire/fields.ts';
import type { DeliveryTools } from '../publish/publish-delivery.ts';
import { ClientError } from '../shared/client-error.ts';
import { decodedAnswer } from '../shared/message-object.ts';
import { apiFields, checkNumbers } from '../shared/options.ts';
import { jsonRequest } from '../transport/json-request.ts';
import { retried } from '../transport/retry.ts';
import { type ClientRequest, pathSegment } from '../transport/transport.ts';
import { type ConsentOptions, withConsent } from './consent.ts';
import { parseText } from './group-request.ts';

export interface ListOptions {
  readonly prefix?: string;
  readonly startAfter?: string;
  /** The maximum across all pages. */
  readonly limit?: number;
}

export interface DeleteOptions {
  /** Succeeds even if the resource does not exist. */
  readonly ifExists?: boolean;
}

export interface UpdateOptions {
  /** The settings as they were described. Rejects with `settings_mismatch` instead of replacing a value that has changed since. */
  readonly basedOn?: object | undefined;
}

export interface ChangeOptions extends UpdateOptions, ConsentOptions {}

export function updateQuery({ basedOn }: UpdateOptions = {}): object {
  if (!basedOn) return {};
  const settings = Object.entries(basedOn).map(([name, value]) => [name, abridged(value)]);
  return { basedOn: JSON.stringify(Object.fromEntries(settings)) };
}

export type Listing<Item> = AsyncGenerator<Item, void, void>;

interface Call {
  readonly query?: object;
  /** Options, or JSON text. */
  readonly body?: object | string;
  /** Not idempotent, so it is retried only if it certainly had no effect. */
  readonly once?: boolean;
  readonly decode?: typeof parseText;
}

interface Page<Item> {
  readonly items: readonly Item[];
  readonly has_more: boolean;
  /** Set if a search has passed further items without listing them. */
  readonly next_start_after?: number | string;
}

const PAGE_ITEMS_MAX = 1_000;

export class Resource {
  readonly tools: DeliveryTools;
  readonly path: string;

  constructor(tools: DeliveryTools, path: string) {
    this.tools = tools;
    this.path = path;
  }

  /** The last segment of the path. */
  get name(): string {
    return decodeURIComponent(this.path.slice(this.path.lastIndexOf('/') + 1));
  }

  at(...names: readonly string[]): Resource {
    return new Resource(this.tools, [this.path, ...names.map(pathSegment)].join('/'));
  }

  call<Result>(method: ClientRequest['method'], call: Call = {}): Promise<Result> {
    return this.#retried(async () => {
      try {
        const bytes = await this.#send(method, call);
        if (method === 'DELETE') return undefined;
        return decodedAnswer('the body', () => (call.decode ?? parseText)(bytes));
      } catch (error) {
        const mayHaveApplied =
          error instanceof ClientError &&
          (error.sideEffects === 'possible' || error.code === 'bad_answer');
        if (!call.once || !mayHaveApplied) throw error;
        throw new ClientError(error.message, {
          ...error,
          retryable: false,
          sideEffects: 'possible',
          cause: error,
        });
      }
    });
  }

  /** For a change of settings that can remove messages. */
  change<Result>(
    method: 'PUT' | 'PATCH',
    body: object,
    options: ChangeOptions | undefined,
  ): Promise<Result> {
    const query = updateQuery(options);
    return withConsent(options?.acceptLoss, (consent) =>
      this.call(method, { query: { ...query, ...consent }, body }),
    );
  }

  async text(): Promise<string> {
    return new TextDecoder().decode(await this.#retried(() => this.#send('GET', {})));
  }

  /** After a lost response, a missing resource means that the deletion succeeded. */
  async delete(options: DeleteOptions = {}): Promise<void> {
    let query = options;
    await this.#retried(() =>
      this.#send('DELETE', { query }).catch((error: unknown) => {
        if (error instanceof ClientError && error.sideEffects === 'possible')
          query = { ...options, ifExists: true };
        throw error;
      }),
    );
  }

  async *list<Item>(
    options: ListOptions,
    cursorOf: (item: Item) => string = (item) => asFields(item)['name'] as string,
    onProgress?: (count: number) => void,
  ): Listing<Item> {
    let count = 0;
    let query = apiFields(options);
    let { limit: left = Number.POSITIVE_INFINITY } = options;
    checkNumbers('limit', left);
    while (left > 0) {
      const page = await this.call<Page<Item>>('GET', {
        query: { ...query, limit: Math.min(left, PAGE_ITEMS_MAX) },
      });
      yield* page.items;
      count += page.items.length;
      onProgress?.(count);
      const last = page.items.at(-1);
      const next = page.next_start_after ?? (last && cursorOf(last));
      if (!page.has_more || next === undefined) return;
      left -= page.items.length;
      query = { ...query, start_after: next };
    }
  }

  #retried<Result>(work: () => Promise<Result>): Promise<Result> {
    return retried(this.tools.retrying, this.tools.signal, work);
  }

  async #send(method: ClientRequest['method'], { query = {}, body }: Call): Promise<Uint8Array> {
    const parameters = apiFields(query) as NonNullable<ClientRequest['query']>;
    const fields = body && (typeof body === 'string' ? body : apiFields(body));
    const request = { method, path: this.path, query: parameters };
    const send = jsonRequest(this.tools, request, fields);
    return await send(this.tools.signal);
  }
}
