/**
 * An object with one commit's delayed messages that are too large for table items. The header lists their ids, so
 * removing one message reveals which others still need the object.
 *
 *   'V' 0x56 | 'H' 0x48 | version 0x01 | count u8 | ids, 22 bytes each | records (wire/record)
 */

import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { assert } from '../../core/assert.ts';
import { type DelayedId, storedDelayedId } from '../../core/delayed/delayed-id.ts';
import { DELAYED_ITEMS_MAX } from '../../core/delayed/delayed-message.ts';
import { joinBytes } from '../../wire/bytes.ts';
import { VarintReader } from '../../wire/varint.ts';
import { asCorrupt, CorruptChunk } from './corrupt-chunk.ts';

export interface DelayedRange {
  readonly offset: number;
  readonly length: number;
}

export interface DelayedObject {
  readonly bytes: Uint8Array;
  /** In the order of the messages. */
  readonly places: readonly DelayedRange[];
}

interface LargeMessage {
  readonly id: DelayedId;
  readonly record: Uint8Array;
}

const PREFIX = [0x56, 0x48, 1] as const;
export const DELAYED_ID_BYTES = 22;

/** Reading this many bytes covers all ids. */
export const DELAYED_HEADER_BYTES_MAX = PREFIX.length + 1 + DELAYED_ITEMS_MAX * DELAYED_ID_BYTES;

/** A record starts here only if it is alone in its object. */
export const SOLE_RECORD_OFFSET = PREFIX.length + 1 + DELAYED_ID_BYTES;

export function encodeDelayedId(id: DelayedId): Uint8Array {
  return Buffer.from(id, 'hex');
}

export function decodeDelayedId(bytes: Uint8Array): DelayedId {
  return storedDelayedId(Buffer.from(bytes).toString('hex'));
}

export function encodeDelayedObject(messages: readonly LargeMessage[]): DelayedObject {
  assert(messages.length <= DELAYED_ITEMS_MAX, 'too many delayed messages for one commit');
  const header = joinBytes([
    Uint8Array.of(...PREFIX, messages.length),
    ...messages.map(({ id }) => encodeDelayedId(id)),
  ]);
  let offset = header.length;
  const places = messages.map(({ record: { length } }) => {
    const place = { offset, length };
    offset += length;
    return place;
  });
  return { bytes: joinBytes([header, ...messages.map(({ record }) => record)]), places };
}

/** Needs only the object's header. `label` names the object in errors. */
export function decodeDelayedIds(object: Uint8Array, label: string): readonly DelayedId[] {
  try {
    const reader = new VarintReader(object);
    const prefix = reader.take(PREFIX.length, 'magic');
    if (PREFIX.some((byte, index) => prefix[index] !== byte)) {
      throw new CorruptChunk(`not a version ${PREFIX[2]} delayed message object`);
    }
    const count = reader.byte('count');
    return Array.from({ length: count }, () =>
      decodeDelayedId(reader.take(DELAYED_ID_BYTES, 'id')),
    );
  } catch (error) {
    throw asCorrupt(error, label);
  }
}

export type BulkEntry = readonly [id: DelayedId, recordLength: number, logicalBytes: number];

/** Deflated JSON. The ids of one request differ in few digits, so 10,000 entries fit in an item. */
export function encodeBulkIndex(entries: readonly BulkEntry[]): Uint8Array {
  return deflateRawSync(JSON.stringify(entries));
}

export function decodeBulkIndex(bytes: Uint8Array, label: string): readonly BulkEntry[] {
  try {
    return JSON.parse(inflateRawSync(bytes).toString());
  } catch (cause) {
    throw new CorruptChunk(`the index of bulk ${label} is unreadable`, { cause });
  }
}
