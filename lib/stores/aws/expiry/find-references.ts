/**
 * Finds the streams that have a binding or delayed messages. Neither is indexed by stream, so this reads them all, unless a
 * stream's counts show that it never had any. A search cannot resume, so it gives up in time for the run's other work.
 */
import { CLOCK_SKEW_MS } from '../../../core/clock-skew.ts';
import { delayedIdAfter } from '../../../core/delayed/delayed-id.ts';
import type { ExpiryObstacle } from '../../../core/log/expiry.ts';
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { type StoreError, unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { ALL_BULKS, pointedBulk } from '../delayed/bulk-item.ts';
import { BEYOND_IDS, FIRST_ID } from '../delayed/list-delayed.ts';
import { decodeTarget } from '../delayed/timer-item.ts';
import { decodeBinding, decodeExchange, listedName } from '../exchanges/exchange-item.ts';
import { longReadMsMax } from '../maintenance/long-read.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { Item, QueryRequest } from '../shared/table.ts';
import {
  bindingPartition,
  EXCHANGES,
  exchangeKey,
  timerPartition,
  timerShard,
} from '../shared/table-key.ts';
import { queryPages } from '../shared/table-reads.ts';
import { awaitTracked } from '../shared/transaction-visibility.ts';

const EXCHANGES_AT_ONCE = 16;
const EXCHANGES_PER_PAGE = 100;
const ITEMS_PER_PAGE = 1_000;
/** For each search, so that a long one does not fail the streams that need only another. */
const SEARCH_MS_MIN = 5_000;
/** After a search has given up, its streams wait for up to this long, and the process allows only the minimum time. */
export const SEARCH_RETRY_MS = 3_600_000;

/** By store, the elapsed time at which a search of full length last gave up. */
const gaveUpMs = new WeakMap<AwsContext['streams'], number>();

/** A stream is `unknown` if its search gave up. */
export type Reference = ExpiryObstacle | 'unknown';

export interface SearchedStream {
  readonly id: StreamId;
  /** No binding to it was ever made. */
  readonly isUnbound: boolean;
  /** No publish to it ever had a delay. */
  readonly isUndelayed: boolean;
}

interface Search {
  readonly context: AwsContext;
  /** Loses the id of each stream that is found. */
  readonly left: Set<string>;
  /** On the elapsed clock. */
  readonly endMs: number;
  /** It left items unread, so it proves nothing about the streams that are left. */
  isCut: boolean;
}

/** The time limit counts from `beganMs`, the start of the batch on the elapsed clock. */
export async function findReferences(
  context: AwsContext,
  streams: readonly SearchedStream[],
  beganMs: number,
): Promise<ReadonlyMap<string, Reference>> {
  const { clock, telemetry } = context;
  const found = new Map<string, Reference>();
  const isBrief =
    beganMs - (gaveUpMs.get(context.streams) ?? Number.NEGATIVE_INFINITY) < SEARCH_RETRY_MS;
  const sharedEndMs = isBrief ? beganMs : beganMs + longReadMsMax(context);
  /** After a slow listing, the run's deadline comes just before the limit, and would do so in every run. */
  function noteInterruption(): void {
    const isNearLimit = clock.elapsedMs() >= sharedEndMs - SEARCH_MS_MIN;
    if (context.signal?.aborted && isNearLimit && !isBrief) gaveUpMs.set(context.streams, beganMs);
  }
  async function run(
    kind: ExpiryObstacle['kind'],
    perform: (search: Search) => Promise<void>,
    isWanted: (stream: SearchedStream) => boolean,
  ): Promise<void> {
    const ids = streams.filter((one) => isWanted(one) && !found.has(one.id)).map(({ id }) => id);
    const left = new Set<string>(ids);
    const endMs = Math.max(sharedEndMs, clock.elapsedMs() + SEARCH_MS_MIN);
    const search: Search = { context, left, endMs, isCut: false };
    if (left.size > 0) await perform(search).finally(noteInterruption);
    for (const id of ids) if (!left.has(id)) found.set(id, { kind });
    if (!search.isCut || left.size === 0) return;
    for (const id of left) found.set(id, 'unknown');
    if (!isBrief) gaveUpMs.set(context.streams, beganMs);
    telemetry.error('maintenance_failed', { streams: left.size, error: tooManyToSearch(kind) });
  }
  await run('binding', searchBindings, ({ isUnbound }) => !isUnbound);
  await run('delayed_messages', searchDelayed, ({ isUndelayed }) => !isUndelayed);
  await run('delayed_messages', searchDue, ({ isUndelayed }) => isUndelayed);
  return found;
}

function tooManyToSearch(kind: ExpiryObstacle['kind']): StoreError {
  const items = kind === 'binding' ? 'exchanges and bindings' : 'delayed messages';
  return unavailableError(
    `delete_after keeps streams that are due, because the stage has too many ${items} to read in one run; delete the streams by request, or move the ${items} to another stage`,
  );
}

/** Ends early if every stream is found, or if the search runs out of time after a page's worth of items. */
async function* pagesOf(search: Search, range: QueryRequest): AsyncGenerator<readonly Item[]> {
  const { table, clock } = search.context;
  const { limit = ITEMS_PER_PAGE } = range;
  let count = 0;
  for await (const items of queryPages(table, { ...range, limit })) {
    yield items;
    count += items.length;
    search.isCut ||= count >= limit && clock.elapsedMs() >= search.endMs;
    if (search.isCut || search.left.size === 0) return;
  }
}

async function searchBindings(search: Search): Promise<void> {
  const slots = new Slots(EXCHANGES_AT_ONCE);
  for await (const items of pagesOf(search, { k: EXCHANGES, limit: EXCHANGES_PER_PAGE }))
    await allEnded(items.map((item) => slots.run(() => searchExchange(search, item))));
}

async function searchExchange(search: Search, listed: Item): Promise<void> {
  const { context, left } = search;
  if (search.isCut || left.size === 0) return;
  // The registry can count a binding before the rest of its transaction is visible (PROTOCOL R20).
  const [exchange] = await context.table.transactGet([exchangeKey(listedName(listed))]);
  if (exchange === undefined) return;
  await awaitTracked(context, exchange);
  const k = bindingPartition(decodeExchange(exchange).entry.exchangeId);
  for await (const items of pagesOf(search, { k }))
    for (const item of items) left.delete(decodeBinding(item).destination.id);
}

async function searchDelayed(search: Search): Promise<void> {
  for await (const items of pagesOf(search, ALL_BULKS))
    for (const item of items) search.left.delete(decodeTarget(item).id);
  await searchTimers(search, BEYOND_IDS);
}

/** The occurrence of a schedule is a delayed message that no stream counts, but it is due as soon as it is stored. */
function searchDue(search: Search): Promise<void> {
  return searchTimers(search, delayedIdAfter(search.context.clock.nowMs() + CLOCK_SKEW_MS));
}

async function searchTimers(search: Search, to: string): Promise<void> {
  const { left } = search;
  const searches = [...Map.groupBy(left, (id) => timerShard(streamId(id)))].map(
    async ([shard, ids]) => {
      const range = { k: timerPartition(shard), from: FIRST_ID, to };
      for await (const items of pagesOf(search, range)) {
        for (const item of items) if (!pointedBulk(item)) left.delete(decodeTarget(item).id);
        if (!ids.some((id) => left.has(id))) return;
      }
    },
  );
  await allEnded(searches);
}
