/** The methods of AMQP 0-9-1 with RabbitMQ's extensions. Their types, decoder and encoder derive from two tables. */

import type { Writer } from '../../sockets/writer.ts';
import { AmqpError } from './amqp-error.ts';
import { Reader } from './bytes.ts';

/** Field names by wire type. `text` is a short string; `bytes` is a long string or an encoded table. */
const FIELDS = {
  bit: [
    'insist',
    'active',
    'passive',
    'durable',
    'autoDelete',
    'internal',
    'noWait',
    'ifUnused',
    'exclusive',
    'ifEmpty',
    'global',
    'noLocal',
    'noAck',
    'mandatory',
    'immediate',
    'redelivered',
    'multiple',
    'requeue',
  ],
  octet: ['versionMajor', 'versionMinor'],
  short: ['channelMax', 'heartbeat', 'replyCode', 'classId', 'methodId', 'ticket', 'prefetchCount'],
  long: ['frameMax', 'messageCount', 'consumerCount', 'prefetchSize'],
  longlong: ['deliveryTag'],
  text: [
    'mechanism',
    'locale',
    'virtualHost',
    'capabilities',
    'knownHosts',
    'replyText',
    'reason',
    'outOfBand',
    'exchange',
    'type',
    'destination',
    'source',
    'routingKey',
    'queue',
    'consumerTag',
    'clusterId',
  ],
  bytes: [
    'serverProperties',
    'mechanisms',
    'locales',
    'clientProperties',
    'response',
    'newSecret',
    'channelId',
    'arguments',
  ],
} as const;

/** Class id, method id, and fields in wire order. */
const METHODS = {
  'connection.start': [
    10,
    10,
    'versionMajor',
    'versionMinor',
    'serverProperties',
    'mechanisms',
    'locales',
  ],
  'connection.start-ok': [10, 11, 'clientProperties', 'mechanism', 'response', 'locale'],
  'connection.tune': [10, 30, 'channelMax', 'frameMax', 'heartbeat'],
  'connection.tune-ok': [10, 31, 'channelMax', 'frameMax', 'heartbeat'],
  'connection.open': [10, 40, 'virtualHost', 'capabilities', 'insist'],
  'connection.open-ok': [10, 41, 'knownHosts'],
  'connection.close': [10, 50, 'replyCode', 'replyText', 'classId', 'methodId'],
  'connection.close-ok': [10, 51],
  'connection.blocked': [10, 60, 'reason'],
  'connection.unblocked': [10, 61],
  'connection.update-secret': [10, 70, 'newSecret', 'reason'],
  'connection.update-secret-ok': [10, 71],
  'channel.open': [20, 10, 'outOfBand'],
  'channel.open-ok': [20, 11, 'channelId'],
  'channel.flow': [20, 20, 'active'],
  'channel.flow-ok': [20, 21, 'active'],
  'channel.close': [20, 40, 'replyCode', 'replyText', 'classId', 'methodId'],
  'channel.close-ok': [20, 41],
  'exchange.declare': [
    40,
    10,
    'ticket',
    'exchange',
    'type',
    'passive',
    'durable',
    'autoDelete',
    'internal',
    'noWait',
    'arguments',
  ],
  'exchange.declare-ok': [40, 11],
  'exchange.delete': [40, 20, 'ticket', 'exchange', 'ifUnused', 'noWait'],
  'exchange.delete-ok': [40, 21],
  'exchange.bind': [40, 30, 'ticket', 'destination', 'source', 'routingKey', 'noWait', 'arguments'],
  'exchange.bind-ok': [40, 31],
  'exchange.unbind': [
    40,
    40,
    'ticket',
    'destination',
    'source',
    'routingKey',
    'noWait',
    'arguments',
  ],
  'exchange.unbind-ok': [40, 51],
  'queue.declare': [
    50,
    10,
    'ticket',
    'queue',
    'passive',
    'durable',
    'exclusive',
    'autoDelete',
    'noWait',
    'arguments',
  ],
  'queue.declare-ok': [50, 11, 'queue', 'messageCount', 'consumerCount'],
  'queue.bind': [50, 20, 'ticket', 'queue', 'source', 'routingKey', 'noWait', 'arguments'],
  'queue.bind-ok': [50, 21],
  'queue.purge': [50, 30, 'ticket', 'queue', 'noWait'],
  'queue.purge-ok': [50, 31, 'messageCount'],
  'queue.delete': [50, 40, 'ticket', 'queue', 'ifUnused', 'ifEmpty', 'noWait'],
  'queue.delete-ok': [50, 41, 'messageCount'],
  'queue.unbind': [50, 50, 'ticket', 'queue', 'source', 'routingKey', 'arguments'],
  'queue.unbind-ok': [50, 51],
  'basic.qos': [60, 10, 'prefetchSize', 'prefetchCount', 'global'],
  'basic.qos-ok': [60, 11],
  'basic.consume': [
    60,
    20,
    'ticket',
    'queue',
    'consumerTag',
    'noLocal',
    'noAck',
    'exclusive',
    'noWait',
    'arguments',
  ],
  'basic.consume-ok': [60, 21, 'consumerTag'],
  'basic.cancel': [60, 30, 'consumerTag', 'noWait'],
  'basic.cancel-ok': [60, 31, 'consumerTag'],
  'basic.publish': [60, 40, 'ticket', 'exchange', 'routingKey', 'mandatory', 'immediate'],
  'basic.return': [60, 50, 'replyCode', 'replyText', 'exchange', 'routingKey'],
  'basic.deliver': [60, 60, 'consumerTag', 'deliveryTag', 'redelivered', 'exchange', 'routingKey'],
  'basic.get': [60, 70, 'ticket', 'queue', 'noAck'],
  'basic.get-ok': [60, 71, 'deliveryTag', 'redelivered', 'exchange', 'routingKey', 'messageCount'],
  'basic.get-empty': [60, 72, 'clusterId'],
  'basic.ack': [60, 80, 'deliveryTag', 'multiple'],
  'basic.reject': [60, 90, 'deliveryTag', 'requeue'],
  'basic.recover-async': [60, 100, 'requeue'],
  'basic.recover': [60, 110, 'requeue'],
  'basic.recover-ok': [60, 111],
  'basic.nack': [60, 120, 'deliveryTag', 'multiple', 'requeue'],
  'confirm.select': [85, 10, 'noWait'],
  'confirm.select-ok': [85, 11],
  'tx.select': [90, 10],
  'tx.select-ok': [90, 11],
  'tx.commit': [90, 20],
  'tx.commit-ok': [90, 21],
  'tx.rollback': [90, 30],
  'tx.rollback-ok': [90, 31],
} as const satisfies Record<string, readonly [number, number, ...FieldName[]]>;

type FieldName<Type extends keyof typeof FIELDS = keyof typeof FIELDS> =
  (typeof FIELDS)[Type][number];
type Values = Record<FieldName<'bit'>, boolean> &
  Record<FieldName<'octet' | 'short' | 'long' | 'longlong'>, number> &
  Record<FieldName<'text'>, string> &
  Record<FieldName<'bytes'>, Buffer>;

export type MethodName = keyof typeof METHODS;
type FieldsOf<Name extends MethodName> = Readonly<
  Pick<Values, Extract<(typeof METHODS)[Name][number], string>>
>;

export type Method<Name extends MethodName = MethodName> = {
  [N in Name]: { readonly name: N } & FieldsOf<N>;
}[Name];

/** Omitted fields are sent as zero or empty. */
export type OutgoingMethod = {
  [N in MethodName]: { readonly name: N } & Partial<FieldsOf<N>>;
}[MethodName];

/** Bytes of an integer, or of a string's length prefix. */
const SIZES = { bit: 0, octet: 1, short: 2, long: 4, longlong: 8, text: 1, bytes: 4 };

const TYPES = Object.fromEntries(
  Object.entries(FIELDS).flatMap(([type, names]) => names.map((name) => [name, type])),
) as Record<FieldName, keyof typeof FIELDS>;

/** Consecutive bits share an octet. No method has more than one such run. */
const LAYOUTS = Object.entries(METHODS).map(([name, [classId, methodId, ...names]]) => ({
  name,
  id: (classId << 16) | methodId,
  fields: names.map((field) => ({ field, type: TYPES[field], size: SIZES[TYPES[field]] })),
  bits: names.filter((field) => TYPES[field] === 'bit'),
}));
const BY_ID = new Map(LAYOUTS.map((layout) => [layout.id, layout]));
const BY_NAME = Object.fromEntries(LAYOUTS.map((layout) => [layout.name, layout])) as Record<
  MethodName,
  (typeof LAYOUTS)[number]
>;

/** The result holds no views of the payload. */
export function decodeMethod(payload: Buffer): Method {
  const reader = new Reader(payload);
  const id = reader.uint(4);
  const layout = BY_ID.get(id);
  if (!layout) throw new AmqpError('NOT_IMPLEMENTED', `unknown method ${id >>> 16}.${id & 0xffff}`);
  const method: Record<string, unknown> = { name: layout.name };
  let bits: number | undefined;
  for (const { field, type, size } of layout.fields) {
    if (type === 'bit') {
      bits ??= reader.uint(1);
      method[field] = (bits & 1) === 1;
      bits >>= 1;
    } else if (type === 'text') method[field] = decodeText(reader, field);
    else if (type === 'bytes') method[field] = Buffer.from(reader.prefixed(size));
    else method[field] = reader.uint(size);
  }
  return method as Method;
}

function decodeText(reader: Reader, field: string): string {
  const text = reader.text();
  if (typeof text === 'string') return text;
  throw new AmqpError('SYNTAX_ERROR', `${field} must be UTF-8`);
}

export function encodeMethod(writer: Writer, method: OutgoingMethod): void {
  const { id, fields, bits } = BY_NAME[method.name];
  const values = method as Partial<Values>;
  writer.uint(4, id);
  for (const { field, type, size } of fields) {
    const value = values[field];
    if (typeof value === 'string' || typeof value === 'object') writer.prefixed(size, value);
    else if (type !== 'bit') writer.uint(size, Number(value ?? 0));
    else if (field === bits[0])
      writer.uint(
        1,
        bits.reduce((octet, bit, index) => (values[bit] ? octet | (1 << index) : octet), 0),
      );
  }
}

/** The fields of a close method that reports `error`. */
export function closeFields(error: AmqpError, cause?: MethodName): FieldsOf<'channel.close'> {
  const [classId, methodId] = cause ? METHODS[cause] : [0, 0];
  return { replyCode: error.code, replyText: error.message, classId, methodId };
}
