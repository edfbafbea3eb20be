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
  return crc32(canonicalText(value)).toString(16).padStart(8, '0');
}
