/**
 * A consumer's item has o offset and m write time, and since layout 9 t tag, g generation and u (0 unless the last commit
 * had no generation). The stream's counter item has c count, l limit and r the settings revision of that limit.
 */
import type { StoredOffset } from '../../core/consumers/stored-offset.ts';
import { type ConsumerName, offset, type StreamId } from '../../core/log/ids.ts';
import type { StoredConsumer } from '../../ports/consumers.ts';
import { hexOf, hexValue, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Expression, Item } from '../shared/table.ts';
import { CONSUMER_PREFIX, consumerKey } from '../shared/table-key.ts';

export interface OffsetItem {
  readonly stored: StoredOffset;
  /** Random, and replaced by every `set`. Undefined if none has followed the upgrade to layout 9. */
  readonly tag: string | undefined;
}

export function encodeConsumer(
  id: StreamId,
  name: ConsumerName,
  { stored, tag }: OffsetItem,
): Item {
  const { k, s } = consumerKey(id, name);
  return {
    k: textValue(k),
    s: textValue(s),
    o: numberValue(stored.next),
    m: numberValue(stored.writtenMs),
    ...(tag !== undefined && {
      t: hexValue(tag),
      g: numberValue(stored.generation),
      u: numberValue(Number(stored.hasUnfencedReader)),
    }),
  };
}

export function decodeStored(item: Item): StoredOffset {
  return {
    next: offset(numberOf(item, 'o')),
    writtenMs: numberOf(item, 'm'),
    generation: item['g'] === undefined ? 0 : numberOf(item, 'g'),
    hasUnfencedReader: item['u'] === undefined || numberOf(item, 'u') === 1,
  };
}

export function decodeOffsetItem(item: Item): OffsetItem {
  return { stored: decodeStored(item), tag: decodeTag(item) };
}

export function decodeTag(item: Item): string | undefined {
  return item['t'] && hexOf(item, 't');
}

/** Adds the tag to a condition, so that the write cannot apply after a later `set` (PROTOCOL R16). */
export function underTag(tag: string | undefined, condition: string, values?: Item): Expression {
  return tag === undefined
    ? { condition: `${condition} AND attribute_not_exists(#t)`, ...(values && { values }) }
    : { condition: `${condition} AND #t = :tag`, values: { ...values, ':tag': hexValue(tag) } };
}

export function decodeConsumer(item: Item): StoredConsumer {
  const name = textOf(item, 's').slice(CONSUMER_PREFIX.length) as ConsumerName;
  return { name, stored: decodeStored(item) };
}

export interface ConsumerCounter {
  readonly count: number;
  /** Zero if no limit was stored. */
  readonly revision: number;
}

export function decodeCounter(item: Item): ConsumerCounter {
  return {
    count: item['c'] === undefined ? 0 : numberOf(item, 'c'),
    revision: item['r'] === undefined ? 0 : numberOf(item, 'r'),
  };
}
