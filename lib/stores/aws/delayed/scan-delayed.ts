/**
 * Reads one bounded part of a selection (SPEC L22). Its sources are the shards, for single messages, and the states of
 * the bulks. Neither moves, so a scan meets each message that stays pending exactly once.
 */
import { CLOCK_SKEW_MS } from '../../../core/clock-skew.ts';
import { delayedIdPrefix, timesOf } from '../../../core/delayed/delayed-id.ts';
import {
  type DelayedSelection,
  includesTime,
  isUnbounded,
} from '../../../core/delayed/delayed-selection.ts';
import {
  common,
  countOf,
  NO_OFFSETS,
  type OffsetRuns,
  takeLowest,
  without,
} from '../../../core/groups/offset-runs.ts';
import type {
  DelayedMatches,
  DelayedScan,
  ScannedPart,
  ScanPositions,
} from '../../../ports/timers.ts';
import type { Table } from '../shared/table.ts';
import { timerPartition, timerShard } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import {
  ALL_BULKS,
  type Bulk,
  bulkBatches,
  decodeBulk,
  decodeEntry,
  type IndexedBulk,
  timersOf,
  withIndexes,
} from './bulk-item.ts';
import { BEYOND_IDS, FIRST_ID, SHARDS, withLiveTargets } from './list-delayed.ts';
import { createdText, type StoredTimer } from './timer-item.ts';

/** Limits on the reads of one part: items of each shard, states of bulks, and entries of their indexes. */
const SHARD_ITEMS_MAX = 5_000;
const STATES_MAX = 1_000;
const INDEXED_MAX = 100_000;
/** A small index counts as this many entries. */
const INDEX_WEIGHT_MIN = 1_000;
/** Limits on its results: single messages of each shard, and listed messages of bulks. */
const SINGLES_MAX = 1_000;
const LISTED_MAX = 10_000;

const BULKS_SOURCE = 'bulks';

/** A whole bulk is counted by its state, and needs no index. */
export type BulkMatch =
  | { readonly kind: 'whole'; readonly bulk: Bulk }
  | { readonly kind: 'indexed'; readonly bulk: IndexedBulk; readonly positions: OffsetRuns };

interface SourcePart<Match> {
  readonly matches: readonly Match[];
  /** Undefined at the end of the source. */
  readonly position?: string | undefined;
}

interface PartQuery extends DelayedScan {
  readonly singlesMax: number;
  readonly needsIndexes: boolean;
}

interface Part {
  readonly singles: readonly StoredTimer[];
  readonly bulks: readonly BulkMatch[];
  readonly next: ScanPositions | undefined;
}

export async function scanDelayed(table: Table, scan: DelayedScan): Promise<ScannedPart> {
  const { selection, listed = 0 } = scan;
  const hasRange = Boolean(selection.after || selection.before) || !isUnbounded(selection.accepted);
  // A short list usually needs only its first part.
  const singlesMax = listed > 0 && !scan.positions ? Math.min(listed, SINGLES_MAX) : SINGLES_MAX;
  const query = { ...scan, singlesMax, needsIndexes: listed > 0 || hasRange };
  const { singles, bulks, next } = await readPart(table, query);
  const matches: DelayedMatches[] = [
    ...singles.map(({ message }) => ({
      target: message.target,
      count: 1,
      firstId: message.id,
      messages: listed > 0 ? [message] : [],
    })),
    ...bulks.map((match) => describeBulk(match, listed)),
  ];
  return { matches: selection.targets ? matches : await withLiveTargets(table, matches), next };
}

function describeBulk(match: BulkMatch, listed: number): DelayedMatches {
  const { target, pending, head } = match.bulk;
  if (match.kind === 'whole')
    return { target, count: countOf(pending), firstId: head, messages: [] };
  const { bulk, positions } = match;
  return {
    target,
    count: countOf(positions),
    firstId: bulk.index.firstIdOf(positions),
    messages: timersOf(bulk, takeLowest(positions, listed)).map(({ message }) => message),
  };
}

export async function readPart(table: Table, query: PartQuery): Promise<Part> {
  const { selection, positions } = query;
  const shards = [...new Set(selection.targets?.map(({ id }) => timerShard(id)) ?? SHARDS)];
  const isOpen = (source: string | number): boolean =>
    positions === undefined || source in positions;
  const open = shards.filter(isOpen);
  const [bulks, ...singles] = await Promise.all([
    isOpen(BULKS_SOURCE) ? scanBulks(table, query) : undefined,
    ...open.map((shard) => scanShard(table, shard, query)),
  ]);
  const reached = [
    [BULKS_SOURCE, bulks?.position],
    ...open.map((shard, at) => [shard, singles[at]?.position]),
  ].filter(([, position]) => position !== undefined);
  return {
    singles: singles.flatMap(({ matches }) => matches),
    bulks: bulks?.matches ?? [],
    next: reached.length > 0 ? Object.fromEntries(reached) : undefined,
  };
}

function targetTest({ targets }: DelayedSelection): (id: string) => boolean {
  const ids = targets && new Set<string>(targets.map(({ id }) => id));
  return (id) => ids?.has(id) ?? true;
}

/** Sorts after every key that starts with `position`. */
function resumeAfter(position: string | undefined, start: string): string {
  const next = position === undefined ? start : `${position}~`;
  return next > start ? next : start;
}

async function scanShard(
  table: Table,
  shard: number,
  { selection, positions, listed, singlesMax }: PartQuery,
): Promise<SourcePart<StoredTimer>> {
  const { after = '', before = BEYOND_IDS, accepted } = selection;
  const from = resumeAfter(positions?.[shard], after || FIRST_ID);
  const hasTarget = targetTest(selection);
  const isSelected = ({ message: { id, target, heldMs } }: StoredTimer): boolean =>
    id > after && id < before && hasTarget(target.id) && includesTime(accepted, heldMs);
  const matches: StoredTimer[] = [];
  if (from >= before) return { matches };
  let read = 0;
  let position: string | undefined;
  // Only messages outside the selection leave a page short, so the next one is larger.
  const pageSize = (): number => Math.min(singlesMax + 3 * read, SINGLES_MAX) + 1;
  for await (const item of queryAll(
    table,
    { k: timerPartition(shard), from, to: before },
    pageSize,
  )) {
    const { id, timer } = decodeEntry(item);
    const isFull = read++ >= SHARD_ITEMS_MAX || matches.length >= singlesMax;
    if (isFull && timesOf(id) !== position) return { matches, position };
    position = timesOf(id);
    if (timer && isSelected(timer)) matches.push(timer);
    // The rest of the shard is later than all of these.
    if (selection.targets && listed && matches.length === listed) break;
  }
  return { matches };
}

async function scanBulks(table: Table, query: PartQuery): Promise<SourcePart<BulkMatch>> {
  const { selection, positions, needsIndexes } = query;
  const { after = '', before = BEYOND_IDS, accepted } = selection;
  // The time in a bulk's key is at least that of its acceptance, but can be from another clock.
  const earliestMs = Math.max((accepted.fromMs ?? 0) - CLOCK_SKEW_MS, 0);
  const from = resumeAfter(positions?.[BULKS_SOURCE], createdText(delayedIdPrefix(0, earliestMs)));
  const pageSize = (): number => STATES_MAX + 1 - states.length;
  const states: Bulk[] = [];
  for await (const item of queryAll(table, { ...ALL_BULKS, from }, pageSize))
    states.push(decodeBulk(item));
  const position = states.splice(STATES_MAX).length > 0 ? states.at(-1)?.key : undefined;
  const hasTarget = targetTest(selection);
  const bulks = states.filter(
    ({ target, head, last }) => hasTarget(target.id) && last > after && head < before,
  );
  if (!needsIndexes) return { matches: bulks.map((bulk) => ({ kind: 'whole', bulk })), position };
  const part = await matchIndexes(table, bulks, query);
  return { matches: part.matches, position: part.position ?? position };
}

/** Has a position only if it leaves some of the bulks to the next part. */
async function matchIndexes(
  table: Table,
  bulks: readonly Bulk[],
  { selection, listed = 0 }: PartQuery,
): Promise<SourcePart<BulkMatch>> {
  const matches: BulkMatch[] = [];
  let indexed = 0;
  let returned = 0;
  let position: string | undefined;
  for (const batch of bulkBatches(bulks)) {
    if (indexed >= INDEXED_MAX) return { matches, position };
    for (const bulk of await withIndexes({ table }, batch)) {
      const positions = selectedIn(bulk, selection);
      returned += Math.min(countOf(positions), listed);
      if (returned > LISTED_MAX && position !== undefined) return { matches, position };
      if (positions.length > 0) matches.push({ kind: 'indexed', bulk, positions });
      indexed += Math.max(bulk.index.count, INDEX_WEIGHT_MIN);
      position = bulk.key;
    }
  }
  return { matches };
}

function selectedIn(
  { index, pending }: IndexedBulk,
  { after = '', before = BEYOND_IDS, accepted }: DelayedSelection,
): OffsetRuns {
  if (!includesTime(accepted, index.heldMs)) return NO_OFFSETS;
  return common(pending, without(index.before(before), index.through(after)));
}
