/**
 * The item that lists a stream's drafts (PROTOCOL R38). Attributes: b their first offsets, o their refs, e the offset up
 * to which drafting has come, r the ranges to draft again as pairs of offsets, v a version unique to each put.
 */
import type { StreamId } from '../../core/log/ids.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { decodePieceRef } from '../../format/segments/piece-ref.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { DueContext } from '../maintenance/due-work.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import {
  asBytes,
  asNumber,
  bytesValue,
  listOf,
  listValue,
  numberOf,
  numberValue,
  textValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, Table } from '../shared/table.ts';
import { draftListKey } from '../shared/table-key.ts';
import { type PlacedPiece, pieceValue } from './segment-item.ts';

/** Offsets [base, end). Both are boundaries of refs. */
export interface DraftRange {
  readonly base: number;
  readonly end: number;
}

export interface DraftState {
  /** In offset order. There can be gaps between them. */
  readonly drafts: readonly PlacedPiece[];
  /** Everything below is drafted, is to be redone, or was passed over. */
  readonly end: number;
  /** The ranges of drafts that were found missing or damaged. */
  readonly redo: readonly DraftRange[];
}

export interface DraftList extends DraftState {
  readonly streamId: StreamId;
  readonly version: Attribute | undefined;
}

const NO_DRAFTS: DraftState = { drafts: [], end: 0, redo: [] };

/** A damaged list counts as empty, and the next save replaces it. */
export async function loadDrafts(table: Table, streamId: StreamId): Promise<DraftList> {
  const item = await table.get(draftListKey(streamId));
  const list = { streamId, version: item?.['v'] };
  try {
    return { ...list, ...(item === undefined ? NO_DRAFTS : decodeDrafts(item, streamId)) };
  } catch (error) {
    if (!(error instanceof CorruptChunk)) ignoreCorrupt(error);
    return { ...list, ...NO_DRAFTS };
  }
}

export function decodeDrafts(item: Item, streamId: StreamId): DraftState {
  const label = (): string => `the drafts of stream ${streamId}`;
  const bases = listOf(item, 'b');
  const drafts = listOf(item, 'o').map((encoded, index) => {
    const piece = decodePieceRef(asBytes(encoded, label), label());
    const base = asNumber(bases[index], label);
    return { ...piece, base, end: base + piece.count };
  });
  const offsets = listOf(item, 'r');
  const redo = Array.from({ length: offsets.length / 2 }, (_, index) => ({
    base: asNumber(offsets[2 * index], label),
    end: asNumber(offsets[2 * index + 1], label),
  }));
  return { drafts, end: numberOf(item, 'e'), redo };
}

/** Changes nothing if the list has changed since it was read. */
export async function saveDrafts(
  context: DueContext,
  { streamId, version }: DraftList,
  { drafts, end, redo }: DraftState,
): Promise<void> {
  const { k, s } = draftListKey(streamId);
  const item = {
    k: textValue(k),
    s: textValue(s),
    b: listValue(...drafts.map(({ base }) => numberValue(base))),
    o: listValue(...drafts.map(pieceValue)),
    e: numberValue(end),
    r: listValue(...redo.flatMap((range) => [numberValue(range.base), numberValue(range.end)])),
    v: bytesValue(mintUlid(context)),
  };
  const condition = version
    ? { condition: '#v = :version', values: { ':version': version } }
    : { condition: 'attribute_not_exists(#v)' };
  await context.table.put({ item, ...condition }, 'hint');
}

/** The state in which a draft that cannot be read is to be built again. */
export function withRedo({ drafts, end, redo }: DraftState, broken: PlacedPiece): DraftState {
  return {
    drafts: drafts.filter(({ base }) => base !== broken.base),
    end,
    redo: [...redo, { base: broken.base, end: broken.end }],
  };
}

/** A draft's object is deleted once any of its messages is dropped, because it must not keep their bodies, or once it is packed. */
export function isNeeded(
  { base, end }: DraftRange,
  { first, packedEnd }: { readonly first: number; readonly packedEnd: number },
): boolean {
  return base >= first && end > packedEnd;
}
