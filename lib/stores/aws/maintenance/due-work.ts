/**
 * The maintenance schedule, sorted by due time so that no scan of streams is needed. A task is
 * written before the change that requires it: a crash may leave a spare task but never loses one.
 * The key is `D<shard>` / `<due ms, 12 hex digits><kind><stream id>`. Attributes: v a version
 * unique to each put, m a name, b when its backlog began.
 */
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { StoreError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import {
  bytesOf,
  bytesValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Item, ItemKey, Table, TransactionStep } from '../shared/table.ts';
import { queryPages } from '../shared/table-reads.ts';
import { GRACE_MS } from '../streams/horizon.ts';

/** Each shard costs one query per minute when idle. Eight are enough not to limit writes. */
const SHARDS = 8;
/** Well above the time that a request needs for its inline maintenance. */
export const SOON_MS = 5_000;
export const TIME_DIGITS = 12;
const LATEST = 'f'.repeat(TIME_DIGITS);

const KINDS = {
  /** Remove cancelled ids from the tail. */
  c: 'cancelled',
  /** Evict stored offsets beyond the limit. */
  o: 'consumers',
  /** Delete dropped, packed and orphaned data. */
  d: 'removal',
  /** Apply `delete_after`. */
  e: 'expiry',
  /** Index the keys of packed pieces. */
  k: 'keys',
  /** Copy chunks of the active segment into drafts. */
  r: 'drafts',
  /** Seal, drop and pack segments. */
  s: 'segments',
  /** Remove a half-created or half-deleted super stream. The id is the super stream's. */
  u: 'super_stream',
  /** Move express chunks from the table to S3. */
  x: 'express',
} as const;

type KindLetter = keyof typeof KINDS;
export type DueKind = (typeof KINDS)[KindLetter];

export interface DueWork {
  readonly kind: DueKind;
  readonly streamId: StreamId;
  readonly dueMs: number;
  /** Set for super streams, which are keyed by name. */
  readonly name?: string;
  /** A task that continues a backlog goes behind the others, but counts as late from this time (SPEC AS6). */
  readonly sinceMs?: number | undefined;
}

export interface DueItem extends DueWork {
  readonly key: ItemKey;
  readonly version: Uint8Array;
}

/** The first full hour after the grace period, so that a stream's tasks coalesce. */
export function laterMs(nowMs: number): number {
  return Math.ceil((nowMs + GRACE_MS) / GRACE_MS) * GRACE_MS;
}

export type DueContext = Pick<AwsContext, 'table' | 'clock' | 'random'>;

export async function putDue(context: DueContext, work: DueWork): Promise<void> {
  await putTask(context.table, () => dueItem(context, work));
}

const PUTS_MAX = 3;

/**
 * Each call of `newItem` has a new id, and is sent once. A late copy could restore an id that a worker has read, and the
 * worker would then delete a newer task (PROTOCOL R14).
 */
export async function putTask(table: Table, newItem: () => Item): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await table.put({ item: newItem(), lateEffect: 'hint' }, 'once');
      return;
    } catch (error) {
      const isUnanswered = error instanceof StoreError && error.sideEffects === 'possible';
      if (!isUnanswered || attempt === PUTS_MAX) throw error;
    }
  }
}

export function dueStep(context: DueContext, work: DueWork): TransactionStep {
  return { kind: 'put', item: dueItem(context, work) };
}

function dueItem(context: DueContext, work: DueWork): Item {
  const { k, s } = dueKey(work);
  const { name, sinceMs } = work;
  return {
    k: textValue(k),
    s: textValue(s),
    v: bytesValue(mintUlid(context)),
    ...(name !== undefined && { m: textValue(name) }),
    ...(sinceMs !== undefined && { b: numberValue(sinceMs) }),
  };
}

export async function scheduleRemoval(context: DueContext, id: StreamId): Promise<void> {
  await putDue(context, removalAfter(id, context.clock.nowMs()));
}

/** Whether a removal is waiting that was scheduled in about the last three hours. */
export async function hasRemovalDue({ table, clock }: DueContext, id: StreamId): Promise<boolean> {
  const keys = [0, 1, 2, 3].map((hours) =>
    dueKey(removalAfter(id, clock.nowMs() - hours * GRACE_MS)),
  );
  const items = await Promise.all(keys.map((key) => table.get(key)));
  return items.some((item) => item !== undefined);
}

function removalAfter(id: StreamId, nowMs: number): DueWork {
  // Each stream has its own point in the hour, or all removals would be due together.
  const phaseMs = Number.parseInt(id.slice(-9, -1), 16) % GRACE_MS;
  return { kind: 'removal', streamId: id, dueMs: laterMs(nowMs - phaseMs) + phaseMs };
}

/** Slightly delayed, to avoid contending with the writer, which seals and drops inline. */
export async function scheduleSegments(context: DueContext, id: StreamId): Promise<void> {
  const dueMs = context.clock.nowMs() + SOON_MS;
  await putDue(context, { kind: 'segments', streamId: id, dueMs });
}

/** Each holds about 14,000 tasks. */
const PAGES_MAX = 8;
/** More than one run can do. */
const TASKS_PER_KIND_MAX = 2_000;

export interface DueSearch {
  /** Skips the tasks that were due earlier. */
  readonly fromMs?: number;
  /** Reads only the shards of these streams. */
  readonly streamIds?: readonly StreamId[];
  /** Asked before each further page of a shard. */
  readonly hasTime?: () => boolean;
}

/** The oldest tasks of each kind in each shard. Reads past a backlog of one kind, so that it hides no other. */
export async function findDue(
  table: Table,
  nowMs: number,
  { fromMs, streamIds, hasTime = () => true }: DueSearch = {},
): Promise<readonly DueItem[]> {
  const range = {
    to: `${timeText(nowMs)}~`,
    ...(fromMs !== undefined && { from: timeText(fromMs) }),
  };
  const readShard = async (shard: number) => {
    const found: DueItem[] = [];
    const counts = new Map<DueKind, number>();
    let pages = 0;
    for await (const items of queryPages(table, { k: `D${shard}`, ...range })) {
      for (const due of items.flatMap((item) => decodeDue(item) ?? [])) {
        const count = counts.get(due.kind) ?? 0;
        counts.set(due.kind, count + 1);
        if (count < TASKS_PER_KIND_MAX) found.push(due);
      }
      if (++pages === PAGES_MAX || !hasTime()) break;
    }
    return found;
  };
  const shards = streamIds?.map(shardOf) ?? Array.from({ length: SHARDS }, (_, shard) => shard);
  return (await Promise.all(Array.from(new Set(shards), readShard))).flat();
}

/** Fit in one read unit. */
const SAMPLED_TASKS = 32;

/** Whether the stream's shard has any flush due by then. A backlog that could hide one counts too. */
export async function hasFlushDue(table: Table, id: StreamId, dueMs: number): Promise<boolean> {
  const { k, s: to } = dueKey({ kind: 'express', streamId: id, dueMs });
  const { items } = await table.query({ k, to, limit: SAMPLED_TASKS });
  return items.length === SAMPLED_TASKS || items.some((one) => decodeDue(one)?.kind === 'express');
}

/** Keeps a task that was rewritten since it was read. */
export async function deleteDue(table: Table, { key, version }: DueItem): Promise<void> {
  await table.delete(
    { key, condition: '#v = :version', values: { ':version': bytesValue(version) } },
    'versioned',
  );
}

/** For a task that a later one has replaced. */
export async function cancelDue(table: Table, work: DueWork): Promise<void> {
  await table.delete({ key: dueKey(work) }, 'hint');
}

function dueKey({ kind, streamId: id, dueMs }: DueWork): ItemKey {
  const letter = Object.entries(KINDS).find(([, name]) => name === kind)?.[0] ?? '';
  return { k: `D${shardOf(id)}`, s: `${timeText(dueMs)}${letter}${id}` };
}

function shardOf(id: StreamId): number {
  return Number.parseInt(id.slice(-1), 16) % SHARDS;
}

/** Skips task kinds written by a newer version. */
export function decodeDue(item: Item): DueItem | undefined {
  const key = { k: textOf(item, 'k'), s: textOf(item, 's') };
  const letter = key.s.charAt(TIME_DIGITS);
  if (!Object.hasOwn(KINDS, letter)) return undefined;
  return {
    key,
    version: bytesOf(item, 'v'),
    kind: KINDS[letter as KindLetter],
    streamId: streamId(key.s.slice(TIME_DIGITS + 1)),
    dueMs: Number.parseInt(key.s.slice(0, TIME_DIGITS), 16),
    ...(item['m'] !== undefined && { name: textOf(item, 'm') }),
    ...(item['b'] !== undefined && { sinceMs: numberOf(item, 'b') }),
  };
}

export function timeText(ms: number): string {
  const text = Math.max(ms, 0).toString(16).padStart(TIME_DIGITS, '0');
  return text.length > TIME_DIGITS ? LATEST : text;
}
