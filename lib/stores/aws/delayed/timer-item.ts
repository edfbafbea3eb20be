/**
 * A delayed message's item (PROTOCOL R12), keyed by shard and id. Attributes: i target id; n stream
 * name or e exchange name; b inline record, or c if its JSON was validated; otherwise o, an object
 * id and varints for offset, length and (2 × logical bytes + validated); h arrival time if it
 * differs from the id's; a the preceding message of the same transaction.
 */

import { type DelayedId, storedDelayedId } from '../../../core/delayed/delayed-id.ts';
import type { DelayedMessage, DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { type ExchangeName, exchangeId } from '../../../core/exchanges/exchange.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { streamId } from '../../../core/log/ids.ts';
import { logicalBytes } from '../../../wire/record.ts';
import { VarintReader, varintBytes, writeVarint } from '../../../wire/varint.ts';
import type { DelayedRange } from '../../format/delayed-object.ts';
import { decodeDelayedId, encodeDelayedId } from '../../format/delayed-object.ts';
import { ULID_BYTES, type Ulid, ulidOf } from '../../format/ulid.ts';
import {
  bytesOf,
  bytesValue,
  hexOf,
  hexValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, ItemKey } from '../shared/table.ts';
import { timerKey, timerShard } from '../shared/table-key.ts';

export type DelayedBody =
  | { readonly kind: 'inline'; readonly record: Uint8Array }
  | ({ readonly kind: 'object'; readonly ulid: Ulid } & DelayedRange);

export interface StoredTimer {
  readonly message: DelayedMessage;
  /** True if a JSON body has been validated. */
  readonly jsonChecked: boolean;
  readonly body: DelayedBody;
  /** The message with the next lower id in the same transaction. */
  readonly previous?: DelayedId;
  /** The bulk that holds the message, which then has no item of its own. */
  readonly bulk?: string;
}

export interface PlannedTimer {
  readonly message: DelayedMessage;
  readonly record: Uint8Array;
  readonly jsonChecked: boolean;
}

/** Release order. */
export function byId(
  a: { readonly message: DelayedMessage },
  b: { readonly message: DelayedMessage },
): number {
  return a.message.id < b.message.id ? -1 : 1;
}

/** The digits of the creation time in an id, after those of the due time. */
const CREATED_AT = { start: 12, end: 24 };

export function keyOfTimer({ id, target }: Pick<DelayedMessage, 'id' | 'target'>): ItemKey {
  return timerKey(timerShard(target.id), id);
}

export function encodeTimer({ message, jsonChecked, body, previous }: StoredTimer): Item {
  const { id, target, heldMs, bytes } = message;
  const { k, s } = keyOfTimer(message);
  return {
    k: textValue(k),
    s: textValue(s),
    ...encodeTarget(target),
    ...(previous !== undefined && { a: bytesValue(encodeDelayedId(previous)) }),
    ...(heldMs !== createdMs(id) && { h: numberValue(heldMs) }),
    ...(body.kind === 'inline'
      ? { [jsonChecked ? 'c' : 'b']: bytesValue(body.record) }
      : { o: encodeLocation(body, 2 * bytes + Number(jsonChecked)) }),
  };
}

/** Also for the pointer to a bulk. */
export function timerIdOf(item: Item): DelayedId {
  return storedDelayedId(textOf(item, 's'));
}

export function decodeTimer(item: Item): StoredTimer {
  const id = timerIdOf(item);
  const common = {
    id,
    target: decodeTarget(item),
    heldMs: item['h'] === undefined ? createdMs(id) : numberOf(item, 'h'),
  };
  const link = item['a'] && { previous: decodeDelayedId(bytesOf(item, 'a')) };
  if (item['o'] !== undefined) {
    const { size, ...place } = decodeLocation(bytesOf(item, 'o'));
    return {
      ...link,
      message: { ...common, bytes: Math.floor(size / 2) },
      jsonChecked: size % 2 === 1,
      body: { kind: 'object', ...place },
    };
  }
  const jsonChecked = item['c'] !== undefined;
  const record = bytesOf(item, jsonChecked ? 'c' : 'b');
  return {
    ...link,
    message: { ...common, bytes: logicalBytes(record, 1) },
    jsonChecked,
    body: { kind: 'inline', record },
  };
}

export function encodeTarget({ kind, id, name }: DelayTarget): Item {
  return {
    i: hexValue(id),
    [kind === 'stream' ? 'n' : 'e']: textValue(name),
  };
}

export function decodeTarget(item: Item): DelayTarget {
  const id = hexOf(item, 'i');
  return item['n'] === undefined
    ? { kind: 'exchange', name: textOf(item, 'e') as ExchangeName, id: exchangeId(id) }
    : { kind: 'stream', name: textOf(item, 'n') as StreamName, id: streamId(id) };
}

/** Also for a prefix of an id. */
export function createdText(id: string): string {
  return id.slice(CREATED_AT.start, CREATED_AT.end);
}

export function createdMs(id: DelayedId): number {
  return Number.parseInt(createdText(id), 16);
}

function encodeLocation(
  { ulid, offset, length }: DelayedRange & { readonly ulid: Ulid },
  size: number,
): Attribute {
  const numbers = [offset, length, size];
  const encodedBytes = numbers.reduce((sum, number) => sum + varintBytes(number), ULID_BYTES);
  const target = new Uint8Array(encodedBytes);
  target.set(ulid);
  numbers.reduce((position, number) => writeVarint(target, number, position), ULID_BYTES);
  return bytesValue(target);
}

function decodeLocation(encoded: Uint8Array) {
  const reader = new VarintReader(encoded);
  return {
    ulid: ulidOf(reader.take(ULID_BYTES, 'id of an object')),
    offset: reader.next('offset'),
    length: reader.next('length'),
    size: reader.next('bytes'),
  };
}
