/** Turns a source's messages into batches, with their origin in headers (SPEC CP1). */

import { Buffer } from 'node:buffer';
import type { OutgoingMessage } from '../../client/publish/outgoing-message.ts';
import { JsonText } from '../../client/resources/exact-json.ts';
import type { Message } from '../../client/shared/message.ts';
import { asFields } from '../../wire/fields.ts';
import { scanFields } from '../../wire/json-text.ts';
import type { Line } from '../shared/upload.ts';

export const ID_HEADER = 'x-copy-id';
export const OFFSET_HEADER = 'x-copy-offset';
const TIME_HEADER = 'x-copy-timestamp';
/** The ids of all streams that a message was copied from, separated by spaces. */
const VIA_HEADER = 'x-copy-via';
const REPLACED_HEADERS = [ID_HEADER, OFFSET_HEADER, VIA_HEADER];
const MAY_BE_COPIED = /x-copy-|\\u/;

/** Leaves room in a request for one more message, and for keys and added headers. */
const BATCH_BYTES_MAX = 2 * 1024 * 1024;

interface Stamp {
  readonly copyId: string;
  readonly sourceId: string;
}

export function earlierSources(message: Message): readonly string[] {
  const via = MAY_BE_COPIED.test(message.headersText) && message.headers[VIA_HEADER];
  return typeof via === 'string' ? via.split(' ') : [];
}

/** Each line's number is its source offset. */
export function* batchesOf(messages: Iterable<Message>, stamp: Stamp): Generator<Line[]> {
  let batch: Line[] = [];
  let bytes = 0;
  for (const message of messages) {
    const headers = headersOf(message, stamp);
    batch.push({ number: message.offset, message: outgoing(message, headers) });
    bytes += message.body.length + headers.length;
    if (bytes < BATCH_BYTES_MAX) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

function outgoing(
  { body, contentType, key, routingKey, properties, offset }: Message,
  headers: string,
): OutgoingMessage {
  return {
    body,
    contentType,
    headers: asFields(new JsonText(headers)),
    publishingId: offset,
    ...(key !== undefined && { key }),
    ...(routingKey !== undefined && { routingKey }),
    ...(Object.keys(properties).length > 0 && { properties }),
  };
}

/** Works on the text, so that numbers keep their precision and HTTP headers their marks. A copy of a copy keeps the first time. */
function headersOf(message: Message, { copyId, sourceId }: Stamp): string {
  const { headersText, offset, timestamp } = message;
  const via = JSON.stringify([...new Set([...earlierSources(message), sourceId])].join(' '));
  const place = `"${ID_HEADER}":"${copyId}","${VIA_HEADER}":${via},"${OFFSET_HEADER}":${offset}`;
  const time = `"${TIME_HEADER}":${timestamp}`;
  if (!MAY_BE_COPIED.test(headersText)) {
    const own = headersText.trim().slice(1, -1).trim();
    return `{${own}${own && ','}${time},${place}}`;
  }
  const bytes = Buffer.from(headersText);
  const kept = scanFields(bytes, 0).filter(({ name }) => !REPLACED_HEADERS.includes(name));
  const fields = kept.map(({ nameStart, value }) => bytes.toString('utf8', nameStart, value.end));
  if (!kept.some(({ name }) => name === TIME_HEADER)) fields.push(time);
  return `{${fields.join(',')},${place}}`;
}
