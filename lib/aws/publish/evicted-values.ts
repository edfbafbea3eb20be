/**
 * Deletes the items of values evicted from a large cache (PROTOCOL R17). Commits occasionally scan
 * from their own value's hash, a random position, over twice as many items as were added. That
 * bounds the table to about two items per cached value without an eviction list.
 */

import { evictedThrough, type RecordedValue } from '../../core/log/deduplication.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { AwsContext } from '../aws-context.ts';
import { numberValue } from '../shared/attribute.ts';
import { valueKey } from '../shared/table-key.ts';
import { scanFrom } from '../shared/table-reads.ts';
import type { CachedStream } from '../streams/cached-stream.ts';
import { isLarge } from './load-values.ts';
import { decodeValue } from './value-item.ts';
import { valueHash } from './value-ring.ts';

/** A scan costs a request and half a read unit. */
const VALUES_PER_SCAN = 32;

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
