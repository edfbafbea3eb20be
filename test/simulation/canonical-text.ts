/** Serialises equal values to the same text regardless of field order, for comparisons and traces. */
import { crc32 } from 'node:zlib';

export function canonicalText(value: unknown): string {
  if (value instanceof Uint8Array) return `x${Buffer.from(value).toString('hex')}`;
  if (Array.isArray(value)) return `[${value.map(canonicalText).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'undefined';
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  return `{${members
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, member]) => `${JSON.stringify(name)}:${canonicalText(member)}`)
    .join(',')}}`;
}

/** An eight-digit hex checksum of the value. */
export function digest(value: unknown): string {
  return (checksum(value) >>> 0).toString(16).padStart(8, '0');
}

/** Runs for every simulated request, so it builds no text. The sum does not depend on the order of fields. */
function checksum(value: unknown): number {
  if (value instanceof Uint8Array) return crc32(value);
  if (typeof value !== 'object' || value === null) return mix(String(value), 1);
  let sum = 0;
  for (const name of Object.keys(value))
    if (value[name] !== undefined) sum = (sum + mix(name, checksum(value[name]))) | 0;
  return sum;
}

function mix(text: string, seed: number): number {
  let state = seed;
  for (let at = 0; at < text.length; at++)
    state = Math.imul(state ^ (state >>> 15) ^ text.charCodeAt(at), 0x2c1b3c6d);
  return state;
}
