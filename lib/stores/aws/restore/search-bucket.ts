/**
 * Looks for a table's objects in a bucket, to tell a complete copy from an outdated or unrelated bucket (SPEC FD23).
 * It only lists, so an archived object counts as present. Each listing covers one batch of names, which bounds the
 * memory, lets the listings of a stream run side by side, and passes over the delete markers of packed history.
 */
import type { Stores } from '../express/bundle.ts';
import { type Objects, objectNames } from '../shared/objects.ts';
import { allEnded } from '../shared/slots.ts';
import { allTails, delayedBodies, type NeededObject, streamObjects } from './needed-objects.ts';

const STREAMS_AT_ONCE = 32;
const LISTINGS_PER_STREAM = 8;
/** A page has 1,000 names, and some of them are not needed. */
const BATCH_OBJECTS = 900;

export interface Search {
  /** The search ends at the first such object. */
  readonly until: 'found' | 'missing';
  /** Called before each step, and throws to end the search. */
  readonly requireTime?: (() => void) | undefined;
}

/** The name of one needed object that the bucket has, and of one that it lacks. */
export interface SearchResult {
  found?: string;
  missing?: string;
}

export async function searchBucket(
  stores: Stores,
  { until, requireTime }: Search,
): Promise<SearchResult> {
  const { table, objects } = stores;
  const result: SearchResult = {};

  async function visitAll<Step>(
    steps: AsyncGenerator<Step>,
    atOnce: number,
    visit: (step: Step) => Promise<void>,
  ): Promise<void> {
    // The workers share the generator, so the first to leave the loop ends it for all.
    async function work(): Promise<void> {
      for await (const step of steps) {
        if (result[until] !== undefined) return;
        requireTime?.();
        await visit(step);
      }
    }
    if (result[until] === undefined) await allEnded(Array.from({ length: atOnce }, work));
  }

  async function lookUp(batch: readonly NeededObject[]): Promise<void> {
    const absent = await unlisted(objects, batch);
    for (const { name, isDispensable } of batch) {
      if (!absent.has(name)) result.found ??= name;
      else if (result.missing === undefined && !(await isDispensable?.())) result.missing ??= name;
    }
  }

  await visitAll(allTails(table), STREAMS_AT_ONCE, (tail) =>
    visitAll(batchesOf(streamObjects(stores, tail)), LISTINGS_PER_STREAM, lookUp),
  );
  // The table has these in the order of their due times, so unsorted batches would each list all of them.
  const bodies = new Set<string>();
  await visitAll(delayedBodies(table), 1, async (names) => {
    for (const name of names) bodies.add(name);
  });
  const sorted = [...bodies].sort().map((name) => ({ name }));
  await visitAll(batchesOf(sorted), STREAMS_AT_ONCE, lookUp);
  return result;
}

/** The objects of a batch share a folder. */
async function* batchesOf(
  needed: AsyncIterable<NeededObject> | Iterable<NeededObject>,
): AsyncGenerator<readonly NeededObject[]> {
  const batch: NeededObject[] = [];
  for await (const object of needed) {
    const isOtherFolder = batch[0] && folderOf(batch[0].name) !== folderOf(object.name);
    if (isOtherFolder || batch.length === BATCH_OBJECTS) yield batch.splice(0);
    batch.push(object);
  }
  if (batch.length > 0) yield batch;
}

async function unlisted(
  objects: Objects,
  batch: readonly NeededObject[],
): Promise<ReadonlySet<string>> {
  const names = batch.map(({ name }) => name).sort();
  const first = names[0] ?? '';
  const last = names.at(-1) ?? '';
  const absent = new Set(names);
  // A name sorts just after its own beginning.
  for await (const name of objectNames(objects, folderOf(first), first.slice(0, -1))) {
    absent.delete(name);
    if (name >= last) break;
  }
  return absent;
}

function folderOf(name: string): string {
  return name.slice(0, name.lastIndexOf('/') + 1);
}
