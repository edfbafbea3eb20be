/**
 * Records deduplication values and idempotency keys in the tail's journal, in the commit's own update (PROTOCOL R17).
 * The commit conflicts only with one that recorded the same value or key after the tail was read.
 */
import { evictedThrough, type ValueCache } from '../../../core/log/deduplication.ts';
import { type KeyRecords, keysOf } from '../../../core/log/idempotency.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import type { Append } from '../../../ports/log-store.ts';
import { messageValues } from '../../format/chunk-content.ts';
import type { AwsContext } from '../aws-context.ts';
import type { StreamCommitPlan } from '../publish/commit-plan.ts';
import { isStarved } from '../publish/overload.ts';
import { refsPerIndexItem } from '../publish/spill-refs.ts';
import { bytesValue, listValue, numberValue } from '../shared/attribute.ts';
import type { TransactionStep } from '../shared/table.ts';
import { type Clauses, joinClauses } from '../shared/update-clauses.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL, type Tail } from '../streams/tail-item.ts';
import { encodeDetails, hashText, journalEnd, journalEntries } from './journal.ts';
import {
  hashOfKey,
  hashOfValue,
  hasSameSpilled,
  loadSpilled,
  recordedEntries,
  type SpilledEntries,
  type Wanted,
} from './recorded-entries.ts';
import { spillDueAfter, spillJournal } from './spill-journal.ts';
import type { Room, ValueStore } from './value-store.ts';

/** Appends beyond this many values and keys wait for the next commit. Each takes two of a condition's 300 operators. */
const CHECKED_MAX = 128;
/** A publisher's clause takes four operators. */
const CHECKS_PER_PUBLISHER = 2;
/** A commit waits while the journal has this many entries, which bounds the tail's size and so each commit's price. */
const JOURNAL_MAX = 192;
/** A tail that takes batches is written less often, so it can afford to be larger. */
const BATCHED_JOURNAL_MAX = 640;
/** A tail takes batches if its refs average this many messages. */
const BATCH_MESSAGES_MIN = 4;
/** Reached after two spills have failed. A small table would take minutes to spill a full journal. */
const STARVED_JOURNAL_MAX = 48;
/** Then the commit is sent anyway, so that publishes without values cannot starve it. */
const PAUSES_MAX = 3;

/** `earlier` is the store of the previous attempt, whose reads may still hold. */
export async function loadJournalStore(
  context: AwsContext,
  stream: CachedStream,
  { appends, earlier }: { appends: readonly Append[]; earlier: ValueStore | undefined },
): Promise<ValueStore> {
  const { deduplication } = effectiveSettings(stream.settings);
  const { wanted, count } = wantedBy(appends, deduplication?.header);
  const known = earlier instanceof JournalStore ? earlier.spilledFor(stream) : undefined;
  const spilled = known ?? (await loadSpilled(context.table, stream, wanted));
  return new JournalStore(stream, appends.slice(0, count), {
    spilled,
    hasSameBase: known !== undefined,
    journalMax: journalMaxOf(stream.tail),
  });
}

/** The limit is the tail's and not the commit's, or batches would keep the journal full for single publishes. */
function journalMaxOf({ next, base, refs }: Tail): number {
  const takesBatches = next - base >= BATCH_MESSAGES_MIN * refs.length;
  return takesBatches ? BATCHED_JOURNAL_MAX : JOURNAL_MAX;
}

function wantedBy(
  appends: readonly Append[],
  header: string | undefined,
): { readonly wanted: Wanted; readonly count: number } {
  const values = new Set<string>();
  const keys = new Set<string>();
  let count = 0;
  for (const { batch, idempotency, recordedBefore } of appends) {
    const carried = header === undefined ? undefined : messageValues(batch, header, recordedBefore);
    const ownValues = carried?.kind === 'ok' ? carried.messages : [];
    const ownKeys = keysOf(idempotency);
    const total = values.size + keys.size + ownValues.length + ownKeys.length;
    if (count > 0 && total > CHECKED_MAX) break;
    for (const { value } of ownValues) values.add(value);
    for (const key of ownKeys) keys.add(key);
    count++;
  }
  return { wanted: { values, keys }, count };
}

interface JournalView {
  readonly spilled: SpilledEntries;
  readonly hasSameBase: boolean;
  readonly journalMax: number;
}

class JournalStore implements ValueStore {
  readonly appends: readonly Append[];
  readonly cache: ValueCache;
  readonly keys: KeyRecords;
  readonly #stream: CachedStream;
  readonly #spilled: SpilledEntries;
  /** Nothing was spilled since the previous attempt. */
  readonly #hasSameBase: boolean;
  readonly #journalMax: number;
  readonly #cacheSize: number;

  constructor(
    stream: CachedStream,
    appends: readonly Append[],
    { spilled, hasSameBase, journalMax }: JournalView,
  ) {
    const entries = recordedEntries(stream.tail, spilled);
    this.appends = appends;
    this.cache = entries;
    this.keys = entries;
    this.#stream = stream;
    this.#spilled = spilled;
    this.#hasSameBase = hasSameBase;
    this.#journalMax = journalMax;
    this.#cacheSize = effectiveSettings(stream.settings).deduplication?.cache_size ?? 0;
  }

  spilledFor({ tail }: CachedStream): SpilledEntries | undefined {
    return hasSameSpilled(this.#stream.tail, tail) ? this.#spilled : undefined;
  }

  fits(plan: StreamCommitPlan): boolean {
    return this.#checked(plan).length + CHECKS_PER_PUBLISHER * plan.publishers.size <= CHECKED_MAX;
  }

  /** No condition protects a duplicate, and the condition on the base holds only briefly in a busy stream. */
  needsRecentTail({ hasValues }: StreamCommitPlan): boolean {
    return hasValues;
  }

  async makeRoom(context: AwsContext, plan: StreamCommitPlan, overloads: number): Promise<Room> {
    if (!recordsAnything(plan)) return 'ready';
    const { tail } = this.#stream;
    // Entries have no time, but are spilled about as often as refs.
    const lengthMax = isStarved(context, tail.timeBelowMs) ? STARVED_JOURNAL_MAX : this.#journalMax;
    const isFull = (tail.journal?.hashes.length ?? 0) >= lengthMax;
    // An expired or evicted entry would fail the condition on its hash.
    const checked = new Set(this.#checked(plan).map(hashText));
    const stale = journalEntries(tail).findLast(({ hash }) => checked.has(hashText(hash)));
    // The process that should spill may have crashed.
    const isStalled = isFull && overloads > 0 && this.#hasSameBase;
    if (stale !== undefined || isStalled) {
      const end = stale === undefined ? journalEnd(tail.journal) : stale.position + 1;
      await spillJournal(context, this.#stream, { end });
      return 'changed';
    }
    // When spills fall behind, the tail grows and each commit costs more. A pause lets them through.
    const isBehind = tail.refs.length >= 2 * refsPerIndexItem(tail) && overloads < PAUSES_MAX;
    return isFull || isBehind ? 'busy' : 'ready';
  }

  /** After a cache's worth of the commit's own values, any value of another commit is evicted and cannot conflict. */
  #checked({ recorded, recordedKeys }: StreamCommitPlan): readonly Uint8Array[] {
    return [
      ...recorded.slice(0, this.#cacheSize).map(({ value }) => hashOfValue(value)),
      ...recordedKeys.map(({ key }) => hashOfKey(key)),
    ];
  }

  /** A request can evict its own first values, which then get no entry. */
  #added({ recorded, recordedKeys }: StreamCommitPlan): readonly NewEntry[] {
    const skipped = Math.max(recorded.length - this.#cacheSize, 0);
    return [
      ...recorded.slice(skipped).map(({ value, expiresMs }, at) => ({
        hash: hashOfValue(value),
        details: encodeDetails(expiresMs, at === 0 && skipped > 0 ? skipped : undefined),
      })),
      ...recordedKeys.map(({ key, expiresMs, digest }) => ({
        hash: hashOfKey(key),
        details: encodeDetails(expiresMs, digest),
      })),
    ];
  }

  tailClauses(plan: StreamCommitPlan): Clauses {
    if (!recordsAnything(plan)) return this.#ringRemoval(plan);
    return joinClauses([this.#append(plan), this.#count(plan), this.#ringRemoval(plan)]);
  }

  /** Older entries were looked up, and newer ones are still in the journal if the base has not passed them. */
  #append(plan: StreamCommitPlan): Clauses {
    const { journal } = this.#stream.tail;
    const added = this.#added(plan);
    const lists = {
      ':hashes': listValue(...added.map(({ hash }) => bytesValue(hash))),
      ':details': listValue(...added.map(({ details }) => bytesValue(details))),
    };
    if (journal === undefined) {
      return {
        set: [
          `${TAIL.journalHashes} = :hashes`,
          `${TAIL.journalDetails} = :details`,
          `${TAIL.journalBase} = :seen`,
        ],
        conditions: [`attribute_not_exists(${TAIL.journalHashes})`],
        values: { ...lists, ':seen': numberValue(0) },
      };
    }
    const checked = this.#checked(plan).map((hash, at) => [`:h${at}`, bytesValue(hash)] as const);
    const isPresent = checked
      .map(([name]) => `contains(${TAIL.journalHashes},${name})`)
      .join(' OR ');
    return {
      set: [
        `${TAIL.journalHashes} = list_append(${TAIL.journalHashes}, :hashes)`,
        `${TAIL.journalDetails} = list_append(${TAIL.journalDetails}, :details)`,
      ],
      conditions: [
        `NOT (${isPresent})`,
        `${TAIL.journalBase} <= :seen`,
        `size(${TAIL.journalHashes}) < :journalMax`,
      ],
      values: {
        ...lists,
        ...Object.fromEntries(checked),
        ':seen': numberValue(journalEnd(journal)),
        ':journalMax': numberValue(this.#journalMax),
      },
    };
  }

  /** The journal's first value records how many values the structures of older layouts have. */
  #count({ recorded }: StreamCommitPlan): Clauses {
    if (recorded.length === 0) return {};
    const { journal, valuesRecorded } = this.#stream.tail;
    const set = [`${TAIL.valuesRecorded} = ${TAIL.valuesRecorded} + :values`];
    const values = { ':values': numberValue(recorded.length) };
    if (journal?.legacyThrough !== undefined) return { set, values };
    return {
      set: [...set, `${TAIL.legacyThrough} = :recorded`],
      conditions: [`${TAIL.valuesRecorded} = :recorded`],
      values: { ...values, ':recorded': numberValue(valuesRecorded) },
    };
  }

  /** An older layout's ring enlarges every commit, so it is removed once it is fully evicted. */
  #ringRemoval({ recorded }: StreamCommitPlan): Clauses {
    const { ring, valuesRecorded } = this.#stream.tail;
    const evicted = evictedThrough(valuesRecorded + recorded.length, this.#cacheSize);
    const isObsolete = ring.bytes.length > 0 && recorded.length > 0 && evicted >= ring.number;
    return isObsolete ? { remove: [TAIL.ring] } : {};
  }

  steps(): readonly TransactionStep[] {
    return [];
  }

  async afterCommit(
    context: AwsContext,
    plan: StreamCommitPlan,
    returned: CachedStream | undefined,
  ): Promise<void> {
    const added = this.#added(plan);
    const last = added.at(-1);
    if (last === undefined) return;
    const { name, tail } = this.#stream;
    try {
      const stream = returned ?? (await context.streams.load(name));
      if (stream?.tail.streamId !== tail.streamId) return;
      const own = hashText(last.hash);
      const entry = journalEntries(stream.tail).findLast(({ hash }) => hashText(hash) === own);
      if (entry === undefined) return;
      const end = entry.position + 1;
      await spillJournal(context, stream, spillDueAfter({ from: end - added.length, end }));
    } catch (error) {
      // A later spill includes these entries.
      context.telemetry.error('tail_upkeep_failed', { stream_id: tail.streamId, error });
    }
  }
}

interface NewEntry {
  readonly hash: Uint8Array;
  readonly details: Uint8Array;
}

function recordsAnything({ recorded, recordedKeys }: StreamCommitPlan): boolean {
  return recorded.length + recordedKeys.length > 0;
}
