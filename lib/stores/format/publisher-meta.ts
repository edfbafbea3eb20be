/**
 * A compact record of a publisher's latest request, stored with its offset and highest id:
 *
 *   varint count of the request's ids | varint duplicates among them
 *   | varint messages of the commit before it | varint gaps in its ids
 *
 * Gaps are highest id - first id - count + 1: 0 for consecutive ids and never negative (SPEC D2).
 */
import { VarintReader, varintBytes, writeVarint } from '../../wire/varint.ts';
import { asCorrupt, CorruptChunk } from './corrupt-chunk.ts';

export interface PublisherMeta {
  readonly count: number;
  readonly duplicates: number;
  /** The distance from the commit's first message to the request's first stored message. */
  readonly delta: number;
  readonly gaps: number;
}

export function encodePublisherMeta(meta: PublisherMeta): Uint8Array {
  const numbers = [meta.count, meta.duplicates, meta.delta, meta.gaps];
  const target = new Uint8Array(numbers.reduce((sum, n) => sum + varintBytes(n), 0));
  numbers.reduce((position, n) => writeVarint(target, n, position), 0);
  return target;
}

export function decodePublisherMeta(encoded: Uint8Array, label: string): PublisherMeta {
  try {
    const reader = new VarintReader(encoded);
    const meta = {
      count: reader.next('count'),
      duplicates: reader.next('duplicates'),
      delta: reader.next('delta'),
      gaps: reader.next('gaps'),
    };
    if (reader.position !== encoded.length)
      throw new CorruptChunk('trailing bytes after the publisher metadata');
    return meta;
  } catch (error) {
    throw asCorrupt(error, label);
  }
}
