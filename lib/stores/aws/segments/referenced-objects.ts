/** Walks all that a stream refers to, a page at a time, for the audit and the repair. */
import type { StreamId } from '../../../core/log/ids.ts';
import type { Table } from '../shared/table.ts';
import { type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import { indexRefs } from '../streams/stream-index.ts';
import type { Tail } from '../streams/tail-item.ts';
import type { PlacedPiece } from './segment-item.ts';
import { PAGE_ITEMS } from './step-budget.ts';
import { sealedFrom } from './stream-segments.ts';

export async function* referencedChunks(table: Table, tail: Tail): AsyncGenerator<PlacedRef> {
  yield* indexRefs(table, tail.streamId, { from: 0, end: tail.base, pageSize: PAGE_ITEMS });
  yield* placeRefs(tail, tail.refs);
}

export async function* referencedPieces(table: Table, id: StreamId): AsyncGenerator<PlacedPiece> {
  for await (const { pieces } of sealedFrom(table, id, 0)) yield* pieces;
}
