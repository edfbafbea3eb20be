/** Removes duplicate and delayed messages from a batch before it is stored (SPEC D4, M5, L13). */

import { joinBytes } from '../wire/bytes.ts';
import { logicalBytes, recordStart, skipRecord } from '../wire/record.ts';
import { VarintReader } from '../wire/varint.ts';
import type { ChunkContent } from './chunk.ts';

/** Logical bytes of the messages from the one with this index on. */
export function bytesFrom({ records, bytes }: ChunkContent, index: number): number {
  return bytes - logicalBytes(records, index);
}

export function withoutFirst(content: ChunkContent, duplicates: number): ChunkContent {
  if (duplicates === 0) return content;
  const { count, records, jsonChecked } = content;
  return {
    count: count - duplicates,
    records: records.subarray(recordStart(records, duplicates)),
    bytes: bytesFrom(content, duplicates),
    jsonChecked,
  };
}

/** `duplicates` counts all duplicates: those indexed by `byValue`, and a prefix. `held` indexes delayed messages. */
export interface Skipped {
  readonly duplicates: number;
  readonly byValue?: readonly number[];
  readonly held?: readonly number[];
}

export function withoutSkipped(
  content: ChunkContent,
  { duplicates, byValue = [], held = [] }: Skipped,
): ChunkContent {
  const prefix = duplicates - byValue.length;
  const rest = withoutFirst(content, prefix);
  const others = [...byValue, ...held];
  if (others.length === 0) return rest;
  return withoutIndexes(rest, new Set(others.map((index) => index - prefix)));
}

function withoutIndexes(content: ChunkContent, indexes: ReadonlySet<number>): ChunkContent {
  const reader = new VarintReader(content.records);
  const kept: Uint8Array[] = [];
  let bytes = 0;
  for (let index = 0; index < content.count; index++) {
    const start = reader.position;
    const size = skipRecord(reader);
    if (indexes.has(index)) continue;
    kept.push(content.records.subarray(start, reader.position));
    bytes += size;
  }
  return { ...content, count: kept.length, records: joinBytes(kept), bytes };
}
