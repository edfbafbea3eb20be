/** Stores the client records, retained messages and recent drops of MQTT, with optimistic locking. Failures are StoreErrors. */

import { type ClientRecord, isClientRecord } from '../core/mqtt/client-record.ts';
import { decodeJson } from '../core/stored-json.ts';
import { isRecord } from '../wire/record.ts';

export type ItemKind = 'client' | 'retained' | 'dropped' | 'election';

export interface ItemVersion {
  /** Unique to one write. */
  readonly tag: string;
  /** Up to 400 KB, and from table layout 8 on 3 MiB once compressed. Empty if the store has lost part of it. */
  readonly value: Uint8Array;
}

export interface MqttItem extends ItemVersion {
  readonly key: string;
}

export interface ItemSwap {
  readonly kind: ItemKind;
  readonly key: string;
  /** Undefined if the item must not exist. */
  readonly expected: string | undefined;
  /** Undefined deletes the item. */
  readonly next: ItemVersion | undefined;
}

export interface ItemQuery {
  /** Inclusive bounds on the key, in UTF-8 order. */
  readonly range?: { readonly from: string; readonly to: string } | undefined;
  /** The store may leave out the other keys, to save reads. */
  readonly isWanted?: (key: string) => boolean;
  /** The previous page's `next`. */
  readonly page?: string | undefined;
}

export interface ItemPage {
  /** About 1 MiB at most. Can be empty although more follow. */
  readonly items: readonly MqttItem[];
  readonly next?: string;
}

export interface MqttItems {
  load(kind: ItemKind, key: string): Promise<MqttItem | undefined>;
  /** Returns whether the item is now `next`, so a swap with an unknown outcome can be repeated. */
  swap(swap: ItemSwap): Promise<boolean>;
  /** In no particular order. */
  list(kind: ItemKind, query: ItemQuery): Promise<ItemPage>;
}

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
