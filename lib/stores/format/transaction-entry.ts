/**
 * An entry of the attribute `tx` (PROTOCOL R20): the transaction's ULID, then the keys that it writes as deflated
 * JSON. The keys are compressed because the item that holds the entry is billed by size with every write.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { ULID_BYTES, type Ulid, ulidOf } from './ulid.ts';

export interface TransactionEntry {
  readonly id: Ulid;
  readonly keys: readonly { readonly k: string; readonly s: string }[];
}

export function encodeTransactionEntry({ id, keys }: TransactionEntry): Uint8Array {
  return new Uint8Array([...id, ...deflateRawSync(JSON.stringify(keys.map(({ k, s }) => [k, s])))]);
}

export function decodeTransactionEntry(bytes: Uint8Array): TransactionEntry {
  const keys: [string, string][] = JSON.parse(
    inflateRawSync(bytes.subarray(ULID_BYTES)).toString(),
  );
  return { id: ulidOf(bytes.subarray(0, ULID_BYTES)), keys: keys.map(([k, s]) => ({ k, s })) };
}
