/**
 * Lists the due messages of a shard for its next plan (PROTOCOL R12). The list is complete up to its last id, apart from
 * the targets that it skips entirely. So any prefix of it keeps the order of each target.
 */
import { RELEASED_MAX } from '../../../core/delayed/release-plan.ts';
import type { RoundRobin } from '../../../core/delayed/round-robin.ts';
import type { AwsContext } from '../aws-context.ts';
import { timerPartition } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { bulkBatches, decodeEntry, loadBulks, type ShardEntry, timersOf } from './bulk-item.ts';
import { FIRST_ID } from './list-delayed.ts';
import { byId, type StoredTimer } from './timer-item.ts';

/** Each bulk in a plan costs a GET, and about five of the shard's write units. */
export const BULKS_MAX = 200;
/** How many items are searched for a target that has not been served. */
const SEARCHED_MAX = 2_500;
/** A plan ends at a number of copies, so it would often leave further messages of exchanges unused. */
const ROUTED_MAX = 2_000;

export interface PlanLimits {
  readonly countMax: number;
  readonly bytesMax: number;
}

interface DueQuery extends PlanLimits {
  readonly shard: number;
  /** An exclusive bound on the ids. */
  readonly before: string;
  readonly roundRobin: RoundRobin;
}

/** In release order, and complete below `end`. */
export interface DueList<Entry> {
  readonly entries: readonly Entry[];
  readonly end: string;
}

export async function listDue(context: AwsContext, query: DueQuery): Promise<DueList<StoredTimer>> {
  const read = await readEntries(context, query);
  const others = withoutServed(read, query.roundRobin.served);
  if (others.entries.length === 0) query.roundRobin.endRound();
  const { entries, end } = withinItemLimits(others.entries.length > 0 ? others : read);

  let list = trimmed({ entries: entries.flatMap(({ timer }) => timer ?? []), end }, query);
  for (const pointers of bulkBatches(firstPointers(entries))) {
    const keys = pointers.filter(({ id }) => id < list.end).flatMap(({ bulk }) => bulk ?? []);
    for (const bulk of await loadBulks(context, keys)) {
      list = { ...list, entries: list.entries.concat(timersOf(bulk, bulk.index.before(list.end))) };
      if (list.entries.length > 2 * query.countMax) list = trimmed(list, query);
    }
    list = trimmed(list, query);
  }
  return list;
}

async function readEntries(
  { table }: AwsContext,
  { shard, before, roundRobin }: DueQuery,
): Promise<DueList<ShardEntry>> {
  const limit = roundRobin.served.size > 0 ? SEARCHED_MAX : RELEASED_MAX;
  const range = { k: timerPartition(shard), from: FIRST_ID, to: before };
  const entries: ShardEntry[] = [];
  // One more shows where the list ends.
  for await (const item of queryAll(table, range, () => limit + 1 - entries.length))
    entries.push(decodeEntry(item));
  return endingAt({ entries, end: before }, entries[limit]);
}

/** Ends at a pointer that does not name its target, because it could be neither taken nor skipped in order. */
function withoutServed(
  list: DueList<ShardEntry>,
  served: ReadonlySet<string>,
): DueList<ShardEntry> {
  const unknown = served.size > 0 ? list.entries.find(({ targetId }) => !targetId) : undefined;
  const { entries, end } = endingAt(list, unknown);
  return { entries: entries.filter(({ targetId = '' }) => !served.has(targetId)), end };
}

function withinItemLimits(list: DueList<ShardEntry>): DueList<ShardEntry> {
  const leading = endingAt(list, list.entries[RELEASED_MAX]);
  return endingAt(leading, firstPointers(leading.entries)[BULKS_MAX]);
}

function endingAt(list: DueList<ShardEntry>, excess: ShardEntry | undefined): DueList<ShardEntry> {
  if (excess === undefined) return list;
  return { entries: list.entries.slice(0, list.entries.indexOf(excess)), end: excess.id };
}

/** A query can see a pointer both before and after it has moved. */
function firstPointers(entries: readonly ShardEntry[]): readonly ShardEntry[] {
  const byBulk = Map.groupBy(entries, ({ bulk }) => bulk);
  byBulk.delete(undefined);
  return [...byBulk.values()].flatMap(([first]) => first ?? []);
}

function trimmed({ entries, end }: DueList<StoredTimer>, limits: PlanLimits): DueList<StoredTimer> {
  const sorted = entries.toSorted(byId);
  const kept = withinLimits(sorted, limits);
  return { entries: kept, end: sorted[kept.length]?.message.id ?? end };
}

/** The leading messages, and always the first. */
export function withinLimits(
  timers: readonly StoredTimer[],
  { countMax, bytesMax }: PlanLimits,
): readonly StoredTimer[] {
  let bytes = 0;
  let routed = 0;
  return timers.slice(0, countMax).filter(({ message }, at) => {
    bytes += message.bytes;
    if (message.target.kind === 'exchange') routed++;
    return at === 0 || (bytes <= bytesMax && routed <= ROUTED_MAX);
  });
}
