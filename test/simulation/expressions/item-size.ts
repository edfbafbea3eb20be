/** Computes item sizes by DynamoDB's published rules, for billing and the 400 KB limit. */
import type { Attribute, Item } from '../../../lib/stores/aws/shared/table.ts';

/** The overhead of a list or map, and of each of its elements. */
const CONTAINER_BYTES = 3;
const ELEMENT_BYTES = 1;

export function itemBytes(item: Item): number {
  let bytes = 0;
  for (const name of Object.keys(item)) bytes += Buffer.byteLength(name) + valueBytes(item[name]);
  return bytes;
}

function valueBytes(value: Attribute): number {
  if ('S' in value) return Buffer.byteLength(value.S);
  if ('N' in value) return numberBytes(value.N);
  if ('B' in value) return value.B.length;
  if ('BS' in value) return sum(value.BS, (member) => member.length);
  if ('L' in value) {
    return CONTAINER_BYTES + sum(value.L, (element) => ELEMENT_BYTES + valueBytes(element));
  }
  const entries = Object.keys(value.M).length;
  return CONTAINER_BYTES + entries * ELEMENT_BYTES + itemBytes(value.M);
}

/** One byte per two significant digits, plus one, plus one for a minus sign. */
function numberBytes(text: string): number {
  const signBytes = text[0] === '-' ? 1 : 0;
  let start = signBytes;
  let end = text.length;
  while (start < end && text[start] === '0') start++;
  while (start < end && text[end - 1] === '0') end--;
  return start === end ? 1 : Math.ceil((end - start) / 2) + 1 + signBytes;
}

function sum<Part>(parts: readonly Part[], bytes: (part: Part) => number): number {
  return parts.reduce((total, part) => total + bytes(part), 0);
}
