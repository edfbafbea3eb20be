/** The messages of a queue, group or exchange that no destination took (SPEC DL26). */

import type { DeliveredMessage } from '../work/received.ts';
import {
  addErrorCounts,
  countErrors,
  type ErrorCounts,
  type ErrorOptions,
} from './count-errors.ts';
import type { KeptCount } from './group-settings.ts';
import { type Listing, Resource } from './resource.ts';
import {
  type Bounded,
  checkedSelection,
  type KeySelector,
  type SearchControls,
} from './selection.ts';
import {
  addRedriven,
  type DiscardOptions,
  discardWaiting,
  getWaiting,
  type Redriven,
  type RedriveOptions,
  redriveWaiting,
} from './waiting-messages.ts';

export interface KeptSelection extends KeySelector {
  /** For a queue or exchange, the offsets that `list` shows. For a group, those in its stream. */
  readonly offsets?: readonly number[];
  readonly reason?: string;
  /** An `error_type` of `errors`. */
  readonly errorType?: string;
  /** A result of `bound`. Spares the messages that were kept since. */
  readonly bound?: KeptBound;
}

/** The next offset of each keeping queue. */
export type KeptBound = Readonly<Record<string, number>>;

const PAGE_MESSAGES = 100;

export class KeptMessages {
  readonly #source: Resource;
  readonly #own: { readonly group?: string };

  /** A group passes its name, because it takes only its own letters. */
  constructor(source: Resource, group?: string) {
    this.#source = source;
    this.#own = group === undefined ? {} : { group };
  }

  /** In the order in which they were kept. A super stream's are sorted by partition first. */
  async *list(options: KeySelector & { readonly limit?: number } = {}): Listing<DeliveredMessage> {
    const { limit = Number.POSITIVE_INFINITY, ...selection } = checkedSelection(options);
    let left = limit;
    for (const queue of await this.#queues()) {
      let fromOffset = 0;
      while (left > 0) {
        const max = Math.min(left, PAGE_MESSAGES);
        const page = await getWaiting(queue, { ...selection, ...this.#own, fromOffset, max });
        const last = page.at(-1);
        if (last === undefined) break;
        yield* page;
        left -= page.length;
        fromOffset = last.offset + 1;
      }
    }
  }

  /** Counts them by error type, and with `keys` by key. */
  async errors(options: Omit<ErrorOptions, 'waiting' | 'group'> = {}): Promise<ErrorCounts> {
    const selection = { ...checkedSelection(options), ...this.#own };
    let total: ErrorCounts = { items: [], has_more: false };
    for (const queue of await this.#queues())
      total = addErrorCounts(total, await countErrors(queue, selection));
    return total;
  }

  /** Take it before a count, so that a redrive or discard takes no more than was counted. */
  async bound(): Promise<KeptBound> {
    const tails: [string, number][] = [];
    for (const queue of await this.#queues())
      tails.push([queue.name, (await queue.call<{ readonly published: number }>('GET')).published]);
    return Object.fromEntries(tails);
  }

  /** The id of each keeping queue. Another id means that the source was created again, and that an earlier `bound` is void. */
  async queueIds(): Promise<Readonly<Record<string, string>>> {
    const ids: [string, string][] = [];
    for (const queue of await this.#queues())
      ids.push([queue.name, (await queue.call<{ readonly queue_id: string }>('GET')).queue_id]);
    return Object.fromEntries(ids);
  }

  /** Returns all or the selected messages to their queue or group, or moves them to the queue `to`. An exchange's need `to`. */
  async redrive(
    options: KeptSelection & Pick<RedriveOptions, 'to' | 'waitMs' | 'signal' | 'onProgress'> = {},
  ): Promise<Redriven> {
    const { bound, ...selection } = this.#selectionOf(options);
    const returnsToGroup = this.#own.group !== undefined && options.to === undefined;
    let total: Redriven = { redriven: 0, skipped: 0 };
    for (const queue of await this.#queues()) {
      const before = total;
      const onProgress = (part: Redriven): void => options.onProgress?.(addRedriven(before, part));
      const routing = returnsToGroup ? { groups: true } : {};
      total = addRedriven(
        before,
        await redriveWaiting(queue, {
          ...selection,
          ...boundIn(queue, bound),
          ...routing,
          onProgress,
        }),
      );
    }
    return total;
  }

  /** Discards all or the selected messages, and returns their number. With `dryRun`, only counts them. */
  async discard(
    options: KeptSelection & SearchControls & { readonly dryRun?: boolean } = {},
  ): Promise<number> {
    const { onProgress, signal, dryRun = false, bound, ...selection } = this.#selectionOf(options);
    let total = 0;
    for (const queue of await this.#queues()) {
      const before = total;
      const controls = {
        dryRun,
        ...boundIn(queue, bound),
        ...(signal && { signal }),
        onProgress: (count: number): void => onProgress?.(before + count),
      };
      // Any other field goes to the service, which refuses a mistyped or undefined selector.
      if (Object.keys(selection).length > 0 || (dryRun && bound))
        total += await discardWaiting(queue, { ...selection, ...controls } as DiscardOptions);
      else total += dryRun ? await countReady(queue) : await purge(queue, boundIn(queue, bound));
    }
    return total;
  }

  #selectionOf<Options extends KeptSelection>(options: Options): Options {
    const selection = checkedSelection(options);
    if (this.#own.group === undefined) return selection;
    const { offsets } = selection;
    return { ...selection, ...this.#own, offsets: undefined, originalOffsets: offsets };
  }

  async #queues(): Promise<readonly Resource[]> {
    const { kept = [] } = await this.#source.call<{ readonly kept?: readonly KeptCount[] }>('GET');
    const queues = new Resource(this.#source.tools, '/v1/queues');
    return kept.map(({ queue }) => queues.at(queue));
  }
}

async function countReady(queue: Resource): Promise<number> {
  return (await queue.call<{ readonly ready: number }>('GET')).ready;
}

/** A keeping queue that the bound lacks was empty. */
function boundIn({ name }: Resource, bound: KeptBound | undefined): Bounded {
  return bound ? { before: bound[name] ?? 0 } : {};
}

async function purge(queue: Resource, query: Bounded): Promise<number> {
  return (await queue.at('purge').call<{ readonly purged: number }>('POST', { query, once: true }))
    .purged;
}
