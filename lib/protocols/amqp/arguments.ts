/** Translates `x-` arguments into the settings that `core` validates. Unknown arguments are ignored (SPEC AM5). */

import {
  Arguments,
  declaredExchangeFields,
  impliedQueueFields,
  queueFields,
  streamFields,
} from '../../core/amqp/declarations.ts';
import type { Dialect } from '../../core/amqp/dialect.ts';
import {
  DELAYED_TYPE,
  EXCHANGE_TYPES,
  type ExchangeSettings,
} from '../../core/exchanges/exchange.ts';
import { exchangeDifference, parseExchange } from '../../core/exchanges/parse-exchange.ts';
import type { MessageFilter } from '../../core/filter/filter.ts';
import { parseFilter, parseMatch } from '../../core/filter/parse-filter.ts';
import {
  type ConsumerName,
  isNeverStored,
  type ParsedName,
  parseConsumerName,
} from '../../core/log/ids.ts';
import { parseSettings } from '../../core/log/parse-settings.ts';
import type { Position } from '../../core/log/position.ts';
import { parsePosition } from '../../core/log/position-syntax.ts';
import type { StreamSettings } from '../../core/log/settings.ts';
import { parseQueueSettings } from '../../core/queues/queue-settings.ts';
import { SUPER_STREAM_EXCHANGE } from '../../core/super-streams/exchange-routing.ts';
import { type Fields, tryParse } from '../../core/values/field-table.ts';
import type { QueueDeclaration } from '../../services/queues/manage-queue.ts';
import { scanFields } from '../../wire/json-text.ts';
import { withUnitSymbols } from '../../wire/unit-words.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import { decodeTable } from './codec/field-table.ts';
import type { Method } from './codec/methods.ts';

type Parsed = { readonly kind: 'ok' } | { readonly kind: 'reject'; readonly reason: string };

function accepted<Result extends Parsed>(
  parsed: Result,
  argument?: string,
): Extract<Result, { kind: 'ok' }> {
  if (parsed.kind === 'reject')
    throw preconditionFailed(argument ? `${argument}: ${parsed.reason}` : parsed.reason);
  return parsed as Extract<Result, { kind: 'ok' }>;
}

export function newName<Name extends string>(
  text: string,
  parse: (text: string) => ParsedName<Name>,
): Name {
  const parsed = parse(text);
  if (parsed.kind === 'ok') return parsed.name;
  throw new AmqpError(
    /^(?:amq|varve)\./.test(text) ? 'ACCESS_REFUSED' : 'PRECONDITION_FAILED',
    parsed.reason,
  );
}

/** RabbitMQ's name, or LavinMQ's second one (SPEC AM6). */
export function isDirectReplyTo(name: unknown): boolean {
  return name === 'amq.rabbitmq.reply-to' || name === 'amq.direct.reply-to';
}

export function argumentsOf(method: { readonly arguments: Buffer }): Fields {
  return JSON.parse(decodeTable(method.arguments).json);
}

function read<Value>(args: Fields, translate: (args: Arguments) => Value): Value {
  return accepted(tryParse(() => ({ value: translate(new Arguments(args)) }))).value;
}

function flag(args: Fields, name: string): boolean {
  return read(args, (all) => all.flag(name));
}

/** A super stream's exchange has no options on RabbitMQ, so an unmarked declaration with any means another exchange (SPEC SS7). */
export function mayMeanSuperStream(
  method: Method<'exchange.declare'>,
  settings: ExchangeSettings,
): boolean {
  const isMarked = String(argumentsOf(method)['x-super-stream']) === 'true';
  const isPlain = exchangeDifference(settings, SUPER_STREAM_EXCHANGE) === undefined;
  return isPlain || (isMarked && settings.type === 'direct');
}

export function exchangeSettings(method: Method<'exchange.declare'>): ExchangeSettings {
  const fields = read(argumentsOf(method), (args) => declaredExchangeFields(method.type, args));
  const types: readonly unknown[] = [...EXCHANGE_TYPES, DELAYED_TYPE];
  if (!types.includes(fields['type']))
    throw preconditionFailed(
      `unknown exchange type '${method.type}'; use one of ${types.join(', ')}`,
    );
  return accepted(
    parseExchange({ ...fields, internal: method.internal, auto_delete: method.autoDelete }),
  ).settings;
}

export function streamSettings(
  { durable, exclusive, autoDelete, queue }: Method<'queue.declare'>,
  args: Fields,
): StreamSettings {
  if (!durable || exclusive || autoDelete || !queue)
    throw preconditionFailed(
      'a stream must be named and durable, and cannot be exclusive or auto-delete',
    );
  return accepted(parseSettings(read(args, streamFields))).settings;
}

export function queueSettings(args: Fields): Pick<QueueDeclaration, 'settings' | 'implied'> {
  const parse = (fields: Fields) => accepted(parseQueueSettings(fields)).settings;
  const implied = read(args, impliedQueueFields);
  const stated = read(args, queueFields);
  // Some settings exclude each other.
  parse({ ...implied, ...stated });
  return { settings: parse(stated), implied: parse(implied) };
}

export function consumerPriority(method: Method<'basic.consume'>): number {
  const priority = argumentsOf(method)['x-priority'] ?? 0;
  if (Number.isInteger(priority)) return Number(priority);
  throw preconditionFailed('x-priority must be an integer');
}

/** SPEC AM18. */
const STREAM_DEFAULTS = {
  lavinmq: { start: 'first', tracks: true, match: 'all' },
  rabbitmq: { start: 'next', tracks: false, match: 'any' },
};

export interface StreamOptions {
  readonly position: Position;
  /** The position as a read would write it. */
  readonly from: string;
  /** If set, a stored offset overrides the position, and acks update it. */
  readonly trackedAs: ConsumerName | undefined;
  readonly filter: MessageFilter | undefined;
}

export function streamOptions(method: Method<'basic.consume'>, dialect: Dialect): StreamOptions {
  const defaults = STREAM_DEFAULTS[dialect];
  const { json, types } = decodeTable(method.arguments);
  const args: Fields = JSON.parse(json);
  const start = args['x-stream-offset'] ?? undefined;
  const text =
    typeof start === 'string' ? start : (sourceText(json, 'x-stream-offset') ?? defaults.start);
  const position: Position =
    types['/x-stream-offset'] === 'T'
      ? { kind: 'time', ms: Math.min(Number(start) * 1_000, Number.MAX_SAFE_INTEGER) }
      : accepted(parsePosition(text), 'x-stream-offset').position;
  if (position.kind === 'ago' && withUnitSymbols(text) !== text)
    throw preconditionFailed(`x-stream-offset must be written as "${withUnitSymbols(text)}"`);
  if (position.kind === 'stored')
    throw preconditionFailed('omit x-stream-offset to resume from the stored offset');
  const tracks =
    flag(args, 'x-stream-automatic-offset-tracking') || (start === undefined && defaults.tracks);
  const name = tracks
    ? accepted(parseConsumerName(method.consumerTag), 'consumer tag').name
    : undefined;
  return {
    position,
    from: position.kind === 'time' ? `ts:${position.ms}` : text,
    trackedAs: name && !isNeverStored(name) ? name : undefined,
    filter: streamFilter(args, sourceText(json, 'x-stream-filter'), defaults.match),
  };
}

function streamFilter(
  args: Fields,
  text: string | undefined,
  defaultMatch: string,
): MessageFilter | undefined {
  const type = args['x-filter-match-type'] ?? defaultMatch;
  const match = typeof type === 'string' && parseMatch(type);
  if (!match) throw preconditionFailed('x-filter-match-type must be all or any');
  const matchUnfiltered = flag(args, 'x-stream-match-unfiltered');
  if (text === undefined) return undefined;
  const parsed = parseFilter({ kind: 'json', text, match, matchUnfiltered, hasLists: false });
  return accepted(parsed, 'x-stream-filter').filter;
}

/** Preserves the digits of 64-bit integers. */
function sourceText(json: string, name: string): string | undefined {
  const source = Buffer.from(json);
  const { value } = scanFields(source, 0).find((field) => field.name === name) ?? {};
  const text = value && source.toString('utf8', value.start, value.end);
  return text === 'null' ? undefined : text;
}
