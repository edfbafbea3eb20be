/**
 * Reads pages from a position to the tail, prefetching at least one page. Resumes after connection failures without
 * duplicating or skipping messages.
 */

import { type Cursor, continuedGeneration, parseCursor, writeCursor } from '../../wire/cursor.ts';
import { linkAbort } from '../../wire/linked-abort.ts';
import { READ_LIMIT_MAX } from '../../wire/request-limits.ts';
import type { DateLike } from '../publish/outgoing-delay.ts';
import type { Message } from '../shared/message.ts';
import type { Warn } from '../shared/options.ts';
import { letRequestsLeave } from '../shared/timer.ts';
import { movedTo } from './cursors.ts';
import type { ReadFilterOptions } from './filter.ts';
import { cursorOf, type Gap, type Page, type PageQuery } from './page.ts';
import { type AheadTools, PagesAhead } from './pages-ahead.ts';
import { type Position, writePosition } from './position.ts';

/** The service stores no offset for such a consumer (SPEC C5). */
const NEVER_STORED_PREFIX = 'amq.ctag-';

export interface StartOptions extends ReadFilterOptions {
  readonly stream: string;
  /** The `cursor` of a page or message, or another position; `first` by default. A count such as -100 applies before `key` and `filter`. */
  readonly from?: Position;
  /** Starts at the newest messages that match `key` and `filter`, this many of them. `from` is then the lower bound. */
  readonly newest?: number;
  /** Reads as this consumer: without `from` it starts at the offset that is stored for it. */
  readonly consumer?: string;
  /** Before reading, advances the consumer's stored offset to this `cursor` of a page or message, or to this offset. */
  readonly commit?: number | string;
  /** For an offset in `commit`: the `generation` of its page. */
  readonly generation?: number;
  /** Prefers the consumer's stored offset, using `from` only when there is none. A relative `from` is then stored. */
  readonly track?: boolean;
  /** Where a consumer without a stored offset starts; `first` by default. */
  readonly fromDefault?: Position;
  /** Called before the first message after a gap. Without it, a gap fails with `offset_trimmed`. */
  readonly onGap?: (gap: Gap) => void;
  /** The `sourceId` that was saved with an offset in `from` or `commit`. A cursor includes it. */
  readonly sourceId?: string | undefined;
  /**
   * By default, an offset past the tail starts at the tail, and one that a restore has lost goes back to the restore
   * point with a warning. With `error`, they fail with `offset_past_tail` and `stream_restored`.
   */
  readonly onFuture?: 'clamp' | 'error';
  /** Fails with `stream_recreated` unless the stream has this id. */
  readonly ifStreamId?: string;
  /**
   * Page size, 4 MiB at most. With it, two pages are in memory at a time. By default, a reader that is behind gets
   * pages of up to 4 MiB, and on AWS requests up to eight smaller or compressed ones at once.
   */
  readonly pageBytes?: number;
  readonly signal?: AbortSignal;
}

export interface ReadOptions extends StartOptions {
  /** Maximum messages across all pages. */
  readonly limit?: number;
  /** Ends before the first message of this time or later: milliseconds, RFC 3339 or a Date. */
  readonly until?: number | string | DateLike;
  /** Ends before this offset. With `newest`, pass the oldest offset of a page to get the page before it. */
  readonly before?: number | undefined;
}

export interface ReportsGeneration {
  readonly onGeneration?: (generation: number) => void;
  /** Gets the end of each page or event before its messages are yielded. */
  readonly onCursor?: (cursor: Cursor) => void;
}

interface ReportsWarnings {
  readonly warn?: Warn | undefined;
}

interface ReadsAhead {
  /** Without it, only the next page is prefetched. */
  readonly aheadTools?: AheadTools;
}

interface Polls {
  readonly firstRequest?: Pick<PageQuery, 'waitSeconds' | 'isLarge'>;
}

export type LoadPage = (query: PageQuery, signal: AbortSignal) => Promise<Page>;

/** Advanced before a message is yielded, so a reconnect never repeats it. */
export interface ReadCursor extends Pick<Cursor, 'generation' | 'selection'> {
  /** Undefined to start at the consumer's stored offset. */
  from: number | string | undefined;
  /** Undefined until the first response. */
  streamId: string | undefined;
  /** The last that a response stated. */
  sourceId?: string | undefined;
  /** That of the cursor in the last response, if it had one. */
  timeMs?: number | undefined;
}

/** Each page repeats a warning. With a function of its own, every reader reports it once. */
export function withOwnWarnings<Options>(options: Options, warn: Warn | undefined): Options {
  return { ...options, warn: (message: string) => warn?.(message) };
}

export function startOf({ from, consumer, sourceId }: StartOptions): ReadCursor {
  const cursor = parseCursor(from);
  if (cursor !== undefined) return { ...cursor, from: cursor.offset, streamId: undefined };
  return {
    from: writePosition('from', from) ?? (consumer === undefined ? 'first' : undefined),
    streamId: undefined,
    sourceId,
  };
}

/** Only the first request names the consumer. Later ones use the cursor. */
export function pageQuery(
  options: ReadOptions & ReportsWarnings & Pick<PageQuery, 'isSuperStream'>,
  cursor: ReadCursor,
): PageQuery {
  const { streamId, sourceId } = cursor;
  const { stream, onGap, onFuture = 'clamp', until, pageBytes } = options;
  const { filter, match, matchUnfiltered, key } = options;
  return {
    stream,
    isSuperStream: options.isSuperStream,
    filter,
    match,
    matchUnfiltered,
    ...(key !== undefined && { key }),
    from: positionOf(cursor),
    streamId: streamId ?? options.ifStreamId,
    sourceId,
    followsRestore: onFuture !== 'error',
    onGap: onGap === undefined ? 'error' : 'continue',
    // Clamping an offset that the server returned would move the reader back.
    onFuture: streamId === undefined ? onFuture : 'error',
    bytesMax: pageBytes,
    until: writePosition('until', typeof until === 'number' ? Math.ceil(until) : until),
    before: options.before ?? undefined,
    warn: options.warn,
    ...(streamId === undefined && consumerQuery(options)),
  };
}

/** Only the first request has a consumer's generation and selection, so that all readers share the URLs of later pages. */
function positionOf(cursor: ReadCursor): PageQuery['from'] {
  const { from, streamId, sourceId, timeMs, generation, selection } = cursor;
  if (typeof from !== 'number' || sourceId === undefined || timeMs === undefined) return from;
  const reader = streamId === undefined && { generation, selection };
  return writeCursor({ sourceId, offset: from, timeMs, ...reader });
}

export function firstQuery(options: ReadOptions): PageQuery {
  return pageQuery(options, startOf(options));
}

function consumerQuery({ consumer, commit, generation, track, fromDefault }: StartOptions) {
  return {
    consumer,
    commit,
    generation,
    track,
    fromDefault: writePosition('fromDefault', fromDefault),
  };
}

/** Stores a new consumer's relative start before its first page, because a restart would resolve it to a later offset (SPEC C10). */
export async function loadTracked(
  load: LoadPage,
  query: PageQuery,
  signal: AbortSignal,
): Promise<Page> {
  const page = await load(query, signal);
  if (!page.hasRelativeStart || query.consumer?.startsWith(NEVER_STORED_PREFIX)) return page;
  const { gap, start, cursor, streamId, sourceId } = page;
  const commit = movedTo(cursor, gap?.requested ?? start);
  // The page is read again, because another reader with this name may have stored its start first.
  return await load({ ...query, commit, streamId, sourceId }, signal);
}

export async function* readPages(
  load: LoadPage,
  options: ReadOptions & ReportsGeneration & ReadsAhead & Polls & { readonly signal: AbortSignal },
  cursor: ReadCursor = startOf(options),
): AsyncGenerator<Page, void, void> {
  const abort = linkAbort(options.signal);
  let left = options.limit ?? Number.POSITIVE_INFINITY;
  let { sourceId } = cursor;
  let reached: Cursor | undefined;
  const ahead = pagesAheadOf(load, options, abort.signal);
  const loadAt = (place: ReadCursor, previous?: Page) => {
    const query = {
      ...pageQuery(options, place),
      limit: Math.min(left, READ_LIMIT_MAX),
      ...(previous ? { isLarge: true } : options.firstRequest),
    };
    if (ahead && previous) return ahead.after(previous, query, left);
    return query.track ? loadTracked(load, query, abort.signal) : load(query, abort.signal);
  };
  try {
    let prefetch: Promise<Page> | undefined = left > 0 ? loadAt(cursor) : undefined;
    while (prefetch !== undefined) {
      const page: Page = await prefetch;
      if (page.generation !== undefined) options.onGeneration?.(page.generation);
      left -= page.count;
      sourceId = page.sourceId ?? sourceId;
      reached = continued(reached, page);
      options.onCursor?.({ ...reached, sourceId: sourceId ?? reached.sourceId });
      const behind = { from: page.next, streamId: page.streamId, sourceId, timeMs: reached.timeMs };
      prefetch = isLast(page, left, options) ? undefined : loadAt(behind, page);
      // Prevents an unhandled rejection. The error is thrown when the page is awaited.
      prefetch?.catch(() => undefined);
      // Otherwise a caller that processes the page synchronously would delay the prefetch until it is done.
      if (prefetch !== undefined) await letRequestsLeave();
      if (page.gap !== undefined) options.onGap?.(page.gap);
      yield { ...page, cursor: writeCursor(reached) };
    }
  } finally {
    abort.end();
  }
}

/** Only the first request names the consumer, so later pages take its generation and selection from the one before. */
function continued(before: Cursor | undefined, page: Page): Cursor {
  const { generation, selection, ...place } = cursorOf(page);
  return {
    ...place,
    generation: generation ?? continuedGeneration(before, place.sourceId),
    selection: selection ?? before?.selection,
  };
}

/** A caller that sets the size of pages expects two of them in memory. */
function pagesAheadOf(
  load: LoadPage,
  { aheadTools, pageBytes }: ReadOptions & ReadsAhead,
  signal: AbortSignal,
): PagesAhead | undefined {
  if (aheadTools === undefined || pageBytes !== undefined) return undefined;
  return new PagesAhead(aheadTools, { load, signal });
}

/** A page that makes no progress before the tail has reached `until`. */
function isLast(
  { count, gap, isUpToDate, start, next }: Page,
  left: number,
  { before = Number.POSITIVE_INFINITY }: ReadOptions,
): boolean {
  const isStuck = count === 0 && gap === undefined && next === start;
  return isUpToDate || left <= 0 || next >= before || isStuck;
}

export async function* readMessages(
  load: LoadPage,
  options: ReadOptions & { readonly signal: AbortSignal },
): AsyncGenerator<Message, void, void> {
  for await (const page of readPages(load, options)) yield* page.messages;
}
