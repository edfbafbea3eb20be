/**
 * A consumer's item, and its updates. The stream's counter item has c count, l limit and r the settings revision of
 * that limit.
 */
import {
  changedOffset,
  type OffsetChange,
  offsetReached,
  type StoredOffset,
} from '../../../core/consumers/stored-offset.ts';
import { type ConsumerName, offset, type StreamId } from '../../../core/log/ids.ts';
import type { StoredConsumer } from '../../../ports/consumers.ts';
import { hexOf, hexValue, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Attribute, Expression, Item, UpdateRequest } from '../shared/table.ts';
import { CONSUMER_PREFIX, consumerKey } from '../shared/table-key.ts';

export interface OffsetItem {
  readonly stored: StoredOffset;
  /** Random, and replaced by every `set`. Undefined if none has followed the upgrade to layout 9. */
  readonly tag: string | undefined;
}

/** The attributes as paths in an expression. `t`, `g` and `u` exist since layout 9. */
const CONSUMER = {
  next: '#o',
  writtenMs: '#m',
  tag: '#t',
  generation: '#g',
  hasUnfencedReader: '#u',
  selection: '#f',
  /** The selection applies only while this is the item's tag, so every `set` ends it, also one by 0.12.0. */
  selectionTag: '#h',
} as const;

/** The `selectionTag` of an item without a tag. */
const NO_TAG = '00';

type OffsetUpdate = Omit<UpdateRequest, 'key'>;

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
    ...(stored.selection !== undefined && {
      f: numberValue(stored.selection),
      h: hexValue(tag ?? NO_TAG),
    }),
  };
}

export function decodeStored(item: Item): StoredOffset {
  const hasSelection = item['h'] !== undefined && hexOf(item, 'h') === (decodeTag(item) ?? NO_TAG);
  return {
    next: offset(numberOf(item, 'o')),
    writtenMs: numberOf(item, 'm'),
    generation: item['g'] === undefined ? 0 : numberOf(item, 'g'),
    hasUnfencedReader: item['u'] === undefined || numberOf(item, 'u') === 1,
    ...(hasSelection && { selection: numberOf(item, 'f') }),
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
    ? {
        condition: `${condition} AND attribute_not_exists(${CONSUMER.tag})`,
        ...(values && { values }),
      }
    : {
        condition: `${condition} AND ${CONSUMER.tag} = :tag`,
        values: { ...values, ':tag': hexValue(tag) },
      };
}

/** Applies the change unless another `set` has followed `expected`. A `set` stores `newTag`. */
export function offsetUpdate(
  change: OffsetChange,
  expected: OffsetItem,
  newTag: string,
): OffsetUpdate {
  const { generation, hasUnfencedReader } = changedOffset(expected.stored, change);
  const { set, condition, values } = withSelection(moveOffset(change, expected), change, expected);
  if (change.kind === 'set') {
    set.push(`${CONSUMER.tag} = :newTag`, `${CONSUMER.generation} = :generation`);
    values[':newTag'] = hexValue(newTag);
    values[':generation'] = numberValue(generation);
  }
  if (change.kind === 'advance' || change.isCommit) {
    set.push(`${CONSUMER.hasUnfencedReader} = :unfenced`);
    values[':unfenced'] = numberValue(Number(hasUnfencedReader));
  }
  return { update: `SET ${set.join(', ')}`, ...underTag(expected.tag, condition, values) };
}

interface Clauses {
  readonly set: string[];
  readonly condition: string;
  readonly values: Record<string, Attribute>;
}

/** Also stores a commit's selection, unless the item has another (SPEC C15). */
function withSelection(
  clauses: Clauses,
  { kind, selection }: OffsetChange,
  { tag = NO_TAG }: OffsetItem,
): Clauses {
  if (kind === 'set' || selection === undefined) return clauses;
  const isSame = `${CONSUMER.selection} = :selection`;
  const hasNone = `attribute_not_exists(${CONSUMER.selectionTag}) OR ${CONSUMER.selectionTag} <> :selectionTag`;
  return {
    set: [...clauses.set, isSame, `${CONSUMER.selectionTag} = :selectionTag`],
    condition: `${clauses.condition} AND (${isSame} OR ${hasNone})`,
    values: {
      ...clauses.values,
      ':selection': numberValue(selection),
      ':selectionTag': hexValue(tag),
    },
  };
}

/** Stores the offset, if that moves it in the expected direction. */
function moveOffset(change: OffsetChange, expected: OffsetItem): Clauses {
  const set = [`${CONSUMER.next} = :next`, `${CONSUMER.writtenMs} = :now`];
  const values = { ':next': numberValue(change.next), ':now': numberValue(change.nowMs) };
  if (change.kind === 'set') {
    const comparison = isRewind(change, expected) ? '>' : '<=';
    return { set, condition: `${CONSUMER.next} ${comparison} :next`, values };
  }
  return {
    set,
    condition: `${CONSUMER.next} < :next AND ${CONSUMER.next} >= :reached`,
    values: { ...values, ':reached': numberValue(offsetReached(change.generation)) },
  };
}

export function isRewind(change: OffsetChange, { stored }: OffsetItem): boolean {
  return change.kind === 'set' && change.next < stored.next;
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
