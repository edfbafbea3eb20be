/** Encodes a list of numbers as concatenated varints. */
import { varintBytes, writeVarint } from '../../wire/varint.ts';

export function encodeVarints(numbers: readonly number[]): Uint8Array {
  const target = new Uint8Array(numbers.reduce((sum, n) => sum + varintBytes(n), 0));
  numbers.reduce((position, n) => writeVarint(target, n, position), 0);
  return target;
}
