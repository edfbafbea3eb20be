/** Reads until when a super stream's group is in use in its partitions (SPEC T30; PROTOCOL T8). */
import type { GroupName } from '../../../core/groups/group.ts';
import { useInPartitionUntilMs } from '../../../core/groups/retention-hold.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { partitionId, partitionRef } from '../../../core/super-streams/super-stream.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { SuperStreamEntry } from '../../../ports/super-streams.ts';
import { textOf } from '../shared/attribute.ts';
import { allEnded } from '../shared/slots.ts';
import type { Table } from '../shared/table.ts';
import { groupKey, groupListPartition, hotKey } from '../shared/table-key.ts';
import { getAll, KEYS_PER_READ_MAX } from '../shared/table-reads.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { SuperStreamCache } from '../super-streams/super-stream-cache.ts';
import { decodeGroupItem } from './group-item.ts';
import { decodeHot } from './hot-item.ts';

export interface UseQuery {
  readonly superStream: SuperStreamEntry;
  readonly group: GroupName;
  /** How many partitions to read, from the first on. Defaults to all. */
  readonly partitions?: number;
}

/** A stream that only has the name of a partition has none. */
export async function superStreamOf(
  { superStreams }: { readonly superStreams: SuperStreamCache },
  { name, tail }: CachedStream,
): Promise<SuperStreamEntry | undefined> {
  const place = partitionRef(name);
  if (place === undefined) return undefined;
  const isOwner = ({ superStreamId }: SuperStreamEntry): boolean =>
    partitionId(superStreamId, place.partition) === tail.streamId;
  const cached = await superStreams.recall(place.superStream);
  if (cached === undefined || isOwner(cached)) return cached;
  // The cached entry may be that of an earlier super stream of this name.
  const current = await superStreams.live(place.superStream);
  return current && isOwner(current) ? current : undefined;
}

/** Costs two reads for each partition. Returns 0 if none has the group. */
export async function readUse(
  table: Table,
  { superStream, group, partitions = superStream.layout.partitions }: UseQuery,
): Promise<number> {
  const ids = Array.from({ length: partitions }, (_, number) =>
    partitionId(superStream.superStreamId, number),
  );
  const pages: Promise<number>[] = [];
  for (let at = 0; at < ids.length; at += KEYS_PER_READ_MAX)
    pages.push(readPage(table, ids.slice(at, at + KEYS_PER_READ_MAX), group));
  return Math.max(...(await allEnded(pages)));
}

async function readPage(table: Table, ids: readonly StreamId[], group: GroupName): Promise<number> {
  const keys = ids.map((id) => groupKey(id, group));
  const items = new Map((await getAll(table, keys)).map((item) => [textOf(item, 'k'), item]));
  const entries = ids.flatMap((id) => {
    const item = items.get(groupListPartition(id));
    return item ? decodeGroupItem(item, id) : [];
  });
  const pushed = new Set(entries.filter(({ push }) => push).map(({ groupId }) => groupId));
  const hotKeys = entries.map(({ groupId }) => hotKey(groupId));
  const uses = (await getAll(table, hotKeys))
    .map(decodeHot)
    .map(({ groupId, state }) => useInPartitionUntilMs(state, { isPushed: pushed.has(groupId) }));
  return Math.max(0, ...uses);
}

/** For reports, which ask for one partition after another. Long enough for a survey of all. */
const REPORTED_USE_MS = 10_000;

/** Returns the reads that reports share now. The wall clock also ages them in a frozen function. */
export function reportedUse(table: Table, clock: Pick<Clock, 'nowMs'>): () => SharedUse {
  let round: { readonly use: SharedUse; readonly sinceMs: number } | undefined;
  return () => {
    const nowMs = clock.nowMs();
    if (round === undefined || Math.abs(nowMs - round.sinceMs) >= REPORTED_USE_MS)
      round = { use: new SharedUse(table), sinceMs: nowMs };
    return round.use;
  };
}

/** Lets the partitions of a super stream share one read. A response may be outdated, so it alone must remove nothing. */
export class SharedUse {
  readonly #table: Table;
  readonly #reads = new Map<string, Promise<number>>();

  constructor(table: Table) {
    this.#table = table;
  }

  read(query: UseQuery): Promise<number> {
    const { superStream, group, partitions = superStream.layout.partitions } = query;
    const key = `${superStream.superStreamId} ${partitions} ${group}`;
    const read =
      this.#reads.get(key) ??
      readUse(this.#table, query).catch((error: unknown) => {
        this.#reads.delete(key);
        throw error;
      });
    this.#reads.set(key, read);
    return read;
  }
}
