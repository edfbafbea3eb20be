/** Checks that a segment's retained pieces exist and contain exactly the published messages. */
import type { PlacedPiece, SealedSegment } from '../../../lib/stores/aws/segments/segment-item.ts';
import {
  decodeSegmentBlock,
  type SegmentBlockChunk,
} from '../../../lib/stores/format/segments/segment-block.ts';
import { decodeSegmentIndex } from '../../../lib/stores/format/segments/segment-index.ts';
import { formatUlid } from '../../../lib/stores/format/ulid.ts';
import { logicalBytes } from '../../../lib/wire/record.ts';
import type { Incarnation, StoredPiece } from './incarnation.ts';
import { idText, messageIds } from './message-body.ts';
import type { LoggedMessage } from './true-log.ts';
import { demand, Violation } from './violation.ts';

export function checkPieces(incarnation: Incarnation, { first, pieces }: SealedSegment): void {
  let at = first;
  for (const piece of pieces) {
    const name = formatUlid(piece.ulid);
    const what = () => `${name} [${piece.base}, ${piece.end}) of segment ${first}`;
    demand(piece.base === at && piece.end > at, 'PIECES_WRONG', what);
    at = piece.end;
    const stored = incarnation.pieces.get(name);
    if (stored === undefined && piece.end <= incarnation.tail.first) continue;
    if (stored === undefined) throw new Violation('DANGLING_PIECE', what());
    if (incarnation.rightPieces.has(name)) continue;
    checkPiece(incarnation, piece, stored);
    incarnation.rightPieces.add(name);
  }
}

/** A listed draft may be missing. It has whole commits of one segment, and overlaps no other. */
export function checkDrafts(incarnation: Incarnation): void {
  const { drafts = [], log, pieces, rightPieces } = incarnation;
  for (const [at, draft] of drafts.entries()) {
    const name = formatUlid(draft.ulid);
    const what = () => `${name} [${draft.base}, ${draft.end})`;
    const commits = log.commits.filter(({ base, end }) => base < draft.end && end > draft.base);
    const isWhole = commits[0]?.base === draft.base && commits.at(-1)?.end === draft.end;
    const spansSegments = commits.slice(1).some(({ opensSegment }) => opensSegment);
    const isApart = draft.base >= (drafts[at - 1]?.end ?? 0);
    demand(isWhole && isApart && !spansSegments, 'DRAFT_WRONG', what);
    if (!pieces.has(name) || rightPieces.has(name)) continue;
    checkPiece(incarnation, draft, pieces.get(name));
    rightPieces.add(name);
  }
}

/** A listed key index may be missing. It covers only sealed offsets, and overlaps no other. */
export function checkKeyIndexes({ keyIndexes = [], sealedEnd = Infinity }: Incarnation): void {
  for (const [at, { base, end }] of keyIndexes.entries()) {
    const isApart = base >= (keyIndexes[at - 1]?.end ?? 0);
    demand(isApart && end <= sealedEnd, 'KEY_INDEX_WRONG', () => `[${base}, ${end})`);
  }
}

function checkPiece({ log }: Incarnation, piece: PlacedPiece, stored: StoredPiece): void {
  const { base, end } = piece;
  const what = () => `${formatUlid(piece.ulid)} [${base}, ${end})`;
  const isNamed = stored.first === base && stored.end === end;
  demand(isNamed && stored.bytes.length === piece.bytes, 'PIECES_WRONG', what);
  const found = chunksOf(piece, stored.bytes);
  const wanted = publishedChunks(log.messages.slice(base, end));
  demand(found.length === wanted.length, 'PIECES_WRONG', what);
  for (const [at, chunk] of found.entries()) {
    const messages = wanted[at] ?? [];
    const isSame =
      chunk.base === messages[0]?.offset &&
      chunk.bytes === logicalBytes(chunk.records, messages.length) &&
      messages.every(({ timeMs }) => timeMs === chunk.timeMs) &&
      messageIds(chunk).map(idText).join() === messages.map(idText).join();
    demand(isSame, 'PIECES_WRONG', () => `${what()}, chunk ${chunk.base}`);
  }
}

function chunksOf({ indexStart, ulid }: PlacedPiece, bytes: Uint8Array) {
  const name = formatUlid(ulid);
  const { blocks } = decodeSegmentIndex(bytes.slice(indexStart), name);
  return blocks.flatMap((block): readonly SegmentBlockChunk[] => {
    const encoded = bytes.slice(block.start, block.start + block.size);
    return decodeSegmentBlock(encoded, block, name);
  });
}

/** Messages that were stored by one request, or released together. */
function publishedChunks(
  messages: readonly LoggedMessage[],
): readonly (readonly LoggedMessage[])[] {
  return [...Map.groupBy(messages, ({ chunk }) => chunk).values()];
}
