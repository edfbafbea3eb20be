/** Encodes a receive response in its binary form, which reuses the stored bytes (SPEC S55, S56). */

import { markedText, withoutMarks } from '../../../core/log/http-headers.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import type { DeliveredMessages } from '../../../services/groups/receive/take-messages.ts';
import { decodeBatch } from '../../../services/shared/record-headers.ts';
import { type ClaimCounts, JSON_END } from '../../../wire/binary-claim.ts';
import {
  encodeRecords,
  hasAnyExchange,
  hasAnyHeaders,
  type WireRecord,
} from '../../../wire/record.ts';
import { framePieces } from '../read/message-json.ts';
import { sizeOf } from '../shared/response.ts';
import {
  batchTooLarge,
  claimFields,
  progressFields,
  type ReceivedForm,
  type ReceivedResponse,
} from './received-json.ts';

export function receivedFrames(
  received: ReceivedResponse,
  { chunks, again }: DeliveredMessages,
  { waited, bytesMax = Number.POSITIVE_INFINITY }: ReceivedForm,
): readonly Uint8Array[] {
  const counts: ClaimCounts = {
    count: chunks.reduce((sum, { count }) => sum + count, 0),
    redeliveries: Array.from(again, ([offset, { attempt, delays }]) => ({
      offset,
      attempt,
      delays,
    })),
  };
  const fields = { ...claimFields(received), ...counts, ...progressFields(received, waited) };
  const pieces = [
    Buffer.from(JSON.stringify(fields)),
    Uint8Array.of(JSON_END),
    ...framePieces(chunks.map(shownChunk)),
  ];
  if (sizeOf(pieces) > bytesMax) throw batchTooLarge();
  return pieces;
}

/** Removes what the JSON form does not show: the exchange that routed a message, and the marks of HTTP headers. */
function shownChunk(chunk: StoredChunk): StoredChunk {
  if (!hasAnyHeaders(chunk.records) && !hasAnyExchange(chunk.records)) return chunk;
  const stored = decodeBatch(chunk);
  const shown = stored.map(shownRecord);
  const isSame = shown.every((record, index) => record === stored[index]);
  return isSame ? chunk : { ...chunk, records: encodeRecords(shown) };
}

function shownRecord(record: WireRecord): WireRecord {
  const marked = record.headers && markedText(record.headers);
  if (!marked && record.exchange === undefined) return record;
  const { exchange: _, ...shown } = record;
  return marked ? { ...shown, headers: Buffer.from(withoutMarks(marked)) } : shown;
}
