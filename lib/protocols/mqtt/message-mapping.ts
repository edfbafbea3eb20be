/** Maps PUBLISH packets and their properties to stored messages and back (SPEC MT25). */
import { isUtf8 } from 'node:buffer';
import { generate, type IPublishPacket, type UserProperties } from 'mqtt-packet';
import type { Principal } from '../../core/access/permission.ts';
import { MESSAGE_BYTES_MAX } from '../../core/log/limits.ts';
import { checkContentType, planHeaders } from '../../core/log/message.ts';
import type { AmqpProperties } from '../../core/log/properties.ts';
import { isTopic, MQTT_EXCHANGE, permitsTopic, swapSeparators } from '../../core/mqtt/topics.ts';
import { printable, quote } from '../../core/quote.ts';
import { authorizeKeys, authorizeRedirects } from '../../services/access/authorize.ts';
import { keysOf } from '../../services/exchanges/publish-to-exchange.ts';
import {
  HEADER,
  IMPLIED_TYPE,
  type Message,
  toRecord,
  userPropertiesOf,
} from '../../services/mqtt/messages.ts';
import type { Delivery } from '../../services/mqtt/outbox.ts';
import { BatchBuilder, type MessageInput } from '../../services/publish/batch-builder.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { decodeBatch, parsePart } from '../../services/shared/record-headers.ts';
import { recordBytes, type WireRecord } from '../../wire/record.ts';
import { PACKET_BYTES_MAX, type Published } from './packets.ts';
import { InvalidPublish, ProtocolError, REASON } from './reasons.ts';

type Properties = NonNullable<IPublishPacket['properties']>;

const RESERVED: readonly string[] = Object.values(HEADER);
const IMPLIED_TYPES = Object.values(IMPLIED_TYPE);
const FIELD_BYTES_MAX = 0xffff;
const SECONDS_MAX = 0xffff_ffff;

/** Throws ProtocolError for a topic or size that MQTT refuses, and LogError for what an HTTP publish could not do either. */
export function messageOf(packet: Published, principal: Principal, origin?: string): Message {
  const { topic, qos, retain = false, properties, messageId: packetId, dup: isRepeat } = packet;
  if (!permitsTopic(principal, 'write', topic))
    throw new LogError(`the client lacks a write scope for the topic ${quote(topic)}`, {
      code: 'forbidden',
    });
  checkPublish(packet);
  const message: Message = {
    topic,
    payload: packet.payload as Buffer,
    qos: qos ? 1 : 0,
    retain,
    packetId,
    isRepeat,
  };
  // The limit on packets leaves room for only one header.
  const fits = !retain || recordBytes(toRecord(message)) <= MESSAGE_BYTES_MAX;
  if (!properties && origin === undefined && fits) return message;
  const builder = new BatchBuilder();
  builder.add(inputOf(message, packet, origin), 'message');
  const { batch } = builder.finish();
  authorizeRedirects(principal, batch);
  authorizeKeys(principal, {
    grant: 'write',
    exchange: MQTT_EXCHANGE,
    type: 'topic',
    keys: [...keysOf(batch)],
  });
  return { ...message, record: decodeBatch(batch)[0] };
}

function checkPublish({ topic, qos, properties, skippedBytes }: Published): void {
  checkTopic(topic, qos);
  if (properties?.responseTopic !== undefined) checkTopic(properties.responseTopic, qos);
  // A PUBACK has no code for the size.
  if (skippedBytes)
    throw new InvalidPublish(
      `a packet of ${skippedBytes} bytes exceeds the limit of ${PACKET_BYTES_MAX}`,
      REASON.refused,
    );
}

/** MQTT itself forbids these topics in a publish. */
export function breaksProtocol(topic: string): boolean {
  return /^$|[+#]/.test(topic);
}

/** A topic that breaks the protocol closes the connection, unless the client would send it again. */
function checkTopic(topic: string, qos = 0): void {
  if (isTopic(topic)) return;
  const reason = `the topic ${quote(topic)} must have 1 to 255 bytes and no wildcard`;
  if (qos === 0 && breaksProtocol(topic)) throw new ProtocolError(reason, REASON.topic);
  throw new InvalidPublish(reason, REASON.topic);
}

/** A user property that a publish would refuse or remove as a header stays with its name in the list, where nothing acts on it. */
function headersOf(userProperties: UserProperties, names: readonly string[] | undefined): object {
  const inert = new Map<string, Iterator<string>>();
  const headers = Object.entries(userProperties).filter(([name, value]) => {
    const plan = planHeaders({ [name]: value });
    const isHeader = plan.kind === 'ok' && plan.dropped.length === 0 && !RESERVED.includes(name);
    if (!isHeader) inert.set(name, [value].flat().values());
    return isHeader;
  });
  const listed = names?.map((name) =>
    inert.has(name) ? [name, inert.get(name)?.next().value] : name,
  );
  return { ...Object.fromEntries(headers), ...(listed && { [HEADER.names]: listed }) };
}

function inputOf(
  message: Message,
  { properties: given = {}, names }: Published,
  origin: string | undefined,
): MessageInput {
  const {
    userProperties = {},
    contentType,
    correlationData,
    responseTopic,
    messageExpiryInterval: seconds,
  } = given;
  const plain = toRecord(message);
  const parsed = {
    ...headersOf(userProperties, names),
    ...parsePart(plain.headers),
    ...(origin !== undefined && { [HEADER.origin]: [origin, message.topic] }),
    ...(given.payloadFormatIndicator && { [HEADER.isText]: true }),
  };
  const isOwnType = contentType !== undefined && !checkContentType(contentType);
  const isBinary = correlationData && !isUtf8(correlationData);
  const amqp: AmqpProperties = {
    ...(contentType !== undefined &&
      (!isOwnType || IMPLIED_TYPES.includes(contentType)) && { content_type: contentType }),
    ...(isBinary && { base64: { correlation_id: correlationData.toString('base64') } }),
  };
  return {
    body: message.payload,
    routingKey: swapSeparators(message.topic),
    contentType: isOwnType ? contentType : plain.contentType,
    isJson: false,
    headers: { parsed, text: Buffer.from(JSON.stringify(parsed)) },
    properties: {
      ...(responseTopic && { reply_to: swapSeparators(responseTopic) }),
      ...(correlationData && !isBinary && { correlation_id: correlationData.toString() }),
      ...(seconds !== undefined && { expiration: seconds * 1_000 }),
      ...(Object.keys(amqp).length > 0 && { amqp: { ...amqp, delivery_mode: 2 } }),
    },
  };
}

/** Clients disconnect on control characters and noncharacters, and would get the message again and again. */
export function sendable(text: string): string {
  return printable(text).replace(/\p{Noncharacter_Code_Point}/gu, '\ufffd');
}

/** Undefined if a field from another protocol is too long for MQTT. */
function propertiesOf({
  headers,
  properties,
  contentType: type,
}: WireRecord): Properties | undefined {
  const {
    reply_to = '',
    correlation_id,
    amqp = {},
  } = parsePart(properties) as {
    reply_to?: string;
    correlation_id?: string;
    amqp?: AmqpProperties;
  };
  const binary = amqp.base64?.['correlation_id'];
  const correlation = binary ?? correlation_id;
  const contentType = amqp.content_type ?? (IMPLIED_TYPES.includes(type) ? undefined : type);
  const responseTopic = sendable(swapSeparators(reply_to));
  const fields = {
    ...(contentType !== undefined && { contentType: sendable(contentType) }),
    ...(isTopic(responseTopic) && { responseTopic }),
    ...(correlation !== undefined && {
      correlationData: Buffer.from(correlation, binary ? 'base64' : 'utf8'),
    }),
  };
  const { own, others } = userPropertiesOf(headers);
  const pairs = [...own, ...others].map(
    ([name, value]) => [sendable(name), sendable(value)] as const,
  );
  // mqtt-packet writes a list of objects in order, which its types do not say.
  const userProperties = pairs.map(([name, value]) => ({
    [name]: value,
  })) as unknown as UserProperties;
  const values = [...Object.values(fields), ...pairs.flat()];
  if (values.some((value) => Buffer.byteLength(value) > FIELD_BYTES_MAX)) return undefined;
  return {
    ...fields,
    userProperties,
    ...(parsePart(headers)[HEADER.isText] === true && { payloadFormatIndicator: true }),
  };
}

function encode(message: Delivery, qos: 0 | 1, protocolVersion: number): Buffer | undefined {
  const { topic, payload, retain, record, leftMs, subscriptionIds = [] } = message;
  const properties = record && protocolVersion === 5 ? propertiesOf(record) : {};
  if (!properties) return undefined;
  if (leftMs) properties.messageExpiryInterval = Math.min(Math.ceil(leftMs / 1_000), SECONDS_MAX);
  if (subscriptionIds.length > 0) properties.subscriptionIdentifier = subscriptionIds;
  const body = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  return generate(
    { cmd: 'publish', topic, payload: body, qos, retain, dup: false, messageId: 1, properties },
    { protocolVersion },
  );
}

/** Encodes a message once per QoS, however many clients get it. */
function publishEncoder(version: number) {
  const encodings = [new WeakMap<Message, Buffer>(), new WeakMap<Message, Buffer>()] as const;
  return (
    message: Delivery,
    packetId: number | undefined,
    isRepeat: boolean,
  ): Buffer | undefined => {
    const qos = packetId === undefined ? 0 : 1;
    let shared = encodings[qos].get(message);
    if (!shared) {
      shared = encode(message, qos, version);
      if (shared) encodings[qos].set(message, shared);
    }
    if (!shared || packetId === undefined) return shared;
    const own = Buffer.from(shared);
    let topicAt = 2;
    while (own.readUInt8(topicAt - 1) >= 0x80) topicAt++;
    own.writeUInt16BE(packetId, topicAt + 2 + own.readUInt16BE(topicAt));
    if (isRepeat) own.writeUInt8(own.readUInt8(0) | 0x08, 0);
    return own;
  };
}

export const [encodePublish3, encodePublish5] = [publishEncoder(4), publishEncoder(5)];
