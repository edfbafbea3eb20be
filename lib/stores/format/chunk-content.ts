/**
 * Prepares an encoded batch for a commit: describes it to the core's append logic, then removes its duplicate and
 * delayed messages (SPEC D4, M5, L13).
 */

import type { AppendCommand } from '../../core/log/append.ts';
import type { MessageValues, ValuedMessage } from '../../core/log/deduplication.ts';
import { messageValue } from '../../core/log/message-value.ts';
import { joinBytes } from '../../wire/bytes.ts';
import { headerTexts } from '../../wire/header-texts.ts';
import {
  decodeRecord,
  logicalBytes,
  recordBytes,
  recordStart,
  skipRecord,
} from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { ChunkContent } from './chunk.ts';

export function appendCommand<
  Append extends Omit<AppendCommand, 'count' | 'bytesFrom' | 'valuesOf'> & {
    readonly batch: ChunkContent;
  },
>(append: Append) {
  const { batch } = append;
  return {
    ...append,
    count: batch.count,
    bytesFrom: (index: number) => bytesFrom(batch, index),
    valuesOf: (header: string) => messageValues(batch, header, append.recordedBefore),
  };
}

/** Extracts deduplication values from the headers of encoded records, except those at the `exempt` indexes (SPEC M2, M4). */
export function messageValues(
  { count, records }: Pick<ChunkContent, 'count' | 'records'>,
  header: string,
  exempt: readonly number[] = [],
): MessageValues {
  const skipped = new Set(exempt);
  const reader = new VarintReader(records);
  const messages: ValuedMessage[] = [];
  for (let index = 0; index < count; index++) {
    const record = decodeRecord(reader);
    if (skipped.has(index)) continue;
    const read = messageValue({ record, index, count }, header, headerTexts);
    if (read.kind === 'reject') return { ...read, index };
    if (read.kind === 'ok') messages.push({ ...read.own, index, bytes: recordBytes(record) });
  }
  return { kind: 'ok', messages };
}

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
