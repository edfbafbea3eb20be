/**
 * Requests the pages that the service offers before a reader reaches them (SPEC LR23). Such a request is only a guess:
 * if it fails, or the reader does not arrive at its offset, the reader's own request takes its place.
 */

import { type LinkedAbort, linkAbort } from '../../wire/linked-abort.ts';
import { PAGES_AHEAD_MAX } from '../../wire/request-limits.ts';
import { ClientError } from '../shared/client-error.ts';
import { pauseBeforeRetry, type Retrying } from '../transport/retry.ts';
import type { Transport } from '../transport/transport.ts';
import { movedTo } from './cursors.ts';
import { loadPage, offeredEnds, type Page, type PageQuery } from './page.ts';
import { isSmallFunction } from './small-function.ts';

/** After a failure, the depth grows by one for this many pages. */
const RECOVERY_PAGES = 16;

export interface AheadTools {
  readonly transport: Transport;
  readonly retrying: Retrying;
}

interface Reader {
  /** Sends the reader's own request, which retries, follows a restore and reports errors. */
  load(query: PageQuery, signal: AbortSignal): Promise<Page>;
  /** Aborts when the reader ends. */
  readonly signal: AbortSignal;
}

/** A request for the offsets [from, end). */
interface RequestedRange {
  readonly from: number;
  readonly end: number;
  readonly sourceId: string | undefined;
  readonly abort: LinkedAbort;
  /** Undefined if the request failed. Never rejects. */
  readonly page: Promise<Page | undefined>;
}

export class PagesAhead {
  readonly #tools: AheadTools;
  readonly #reader: Reader;
  /** In offset order. */
  #ranges: RequestedRange[] = [];
  /** The most pages that may be requested and not yet yielded. It starts low, so that a short read wastes nothing. */
  #depth = 1;
  #hasFailed = false;

  constructor(tools: AheadTools, reader: Reader) {
    this.#tools = tools;
    this.#reader = reader;
  }

  /** Returns the page after `previous`, for which `query` is the request. The reader wants `left` more messages. */
  async after(previous: Page, query: PageQuery, left: number): Promise<Page> {
    const { next } = previous;
    this.#discardStale(next, query.sourceId);
    const offered = offeredEnds(previous);
    const ends = offered.length > 0 && isSmallFunction() ? [] : offered;
    const wanted = ends.filter((end) => end - next <= left);
    this.#requestRanges(next, wanted, query);
    this.#deepen(ends.length);

    const { load, signal } = this.#reader;
    const [first] = this.#ranges;
    if (first === undefined) return await load(query, signal);
    // The previous page ended before its range did.
    if (first.from > next) return await load(upTo(query, next, first.from), signal);
    this.#ranges.shift();
    return (await first.page) ?? (await load(upTo(query, next, first.end), signal));
  }

  /** A gap can take the reader past a range. After a restore, a range may hold messages of the other history. */
  #discardStale(next: number, sourceId: string | undefined): void {
    const isStale = (range: RequestedRange): boolean =>
      range.from < next || range.sourceId !== sourceId;
    for (const range of this.#ranges.filter(isStale)) range.abort.end();
    this.#ranges = this.#ranges.filter((range) => !isStale(range));
  }

  #requestRanges(next: number, ends: readonly number[], query: PageQuery): void {
    const ownRequests = (this.#ranges[0]?.from ?? next) > next ? 1 : 0;
    const rangesMax = Math.min(Math.floor(this.#depth), ends.length) - ownRequests;
    for (const end of ends) {
      if (this.#ranges.length >= rangesMax) return;
      const from = this.#ranges.at(-1)?.end ?? next;
      if (end <= from) continue;
      const abort = linkAbort(this.#reader.signal);
      const page = this.#tryOnce(upTo(query, from, end), abort);
      this.#ranges.push({ from, end, sourceId: query.sourceId, abort, page });
    }
  }

  #deepen(offeredCount: number): void {
    const grown = this.#hasFailed ? this.#depth + 1 / RECOVERY_PAGES : 2 * this.#depth;
    this.#depth = Math.max(this.#depth, Math.min(grown, offeredCount, PAGES_AHEAD_MAX));
  }

  async #tryOnce(query: PageQuery, { signal, end }: LinkedAbort): Promise<Page | undefined> {
    try {
      return await loadPage(this.#tools.transport, { ...query, followsRestore: false }, signal);
    } catch (error) {
      if (error instanceof ClientError && error.retryable) await this.#backOff(error, signal);
      return undefined;
    } finally {
      end();
    }
  }

  /** Not only for a 429: concurrent pages can also time out on a slow link. */
  async #backOff(error: ClientError, signal: AbortSignal): Promise<void> {
    this.#hasFailed = true;
    this.#depth = Math.max(this.#depth / 2, 1);
    // If the reader has ended, its own request reports that.
    await pauseBeforeRetry(this.#tools.retrying, { error, failures: 1 }, signal).catch(() => {});
  }
}

function upTo(query: PageQuery, from: number, end: number): PageQuery {
  const limit = Math.min(end - from, query.limit ?? Number.POSITIVE_INFINITY);
  return { ...query, from: movedTo(query.from, from), limit };
}
