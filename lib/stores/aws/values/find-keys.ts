/** Reads idempotency keys outside a commit, in the order of PROTOCOL R17's check. */
import { type RecordedKey, recordedAmong } from '../../../core/log/idempotency.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import type { AwsContext } from '../aws-context.ts';
import { isKeyHash, journalEntries } from './journal.ts';
import { loadSpilled, recordedEntries } from './recorded-entries.ts';

export async function findKeys(
  { streams, table }: AwsContext,
  name: StreamName,
  keys: readonly string[],
): Promise<readonly RecordedKey[]> {
  const stream = await streams.load(name);
  if (stream === undefined) return [];
  const spilled = await loadSpilled(table, stream, { values: new Set(), keys: new Set(keys) });
  return recordedAmong(recordedEntries(stream.tail, spilled), keys);
}

/** Spilled entries are not scanned, so any of them counts. */
export async function mayHaveKeys(
  { streams }: AwsContext,
  name: StreamName,
  nowMs: number,
): Promise<boolean> {
  const tail = (await streams.load(name))?.tail;
  if (tail === undefined) return false;
  if (tail.journal?.itemsThrough !== undefined) return true;
  return journalEntries(tail).some(({ hash, expiresMs }) => isKeyHash(hash) && nowMs < expiresMs);
}
