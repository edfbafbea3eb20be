/** Reads the newest matching messages, which the service finds a page at a time from the end (SPEC O21). */
import { READ_LIMIT_MAX } from '../../wire/request-limits.ts';
import { invalid } from '../shared/client-error.ts';
import { isFiltering } from './filter.ts';
import { type Page, type PageQuery, previousOffset } from './page.ts';
import { firstQuery, type LoadPage, type ReadOptions } from './read.ts';

type Items<Item> = AsyncGenerator<Item, void, void>;
type Reader = ReadOptions & { readonly signal: AbortSignal };

interface Newest {
  /** The options that replace `newest`. */
  readonly start: Pick<ReadOptions, 'from' | 'ifStreamId'>;
  /** Keeps out messages that arrive during the search. */
  readonly before?: number;
  /** Set if one page has all the messages. Several are read again in order, because they may not fit in memory. */
  readonly only?: Page | undefined;
}

/** Runs a reader that ends at the tail. */
export function readingNewest<Item>(
  load: LoadPage,
  options: Reader,
  read: (load: LoadPage, options: Reader) => Items<Item>,
): Items<Item> {
  const { newest, limit = Number.POSITIVE_INFINITY } = options;
  if (newest === undefined) return read(load, options);
  return (async function* () {
    const { start, only, ...end } = await findNewest(load, options);
    const reader = { ...options, ...start, ...end, limit: Math.min(limit, newest) };
    yield* read(only && only.count <= limit ? async () => only : load, reader);
  })();
}

export async function findNewest(load: LoadPage, options: Reader): Promise<Newest> {
  const count = requireCount(options);
  const { signal, from, until, before } = options;
  if (count === 0) return { start: { from: 'next' } };
  if (!isFiltering(options) && (from ?? until ?? before) === undefined)
    return { start: { from: -count } };

  const query = firstQuery(options);
  const loadOlder = (wanted: number, place?: Partial<PageQuery>) =>
    load({ ...query, ...place, newest: Math.min(wanted, READ_LIMIT_MAX) }, signal);
  const last = await loadOlder(count);
  const { streamId } = last;
  let start = oldestOffset(last) ?? last.next;
  let only: Page | undefined = last;
  for (
    let page = last, left = count - last.count;
    left > 0 && previousOffset(page) !== undefined;
  ) {
    page = await loadOlder(left, { streamId, before: previousOffset(page) });
    left -= page.count;
    const oldest = oldestOffset(page);
    if (oldest === undefined) continue;
    // The pages after it are empty, so it ends where the read does.
    only = start === last.next ? { ...page, next: last.next, cursor: last.cursor } : undefined;
    start = oldest;
  }
  return { start: { from: start, ifStreamId: streamId }, before: last.next, only };
}

/** The messages of a gap may have matched, so the read has to meet it. */
function oldestOffset({ gap, messages: [first] }: Page): number | undefined {
  return gap?.requested ?? first?.offset;
}

function requireCount({ newest = 0, consumer }: ReadOptions): number {
  if (!Number.isSafeInteger(newest) || newest < 0)
    throw invalid('newest', `newest must be a whole number of messages, such as 20, not ${newest}`);
  if (consumer === undefined) return newest;
  throw invalid('newest', 'newest and consumer both set the start; remove one');
}
