/** Records a commit's deduplication values, and deletes the items of those that it evicts (PROTOCOL R17). */
import {
  type Deduplication,
  evictedThrough,
  type RecordedValue,
} from '../../core/log/deduplication.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { bytesValue, numberValue } from '../shared/attribute.ts';
import type { Attribute, TransactionStep } from '../shared/table.ts';
import { valueKey } from '../shared/table-key.ts';
import { scanFrom } from '../shared/table-reads.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { CommitPlan } from './commit-plan.ts';
import { isLarge, type ValueItems } from './load-values.ts';
import { decodeValue, putValue } from './value-item.ts';
import { extendRing, valueHash } from './value-ring.ts';

export interface ValueUpdate {
  readonly set: readonly string[];
  readonly remove: readonly string[];
  readonly conditions: readonly string[];
  readonly values: { readonly [placeholder: string]: Attribute };
}

const NOTHING: ValueUpdate = { set: [], remove: [], conditions: [], values: {} };

export function valueUpdate({ tail, settings }: CachedStream, plan: CommitPlan): ValueUpdate {
  const { deduplication } = effectiveSettings(settings);
  const left = withoutRing(tail.ring.bytes, isRingObsolete(tail, plan, deduplication));
  if (deduplication === null || !plan.hasValues) return left;

  // The plan's duplicate decisions hold only if no other commit recorded a value.
  const unchanged = {
    conditions: ['#x = :recorded'],
    values: { ':recorded': numberValue(tail.valuesRecorded) },
  };
  const { recorded } = plan;
  if (recorded.length === 0) return { ...left, ...unchanged };
  const counted = '#x = #x + :values';
  const values = { ...unchanged.values, ':values': numberValue(recorded.length) };
  if (isLarge(deduplication)) return { ...left, ...unchanged, set: [counted], values };

  const ring = extendRing(tail.ring, {
    count: tail.valuesRecorded,
    recorded,
    size: deduplication.cache_size,
  });
  return {
    ...NOTHING,
    ...unchanged,
    set: [counted, '#z = #x + :values', '#d = :ring'],
    values: { ...values, ':ring': bytesValue(ring) },
  };
}

function withoutRing(bytes: Uint8Array, isObsolete: boolean): ValueUpdate {
  return isObsolete && bytes.length > 0 ? { ...NOTHING, remove: ['#d'] } : NOTHING;
}

/** The ring enlarges every commit, so it is removed once unused or fully evicted. */
function isRingObsolete(
  { ring, valuesRecorded }: CachedStream['tail'],
  { recorded }: CommitPlan,
  deduplication: Deduplication | null,
): boolean {
  if (deduplication === null) return true;
  const count = valuesRecorded + recorded.length;
  return isLarge(deduplication) && evictedThrough(count, deduplication.cache_size) >= ring.number;
}

interface Planned {
  readonly stream: CachedStream;
  readonly plan: CommitPlan;
  readonly items: ValueItems;
  readonly ulid: Ulid;
}

/** True when the cache is too large for the tail. */
export function hasOwnItems({ stream, plan }: Pick<Planned, 'stream' | 'plan'>): boolean {
  const { deduplication } = effectiveSettings(stream.settings);
  return deduplication !== null && isLarge(deduplication) && plan.recorded.length > 0;
}

/** One put per value. If a value was recorded twice, the later one wins. */
export function valuePuts({ stream, plan, items, ulid }: Planned): readonly TransactionStep[] {
  const { streamId } = stream.tail;
  return [...latestByKey(plan.recorded)].map(([key, value]) =>
    putValue({ streamId, key, value, ulid, before: items.get(key) }),
  );
}

function latestByKey(recorded: readonly RecordedValue[]): ReadonlyMap<string, RecordedValue> {
  return new Map(recorded.map((one) => [valueHash(one.value).key, one]));
}

/** A scan costs a request and half a read unit. */
const VALUES_PER_SCAN = 32;

/**
 * Deletes the items of values evicted from a large cache (PROTOCOL R17). Commits occasionally scan from their own
 * value's hash, a random position, over twice as many items as were added. That bounds the table to about two items
 * per cached value without an eviction list.
 */
export async function removeEvictedValues(
  { table, telemetry }: AwsContext,
  { tail: { streamId, valuesRecorded }, settings }: CachedStream,
  recorded: readonly RecordedValue[],
): Promise<void> {
  const { deduplication } = effectiveSettings(settings);
  const last = recorded.at(-1);
  if (deduplication === null || !isLarge(deduplication) || last === undefined) return;
  const through = evictedThrough(valuesRecorded, deduplication.cache_size);
  if (through === 0 || !isDue(last.number, recorded.length)) return;
  try {
    const limit = 2 * Math.max(VALUES_PER_SCAN, recorded.length);
    const items = await scanFrom(table, valueKey(streamId, valueHash(last.value).key), { limit });
    const evicted = items.map(decodeValue).filter(({ number }) => number <= through);
    await Promise.all(
      evicted.map(({ key, number }) =>
        // The condition spares a value that was recorded again.
        table.delete(
          {
            key: valueKey(streamId, key),
            condition: '#n = :number',
            values: { ':number': numberValue(number) },
          },
          'harmless',
        ),
      ),
    );
  } catch (error) {
    // The commit is durable, and a later scan finds the leftovers.
    telemetry.error('removing_values_failed', { stream_id: streamId, error });
  }
}

function isDue(last: number, recorded: number): boolean {
  return Math.floor(last / VALUES_PER_SCAN) > Math.floor((last - recorded) / VALUES_PER_SCAN);
}
