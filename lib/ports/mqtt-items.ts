/** The values of MQTT's client records and retained messages, which are small items (FORMAT.md). */

import { type ClientRecord, isClientRecord } from '../core/mqtt/client-record.ts';
import { decodeJson } from '../core/stored-json.ts';
import { isRecord } from '../wire/record.ts';

/** In place of the QoS, this first byte of a retained message announces a time and a record. */
export const WITH_RECORD = 2;
export const RECORD_AT = 9;

const decoder = new TextDecoder();

/** Undefined if it is damaged. */
export function decodeClient(value: Uint8Array): ClientRecord | undefined {
  return decodeJson(decoder.decode(value), isClientRecord);
}

export function isIntact(kind: 'client' | 'retained', value: Uint8Array): boolean {
  if (kind === 'client') return decodeClient(value) !== undefined;
  const [first] = value;
  return first === WITH_RECORD ? isRecord(value.subarray(RECORD_AT)) : first === 0 || first === 1;
}
