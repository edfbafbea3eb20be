/**
 * Brings back the deleted objects that a restored table refers to (SPEC FD11). A versioned bucket also holds every
 * chunk that was packed in the last `undelete_days`, so the work follows the table and never lists the whole bucket.
 */
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { plural } from '../../../core/plural.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import {
  chunkPrefix,
  delayedObjectName,
  segmentObjectName,
  skippedPrefix,
  streamPrefix,
} from '../../format/object-key.ts';
import { formatUlid } from '../../format/ulid.ts';
import { timersInObjects } from '../maintenance/audit-delayed.ts';
import { referencedChunks, referencedPieces } from '../segments/referenced-objects.ts';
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

  /** Reads on only when a listing has started, so that few stems wait in memory. */
  async function undeleteAll(id: StreamId, stems: Stems): Promise<void> {
    const tasks: Promise<void>[] = [];
    try {
      for await (const batch of sortedBatches(stems)) {
        const started = Promise.withResolvers<void>();
        const task = listings.run(() => {
          started.resolve();
          return undeleteSome(id, batch);
        });
        tasks.push(task);
        await Promise.race([started.promise, task]);
      }
    } finally {
      await allEnded(tasks);
    }
  }

  async function undeleteOwner(id: StreamId, tail: ItemKey | undefined): Promise<void> {
    // A damaged record could refer to anything.
    const everything = [streamPrefix(id)];
    try {
      await undeleteAll(id, bodies ? ownerStems(table, tail, bodies.get(id)) : everything);
    } catch (error) {
      ignoreCorrupt(error);
      await undeleteAll(id, everything);
    }
    finished++;
  }

  await allEnded(owners.map(([id, { tail }]) => streams.run(() => undeleteOwner(id, tail))));
  return removed;
}

type Stems = AsyncIterable<string> | Iterable<string>;

/** Ids grow with offsets, except for slow commits, so the batches hardly overlap. */
async function* sortedBatches(stems: Stems): AsyncGenerator<readonly string[]> {
  const batch: string[] = [];
  for await (const stem of stems) {
    batch.push(stem);
    if (batch.length === STEMS_PER_LISTING) yield batch.splice(0).sort();
  }
  if (batch.length > 0) yield batch.sort();
}

/** Drafts and key indexes are left out, because the repair deletes their lists. */
async function* ownerStems(
  table: Table,
  key: ItemKey | undefined,
  bodies: Iterable<string> = [],
): AsyncGenerator<string> {
  yield* [...bodies].sort();
  const item = key && (await table.get(key));
  if (item === undefined) return;
  const tail = decodeTail(item);
  const { streamId: id } = tail;
  const prefix = chunkPrefix(id);
  // The name of a bundle starts like that of its last chunk.
  for await (const { ulid } of referencedChunks(table, tail)) yield prefix + formatUlid(ulid);
  for await (const { base, end, ulid } of referencedPieces(table, id))
    yield segmentObjectName({ streamId: id, first: base, end, ulid });
  yield skippedPrefix(id);
}

/** The names of the objects, by the id of their target. */
async function delayedBodies(table: Table): Promise<ReadonlyMap<StreamId, ReadonlySet<string>>> {
  const bodies = new Map<StreamId, Set<string>>();
  for await (const { message, body } of timersInObjects(table)) {
    if (body.kind === 'inline') continue;
    const id = streamId(message.target.id);
    bodies.getOrInsert(id, new Set()).add(delayedObjectName(id, body.ulid));
  }
  return bodies;
}
