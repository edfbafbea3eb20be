/**
 * Parses line-delimited bodies (LF or CRLF). A line is a message body in `application/x-ndjson`, and a message
 * object in `application/vnd.varve.messages+ndjson`.
 */

import { bufferOf, jsonSequence, pieceOf } from './json-body.ts';
import { addMessageObject } from './message-object.ts';
import { JsonRecords } from './plain-json.ts';
import { PublishBuilder } from './publish-builder.ts';
import type { ParsedPublish } from './publish-options.ts';

export function parseNdjson(source: Uint8Array, builder = new PublishBuilder()): ParsedPublish {
  const records = new JsonRecords(builder);
  for (const { number, start, end } of splitLines(source)) {
    const fieldPath = `line ${number}`;
    for (const body of jsonSequence(source.subarray(start, end), fieldPath, number)) {
      records.add(body, fieldPath);
    }
  }
  return records.finish();
}

export function parseMessageLines(
  source: Uint8Array,
  builder = new PublishBuilder(),
): ParsedPublish {
  builder.rejectParameters();
  for (const { number, start, end } of splitLines(source)) {
    const fieldPath = `line ${number}`;
    for (const object of jsonSequence(source.subarray(start, end), fieldPath, number)) {
      addMessageObject(builder, { source: object, piece: pieceOf(object), fieldPath });
    }
  }
  return { built: builder.finish(), options: {} };
}

const TAB = 0x09;
const SPACE = 0x20;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

interface Line {
  /** 1-based. */
  readonly number: number;
  readonly start: number;
  /** Exclusive, without the line end. */
  readonly end: number;
}

/** Skips blank lines, which still count in line numbers. */
export function* splitLines(body: Uint8Array): Generator<Line, void, void> {
  // `Buffer` searches with `memchr`.
  const source = bufferOf(body);
  let [number, start] = [1, 0];
  for (let position = 0; position < source.length; position++) {
    const byte = source[position];
    if (byte === SPACE || byte === TAB || byte === CARRIAGE_RETURN) continue;
    if (byte !== LINE_FEED) {
      position = source.indexOf(LINE_FEED, position);
      if (position < 0) return yield { number, start, end: source.length };
      yield {
        number,
        start,
        end: source[position - 1] === CARRIAGE_RETURN ? position - 1 : position,
      };
    }
    number++;
    start = position + 1;
  }
}
