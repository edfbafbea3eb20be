/** Converts stored records to comparable values. */
import type { ParsedPublish } from '../../lib/protocols/http/body/publish-options.ts';
import { decodeRecord, type WireRecord } from '../../lib/wire/record.ts';
import { VarintReader } from '../../lib/wire/varint.ts';

export interface StoredRecord {
  /** Latin-1, so that each byte is one character. */
  readonly body: string;
  readonly contentType: string;
  readonly key?: string;
  readonly routingKey?: string;
  readonly headers?: string;
}

export function storedRecords({ built }: ParsedPublish): readonly StoredRecord[] {
  const reader = new VarintReader(built.batch.records);
  return Array.from({ length: built.batch.count }, () => plain(decodeRecord(reader)));
}

function plain({ body, contentType, key, routingKey, headers }: WireRecord): StoredRecord {
  return {
    body: Buffer.from(body).toString('latin1'),
    contentType,
    ...(key && { key: Buffer.from(key).toString() }),
    ...(routingKey && { routingKey: Buffer.from(routingKey).toString() }),
    ...(headers && { headers: Buffer.from(headers).toString() }),
  };
}
