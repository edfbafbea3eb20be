/**
 * Translates the arguments of a declaration into the fields that `core` validates. AMQP and imports share it, so an
 * application's declaration equals the imported one (SPEC AM5, POL9). Every function can throw a `FieldError`.
 */

import { asFields, isFields } from '../../wire/fields.ts';
import { DELAYED_TYPE } from '../exchanges/exchange.ts';
import { type AmqpRole, DEDUPLICATION_FIELDS, STREAM_FIELDS } from '../log/settings.ts';
import { QUEUE_FIELDS, QUEUE_ONLY } from '../queues/queue-settings.ts';
import { describeValue } from '../quote.ts';
import { formatDuration } from '../values/duration.ts';
import { FieldError, type Fields, type FieldTable, namesWhere } from '../values/field-table.ts';

function withRole(
  table: Readonly<Record<string, { readonly roles: { readonly amqp: AmqpRole } }>>,
  ...wanted: readonly AmqpRole[]
): readonly string[] {
  return namesWhere(table, ({ roles }) => wanted.includes(roles.amqp));
}

/** The settings of an existing resource that a declaration or a broker's export neither compares nor changes. */
export const KEPT_SETTINGS = {
  queue: withRole(QUEUE_FIELDS, 'initial', 'implied', 'none'),
  stream: withRole(STREAM_FIELDS, 'none'),
};

const SETTINGS: FieldTable = { ...STREAM_FIELDS, ...QUEUE_FIELDS, ...DEDUPLICATION_FIELDS };
const LIMITS = ['max_length', 'max_length_bytes'];
const QUEUE_ARGUMENTS = withRole(QUEUE_FIELDS, 'argument');
const INITIAL_ARGUMENTS = withRole(QUEUE_FIELDS, 'initial');
const STREAM_ARGUMENTS = withRole(STREAM_FIELDS, 'argument');

function argumentName(setting: string): string {
  return `x-${setting.replaceAll('_', '-')}`;
}

/** These are an error on a stream. */
export const QUEUE_ONLY_ARGUMENTS = QUEUE_ONLY.map(argumentName);

/** Remembers which arguments were read, because the others have no effect. */
export class Arguments {
  readonly #values: Fields;
  readonly #read = new Set<string>();

  constructor(values: Fields) {
    this.#values = values;
  }

  get ignored(): readonly string[] {
    return Object.keys(this.#values).filter((name) => !this.#read.has(name));
  }

  /** A void argument is absent. */
  get(name: string): unknown {
    this.#read.add(name);
    return this.#values[name] ?? undefined;
  }

  flag(name: string): boolean {
    const value = this.get(name) ?? false;
    if (value === true || value === 'true') return true;
    if (value === false || value === 'false') return false;
    throw new FieldError('invalid_setting', `arguments.${name}`, `${name} must be true or false`);
  }

  /** Refuses unit words and sizes, as brokers do. */
  setting(setting: string, name = argumentName(setting)): unknown {
    const value = this.get(name);
    if (typeof value !== 'string') return value;
    const compact = SETTINGS[setting]?.type.compact?.(value) ?? value;
    if (compact === value) return value;
    throw new FieldError(
      'invalid_setting',
      `arguments.${name}`,
      `${name} must be written as ${describeValue(compact)}, not ${describeValue(value)}`,
    );
  }

  settings(names: readonly string[]): Fields {
    const entries = names.map((name) => [name, this.setting(name)] as const);
    return Object.fromEntries(
      entries.filter(([name, value]) => value !== undefined && !meansNone(name, value)),
    );
  }
}

/** Whether brokers take this value of an argument or policy key to turn the setting off. */
export function meansNone(setting: string, value: unknown): boolean {
  if (typeof value !== 'number') return false;
  if (setting === 'delivery_limit') return value < 0;
  if (setting === 'max_priority') return value === 0;
  return LIMITS.includes(setting) && value > Number.MAX_SAFE_INTEGER;
}

function deduplication(args: Arguments): Fields | undefined {
  if (!args.flag('x-message-deduplication')) return undefined;
  return {
    deduplication: {
      ...args.settings(['cache_size', 'cache_ttl']),
      header: args.get('x-deduplication-header'),
    },
  };
}

export function streamFields(args: Arguments): Fields {
  args.get('x-queue-type');
  return {
    ...args.settings([...STREAM_ARGUMENTS, ...QUEUE_ONLY]),
    segment_max_bytes: args.setting('segment_max_bytes', 'x-stream-max-segment-size-bytes'),
    ...deduplication(args),
  };
}

export function queueFields(args: Arguments): Fields {
  const type = args.get('x-queue-type');
  return {
    ...(type !== 'classic' && type !== 'quorum' && { type }),
    ...args.settings(QUEUE_ARGUMENTS),
    ...deduplication(args),
  };
}

/** For a queue that the declaration creates. */
export function impliedQueueFields(args: Arguments): Fields {
  return {
    limits_apply_to: 'waiting',
    count_deliveries: args.get('x-queue-type') === 'quorum' || undefined,
    ...args.settings(INITIAL_ARGUMENTS),
  };
}

export function declaredExchangeFields(given: unknown, args: Arguments): Fields {
  // LavinMQ has a second name for the type.
  const declared = given === 'x-delayed-exchange' ? DELAYED_TYPE : given;
  const type = declared === DELAYED_TYPE ? args.get('x-delayed-type') : declared;
  const [alternate, xAlternate] = ['alternate-exchange', 'x-alternate-exchange'].map((name) =>
    args.get(name),
  );
  return {
    type: declared,
    ...(declared === DELAYED_TYPE && { delayed_type: type }),
    delayed: args.flag('x-delayed-exchange'),
    alternate_exchange: (alternate ?? xAlternate) || null,
    arguments: {
      ...(type === 'headers' && { 'x-match': args.get('x-match') }),
      ...(type === 'x-consistent-hash' && {
        hash_on: args.get('x-hash-on') ?? args.get('hash-header'),
        hash_property: args.get('hash-property'),
      }),
    },
    ...deduplication(args),
  };
}

/** The inverse of {@link queueFields} and {@link streamFields}. Takes parsed settings. */
export function queueArguments(settings: Fields): Fields {
  const { max_age, segment_max_bytes } = settings;
  return withoutUnset({
    ...argumentsFor([...QUEUE_ARGUMENTS, ...INITIAL_ARGUMENTS, ...STREAM_ARGUMENTS], settings),
    'x-max-age': typeof max_age === 'number' ? formatDuration(max_age) : null,
    'x-stream-max-segment-size-bytes': segment_max_bytes,
    ...deduplicationArguments(settings),
  });
}

/** The inverse of {@link declaredExchangeFields}. */
export function exchangeArguments(fields: Fields): Fields {
  const { 'x-match': match, hash_on, hash_property, super_stream } = asFields(fields['arguments']);
  return withoutUnset({
    'alternate-exchange': fields['alternate_exchange'],
    'x-delayed-type': fields['delayed_type'],
    'x-delayed-exchange': (fields['delayed'] && fields['type'] !== DELAYED_TYPE) || null,
    'x-match': match,
    'hash-header': hash_on,
    'hash-property': hash_property,
    'x-super-stream': super_stream,
    ...deduplicationArguments(fields),
  });
}

function argumentsFor(names: readonly string[], settings: Fields): Fields {
  return Object.fromEntries(names.map((name) => [argumentName(name), settings[name]]));
}

function deduplicationArguments({ deduplication: given }: Fields): Fields {
  if (!isFields(given)) return {};
  return {
    'x-message-deduplication': true,
    'x-deduplication-header': given['header'],
    ...argumentsFor(['cache_size', 'cache_ttl'], given),
  };
}

function withoutUnset(fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => (value ?? null) !== null));
}
