/**
 * Bindings from an exchange to a destination, and their identity. Arguments are stored as canonical JSON, which ignores
 * field order and preserves number digits (SPEC X6).
 */

import type { StreamId, StreamName } from '../log/ids.ts';
import { NAME_BYTES_MAX } from '../log/limits.ts';
import { quote } from '../quote.ts';
import { canonicalFields } from './canonical-json.ts';
import type { ExchangeId, ExchangeName, ExchangeSettings } from './exchange.ts';

export type DestinationName =
  | { readonly kind: 'stream' | 'queue'; readonly name: StreamName }
  | { readonly kind: 'exchange'; readonly name: ExchangeName };

/** One incarnation. The binding does not apply to a later resource with the same name (SPEC T13). */
export type Destination =
  | { readonly kind: 'stream'; readonly name: StreamName; readonly id: StreamId }
  | { readonly kind: 'exchange'; readonly name: ExchangeName; readonly id: ExchangeId };

/** Arguments of a binding as canonical JSON: `{}` when there are none. */
export type BindingArguments = string & { readonly brand: 'BindingArguments' };

/** Encodes the routing key and arguments. Unique per source and destination (SPEC X6). */
export type PropertiesKey = string & { readonly brand: 'PropertiesKey' };

/** Kind, destination and properties key in URL path form. Unique per source. */
export type BindingName = string & { readonly brand: 'BindingName' };

export interface Binding {
  readonly name: BindingName;
  readonly propertiesKey: PropertiesKey;
  readonly destination: Destination;
  readonly routingKey: string;
  readonly arguments: BindingArguments;
}

export const NO_ARGUMENTS = '{}' as BindingArguments;

/** The largest weight of a consistent hash binding (SPEC X1). */
export const WEIGHT_MAX = 1_000;
const DIALECT_WEIGHT_MAX = 999_999_999;

/** The AMQP 0.9.1 limit, which also bounds the cost of a topic match. */
export const ROUTING_KEY_BYTES_MAX = NAME_BYTES_MAX;

/** Canonicalizes client input. Undefined if it is not a JSON object or is nested too deeply. */
export function parseArguments(text: string): BindingArguments | undefined {
  const fields = canonicalFields(text);
  if (fields === undefined) return undefined;
  const texts = [...fields].map(([name, value]) => `${JSON.stringify(name)}:${value}`);
  return `{${texts.join(',')}}` as BindingArguments;
}

/** Skips validation, so use it only on stored values. */
export function storedArguments(text: string): BindingArguments {
  return text as BindingArguments;
}

export function storedPropertiesKey(text: string): PropertiesKey {
  return text as PropertiesKey;
}

export function storedBindingName(text: string): BindingName {
  return text as BindingName;
}

/** The hash in a properties key is this many characters of a base64url SHA-256: at least 128 bits. */
export const ARGUMENTS_HASH_CHARS = 22;

/** Calls `hash` only when there are arguments. */
export function propertiesKey(
  routingKey: string,
  args: BindingArguments,
  hash: (text: string) => string,
): PropertiesKey {
  const key = escapeKey(routingKey);
  if (args !== NO_ARGUMENTS) return `${key}~${hash(args)}` as PropertiesKey;
  return (key === '' ? '~' : key) as PropertiesKey;
}

/** Also escapes `.` and `..`, which URL paths normalize away. */
function escapeKey(key: string): string {
  if (key === '.' || key === '..') return key.replaceAll('.', '%2E');
  return key.replaceAll('%', '%25').replaceAll('~', '%7E');
}

export function routingKeyOf(key: PropertiesKey): string {
  const [escaped = ''] = key.split('~');
  return escaped.replace(/%(?:25|2E|7E)/g, decodeURIComponent);
}

export function bindingName(
  { kind, name }: { readonly kind: DestinationName['kind']; readonly name: string },
  key: PropertiesKey,
): BindingName {
  return `${kind}/${encodeURIComponent(name)}/${encodeURIComponent(key)}` as BindingName;
}

/** Validates a binding against the exchange type. Undefined when it is valid (SPEC X1). */
export function bindingError(
  { type, dialect }: ExchangeSettings,
  { routingKey, arguments: args }: Pick<Binding, 'routingKey' | 'arguments'>,
): { readonly field: string; readonly reason: string } | undefined {
  const weightMax = dialect ? DIALECT_WEIGHT_MAX : WEIGHT_MAX;
  if (type === 'x-consistent-hash' && parseWeight(routingKey, weightMax) === undefined) {
    const reason =
      'routing_key is the weight on an x-consistent-hash exchange ' +
      `and must be an integer from 1 to ${weightMax}, not ${quote(routingKey)}`;
    return { field: 'routing_key', reason };
  }
  const match = type === 'headers' ? canonicalFields(args)?.get('x-match') : undefined;
  if (match === undefined || /^"(?:all|any)"$/.test(match)) return undefined;
  const isWithX = /^"(?:all|any)-with-x"$/.test(match);
  if (isWithX && dialect) return undefined;
  const plain = isWithX
    ? 'all or any on an exchange without a dialect; delete the exchange, and declare it over AMQP or with arguments.dialect'
    : 'all or any';
  const valid = dialect ? 'all, any, all-with-x or any-with-x' : plain;
  return { field: 'arguments.x-match', reason: `arguments.x-match: must be ${valid}` };
}

export function parseWeight(routingKey: string, max = WEIGHT_MAX): number | undefined {
  const weight = Number(routingKey);
  return /^[1-9][0-9]*$/.test(routingKey) && weight <= max ? weight : undefined;
}

export function routingKeyError(key: string): string | undefined {
  if (!key.isWellFormed()) return 'contains an unpaired surrogate; send valid Unicode';
  const bytes =
    key.length > ROUTING_KEY_BYTES_MAX ? key.length : new TextEncoder().encode(key).length;
  if (bytes <= ROUTING_KEY_BYTES_MAX) return undefined;
  return `is longer than ${ROUTING_KEY_BYTES_MAX} bytes of UTF-8`;
}
