/**
 * Builds and reads DynamoDB attributes. A missing or mistyped attribute means corruption or a
 * foreign writer, so readers throw an error that names the item and never substitute a default.
 */
import { corruptError, type StoreError } from '../../../ports/store-error.ts';
import type { Attribute, Item } from './table.ts';

export function textValue(text: string): Attribute {
  return { S: text };
}

export function numberValue(number: number): Attribute {
  return { N: String(number) };
}

export function bytesValue(bytes: Uint8Array): Attribute {
  return { B: bytes };
}

/** Ids are hex strings in memory and bytes in the table. */
export function hexValue(hex: string): Attribute {
  return { B: Buffer.from(hex, 'hex') };
}

export function listValue(...values: readonly Attribute[]): Attribute {
  return { L: values };
}

export function mapValue(entries: Item): Attribute {
  return { M: entries };
}

export function textOf(item: Item, name: string): string {
  return asText(item[name], () => where(item, name));
}

export function numberOf(item: Item, name: string): number {
  return asNumber(item[name], () => where(item, name));
}

export function bytesOf(item: Item, name: string): Uint8Array {
  return asBytes(item[name], () => where(item, name));
}

export function hexOf(item: Item, name: string): string {
  return asHex(item[name], () => where(item, name));
}

export function listOf(item: Item, name: string): readonly Attribute[] {
  return asList(item[name], () => where(item, name));
}

export function mapOf(item: Item, name: string): Item {
  const value = item[name];
  if (value !== undefined && 'M' in value) return value.M;
  throw damaged(where(item, name));
}

/** DynamoDB removes an empty set, so a missing attribute reads as empty. */
export function setOf(item: Item, name: string): readonly Uint8Array[] {
  const value = item[name];
  if (value === undefined) return [];
  if ('BS' in value) return value.BS;
  throw damaged(where(item, name));
}

export function asText(value: Attribute | undefined, label: () => string): string {
  if (value !== undefined && 'S' in value) return value.S;
  throw damaged(label());
}

export function asNumber(value: Attribute | undefined, label: () => string): number {
  const number = value !== undefined && 'N' in value ? Number(value.N) : Number.NaN;
  if (Number.isSafeInteger(number)) return number;
  throw damaged(label());
}

export function asBytes(value: Attribute | undefined, label: () => string): Uint8Array {
  if (value !== undefined && 'B' in value) return value.B;
  throw damaged(label());
}

export function asHex(value: Attribute | undefined, label: () => string): string {
  return Buffer.from(asBytes(value, label)).toString('hex');
}

export function asList(value: Attribute | undefined, label: () => string): readonly Attribute[] {
  if (value !== undefined && 'L' in value) return value.L;
  throw damaged(label());
}

function where(item: Item, name: string): string {
  const [k, s] = [item['k'], item['s']];
  const key = [k, s].map((part) => (part !== undefined && 'S' in part ? part.S : '?')).join(' ');
  return `attribute ${name} of item ${key}`;
}

/** Undefined if the attribute is missing or not text, for decoders that tolerate damage. */
export function textIn(item: Item | undefined, name: string): string | undefined {
  const value = item?.[name];
  return value && 'S' in value ? value.S : undefined;
}

function damaged(label: string): StoreError {
  return corruptError(`${label} is missing or has the wrong type`);
}
