/** Extracts what a failed call's response says about the cause, as short lines without the target's secrets (SPEC PU19). */

import {
  ERROR_TYPE_BYTES_MAX,
  type HandlerError,
  truncatedReason,
} from '../../../core/groups/failure-reason.ts';
import type { PushTarget } from '../../../core/push/target.ts';
import { asFields } from '../../../wire/fields.ts';

const REQUEST_ID_BYTES_MAX = 64;
const REDACTED = '[redacted]';
/** Any piece of a secret with this length is redacted, because a page can shorten, wrap or escape what it echoes. */
const PIECE_CHARS = 6;
const SEARCHED_CHARS = 4_096;

/** `payload` is that of a function that threw, crashed or timed out. */
export function functionError(
  requestId: unknown,
  payload = '',
  redact: (text: string) => string = (text) => text,
): HandlerError {
  const redacted = (text: unknown) =>
    typeof text === 'string' && redact(lineOf(text).slice(0, SEARCHED_CHARS));
  const { errorType, errorMessage = errorType ? '' : payload } = fieldsOf(payload);
  return {
    type: parseErrorType(redacted(errorType)),
    message: shortLine(redacted(errorMessage)),
    requestId: shortLine(requestId, REQUEST_ID_BYTES_MAX),
  };
}

/** Undefined unless it is a text. */
export function parseErrorType(stated: unknown): string | undefined {
  return shortLine(stated, ERROR_TYPE_BYTES_MAX);
}

function fieldsOf(payload: string): {
  readonly errorType?: unknown;
  readonly errorMessage?: unknown;
} {
  try {
    return asFields(JSON.parse(payload));
  } catch {
    return { errorType: /"errorType": ?"([^"\\]+)"/.exec(payload)?.[1], errorMessage: payload };
  }
}

export function responseError(body: string, secrets: readonly string[]): HandlerError | undefined {
  const response = shortLine(redactor(secrets)(lineOf(body).slice(0, SEARCHED_CHARS)));
  return response ? { response } : undefined;
}

/** Everything in or behind a request that its response must not reveal. */
export function secretsOf(
  { secrets, authorization = '', headers = {} }: PushTarget,
  signature = '',
): readonly string[] {
  const values = [
    ...secrets,
    signature.replaceAll('v1,', ''),
    authorization,
    ...Object.values(headers),
  ];
  const logins = values.flatMap((value) => /^basic +(.+)/i.exec(value)?.[1] ?? []);
  return [...values, ...logins.map((login) => Buffer.from(login, 'base64').toString())];
}

function shortLine(text: unknown, bytesMax?: number): string | undefined {
  return (typeof text === 'string' && truncatedReason(lineOf(text), bytesMax)) || undefined;
}

/** Control characters could command a terminal. Removing NUL also makes UTF-16 readable, and so redactable. */
function lineOf(text: string): string {
  return text
    .replaceAll('\0', '')
    .replace(/[\s\p{Cc}\p{Bidi_Control}]+/gu, ' ')
    .trim();
}

/** One character: as itself, or with the escape of a URL, of JSON or of HTML. */
const CHARACTER =
  /(?:%|\\+u00|\\+x|&#x0*)([0-9a-f]{2});?|&#(\d{1,3});|&(amp|lt|gt|quot|apos);|\\+(["'/\\])|./gis;
const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

function unescaped([written, hex, decimal, entity = '', quoted]: RegExpExecArray): string {
  if (hex || decimal) return String.fromCharCode(Number(decimal ?? `0x${hex}`));
  return (ENTITIES[entity.toLowerCase()] ?? quoted ?? written).charAt(0);
}

/** Has one character for each match. */
function comparable(characters: readonly RegExpExecArray[]): string {
  return characters.map((match) => unescaped(match).toLowerCase().charAt(0)).join('');
}

export function redactor(secrets: readonly string[]): (text: string) => string {
  const known = secrets
    .map(lineOf)
    .flatMap((secret) => [secret.toLowerCase(), comparable([...secret.matchAll(CHARACTER)])])
    .join('\n');
  const pieces = new Set(Array.from(known, (_, at) => known.slice(at, at + PIECE_CHARS)));
  // A shorter secret is redacted only as a whole word.
  const short = known.split(/[\s:;,=]/).filter(({ length }) => length < PIECE_CHARS);
  const words = new Set(short.join().match(/[\p{L}\d]+/gu));
  return (text) => {
    const characters = [...text.matchAll(CHARACTER)];
    const plain = comparable(characters);
    const hidden = new Uint8Array(plain.length);
    for (let at = 0; at + PIECE_CHARS <= plain.length; at++)
      if (pieces.has(plain.slice(at, at + PIECE_CHARS))) hidden.fill(1, at, at + PIECE_CHARS);
    for (const { 0: word, index } of plain.matchAll(/[\p{L}\d]+/gu))
      if (words.has(word)) hidden.fill(1, index, index + word.length);
    const mark = (at: number) => (hidden[at - 1] ? '' : REDACTED);
    return characters.map(([written], at) => (hidden[at] ? mark(at) : written)).join('');
  };
}
