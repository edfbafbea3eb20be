/**
 * Validates CloudEvents attributes in any encoding (CloudEvents 1.0, "Context Attributes"; SPEC CE2). Validation is
 * strict because one invalid event would make readers reject a whole page.
 */
import { quote } from '../quote.ts';
import { isRfc3339 } from '../values/instant.ts';
import { isUri, isUriReference } from '../values/uri.ts';
import { checkContentType } from './message.ts';

export type AttributeValue = string | number | boolean;

export type ParsedAttribute =
  | { readonly kind: 'ok'; readonly value: AttributeValue }
  | { readonly kind: 'reject'; readonly reason: string };

export const EVENT_VERSION = '1.0';
export const REQUIRED_ATTRIBUTES = ['specversion', 'id', 'source', 'type'] as const;

/** These two map to the message's content type and key. */
export const DATA_TYPE = 'datacontenttype';
export const PARTITION_KEY = 'partitionkey';

const INTEGER_MIN = -(2 ** 31);
const INTEGER_MAX = 2 ** 31 - 1;

/** Control characters, unpaired surrogates and noncharacters. */
const DISALLOWED = /[\p{Cc}\p{Cs}\p{Noncharacter_Code_Point}]/u;

type ErrorMessage = string | undefined;

const NAMED: ReadonlyMap<string, (text: string) => ErrorMessage> = new Map([
  ['specversion', versionError],
  ['id', acceptAny],
  ['source', (text) => (isUriReference(text) ? undefined : 'must be a URI reference (RFC 3986)')],
  ['type', acceptAny],
  ['subject', acceptAny],
  ['dataschema', (text) => (isUri(text) ? undefined : 'must be a URI with its scheme (RFC 3986)')],
  ['time', timeError],
  [DATA_TYPE, contentTypeError],
  [PARTITION_KEY, acceptAny],
]);

/** Unknown names are extension attributes. */
export function parseAttribute(name: string, value: unknown): ParsedAttribute {
  const check = NAMED.get(name);
  if (check === undefined) return parseExtension(name, value);
  if (typeof value !== 'string') return reject('must be a string');

  const error = value === '' ? 'must not be empty' : (textError(value) ?? check(value));
  return error === undefined ? { kind: 'ok', value } : reject(error);
}

function parseExtension(name: string, value: unknown): ParsedAttribute {
  if (!/^[a-z0-9]+$/.test(name) || name === 'data') {
    return reject('is not a valid attribute name; use only a-z and 0-9, and not the name "data"');
  }
  if (typeof value === 'boolean') return { kind: 'ok', value };
  if (typeof value === 'number' && isInt32(value)) return { kind: 'ok', value };
  if (typeof value !== 'string') {
    return reject('must be a string, a boolean or a 32-bit integer');
  }
  const error = textError(value);
  return error === undefined ? { kind: 'ok', value } : reject(error);
}

function isInt32(value: number): boolean {
  return Number.isInteger(value) && value >= INTEGER_MIN && value <= INTEGER_MAX;
}

function textError(text: string): ErrorMessage {
  if (!DISALLOWED.test(text)) return undefined;
  return 'must not contain control characters, unpaired surrogates or Unicode noncharacters';
}

function versionError(text: string): ErrorMessage {
  if (text === EVENT_VERSION) return undefined;
  return `must be "${EVENT_VERSION}", the only supported version, not ${quote(text)}`;
}

function timeError(text: string): ErrorMessage {
  return isRfc3339(text)
    ? undefined
    : 'must be an RFC 3339 timestamp, such as 2026-11-29T10:00:00Z';
}

function contentTypeError(text: string): ErrorMessage {
  const error = checkContentType(text);
  return error && 'must be type/subtype in ASCII, at most 255 characters';
}

function acceptAny(): ErrorMessage {
  return undefined;
}

function reject(reason: string): ParsedAttribute {
  return { kind: 'reject', reason };
}
