/** Encodes stored messages for reads: JSON bodies verbatim, valid text as text, and the rest as base64. */

import { isUtf8 } from 'node:buffer';
import { markedText, withoutMarks } from '../../../core/log/http-headers.ts';
import { isTextType } from '../../../core/log/message.ts';
import { bodyAsUtf8 } from '../../../core/text.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { charsetOf, isJsonType } from '../../../wire/content-type.ts';
import { encodeFrameHeader } from '../../../wire/frame.ts';
import { isPlainText } from '../../../wire/json-grammar.ts';
import { compactJson } from '../../../wire/json-text.ts';
import { decodeRecord, type WireRecord } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { bufferOf } from '../body/json-body.ts';
import { holdsJson } from '../shared/event-data.ts';
import type { ByteWriter } from './byte-writer.ts';

export interface BodyEncoding {
  /** `?body=base64`. Takes precedence. */
  readonly base64: boolean;
  /** `?body=parsed` (SPEC IN8). */
  readonly parsed?: boolean;
}

export interface BodyForm extends BodyEncoding {
  /** For line-based formats, where a body containing CR or LF must use base64. */
  readonly oneLine: boolean;
}

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

const DEFAULT_TYPES = {
  json: 'application/json',
  text: 'text/plain; charset=utf-8',
  base64: 'application/octet-stream',
} as const;

const BODY_FIELDS = { json: '"json":', text: '"text":', base64: '"base64":' } as const;

export interface ChunkForm {
  readonly form: BodyForm;
  /** Called before each message but the first of the chunk. */
  separate(): void;
  /** Extra JSON fields for this offset, each followed by a comma. */
  extraFields?(offset: number): string;
}

export function writeChunkMessages(
  writer: ByteWriter,
  chunk: StoredChunk,
  options: ChunkForm,
): void {
  const reader = new VarintReader(chunk.records);
  const timestamp = `,"timestamp":${chunk.timeMs},`;
  const form = { form: options.form, jsonChecked: chunk.jsonChecked };
  for (let index = 0; index < chunk.count; index++) {
    if (index > 0) options.separate();
    const record = decodeRecord(reader);
    const offset = chunk.base + index;
    writer.ascii('{"offset":');
    writer.ascii(String(offset));
    writer.ascii(timestamp);
    if (options.extraFields !== undefined) writer.ascii(options.extraFields(offset));
    writeMessageFields(writer, record, form);
    writer.ascii('}');
  }
}

interface MessageForm {
  readonly form: BodyForm;
  /** JSON bodies were validated on publish. */
  readonly jsonChecked: boolean;
}

/** Writes all fields except offset and timestamp, without braces. */
export function writeMessageFields(
  writer: ByteWriter,
  record: WireRecord,
  form: MessageForm,
): void {
  if (!form.form.parsed) {
    writeFields(writer, record, bodyKind(record, form));
    return;
  }
  const { kind, body = record.body } = parsedBody(record, form);
  const start = writer.finish().length;
  writeFields(writer, { ...record, body }, kind);
  const text = bufferOf(writer.finish()).toString('utf8', start);
  const escaped = text.replace(
    LINE_SEPARATORS,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  if (escaped.length === text.length) return;
  writer.truncate(start);
  writer.utf8(escaped);
}

/** JSON allows these in strings, but some line readers split at them. */
const LINE_SEPARATORS = /[\u0085\u2028\u2029]/g;

function parsedBody(
  { body, contentType }: WireRecord,
  { form, jsonChecked }: MessageForm,
): { readonly kind: BodyKind; readonly body?: Uint8Array } {
  const isJson = isJsonType(contentType);
  if (form.base64 || !(isJson || isTextType(contentType))) return { kind: 'base64' };
  const text = bodyAsUtf8(body, charsetOf(contentType));
  if (text === undefined) return { kind: isUtf8(body) ? 'text' : 'base64' };
  if (!isJson || !(jsonChecked || holdsJson(text))) return { kind: 'text', body: text };
  return { kind: 'json', body: hasLineEnd(text) ? compactJson(text) : text };
}

function writeFields(writer: ByteWriter, record: WireRecord, kind: BodyKind): void {
  const marked = record.headers && markedText(record.headers);
  writeBody(writer, record, kind);
  writeText(writer, 'key', record.key);
  writeText(writer, 'routing_key', record.routingKey);
  writeVerbatim(writer, 'headers', marked ? Buffer.from(withoutMarks(marked)) : record.headers);
  writeVerbatim(writer, 'properties', record.properties);
}

type BodyKind = keyof typeof DEFAULT_TYPES;

function bodyKind(record: WireRecord, { form, jsonChecked }: MessageForm): BodyKind {
  const { body, contentType } = record;
  if (form.base64 || (form.oneLine && hasLineEnd(body))) return 'base64';
  if (isJsonType(contentType)) {
    if (jsonChecked || holdsJson(body)) return 'json';
    return isUtf8(body) ? 'text' : 'base64';
  }
  return isTextType(contentType) && isUtf8(body) ? 'text' : 'base64';
}

/** `Buffer` searches with `memchr`, and `Uint8Array` byte by byte. */
function hasLineEnd(body: Uint8Array): boolean {
  const bytes = bufferOf(body);
  return bytes.includes(LINE_FEED) || bytes.includes(CARRIAGE_RETURN);
}

/** Omits the content type if the field name implies it. */
function writeBody(writer: ByteWriter, record: WireRecord, kind: BodyKind): void {
  writer.ascii(BODY_FIELDS[kind]);
  if (kind === 'json') writer.bytes(record.body);
  else if (kind === 'text') writeString(writer, record.body);
  else writer.ascii(`"${bufferOf(record.body).toString('base64')}"`);

  if (record.contentType === DEFAULT_TYPES[kind]) return;
  writer.utf8(`,"content_type":${JSON.stringify(record.contentType)}`);
}

function writeText(writer: ByteWriter, name: string, value: Uint8Array | undefined): void {
  if (value === undefined) return;
  writer.ascii(`,"${name}":`);
  writeString(writer, value);
}

/** Copies text that needs no escaping, to avoid allocating a string. */
function writeString(writer: ByteWriter, utf8: Uint8Array): void {
  if (!isPlainText(utf8)) {
    writer.utf8(JSON.stringify(bufferOf(utf8).toString('utf8')));
    return;
  }
  writer.ascii('"');
  writer.bytes(utf8);
  writer.ascii('"');
}

function writeVerbatim(writer: ByteWriter, name: string, value: Uint8Array | undefined): void {
  if (value === undefined) return;
  writer.ascii(`,"${name}":`);
  writer.bytes(value);
}

/** `[{…},{…}]` */
export function writeMessageArray(
  writer: ByteWriter,
  chunks: readonly StoredChunk[],
  form: BodyForm,
): void {
  const separate = () => writer.ascii(',');
  writer.ascii('[');
  chunks.forEach((chunk, index) => {
    if (index > 0) separate();
    writeChunkMessages(writer, chunk, { form, separate });
  });
  writer.ascii(']');
}

export function writeMessageLines(
  writer: ByteWriter,
  chunks: readonly StoredChunk[],
  form: BodyEncoding,
): void {
  const separate = () => writer.ascii('\n');
  for (const chunk of chunks) {
    writeChunkMessages(writer, chunk, { form: { ...form, oneLine: true }, separate });
    separate();
  }
}

export function writeBodyLines(writer: ByteWriter, chunks: readonly StoredChunk[]): void {
  for (const chunk of chunks) {
    const reader = new VarintReader(chunk.records);
    for (let index = 0; index < chunk.count; index++) {
      writer.bytes(decodeRecord(reader).body);
      writer.ascii('\n');
    }
  }
}

/** One frame per chunk, reusing the stored bytes. */
export function framePieces(chunks: readonly StoredChunk[]): Uint8Array[] {
  return chunks.flatMap(({ base, timeMs, count, records }) => {
    const position = { base, timestampMs: timeMs };
    return [encodeFrameHeader({ count, records, position }), records];
  });
}

export function bodyEncoding(parameter: 'base64' | 'parsed' | undefined): BodyEncoding {
  return { base64: parameter === 'base64', parsed: parameter === 'parsed' };
}
