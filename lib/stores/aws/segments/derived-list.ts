/**
 * An item that lists derived objects of a stream: its drafts or its key indexes (PROTOCOL R38, R40). Attributes: b their
 * first offsets, o their refs, v a version unique to each put.
 */
import { decodePieceRef } from '../../format/segments/piece-ref.ts';
import type { DueContext } from '../maintenance/due-work.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import {
  asBytes,
  asNumber,
  bytesValue,
  listOf,
  listValue,
  numberValue,
  textValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, ItemKey } from '../shared/table.ts';
import { type PlacedPiece, pieceValue } from './segment-item.ts';

/** Keeps an item within 40 KB. */
export const LISTED_MAX = 1_000;

export function decodeListed(item: Item, label: () => string): readonly PlacedPiece[] {
  const bases = listOf(item, 'b');
  return listOf(item, 'o').map((encoded, index) => {
    const piece = decodePieceRef(asBytes(encoded, label), label());
    const base = asNumber(bases[index], label);
    return { ...piece, base, end: base + piece.count };
  });
}

interface ListChange {
  readonly key: ItemKey;
  /** The version that the item had when it was read. */
  readonly version: Attribute | undefined;
  readonly listed: readonly PlacedPiece[];
  readonly attributes?: Item;
}

/** Changes nothing if the list has changed since it was read. */
export async function saveListed(
  context: DueContext,
  { key, version, listed, attributes }: ListChange,
): Promise<void> {
  const item = {
    ...attributes,
    k: textValue(key.k),
    s: textValue(key.s),
    b: listValue(...listed.map(({ base }) => numberValue(base))),
    o: listValue(...listed.map(pieceValue)),
    v: bytesValue(mintUlid(context)),
  };
  const condition = version
    ? { condition: '#v = :version', values: { ':version': version } }
    : { condition: 'attribute_not_exists(#v)' };
  await context.table.put({ item, ...condition }, 'hint');
}
