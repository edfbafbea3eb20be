/**
 * Lets scheduled work read a long partition over several runs. A position only decides which items are read next, so one
 * that is lost, late or damaged delays work and loses none. A partition that fits in one page needs no position.
 */
import { StoreError } from '../../../ports/store-error.ts';
import { textIn, textOf, textValue } from './attribute.ts';
import type { Item, ItemKey, QueryPage, QueryRequest, Table } from './table.ts';

/** Besides the partition's first page. */
const PAGES_PER_WINDOW = 2;
/** A window that a run reads just before its deadline is also the next run's. */
const WINDOW_MS = 30_000;

type Partition = Pick<QueryRequest, 'k' | 'limit'>;

/** The range of sort keys that was read last. */
interface ScanPosition {
  readonly from: string;
  /** Empty at the end of the partition. */
  readonly next: string;
  readonly savedMs: number;
}

function positionKey(partition: string): ItemKey {
  return { k: 'scans', s: partition };
}

export async function loadPosition(table: Table, partition: string): Promise<ScanPosition> {
  const item = await table.get(positionKey(partition));
  return {
    from: textIn(item, 'f') ?? '',
    next: textIn(item, 'n') ?? '',
    savedMs: Number(textIn(item, 't')),
  };
}

/** A throttled table must not fail the work that was read. The next run then reads the same range. */
export async function savePosition(
  table: Table,
  partition: string,
  { from, next, savedMs }: ScanPosition,
): Promise<void> {
  const { k, s } = positionKey(partition);
  const item = {
    k: textValue(k),
    s: textValue(s),
    f: textValue(from),
    n: textValue(next),
    t: textValue(String(savedMs)),
  };
  try {
    await table.put({ item }, 'hint');
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
  }
}

/** Where the next page starts, or an empty key after the last page. The sort keys must have one length. */
export function keyAfter({ items, next }: QueryPage): string {
  const last = items.at(-1);
  return next === undefined || last === undefined ? '' : `${textOf(last, 's')}~`;
}

/** Yields the partition's first page, and a window of further pages that moves on from run to run. */
export async function* queryWindow(
  table: Table,
  partition: Partition,
  nowMs: number,
): AsyncGenerator<Item> {
  const start = yield* queryPage(table, partition);
  if (start === '') return;
  const position = await loadPosition(table, partition.k);
  const isCurrent = Math.abs(nowMs - position.savedMs) < WINDOW_MS;
  const stored = isCurrent ? position.from : position.next;
  const isAfterFirstPage = stored > start;
  const from = isAfterFirstPage ? stored : start;
  let next = from;
  for (let pages = 0; pages < PAGES_PER_WINDOW && next !== ''; pages++)
    next = yield* queryPage(table, { ...partition, from: next });
  const isWhole = from === start && next === '';
  if (!isCurrent && !isWhole)
    await savePosition(table, partition.k, { from, next, savedMs: nowMs });
}

async function* queryPage(table: Table, request: QueryRequest): AsyncGenerator<Item, string> {
  const page = await table.query(request);
  yield* page.items;
  return keyAfter(page);
}
