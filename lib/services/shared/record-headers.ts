/** Removes headers from a record, and omits the header object if it becomes empty. */

import { headerFields } from '../../core/log/header-fields.ts';
import { markedText } from '../../core/log/http-headers.ts';
import type { Fields } from '../../core/values/field-table.ts';
import type { Batch } from '../../ports/log-store.ts';
import { dropFields, withoutFields } from '../../wire/json-text.ts';
import type { WireRecord } from '../../wire/record.ts';
import { decodeRecord, encodeRecords, recordBytes } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';

const EMPTY_OBJECT_BYTES = '{}'.length;

export function withoutHeaders(record: WireRecord, names: ReadonlySet<string>): WireRecord {
  const { headers, ...rest } = record;
  if (headers === undefined) return record;
  // Compacting would remove the marks of HTTP headers.
  const left = markedText(headers) ? dropFields(headers, names) : withoutFields(headers, names);
  return left.length > EMPTY_OBJECT_BYTES ? { ...rest, headers: left } : rest;
}

/** Sets headers and leaves the text of the others unchanged. */
export function withHeaders(record: WireRecord, added: Fields): WireRecord {
  const { headers } = withoutHeaders(record, new Set(Object.keys(added)));
  if (headers === undefined) return { ...record, headers: Buffer.from(JSON.stringify(added)) };
  const end = headers.lastIndexOf('}'.charCodeAt(0));
  return {
    ...record,
    headers: Buffer.concat([
      headers.subarray(0, end),
      Buffer.from(`,${JSON.stringify(added).slice(1)}`),
      headers.subarray(end + 1),
    ]),
  };
}

const decoder = new TextDecoder();

/** Parses a record's headers or properties. */
export function parsePart(part: Uint8Array | undefined): Fields {
  return part === undefined ? {} : headerFields(decoder.decode(part));
}

export function decodeBatch({ records, count }: Pick<Batch, 'records' | 'count'>): WireRecord[] {
  const reader = new VarintReader(records);
  return Array.from({ length: count }, () => decodeRecord(reader));
}

export function encodeBatch(records: readonly WireRecord[], jsonChecked: boolean): Batch {
  const bytes = records.reduce((sum, record) => sum + recordBytes(record), 0);
  return { count: records.length, records: encodeRecords(records), bytes, jsonChecked };
}

/** A byte search, which spares most batches from being decoded. */
export function mentions({ records }: Pick<Batch, 'records'>, text: string): boolean {
  return Buffer.from(records.buffer, records.byteOffset, records.length).includes(text);
}
