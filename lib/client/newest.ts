/** Finds where the newest matching messages start, by reading growing windows from the end (SPEC O21). */
import { READ_LIMIT_MAX } from '../wire/request-limits.ts';
import { invalid } from './client-error.ts';
import { isFiltering } from './filter.ts';
import type { Page, PageQuery } from './page.ts';
import { firstQuery, type LoadPage, type ReadOptions } from './read.ts';

const FIRST_WINDOW_MESSAGES = 256;
const WINDOW_GROWTH = 4;

type Items<Item> = AsyncGenerator<Item, void, void>;
type Reader = ReadOptions & { readonly signal: AbortSignal };
type LoadWindow = (changes: Partial<PageQuery>) => Promise<Page>;

/** Runs a reader that ends at the tail. The limit keeps out messages that arrive during the search. */
export function readingNewest<Item>(
  load: LoadPage,
  options: Reader,
  read: (load: LoadPage, options: Reader) => Items<Item>,
): Items<Item> {
  const { newest, limit = Number.POSITIVE_INFINITY } = options;
  if (newest === undefined) return read(load, options);
  return (async function* () {
    yield* read(load, {
      ...options,
      ...(await newestStart(load, options)),
      limit: Math.min(limit, newest),
    });
  })();
}

/** The options that replace `newest`. */
export async function newestStart(
  load: LoadPage,
  options: Reader,
): Promise<Pick<ReadOptions, 'from' | 'ifStreamId'>> {
  const count = requireCount(options);
  const { signal, until } = options;
  if (!isFiltering(options) && until === undefined) return { from: count === 0 ? 'next' : -count };
  const query: PageQuery = { ...firstQuery(options), onGap: 'continue' };
  const end = query.until === undefined ? 'next' : `ts:${String(query.until).replace(/^ts:/, '')}`;
  // A warning would be about a `from` that the caller did not give.
  const { start, streamId } = await load(
    { ...query, from: end, limit: 1, warn: undefined },
    signal,
  );
  const loadWindow: LoadWindow = (changes) => load({ ...query, streamId, ...changes }, signal);
  return { from: await searchBack(loadWindow, start, count), ifStreamId: streamId };
}

function requireCount({ newest = 0, from, consumer }: ReadOptions): number {
  if (!Number.isSafeInteger(newest) || newest < 0)
    throw invalid('newest', `newest must be a whole number of messages, such as 20, not ${newest}`);
  if (from === undefined && consumer === undefined) return newest;
  const other = from === undefined ? 'consumer' : 'from';
  throw invalid('newest', `newest and ${other} both set the start; remove one`);
}

async function searchBack(load: LoadWindow, tail: number, count: number): Promise<number> {
  let start = tail;
  let end = tail;
  let wanted = count;
  for (
    let size = Math.max(count, FIRST_WINDOW_MESSAGES);
    end > 0 && wanted > 0;
    size *= WINDOW_GROWTH
  ) {
    const from = Math.max(end - size, 0);
    const { offsets, lostAt, isOldest } = await scan(load, { from, end }, wanted);
    wanted -= offsets.length;
    start = offsets[0] ?? start;
    // Lost messages may have matched, so the read has to meet their gap.
    if (wanted > 0) start = Math.min(start, lostAt ?? start);
    end = isOldest ? 0 : from;
  }
  return start;
}

interface WindowMatches {
  /** The newest ones, in ascending order. */
  offsets: readonly number[];
  lostAt?: number;
  /** No message before the window is retained. */
  isOldest: boolean;
}

async function scan(
  load: LoadWindow,
  { from, end }: { readonly from: number; readonly end: number },
  count: number,
): Promise<WindowMatches> {
  const found: WindowMatches = { offsets: [], isOldest: false };
  for (let next = from; next < end; ) {
    const page = await load({ from: next, limit: Math.min(end - next, READ_LIMIT_MAX) });
    if (page.gap?.lost) found.lostAt ??= page.gap.requested;
    else if (page.gap) found.isOldest = true;
    const offsets = Array.from(page.messages, ({ offset }) => offset).filter((at) => at < end);
    found.offsets = found.offsets.concat(offsets).slice(-count);
    if (page.next === next) break;
    next = page.next;
  }
  return found;
}
