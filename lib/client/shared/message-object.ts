/**
 * Decodes a message from the API's JSON. A `json` body and the headers are kept byte for byte; `text` and `base64` are
 * decoded to the published bytes.
 */
import { skipSpace } from '../../wire/json-grammar.ts';
import { type JsonPiece, scanFields } from '../../wire/json-text.ts';
import type { WireRecord } from '../../wire/record.ts';
import { integer } from '../read/page.ts';
import { badAnswer } from './client-error.ts';

const DEFAULT_TYPES = {
  json: 'application/json',
  text: 'text/plain; charset=utf-8',
  base64: 'application/octet-stream',
} as const;

const COLON = 0x3a;
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** The byte range of each field of a JSON object. */
export type Members = ReadonlyMap<string, JsonPiece>;

export function membersOf(source: Uint8Array, start: number): Members {
  return new Map(
    scanFields(source, start).map(({ name, value }) => [
      name,
      name === 'json' ? withSpace(source, value) : value,
    ]),
  );
}

/** The service adds no white space, so any around a body is part of it (SPEC IN62). */
function withSpace(source: Uint8Array, value: JsonPiece): JsonPiece {
  const start = source.lastIndexOf(COLON, value.start - 1) + 1;
  return { ...value, start, end: skipSpace(source, value.end) };
}

export function placeOf(source: Uint8Array, fields: Members) {
  return {
    offset: integer(textOf(source, fields.get('offset')), 'offset'),
    timestamp: integer(textOf(source, fields.get('timestamp')), 'timestamp'),
  };
}

export function recordOf(source: Uint8Array, fields: Members): WireRecord {
  const key = stringOf(source, fields.get('key'));
  const routingKey = stringOf(source, fields.get('routing_key'));
  const headers = bytesOf(source, fields.get('headers'));
  const properties = bytesOf(source, fields.get('properties'));
  return {
    ...bodyOf(source, fields),
    ...(key !== undefined && { key: encoder.encode(key) }),
    ...(routingKey !== undefined && { routingKey: encoder.encode(routingKey) }),
    ...(headers && { headers }),
    ...(properties && { properties }),
  };
}

function bodyOf(source: Uint8Array, fields: Members) {
  const contentType = stringOf(source, fields.get('content_type'));
  const json = bytesOf(source, fields.get('json'));
  if (json !== undefined) return { body: json, contentType: contentType ?? DEFAULT_TYPES.json };

  const text = stringOf(source, fields.get('text'));
  if (text !== undefined) {
    return { body: encoder.encode(text), contentType: contentType ?? DEFAULT_TYPES.text };
  }
  const base64 = stringOf(source, fields.get('base64'));
  if (base64 === undefined) throw badAnswer('a message has no body');
  return { body: decodeBase64(base64), contentType: contentType ?? DEFAULT_TYPES.base64 };
}

function bytesOf(source: Uint8Array, piece: JsonPiece | undefined): Uint8Array | undefined {
  return piece && source.subarray(piece.start, piece.end);
}

export function textOf(source: Uint8Array, piece: JsonPiece | undefined): string | undefined {
  return piece && decoder.decode(bytesOf(source, piece));
}

/** JSON.parse is safe here: V8 can confuse escaped field names, but a string has none. */
export function stringOf(source: Uint8Array, piece: JsonPiece | undefined): string | undefined {
  const text = textOf(source, piece);
  return text === undefined ? undefined : String(JSON.parse(text));
}

/** `atob` is the one decoder that every runtime has. */
export function decodeBase64(base64: string): Uint8Array {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length);
  for (let index = 0; index < binary.length; index++) bytes[index] = binary.charCodeAt(index);
  return bytes;
}

/** Converts string and base64 decoding errors to `bad_answer`. Other damage shows up as a missing field. */
export function decodedAnswer<Value>(what: string, decode: () => Value): Value {
  try {
    return decode();
  } catch (cause) {
    if (!(cause instanceof SyntaxError || cause instanceof DOMException)) throw cause;
    throw badAnswer(`${what} is malformed`, cause);
  }
}
