/** Parses, serializes and compares exchange declarations (SPEC X1, X9, X10). */

import { DIALECTS } from '../amqp/dialect.ts';
import { DEDUPLICATION_FIELDS } from '../log/settings.ts';
import type {
  Fields,
  FieldTable,
  FormattedSetting,
  RejectedSetting,
  ValuesOf,
} from '../values/field-table.ts';
import {
  compareFields,
  customType,
  enumType,
  FieldError,
  flagType,
  formatFields,
  invalidSetting,
  objectType,
  parseFields,
  tryParse,
} from '../values/field-table.ts';
import type { ExchangeName, ExchangeSettings, ExchangeType } from './exchange.ts';
import {
  DELAYED_TYPE,
  EXCHANGE_TYPES,
  HASH_PROPERTIES,
  parseExchangeName,
  takesDialect,
  withExchangePolicy,
} from './exchange.ts';
export const ARGUMENT_FIELDS = {
  'x-match': {
    type: enumType(['all', 'any']),
    description: 'For `headers`: applies to bindings without their own `x-match`. If unset, `all`.',
  },
  hash_on: {
    type: customType((input, path) => {
      if (typeof input === 'string' && input !== '') return input;
      throw invalidSetting(path, 'must be a header name');
    }),
    description: 'For `x-consistent-hash`: the header to hash instead of the routing key.',
  },
  hash_property: {
    type: enumType(HASH_PROPERTIES),
    description: 'For `x-consistent-hash`: the property to hash instead of the routing key.',
  },
  dialect: {
    type: enumType(DIALECTS),
    description:
      'For `headers` and `x-consistent-hash`: routes by the rules of that broker. Exchanges declared over AMQP or imported have it.',
  },
  super_stream: {
    type: flagType,
    description:
      'For `direct`: also routes to the partitions of the super stream of the same name. A super stream gets such an exchange when its name is first used as one.',
  },
} satisfies FieldTable;

export const EXCHANGE_FIELDS = {
  type: {
    type: enumType([...EXCHANGE_TYPES, DELAYED_TYPE]),
    description:
      '`direct` matches the routing key exactly. `fanout` matches every binding. `topic` matches dot-separated words, where `*` is one word and `#` is any number. `headers` matches binding arguments. `x-consistent-hash` picks one binding per key, by weight. `x-delayed-message` is a delayed exchange that routes by `delayed_type`.',
  },
  delayed: {
    type: flagType,
    description: 'Accepts delayed messages and routes them when they are due.',
  },
  delayed_type: {
    type: enumType(EXCHANGE_TYPES),
    description: 'The routing type of an `x-delayed-message` exchange.',
  },
  alternate_exchange: {
    type: customType(parseAlternate),
    description: 'Receives messages that match no binding.',
  },
  internal: { type: flagType, description: 'Accepts messages only from other exchanges.' },
  auto_delete: {
    type: flagType,
    description: 'Deletes the exchange when its last binding is removed.',
  },
  arguments: { type: objectType(ARGUMENT_FIELDS), description: 'Type-specific options.' },
  deduplication: {
    type: objectType(DEDUPLICATION_FIELDS),
    description:
      'A message with a recently seen header value goes only to those destinations of the original that have not stored it. Applies to direct publishes, of up to 99 messages each.',
  },
} satisfies FieldTable;

type Values = ValuesOf<typeof EXCHANGE_FIELDS>;

export function parseExchange(
  fields: Fields,
): { readonly kind: 'ok'; readonly settings: ExchangeSettings } | RejectedSetting {
  return tryParse(() => ({ settings: settingsOf(parseFields(EXCHANGE_FIELDS, fields)) }));
}

function settingsOf(values: Values): ExchangeSettings {
  const routing = routingOf(values);
  const { alternate_exchange: alternateExchange, deduplication } = values;
  const options = argumentsOf(routing.type, values);
  const routesToSuperStream = values.arguments?.super_stream;
  if (routesToSuperStream && routing.type !== 'direct')
    throw invalidSetting('arguments.super_stream', 'applies only to an exchange of type direct');
  if (deduplication && values.internal) {
    throw invalidSetting(
      'deduplication',
      'applies only to direct publishes, which an internal exchange rejects; remove it or set internal to false',
    );
  }
  return {
    ...routing,
    ...(alternateExchange && { alternateExchange }),
    internal: values.internal ?? false,
    autoDelete: values.auto_delete ?? false,
    ...options,
    ...(routesToSuperStream && { routesToSuperStream }),
    ...(deduplication && { deduplication }),
  };
}

function argumentsOf(type: ExchangeType, values: Values): Partial<ExchangeSettings> {
  const {
    'x-match': match,
    hash_on: hashOn,
    hash_property: hashProperty,
    dialect,
  } = values.arguments ?? {};
  if (match && type !== 'headers') {
    throw invalidSetting('arguments.x-match', 'applies only to an exchange of type headers');
  }
  if (hashOn && type !== 'x-consistent-hash') {
    throw invalidSetting(
      'arguments.hash_on',
      'applies only to an exchange of type x-consistent-hash',
    );
  }
  if (hashProperty && (hashOn || type !== 'x-consistent-hash'))
    throw invalidSetting(
      'arguments.hash_property',
      'applies only to an exchange of type x-consistent-hash that hashes no header',
    );
  if (dialect && !takesDialect(type))
    throw invalidSetting(
      'arguments.dialect',
      'applies only to an exchange of type headers or x-consistent-hash',
    );
  return {
    ...(match && { match }),
    ...(hashOn && { hashOn }),
    ...(hashProperty && { hashProperty }),
    ...(dialect && { dialect }),
  };
}

/** A delayed exchange is declared either by its type with `delayed_type`, or by the `delayed` flag. */
function routingOf({
  type,
  delayed,
  delayed_type,
}: Values): Pick<ExchangeSettings, 'type' | 'delayed'> {
  if (type === null) throw missing('type', [...EXCHANGE_TYPES, DELAYED_TYPE]);
  if (type === DELAYED_TYPE) {
    if (delayed_type === null) throw missing('delayed_type', EXCHANGE_TYPES);
    return { type: delayed_type, delayed: 'type' };
  }
  if (delayed_type) throw invalidSetting('delayed_type', `applies only to type ${DELAYED_TYPE}`);
  return { type, ...(delayed && { delayed: 'setting' }) };
}

function missing(field: string, types: readonly string[]): FieldError {
  return new FieldError(
    'invalid_request',
    field,
    `${field} is required; use one of ${types.join(', ')}`,
  );
}

function parseAlternate(input: unknown, path: string): ExchangeName {
  if (typeof input !== 'string') throw invalidSetting(path, 'must be an exchange name');
  const parsed = parseExchangeName(input);
  if (parsed.kind === 'ok') return parsed.name;
  throw new FieldError('invalid_name', path, `${path}: ${parsed.reason}`);
}

export function encodeExchangeSettings(settings: ExchangeSettings): string {
  return JSON.stringify({ ...exchangeFields(settings), policy: settings.policy });
}

export function decodeExchangeSettings(text: string): ReturnType<typeof parseExchange> {
  const { policy, ...fields } = JSON.parse(text);
  const parsed = parseExchange(fields);
  return parsed.kind === 'ok'
    ? { ...parsed, settings: withExchangePolicy(parsed.settings, policy) }
    : parsed;
}

/** The declared settings as response fields, with null for unset values. */
export function exchangeFields(effective: ExchangeSettings) {
  const settings = effective.declared ?? effective;
  const { alternateExchange = null, internal, autoDelete, match, hashOn } = settings;
  const { hashProperty, dialect, deduplication } = settings;
  return {
    ...declaredType(settings),
    alternate_exchange: alternateExchange,
    internal,
    auto_delete: autoDelete,
    arguments: {
      ...(match !== undefined && { 'x-match': match }),
      ...(hashOn !== undefined && { hash_on: hashOn }),
      ...(hashProperty !== undefined && { hash_property: hashProperty }),
      ...(dialect !== undefined && { dialect }),
      ...(settings.routesToSuperStream && { super_stream: true }),
    },
    deduplication:
      deduplication === undefined ? null : formatFields(DEDUPLICATION_FIELDS, deduplication),
  };
}

/** Preserves the declared form so that an identical redeclaration compares equal. */
function declaredType({ type, delayed }: ExchangeSettings) {
  return {
    type: delayed === 'type' ? DELAYED_TYPE : type,
    delayed_type: delayed === 'type' ? type : null,
    delayed: delayed !== undefined,
  };
}

/** The first differing field. An object that only one side has is reported as "set", and an omitted `dialect` or `super_stream` equals any (SPEC X10). */
export function exchangeDifference(requested: ExchangeSettings, existing: ExchangeSettings) {
  const { dialect, routesToSuperStream } = existing;
  const found = compareFields(
    exchangeFields({
      ...(dialect && { dialect }),
      ...(routesToSuperStream && { routesToSuperStream }),
      ...requested,
    }),
    exchangeFields(existing),
  );
  const brief = (value: FormattedSetting) =>
    typeof value === 'object' && value !== null ? 'set' : value;
  return found && { ...found, expected: brief(found.expected), actual: brief(found.actual) };
}
