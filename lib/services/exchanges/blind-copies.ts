/**
 * Hides the `BCC` header from readers (SPEC X4). The header is stored because later routing needs it. Its name is
 * stored unescaped, so that a byte search finds it.
 */
import type { StoredChunk } from '../../ports/log-store.ts';
import { withoutFields } from '../../wire/json-text.ts';
import {
  decodeRecord,
  encodeRecords,
  hasAnyHeaders,
  recordBytes,
  type WireRecord,
} from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { withoutHeaders } from '../shared/record-headers.ts';

const BLIND_COPIES = 'BCC';
const NAME = Buffer.from(`"${BLIND_COPIES}"`);
/** A byte search stops at every occurrence of its first byte, and JSON is full of quotes. */
const NAME_END = NAME.subarray(1);
const NAMES: ReadonlySet<string> = new Set([BLIND_COPIES]);
const EMPTY_OBJECT_BYTES = '{}'.length;

/** Searching a smaller chunk again is cheaper than remembering that it has no such header. */
const SEARCHED_BYTES_MAX = 8 * 1024;

/** Caches the redacted form, because a chunk is read many times. */
const shown = new WeakMap<StoredChunk, StoredChunk>();
/** Not entries of `shown`: a value that is its own key survives minor collections, and with it the chunk's buffer. */
const searched = new WeakSet<StoredChunk>();

/** Returns the same chunk if it has no `BCC` header. */
export function withoutBlindCopies(chunk: StoredChunk): StoredChunk {
  if (searched.has(chunk)) return chunk;
  const known = shown.get(chunk);
  if (known !== undefined) return known;
  const visible =
    hasAnyHeaders(chunk.records) && includes(chunk.records, NAME_END) ? hide(chunk) : chunk;
  if (visible !== chunk) shown.set(chunk, visible);
  else if (chunk.records.length >= SEARCHED_BYTES_MAX) searched.add(chunk);
  return visible;
}

/** Rewrites an escaped `BCC` name in plain form. */
export function withPlainName(headers: Uint8Array, copies: unknown): Uint8Array {
  if (includes(headers, NAME)) return headers;
  const rest = Buffer.from(withoutFields(headers, NAMES));
  const comma = rest.length > EMPTY_OBJECT_BYTES ? ',' : '';
  const member = `{${NAME}:${JSON.stringify(copies)}${comma}`;
  return Buffer.concat([Buffer.from(member), rest.subarray(1)]);
}

function includes(bytes: Uint8Array, needle: Buffer): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(needle);
}

function hide(chunk: StoredChunk): StoredChunk {
  const reader = new VarintReader(chunk.records);
  const records = Array.from({ length: chunk.count }, () =>
    withoutBlindCopiesIn(decodeRecord(reader)),
  );
  const bytes = records.reduce((sum, record) => sum + recordBytes(record), 0);
  // The search may have matched a body or a header value.
  return bytes === chunk.bytes ? chunk : { ...chunk, records: encodeRecords(records), bytes };
}

export function withoutBlindCopiesIn(record: WireRecord): WireRecord {
  const { headers } = record;
  return headers !== undefined && includes(headers, NAME) ? withoutHeaders(record, NAMES) : record;
}
