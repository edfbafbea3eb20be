/**
 * Moves the oldest entries out of the tail's journal (PROTOCOL R17): writes them to the ring item or to their own
 * items, then removes them if the base is unchanged. Any process can repeat either step.
 */
import { evictedThrough, isLargeCache } from '../../../core/log/deduplication.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexValue, numberValue, textValue } from '../shared/attribute.ts';
import { allEnded } from '../shared/slots.ts';
import type { Attribute, UpdateRequest } from '../shared/table.ts';
import { entryMarkerKey, tailKey } from '../shared/table-key.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';
import { putAbsentEntries, putEntries, removeObsoleteEntries } from './entry-items.ts';
import { type JournalEntry, journalEntries } from './journal.ts';
import { addToRing } from './ring-item.ts';

/** How many entries a commit spills at a time. Each takes about 20 bytes, so the journal and 16 refs usually fit in one write unit. */
export const ENTRIES_PER_SPILL = 16;
/** How many of the newest entries stay in the journal. Removing one fails the commits that read the tail before it was added. */
export const ENTRIES_KEPT = 8;
/** The most entries that one update removes. Their paths fit in an expression of 4,096 bytes. */
const ENTRIES_REMOVED_MAX = 160;
const ATTEMPTS_MAX = 8;
/** How often a spill waits for earlier ones before it does their work too, since their processes may have crashed. */
const WAITS_MAX = 12;
/** How long a spill waits for each entry ahead of it, which is about the time that its removal takes. */
const WAIT_MS_PER_ENTRY = 0.1;

/** Positions in the journal. */
export interface SpillRange {
  /** The position below which another process is probably writing the entries. */
  readonly from?: number;
  readonly end: number;
}

/**
 * The commit that crosses a multiple spills up to it. If all commits above the threshold did the work, concurrent
 * instances would pay for the same writes.
 */
export function spillDueAfter(added: { readonly from: number; readonly end: number }): SpillRange {
  const spillEnd = (end: number) =>
    Math.floor(Math.max(end - ENTRIES_KEPT, 0) / ENTRIES_PER_SPILL) * ENTRIES_PER_SPILL;
  const from = spillEnd(added.from);
  const end = spillEnd(added.end);
  return end > from ? { from, end } : { end: 0 };
}

/** Spills the journal up to `end`. Returns the updated stream, or undefined if it is gone. `end` must not be beyond the journal of `before`. */
export async function spillJournal(
  context: AwsContext,
  before: CachedStream,
  { from = 0, end }: SpillRange,
): Promise<CachedStream | undefined> {
  const { table, streams, clock } = context;
  const { name, tail } = before;
  const written = new Map<number, JournalEntry>();
  const own = entriesOf(before, { from, end });
  let stream: CachedStream | undefined = before;
  if (from > (tail.journal?.base ?? 0) && own.forItems.length > 0) {
    await writeItems(context, before, { entries: own.forItems, written });
    const isBatch = own.forItems.length > ENTRIES_PER_SPILL;
    stream = isBatch ? await afterEarlierSpills(context, before, from) : await streams.load(name);
  }
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const base = stream?.tail.journal?.base ?? end;
    if (stream?.tail.streamId !== tail.streamId || base >= end) break;
    const range = { from: base, end: Math.min(end, base + ENTRIES_REMOVED_MAX) };
    const { forItems, forRing, evicted } = entriesOf(stream, range);
    const isShared = from === 0 || base < from;
    await allEnded([
      writeItems(context, stream, { entries: forItems, written, isShared }),
      addToRing(table, tail.streamId, { entries: forRing, evicted }),
    ]);
    const cut = await table.update(removal(stream, range, { forItems, forRing }), 'versioned');
    stream = await streams.adopt(name, cut.item);
  }
  const added = [...written.values()];
  const cleanup = { added, evicted: own.evicted, nowMs: clock.nowMs() };
  await removeObsoleteEntries(table, tail.streamId, cleanup);
  return stream;
}

/** Gives the spills of earlier batches time to end, because repeating their writes is slower, and billed. */
async function afterEarlierSpills(
  { streams, clock }: AwsContext,
  { name, tail }: CachedStream,
  from: number,
): Promise<CachedStream | undefined> {
  for (let waits = 0; ; waits++) {
    const stream = await streams.load(name);
    if (stream?.tail.streamId !== tail.streamId) return stream;
    const ahead = from - (stream.tail.journal?.base ?? from);
    if (ahead <= ENTRIES_PER_SPILL || waits === WAITS_MAX) return stream;
    await clock.wait(Math.ceil(ahead * WAIT_MS_PER_ENTRY), new AbortController().signal);
  }
}

interface Destinations {
  readonly forItems: readonly JournalEntry[];
  readonly forRing: readonly JournalEntry[];
}

/** The entries to write, without the values that the cache has evicted. */
function entriesOf(
  { tail, settings }: CachedStream,
  { from, end }: Required<SpillRange>,
): Destinations & { readonly evicted: number } {
  const { deduplication } = effectiveSettings(settings);
  const evicted = evictedThrough(tail.valuesRecorded, deduplication?.cache_size ?? 0);
  const isLarge = deduplication !== null && isLargeCache(deduplication);
  const entries = journalEntries(tail).filter(({ position }) => position >= from && position < end);
  return {
    forItems: entries.filter(({ number }) => number === 0 || (isLarge && number > evicted)),
    forRing: isLarge ? [] : entries.filter(({ number }) => number > evicted),
    evicted,
  };
}

interface ItemWrite {
  readonly entries: readonly JournalEntry[];
  readonly written: Map<number, JournalEntry>;
  /** Set if other processes may have written some of the entries. */
  readonly isShared?: boolean;
}

/** Writes an item for each entry that is not in `written`, and adds it there. */
async function writeItems(
  { table }: AwsContext,
  { tail: { streamId, journal } }: CachedStream,
  { entries, written, isShared }: ItemWrite,
): Promise<void> {
  const missing = entries.filter(({ position }) => !written.has(position));
  if (missing.length === 0) return;
  if (journal?.itemsThrough === undefined) {
    // Tells the sweep of a deleted stream to look for the items.
    const { k, s } = entryMarkerKey(streamId);
    await table.put({ item: { k: textValue(k), s: textValue(s) } }, 'orphan');
  }
  if (isShared && missing.length > ENTRIES_PER_SPILL)
    await putAbsentEntries(table, streamId, missing);
  else await putEntries(table, streamId, missing);
  for (const entry of missing) written.set(entry.position, entry);
}

/** The update that removes spilled entries from the tail. It also records where they went, so that readers skip a place without cached values. */
function removal(
  { name, tail }: CachedStream,
  { from, end }: Required<SpillRange>,
  { forItems, forRing }: Destinations,
): UpdateRequest {
  const set = [`${TAIL.journalBase} = :end`];
  const values = {
    ':id': hexValue(tail.streamId),
    ':base': numberValue(from),
    ':end': numberValue(end),
  };
  if (forItems.length > 0) {
    set.push(`${TAIL.itemsThrough} = :vi`);
    Object.assign(values, { ':vi': newestNumber(forItems, tail.journal?.itemsThrough) });
  }
  if (forRing.length > 0) {
    set.push(`${TAIL.ringThrough} = :vr`);
    Object.assign(values, { ':vr': newestNumber(forRing) });
  }
  // Descending order also works on emulators that remove list elements one at a time.
  const paths = Array.from(
    { length: end - from },
    (_, at) => `${TAIL.journalHashes}[${at}], ${TAIL.journalDetails}[${at}]`,
  ).reverse();
  return {
    key: tailKey(name),
    update: `SET ${set.join(', ')} REMOVE ${paths.join(', ')}`,
    condition: `${TAIL.streamId} = :id AND ${TAIL.journalBase} = :base`,
    values,
  };
}

function newestNumber(entries: readonly JournalEntry[], through = 0): Attribute {
  return numberValue(Math.max(through, ...entries.map(({ number }) => number)));
}
