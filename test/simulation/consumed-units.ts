/** DynamoDB capacity: a write unit per KB of the larger of the old and new item, and a read unit per 4 KB. */
import type { Item, Table } from '../../lib/stores/aws/shared/table.ts';
import { itemBytes } from './expressions/item-size.ts';

const WRITE_UNIT_BYTES = 1024;
const READ_UNIT_BYTES = 4096;

export interface OperationCost {
  readonly operation: keyof Table;
  readonly writeUnits: number;
  readonly readUnits: number;
}

/** A write that fails its condition is charged for the existing item. */
export function writeUnits(...versions: readonly (Item | undefined)[]): number {
  return units(Math.max(...versions.map(sizeOf)), WRITE_UNIT_BYTES);
}

/** A read by key is charged even if the item is missing. */
export function readUnits(item: Item | undefined): number {
  return units(sizeOf(item), READ_UNIT_BYTES);
}

/** A page is charged for the total size of its items. */
export function pageUnits(items: readonly Item[]): number {
  return units(total(items.map(sizeOf)), READ_UNIT_BYTES);
}

export function total(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0);
}

function sizeOf(item: Item | undefined): number {
  return item === undefined ? 0 : itemBytes(item);
}

function units(bytes: number, unitBytes: number): number {
  return Math.max(1, Math.ceil(bytes / unitBytes));
}
