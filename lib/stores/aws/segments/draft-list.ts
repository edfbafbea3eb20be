/**
 * The item that lists a stream's drafts (PROTOCOL R38). Its further attributes: e the offset up to which drafting has
 * come, r the ranges to draft again as pairs of offsets.
 */

import type { StreamId } from '../../../core/log/ids.ts';
import type { DueContext } from '../maintenance/due-work.ts';
import { asNumber, listOf, listValue, numberOf, numberValue } from '../shared/attribute.ts';
import type { Attribute, Item, Table } from '../shared/table.ts';
import { draftListKey } from '../shared/table-key.ts';
import { unlessDamaged } from '../shared/unless-damaged.ts';
import { decodeListed, saveListed } from './derived-list.ts';
import type { PlacedPiece } from './segment-item.ts';

/** Offsets [base, end). Both are boundaries of refs. */
export interface DraftRange {
  readonly base: number;
  readonly end: number;
}

export interface DraftState {
  /** In offset order. There can be gaps between them. */
  readonly drafts: readonly PlacedPiece[];
  /** Every offset below this is in a draft or in `redo`, or gets no draft. */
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
  const state = (item && unlessDamaged(() => decodeDrafts(item, streamId))) ?? NO_DRAFTS;
  return { ...state, streamId, version: item?.['v'] };
}

export function decodeDrafts(item: Item, streamId: StreamId): DraftState {
  const label = (): string => `the drafts of stream ${streamId}`;
  const drafts = decodeListed(item, label);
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
  const attributes = {
    e: numberValue(end),
    r: listValue(...redo.flatMap((range) => [numberValue(range.base), numberValue(range.end)])),
  };
  await saveListed(context, { key: draftListKey(streamId), version, listed: drafts, attributes });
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
