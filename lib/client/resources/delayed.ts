/** Lists, inspects and cancels messages that are not due yet. */

import type { DateLike } from '../publish/outgoing-delay.ts';
import { type JsonMembers, Message } from '../shared/message.ts';
import { decodedAnswer, membersOf, recordOf, textOf } from '../shared/message-object.ts';
import { apiFields, checkNumbers, rejectNull } from '../shared/options.ts';
import { type CancelControls, type CancelledDelayed, cancelInParts } from './cancel-delayed.ts';
import { parseWithMessage } from './exact-json.ts';
import type { DeleteOptions, Listing, ListOptions, Resource } from './resource.ts';
import { scanPart, scanParts, searchEarliest } from './scan-delayed.ts';

/** Set at most one. */
export interface DelayedTarget {
  readonly stream?: string;
  readonly queue?: string;
  readonly exchange?: string;
}

export interface DelayedEntry extends DelayedTarget {
  readonly id: string;
  readonly due: number;
  readonly held_at: number;
  readonly bytes: number;
}

/** Name at most one resource. A range includes its start, and excludes its end. A time is a Date, epoch milliseconds or RFC 3339. */
export interface DelayedSelection extends DelayedTarget {
  readonly superStream?: string;
  readonly acceptedFrom?: number | string | DateLike;
  readonly acceptedUntil?: number | string | DateLike;
  readonly dueFrom?: number | string | DateLike;
  readonly dueUntil?: number | string | DateLike;
}

export interface DelayedSearch extends DelayedSelection {
  readonly startAfter?: string;
  readonly limit: number;
  /** Ends the search after this many requests. */
  readonly maxRequests?: number;
}

/** Name exactly one resource, and either `all` or some ranges. */
export interface CancelManyOptions extends DelayedSelection, CancelControls {
  readonly all?: boolean;
}

/** A list finds its earliest messages first, and then ever more at a time, as far as memory allows. */
const FIRST_SEARCH = 1_000;
const SEARCHED_MAX = 256_000;

export class DelayedMessages {
  readonly #resource: Resource;

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  /** In delivery order. */
  async *list(options: DelayedSelection & Omit<ListOptions, 'prefix'> = {}): Listing<DelayedEntry> {
    const { limit: _limit, count: _count, ...selection } = apiFields(options);
    let { limit: left = Number.POSITIVE_INFINITY } = options;
    checkNumbers('limit', left);
    for (let size = FIRST_SEARCH; left > 0; size = Math.min(16 * size, SEARCHED_MAX)) {
      const limit = Math.min(left, size);
      const found = await this.search({ ...selection, limit });
      yield* found.items;
      if (found.items.length < limit) return;
      left -= limit;
      selection['start_after'] = found.items.at(-1)?.id;
    }
  }

  /** The earliest messages, in delivery order. Unless the search is complete, it can have missed earlier ones. */
  async search({ limit, maxRequests, ...selection }: DelayedSearch): Promise<{
    readonly items: readonly DelayedEntry[];
    readonly complete: boolean;
  }> {
    return await searchEarliest<DelayedEntry>(this.#resource, selection, { limit, maxRequests });
  }

  /** Takes as many requests as it needs. */
  async count(selection: DelayedSelection = {}): Promise<number> {
    let sum = 0;
    for await (const { count } of scanParts(this.#resource, () => withoutPaging(selection)))
      sum += count;
    return sum;
  }

  /** Takes one request. Unless the look is complete, `count` is a lower bound, and the next due time is unknown. */
  async look(
    selection: DelayedSelection = {},
  ): Promise<{ readonly count: number; readonly complete: boolean; readonly next_due?: number }> {
    const part = await scanPart(this.#resource, withoutPaging(selection));
    const { count, has_more: hasMore, next_due: nextDue } = part;
    return {
      count,
      complete: !hasMore,
      ...(!hasMore && nextDue !== undefined && { next_due: nextDue }),
    };
  }

  /** Takes as many requests as it needs, and spares the messages that are accepted after it began. */
  cancelMany(options: CancelManyOptions): Promise<CancelledDelayed> {
    return cancelInParts(this.#resource, options);
  }

  get(id: string): Promise<DelayedEntry & { readonly message: JsonMembers }> {
    return this.#resource.at(id).call('GET', { decode: parseWithMessage });
  }

  /** The message with its body and headers as published. It has no offset until it is delivered. */
  async getMessage(id: string): Promise<Omit<Message, 'offset'>> {
    const source = new TextEncoder().encode(await this.#resource.at(id).text());
    return decodedAnswer('a delayed message', () => {
      const entry = membersOf(source, 0);
      const timestamp = Number(textOf(source, entry.get('held_at')));
      const record = recordOf(source, membersOf(source, entry.get('message')?.start ?? 0));
      return new Message({ offset: -1, timestamp }, record);
    });
  }

  /** A lost response is reported, because a retry could not tell cancellation from delivery. */
  cancel(id: string, options: DeleteOptions = {}): Promise<void> {
    return this.#resource
      .at(id)
      .call('DELETE', { query: options, once: !rejectNull(options).ifExists });
  }
}

/** A caller may pass the options of a list, which must not lower a count. */
function withoutPaging(options: DelayedSelection): object {
  return {
    ...apiFields({ ...options }),
    limit: undefined,
    start_after: undefined,
    count: undefined,
  };
}
