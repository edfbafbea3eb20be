/**
 * Summarizes a block's filter values, keys, headers and coordinates so that filtered reads can skip it. A summary never
 * rules out a message that is present.
 *
 *   flags u8 (1: a message has no filter value, 2: bounds, 4: headers, 8: no BCC header)
 *   | varint bytes of the values | bloom filter | varint bytes of the keys | bloom filter
 *   | [varint bytes of the headers | bloom filter] | [f64 lowest lat, highest lat, lowest lon, highest lon]
 */
import type { GeoBox } from '../../../core/filter/filter.ts';
import { type VarintReader, varintBytes, writeVarint } from '../../../wire/varint.ts';
import { CorruptChunk } from '../corrupt-chunk.ts';
import { mayContain, mayContainAny } from './bloom-filter.ts';

export interface BlockSummary {
  /** Bloom filters, see format/bloom-filter. */
  readonly values: Uint8Array;
  readonly keys: Uint8Array;
  /** Entries from {@link headerEntry}. When absent, the block may contain any header. */
  readonly headers?: Uint8Array;
  /** True when a message has no filter value. */
  readonly hasUnfiltered: boolean;
  /** Set if no message has a `BCC` header, so readers may receive the block as stored (SPEC X4). */
  readonly isPublic?: true;
  /** The bounding box of all valid coordinates, if any. */
  readonly bounds?: GeoBox;
}

const UNFILTERED = 1;
const BOUNDED = 2;
const HAS_HEADERS = 4;
const PUBLIC = 8;
const BOUNDS_BYTES = 4 * 8;

/** False only when no message of the block has this filter value, compared exactly. */
export function mayContainValue(summary: BlockSummary, value: string): boolean {
  return mayContain(summary.values, value);
}

/** False only when no message of the block has this key. */
export function mayContainKey(summary: BlockSummary, key: Uint8Array): boolean {
  return mayContain(summary.keys, key);
}

/** The test is false only when no header of this name equals one of the texts (SPEC F3, F11). */
export function mayContainHeader(
  name: string,
  texts: readonly string[],
): (summary: BlockSummary) => boolean {
  if (texts.length === 0) return () => false;
  // Numbers are indexed in their shortest form.
  const forms = new Set([...texts, ...texts.map((text) => String(Number(text)))]);
  const entries = Array.from(forms, (text) => headerEntry(name, text));
  const mayMatch = mayContainAny([wildcardEntry(name), ...entries]);
  return ({ headers }) => headers === undefined || mayMatch(headers);
}

/** The Bloom filter entry for a header and its `comparedText`. */
export function headerEntry(name: string, text: string): string {
  return `${name}=${text}`;
}

/** The wildcard entry for a high-cardinality header. */
export function wildcardEntry(name: string): string {
  return name;
}

export function encodeBlockSummary(summary: BlockSummary): Uint8Array {
  const { values, keys, headers, hasUnfiltered, isPublic, bounds } = summary;
  const blooms = headers === undefined ? [values, keys] : [values, keys, headers];
  const boundsStart = blooms.reduce((sum, { length }) => sum + varintBytes(length) + length, 1);
  const target = new Uint8Array(boundsStart + (bounds ? BOUNDS_BYTES : 0));
  target[0] =
    (hasUnfiltered ? UNFILTERED : 0) |
    (bounds ? BOUNDED : 0) |
    (headers === undefined ? 0 : HAS_HEADERS) |
    (isPublic ? PUBLIC : 0);
  let position = 1;
  for (const bloom of blooms) {
    position = writeVarint(target, bloom.length, position);
    target.set(bloom, position);
    position += bloom.length;
  }
  if (bounds) writeBounds(new DataView(target.buffer, boundsStart), bounds);
  return target;
}

function writeBounds(view: DataView, { minLat, maxLat, minLon, maxLon }: GeoBox): void {
  [minLat, maxLat, minLon, maxLon].forEach((bound, index) => {
    view.setFloat64(8 * index, bound, true);
  });
}

/** Reads the summary at the reader's position. */
export function decodeBlockSummary(reader: VarintReader): BlockSummary {
  const flags = reader.byte('flags of a summary');
  if ((flags & ~(UNFILTERED | BOUNDED | HAS_HEADERS | PUBLIC)) !== 0) {
    throw new CorruptChunk(`unknown summary flags ${flags}`);
  }
  const values = reader.take(reader.next('bytes of the values'), 'values');
  const keys = reader.take(reader.next('bytes of the keys'), 'keys');
  const hasHeaders = (flags & HAS_HEADERS) !== 0;
  const summary: BlockSummary = {
    values,
    keys,
    ...(hasHeaders && { headers: reader.take(reader.next('bytes of the headers'), 'headers') }),
    hasUnfiltered: (flags & UNFILTERED) !== 0,
    ...((flags & PUBLIC) !== 0 && { isPublic: true }),
  };
  if ((flags & BOUNDED) === 0) return summary;
  const { buffer, byteOffset } = reader.take(BOUNDS_BYTES, 'bounds');
  return { ...summary, bounds: readBounds(new DataView(buffer, byteOffset)) };
}

function readBounds(view: DataView): GeoBox {
  return {
    minLat: view.getFloat64(0, true),
    maxLat: view.getFloat64(8, true),
    minLon: view.getFloat64(16, true),
    maxLon: view.getFloat64(24, true),
  };
}
