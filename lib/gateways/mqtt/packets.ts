/** Frames and checks the packets of a client. mqtt-packet neither bounds their size nor checks their text and properties (SPEC MT17). */
import { type IConnectPacket, type IPublishPacket, type Packet, parser } from 'mqtt-packet';
import { MESSAGE_BYTES_MAX } from '../../core/log/limits.ts';
import { isTopic } from '../../core/mqtt/topics.ts';
import { quote } from '../../core/quote.ts';
import { ProtocolError, REASON } from './reasons.ts';

const CONNECT_BYTES_MAX = 64 * 1024;
/** Leaves room for the header that records QoS 0. */
export const PACKET_BYTES_MAX = MESSAGE_BYTES_MAX - 32;
const TYPE = { connect: 1, publish: 3, pubrel: 6, subscribe: 8, unsubscribe: 10, pingreq: 12 };
/** The remaining length of the packets that a client sends, by type, if MQTT 3 fixes it. */
const FIXED_LENGTHS = new Map([
  [4, 2],
  [6, 2],
  [12, 0],
  [14, 0],
]);
const VARIABLE_TYPES = new Set([TYPE.publish, TYPE.subscribe, TYPE.unsubscribe]);
/** MQTT 3.1 sets DUP on a repeat of these too, which the parser refuses. */
const REPEATED_TYPES = new Set([TYPE.pubrel, TYPE.subscribe, TYPE.unsubscribe]);
const OF_MESSAGES = [
  'payloadFormatIndicator',
  'messageExpiryInterval',
  'contentType',
  'responseTopic',
  'correlationData',
];
/** Any packet can also have user properties. */
const PROPERTIES: Readonly<Record<string, readonly string[]>> = {
  connect: [
    'sessionExpiryInterval',
    'receiveMaximum',
    'maximumPacketSize',
    'topicAliasMaximum',
    'requestResponseInformation',
    'requestProblemInformation',
  ],
  will: [...OF_MESSAGES, 'willDelayInterval'],
  publish: OF_MESSAGES,
  puback: ['reasonString'],
  pubrel: ['reasonString'],
  subscribe: ['subscriptionIdentifier'],
  disconnect: ['sessionExpiryInterval', 'reasonString', 'serverReference'],
};
const POSITIVE = ['receiveMaximum', 'maximumPacketSize', 'subscriptionIdentifier'];

export class PacketReader {
  /** The protocol level: 3 for MQTT 3.1, 4 for 3.1.1, or 5. */
  version = 4;
  /** The start of an incomplete packet, in a buffer that doubles as its bytes arrive. */
  #partial: Buffer | undefined;
  #length = 0;
  #isConnected = false;

  get incompleteBytes(): number {
    return this.#length;
  }

  /** Throws ProtocolError, after which the reader is unusable. */
  read(chunk: Buffer, handle: (packet: Packet, bytes: number) => void): void {
    // Only the rest of an incomplete packet is copied.
    const missing =
      this.#partial && this.#sizeAt(this.#partial.subarray(0, this.#length), 0) - this.#length;
    if (missing && missing < chunk.length) {
      this.read(chunk.subarray(0, missing), handle);
      return void this.read(chunk.subarray(missing), handle);
    }
    const bytes = this.#partial ? this.#append(this.#partial, chunk) : chunk;
    let at = 0;
    for (
      let size = this.#sizeAt(bytes, at);
      size <= bytes.length - at;
      size = this.#sizeAt(bytes, at)
    ) {
      const frame = bytes.subarray(at, at + size);
      if (!this.#isConnected) this.version = versionOf(frame);
      const packet = decode(frame, this.version);
      this.#isConnected = true;
      at += size;
      handle(packet, size);
    }
    if (at === 0 && this.#partial) return;
    this.#length = bytes.length - at;
    this.#partial = this.#length > 0 ? Buffer.from(bytes.subarray(at)) : undefined;
  }

  #append(partial: Buffer, chunk: Buffer): Buffer {
    const length = this.#length + chunk.length;
    const target =
      length <= partial.length
        ? partial
        : Buffer.concat(
            [partial],
            Math.max(length, Math.min(2 * partial.length, MESSAGE_BYTES_MAX)),
          );
    chunk.copy(target, this.#length);
    this.#partial = target;
    this.#length = length;
    return target.subarray(0, length);
  }

  /** Infinity while the fixed header is incomplete. */
  #sizeAt(bytes: Buffer, at: number): number {
    if (at === bytes.length) return Number.POSITIVE_INFINITY;
    const type = bytes.readUInt8(at) >> 4;
    if (!this.#isConnected && type !== TYPE.connect)
      throw new ProtocolError('the first packet must be CONNECT');
    if (this.#isConnected && !FIXED_LENGTHS.has(type) && !VARIABLE_TYPES.has(type))
      throw new ProtocolError(`unexpected packet of type ${type}`);
    let length = 0;
    for (let index = 0; index < 4; index++) {
      const byte = bytes[at + 1 + index];
      if (byte === undefined) return Number.POSITIVE_INFINITY;
      length += (byte & 0x7f) * 128 ** index;
      if (byte < 0x80) return 2 + index + checkLength(type, length, this.version);
    }
    throw new ProtocolError('the remaining length has more than four bytes', REASON.malformed);
  }
}

function checkLength(type: number, length: number, version: number): number {
  const max = VARIABLE_TYPES.has(type) ? PACKET_BYTES_MAX : CONNECT_BYTES_MAX;
  if (length > max)
    throw new ProtocolError(
      `a packet of ${length} bytes exceeds the limit of ${max}`,
      REASON.tooLarge,
    );
  if ((version < 5 || type === TYPE.pingreq) && length !== (FIXED_LENGTHS.get(type) ?? length))
    throw new ProtocolError(
      `a packet of type ${type} cannot have ${length} bytes`,
      REASON.malformed,
    );
  return length;
}

let decoded: Packet | Error | undefined;
/** The names of the user properties in the packet being decoded. */
const names: string[] = [];

function newParser(protocolVersion?: number) {
  const keep = (result: Packet | Error) => {
    decoded = result;
  };
  const created = parser({ protocolVersion }).on('packet', keep).on('error', keep);
  // The parser groups user properties by name, and has no public way to get their order.
  const parsePair: () => { name: string } = Object(created)._parseStringPair.bind(created);
  Object(created)._parseStringPair = () => {
    const pair = parsePair();
    names.push(pair.name);
    return pair;
  };
  return created;
}

/** All connections share them, because they only ever see whole packets. A CONNECT would change their settings. */
const [parser3, parser5] = [newParser(4), newParser(5)];

function decode(frame: Buffer, version: number): Packet {
  const type = frame.readUInt8(0) >> 4;
  if (version === 3 && REPEATED_TYPES.has(type)) frame.writeUInt8(frame.readUInt8(0) & ~0x08);
  const shared = version === 5 ? parser5 : parser3;
  names.length = 0;
  (type === TYPE.connect ? newParser() : shared).parse(frame);
  const packet = decoded;
  decoded = undefined;
  if (packet === undefined || packet instanceof Error)
    throw new ProtocolError(`malformed packet: ${packet?.message}`, REASON.malformed);
  if (packet.messageId === 0) throw new ProtocolError('a packet id cannot be 0');
  const will = packet.cmd === 'connect' ? packet.will : undefined;
  checkText(
    textOf(packet) +
      checkProperties(packet.cmd, Object(packet).properties) +
      checkProperties('will', will?.properties),
    frame,
  );
  const message: Published | undefined = packet.cmd === 'publish' ? packet : will;
  if (message) checkPublish(message);
  // Those of a will follow those of its CONNECT.
  if (message?.properties?.userProperties)
    message.names = names.slice(-Object.values(message.properties.userProperties).flat().length);
  return packet;
}

/** The top bit is mosquitto's bridge flag. */
function versionOf(frame: Buffer): number {
  const start = frame.findIndex((byte, index) => index > 0 && byte < 0x80) + 1;
  const header = frame.toString('latin1', start, start + 9);
  const name = ['\0\x04MQTT', '\0\x06MQIsdp'].find((one) => header.startsWith(one));
  if (!name) throw new ProtocolError('malformed packet: unknown protocol name', REASON.malformed);
  const level = header.charCodeAt(name.length) & 0x7f;
  if (level >= 3 && level <= 5) return level;
  throw new ProtocolError('only MQTT 3.1, 3.1.1 and 5 are supported', REASON.version);
}

function textOf(packet: Packet): string {
  if (packet.cmd === 'publish') return packet.topic;
  if (packet.cmd === 'subscribe') return packet.subscriptions.map(({ topic }) => topic).join();
  if (packet.cmd === 'unsubscribe') return packet.unsubscriptions.join();
  return packet.cmd === 'connect'
    ? [packet.clientId, packet.username, packet.will?.topic].join()
    : '';
}

/** The parser replaces invalid UTF-8 with U+FFFD. */
function checkText(text: string, frame: Buffer): void {
  const isReplaced =
    text.includes('\ufffd') &&
    text.split('\ufffd').length > frame.toString('latin1').split('\xef\xbf\xbd').length;
  if (isReplaced || text.includes('\0'))
    throw new ProtocolError('a string must be UTF-8 without U+0000', REASON.malformed);
}

/** Returns their text. The parser makes a list of a repeated property. */
function checkProperties(kind: string, properties: Record<string, unknown> | undefined): string {
  if (!properties) return '';
  const { userProperties, ...rest } = properties;
  if (kind === 'publish' && 'topicAlias' in rest)
    throw new ProtocolError('topic aliases are not available', REASON.alias);
  if (kind === 'connect' && 'authenticationMethod' in rest)
    throw new ProtocolError('there are no authentication methods; send a password', REASON.method);
  for (const [name, value] of Object.entries(rest)) {
    if (!PROPERTIES[kind]?.includes(name))
      throw new ProtocolError(`a ${kind} cannot have the property ${name}`);
    if (Array.isArray(value)) throw new ProtocolError(`the property ${name} is repeated`);
    if (value === 0 && POSITIVE.includes(name)) throw new ProtocolError(`${name} cannot be 0`);
  }
  return [
    Object.values(rest).filter((value) => typeof value === 'string'),
    Object.entries(userProperties ?? {}),
  ].join();
}

export type Published = NonNullable<IConnectPacket['will']> &
  Partial<Pick<IPublishPacket, 'messageId' | 'dup'>> & {
    /** The names of its user properties, in order. */
    names?: readonly string[];
  };

function checkPublish({ topic, qos = 0, properties }: Published): void {
  checkTopic(topic);
  if (properties?.responseTopic !== undefined) checkTopic(properties.responseTopic);
  if (qos > 2) throw new ProtocolError('the QoS must be 0, 1 or 2', REASON.malformed);
}

function checkTopic(topic: string): void {
  if (!isTopic(topic))
    throw new ProtocolError(
      `the topic ${quote(topic)} must have 1 to 255 bytes and no wildcard`,
      REASON.topic,
    );
}
