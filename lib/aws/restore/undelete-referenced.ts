/**
 * Brings back the deleted objects that a restored table refers to (SPEC FD11). A versioned bucket also holds every
 * chunk that was packed in the last `undelete_days`, so the work follows the table and never lists the whole bucket.
 */
import { type StreamId, streamId } from '../../core/log/ids.ts';
import { plural } from '../../core/plural.ts';
import {
  chunkPrefix,
  delayedObjectName,
  segmentObjectName,
  skippedPrefix,
  streamPrefix,
} from '../../format/object-key.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import { timersInObjects } from '../maintenance/audit-delayed.ts';
import { referencedChunks } from '../segments/collect-objects.ts';
import { sealedFrom } from '../segments/stream-segments.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { ItemKey, Table } from '../shared/table.ts';
import { decodeTail } from '../streams/tail-item.ts';
import type { TableSurvey } from './survey-table.ts';

/**
 * Removes the delete markers of the names that start with one of the `stems`, and returns their number. The stems are
 * sorted, and all start with `prefix`.
 */
export type Undelete = (prefix: string, stems: readonly string[]) => Promise<number>;

export interface UndeleteDependencies {
  readonly table: Table;
  readonly undelete: Undelete;
  progress(text: string): void;
}

const STREAMS_AT_ONCE = 32;
const LISTINGS_AT_ONCE = 32;
/** A stream with more objects has several listings, which run side by side. */
const STEMS_PER_LISTING = 2_000;

/** Returns the number of delete markers that it removed. */
export async function undeleteReferenced(
  { table, undelete, progress }: UndeleteDependencies,
  { resources }: TableSurvey,
): Promise<number> {
  const bodies = await delayedBodies(table).catch(ignoreCorrupt);
  const owners = [...resources].filter(([, parts]) => parts.tail ?? parts.exchange);
  const streams = new Slots(STREAMS_AT_ONCE);
  const listings = new Slots(LISTINGS_AT_ONCE);
  let finished = 0;
  let removed = 0;

  async function undeleteSome(id: StreamId, stems: readonly string[]): Promise<void> {
    const count = await undelete(streamPrefix(id), stems);
    removed += count;
    progress(
      `undeleted ${plural(removed, 'object')}, and finished ${finished} of ${owners.length} streams and exchanges`,
    );
  }

  async function undeleteOwner(id: StreamId, tail: ItemKey | undefined): Promise<void> {
    const own = tail ? await streamStems(table, tail).catch(ignoreCorrupt) : [];
    // A damaged record could refer to anything.
    const stems = own && bodies ? [...own, ...(bodies.get(id) ?? [])].sort() : [streamPrefix(id)];
    const tasks: Promise<void>[] = [];
    for (let start = 0; start < stems.length; start += STEMS_PER_LISTING)
      tasks.push(
        listings.run(() => undeleteSome(id, stems.slice(start, start + STEMS_PER_LISTING))),
      );
    await allEnded(tasks);
    finished++;
  }

  await allEnded(owners.map(([id, { tail }]) => streams.run(() => undeleteOwner(id, tail))));
  return removed;
}

/** Drafts and key indexes are left out, because the repair deletes their lists. */
async function streamStems(table: Table, key: ItemKey): Promise<readonly string[]> {
  const item = await table.get(key);
  if (item === undefined) return [];
  const tail = decodeTail(item);
  const { streamId: id } = tail;
  const prefix = chunkPrefix(id);
  // The name of a bundle starts like that of its last chunk.
  const stems = Array.from((await referencedChunks(table, tail)).keys(), (ulid) => prefix + ulid);
  for await (const { pieces } of sealedFrom(table, id, 0))
    for (const { base, end, ulid } of pieces)
      stems.push(segmentObjectName({ streamId: id, first: base, end, ulid }));
  return [...stems, skippedPrefix(id)];
}

/** The names of the objects, by the id of their target. */
async function delayedBodies(table: Table): Promise<ReadonlyMap<StreamId, ReadonlySet<string>>> {
  const bodies = new Map<StreamId, Set<string>>();
  for await (const { message, body } of timersInObjects(table)) {
    if (body.kind === 'inline') continue;
    const id = streamId(message.target.id);
    bodies.set(id, (bodies.get(id) ?? new Set<string>()).add(delayedObjectName(id, body.ulid)));
  }
  return bodies;
}
