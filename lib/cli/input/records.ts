/** Takes keys and whole messages from JSON records, and recognizes input that its default format would misread. */

import { Buffer } from 'node:buffer';
import type { OutgoingMessage } from '../../client/publish/outgoing-message.ts';
import { OWN_TIMESTAMP } from '../../client/publish/outgoing-message.ts';
import { type Members, recordOf } from '../../client/shared/message-object.ts';
import { isJsonText, jsonValueEnd } from '../../wire/json-grammar.ts';
import { JsonPath } from '../../wire/json-path.ts';
import { type JsonPiece, scanFields } from '../../wire/json-text.ts';
import { IDEMPOTENCY_KEY_BYTES_MAX } from '../../wire/request-limits.ts';
import { firstCharacter } from './lines.ts';

function fieldsOf(body: Buffer): ReadonlyMap<string, JsonPiece> {
  return firstCharacter(body) === '{' && isJsonText(body) ? valuesOf(body, 0) : new Map();
}

export function keyOf(body: Buffer, path: string, flag = '--key-field'): string | undefined {
  const field = isJsonText(body) ? new JsonPath(path) : undefined;
  const key = field?.text(body);
  if (key !== undefined) return key;
  const piece = field?.find(body);
  const names = [...fieldsOf(body).keys()].slice(0, 20).join(', ');
  throw new Error(
    `${flag} needs a JSON object whose field "${path}" is a string or number${names && !piece ? `; this one has ${names}` : ''}`,
  );
}

/** An empty cell is an error, because all such rows would be duplicates of each other. */
export function idempotencyKeyOf(body: Buffer, path: string): string {
  const flag = '--idempotency-key-field';
  const key = keyOf(body, path, flag) ?? '';
  if (key !== '' && key.trim() === '')
    throw new Error(
      `${flag} needs an id in the field "${path}", but this one is blank; correct it, or name another field`,
    );
  if (isIdempotencyKey(key)) return key;
  throw new Error(
    `${flag} needs 1 to ${IDEMPOTENCY_KEY_BYTES_MAX} bytes in the field "${path}", but this one has ${Buffer.byteLength(key)}; correct it, or name another field`,
  );
}

export function isIdempotencyKey(key: string): boolean {
  return key !== '' && Buffer.byteLength(key) <= IDEMPOTENCY_KEY_BYTES_MAX;
}

/** Without the white space around a value, which in a file is only layout. */
function valuesOf(source: Uint8Array, start: number): Members {
  return new Map(scanFields(source, start).map(({ name, value }) => [name, value]));
}

function bodyField(fields: ReadonlyMap<string, unknown>): string | undefined {
  return ['json', 'text', 'base64'].find((name) => fields.has(name));
}

/** The message that a line of `--json` output describes. */
export function printedMessage(line: Buffer): OutgoingMessage & { readonly body: Buffer } {
  const fields = fieldsOf(line);
  const kind = bodyField(fields);
  if (!kind)
    throw new Error(
      '--format messages needs objects with a json, text or base64 field, as varve read --json prints',
    );
  if (fields.has('timestamp') && !fields.has('offset')) throw new Error(OWN_TIMESTAMP);
  const { body, contentType, key, routingKey, headers, properties } = recordOf(line, fields);
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
  return {
    body: Buffer.from(body),
    // The output has converted text to UTF-8.
    contentType:
      kind === 'base64'
        ? contentType
        : contentType.replace(/(; *charset=)(?!"?utf-8)[^;]*/i, '$1utf-8'),
    ...(key && { key: text(key) }),
    ...(routingKey && { routingKey: text(routingKey) }),
    ...(headers && { headers: JSON.parse(text(headers), exactNumber) }),
    ...(properties && { properties: JSON.parse(text(properties), exactNumber) }),
  };
}

function exactNumber(_name: string, value: unknown, { source }: { source?: string }): unknown {
  const isRounded = typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return isRounded && source ? JSON.rawJSON(source) : value;
}

/** Advice for input that probably needs another format. `bodies` are its first lines, or the whole of a JSON file. */
export function formatAdvice(bodies: readonly Buffer[], file = ''): string | undefined {
  const lines = bodies.slice(0, 20).filter((line) => firstCharacter(line) !== '');
  const [first] = lines;
  if (!first) return undefined;
  const fields = fieldsOf(first);
  if (fields.has('offset') && fields.has('timestamp') && bodyField(fields))
    return 'the input looks like the output of --json; to publish the messages that it describes, add --format messages';
  if (hasRecords(lines))
    return 'the input looks like a JSON array or JSON that is not one value per line; for one message per record, add --format records';
  if (isJsonText(first) && /[[{]/.test(firstCharacter(first))) return undefined;
  const table = /\.(csv|tsv)(?:\.gz)?$/i.exec(file)?.[1]?.toLowerCase() ?? tableFormat(lines);
  if (table)
    return `the input looks like ${table.toUpperCase()}; for one JSON message per row, add --format ${table}`;
  return /\r./.test(first.toString()) && lines.length === 1
    ? "the lines end in a carriage return, so they are one message; convert them with tr '\\r' '\\n'"
    : undefined;
}

function hasRecords([first = Buffer.alloc(0), ...rest]: readonly Buffer[]): boolean {
  const end = jsonValueEnd(first, 0);
  if (end === first.length) return rest.length === 0 && firstCharacter(first) === '[';
  if (end >= 0)
    return (
      /^\s*[[{].*[\]}]\s*[[{]$/s.test(first.toString('latin1', 0, end + 1)) &&
      jsonValueEnd(first, end) >= 0
    );
  // Valid until the line ends, unlike "[INFO] started". A line that is too long can end inside a token.
  return /[[{]/.test(firstCharacter(first)) && ~end >= first.length - (first.length > 100 ? 6 : 0);
}

/** A row of short names, and rows with as many values. */
function tableFormat(lines: readonly Buffer[]): string | undefined {
  const rows = lines
    .join('\n')
    .replace(/"[^"]*"/g, 'q')
    .split('\n')
    .slice(0, 5);
  const delimiter = ['\t', ';', ','].find((one) => {
    const [names = [], ...values] = rows.map((row) => row.split(one));
    const isHeader =
      names.length > 1 && names.every((name) => /^[\p{L}_][^:=!?]{0,40}$/u.test(name));
    return isHeader && values.length > 0 && values.every(({ length }) => length === names.length);
  });
  return delimiter && (delimiter === '\t' ? 'tsv' : 'csv');
}
