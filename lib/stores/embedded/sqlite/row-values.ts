/**
 * Reads typed column values and names. The tables are STRICT, so a wrong type or an invalid name indicates
 * corruption.
 */
import type { SQLOutputValue } from 'node:sqlite';
import { isDelayScope } from '../../../core/delayed/delayed-message.ts';
import { type ExchangeName, parseExchangeName } from '../../../core/exchanges/exchange.ts';
import { type GroupName, parseGroupName } from '../../../core/groups/group.ts';
import { isHiddenStream, parseQueueReference, type StreamName } from '../../../core/log/ids.ts';
import { QUEUE_GROUP } from '../../../core/queues/queue.ts';

export type Row = Readonly<Record<string, SQLOutputValue>>;

export class CorruptRow extends Error {
  override readonly name = 'CorruptRow';
}

export function integerOf(row: Row, column: string): number {
  const value = row[column];
  if (typeof value === 'number') return value;
  throw new CorruptRow(`column ${column} is not an integer`);
}

export function textOf(row: Row, column: string): string {
  const value = row[column];
  if (typeof value === 'string') return value;
  throw new CorruptRow(`column ${column} is not text`);
}

export function blobOf(row: Row, column: string): Uint8Array {
  const value = row[column];
  if (value instanceof Uint8Array) return value;
  throw new CorruptRow(`column ${column} is not a blob`);
}

export function isNull(row: Row, column: string): boolean {
  return row[column] === null;
}

export function storedStreamName(text: string): StreamName {
  if (isDelayScope(text) || isHiddenStream(text)) return text as StreamName;
  const parsed = parseQueueReference(text);
  if (parsed.kind === 'reject') throw new CorruptRow(`stream name: ${parsed.reason}`);
  return parsed.name;
}

export function storedGroupName(text: string): GroupName {
  if (text === QUEUE_GROUP) return QUEUE_GROUP;
  const parsed = parseGroupName(text);
  if (parsed.kind === 'reject') throw new CorruptRow(`group name: ${parsed.reason}`);
  return parsed.name;
}

export function storedExchangeName(text: string): ExchangeName {
  const parsed = parseExchangeName(text);
  if (parsed.kind === 'reject') throw new CorruptRow(`exchange name: ${parsed.reason}`);
  return parsed.name;
}
