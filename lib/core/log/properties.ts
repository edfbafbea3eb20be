/** The allowed message properties and their types. */
import { isFields } from '../../wire/fields.ts';
import { quote } from '../quote.ts';

const TEXTS = new Set([
  'message_id',
  'correlation_id',
  'reply_to',
  'type',
  'app_id',
  'user_id',
  'content_encoding',
  'expiration',
]);
const INTEGERS = new Set(['priority', 'timestamp', 'ingested_at']);

/** The first validation error, if any. */
export function propertiesError(
  properties: Readonly<Record<string, unknown>>,
): { readonly field: string; readonly reason: string } | undefined {
  for (const [name, value] of Object.entries(properties)) {
    const reason = propertyError(name, value);
    if (reason !== undefined) return { field: `properties.${name.slice(0, 64)}`, reason };
  }
  return undefined;
}

function propertyError(name: string, value: unknown): string | undefined {
  if (name === 'amqp') return amqpError(value);
  if (name === 'expiration' && typeof value === 'number') return propertyError(name, String(value));
  if (TEXTS.has(name)) {
    if (typeof value !== 'string' || !value.isWellFormed()) return `${name} must be a string`;
    if (name !== 'expiration' || /^[0-9]+$/.test(value)) return undefined;
    return 'expiration must be a non-negative integer or a string of digits, in milliseconds';
  }
  if (INTEGERS.has(name)) {
    return Number.isSafeInteger(value) && Number(value) >= 0
      ? undefined
      : `${name} must be an integer from 0 to 2^53 - 1`;
  }
  return `unknown property ${quote(name)}; valid properties are ${[...TEXTS, ...INTEGERS, 'amqp'].join(', ')}`;
}

/** The parts of an AMQP message that no other field represents (SPEC AM8). */
export interface AmqpProperties {
  readonly delivery_mode?: number;
  readonly cluster_id?: string;
  /** The exchange that routed the message to a stream. */
  readonly exchange?: string;
  /** The original content type if it was not a media type, or null if there was none. */
  readonly content_type?: string | null;
  /** Header field types by JSON pointer. Present if the message had a header table. */
  readonly types?: Readonly<Record<string, string>>;
  /** Properties that are not UTF-8 or exceed 2^53 - 1, and the `sections` of a stream client's message. */
  readonly base64?: Readonly<Record<string, string>>;
}

/** The key in `types` of a field of the table at `parent`. */
export function hintPointer(parent: string, name: string): string {
  const escaped = /[~/]/.test(name) ? name.replaceAll('~', '~0').replaceAll('/', '~1') : name;
  return `${parent}/${escaped}`;
}

const isText = (value: unknown) => typeof value === 'string';
const isTextMap = (value: unknown) => isFields(value) && Object.values(value).every(isText);

const AMQP_FIELDS = new Map<string, [constraint: string, (value: unknown) => boolean]>([
  [
    'delivery_mode',
    ['an integer from 0 to 255', (value) => typeof value === 'number' && value === (value & 0xff)],
  ],
  ['cluster_id', ['a string', isText]],
  ['exchange', ['a string', isText]],
  ['content_type', ['a string or null', (value) => value === null || isText(value)]],
  ['types', ['an object of strings', isTextMap]],
  ['base64', ['an object of strings', isTextMap]],
]);

function amqpError(amqp: unknown): string | undefined {
  if (!isFields(amqp)) return 'amqp must be an object';
  for (const [name, value] of Object.entries(amqp)) {
    const [constraint, accepts] = AMQP_FIELDS.get(name) ?? [];
    if (!accepts)
      return `unknown field ${quote(name)} in amqp; valid fields are ${[...AMQP_FIELDS.keys()].join(', ')}`;
    if (!accepts(value)) return `amqp.${name} must be ${constraint}`;
  }
  return undefined;
}
