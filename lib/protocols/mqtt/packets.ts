/** Frames and checks the packets of a client. mqtt-packet neither bounds their size nor checks their text and properties (SPEC MT17). */
import { type IConnectPacket, type IPublishPacket, type Packet, parser } from 'mqtt-packet';
import { MESSAGE_BYTES_MAX } from '../../core/log/limits.ts';
import { ProtocolError, REASON } from './reasons.ts';

const CONNECT_BYTES_MAX = 64 * 1024;
/** Leaves room for the header that records QoS 0. */
export const PACKET_BYTES_MAX = MESSAGE_BYTES_MAX - 32;
/** A PUBLISH of up to this size is skipped and refused. A larger one closes its connection. */
const SKIPPED_BYTES_MAX = 128 * 1024 * 1024;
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

/** `bytes` is the memory that the packet holds. */
type Handle = (packet: Packet, bytes: number) => void;

export class PacketReader {
  /** The protocol level: 3 for MQTT 3.1, 4 for 3.1.1, or 5. */
  version = 4;
  /** The start of an incomplete packet, in a buffer that doubles as its bytes arrive. */
  #partial: Buffer | undefined;
  #length = 0;
  #isConnected = false;
  /** A PUBLISH that is too large. It is handled after its last byte, because a client expects no earlier response. */
  #skipped: { readonly packet: Packet; readonly bytes: number; leftBytes: number } | undefined;

  get incompleteBytes(): number {
    return this.#length;
  }

  /** Throws ProtocolError, after which the reader is unusable. */
  read(chunk: Buffer, handle: Handle): void {
    if (this.#skipped) return void this.#skip(chunk, handle);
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
      if (lengthOf(frame) > PACKET_BYTES_MAX) {
        this.#startSkipping(frame);
        return void this.#skip(bytes.subarray(at + size), handle);
      }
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

  /** `head` ends after the topic and packet id, which are the same in every version. */
  #startSkipping(head: Buffer): void {
    const fields = head.subarray(bodyStart(head));
    const { length } = fields;
    const header = Buffer.of(head.readUInt8(0), length | 0x80, (length >> 7) | 0x80, length >> 14);
    const skippedBytes = lengthOf(head);
    const packet = Object.assign(decode(Buffer.concat([header, fields]), 4), { skippedBytes });
    this.#skipped = { packet, bytes: head.length, leftBytes: skippedBytes - length };
    this.#partial = undefined;
    this.#length = 0;
  }

  #skip(chunk: Buffer, handle: Handle): void {
    if (!this.#skipped) return;
    const { packet, bytes, leftBytes } = this.#skipped;
    this.#skipped.leftBytes -= chunk.length;
    if (chunk.length < leftBytes) return;
    this.#skipped = undefined;
    handle(packet, bytes);
    this.read(chunk.subarray(leftBytes), handle);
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

  /** The bytes to keep of the packet. Infinity until enough of it has arrived to tell. */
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
      if (byte >= 0x80) continue;
      checkLength(type, length, this.version);
      return length > PACKET_BYTES_MAX ? headSize(bytes.subarray(at)) : 2 + index + length;
    }
    throw new ProtocolError('the remaining length has more than four bytes', REASON.malformed);
  }
}

/** The size of the fixed header, which must be complete. */
function bodyStart(frame: Buffer): number {
  let start = 2;
  while (frame.readUInt8(start - 1) >= 0x80) start++;
  return start;
}

/** The remaining length that the fixed header states. */
function lengthOf(frame: Buffer): number {
  let length = 0;
  for (let at = bodyStart(frame) - 1; at > 0; at--)
    length = length * 128 + (frame.readUInt8(at) & 0x7f);
  return length;
}

/** The bytes of a PUBLISH up to its properties or payload. */
function headSize(frame: Buffer): number {
  const topicAt = bodyStart(frame) + 2;
  if (frame.length < topicAt) return Number.POSITIVE_INFINITY;
  const hasPacketId = (frame.readUInt8(0) & 0x06) > 0;
  return topicAt + frame.readUInt16BE(topicAt - 2) + (hasPacketId ? 2 : 0);
}

function checkLength(type: number, length: number, version: number): void {
  const keptMax = VARIABLE_TYPES.has(type) ? PACKET_BYTES_MAX : CONNECT_BYTES_MAX;
  const max = type === TYPE.publish ? SKIPPED_BYTES_MAX : keptMax;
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
  const internals = created as typeof created & { _parseStringPair(): { name: string } };
  const parsePair = internals._parseStringPair.bind(created);
  internals._parseStringPair = () => {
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
      checkProperties(packet.cmd, 'properties' in packet ? packet.properties : undefined) +
      checkProperties('will', will?.properties),
    frame,
  );
  const message: Published | undefined = packet.cmd === 'publish' ? packet : will;
  if ((message?.qos ?? 0) > 2)
    throw new ProtocolError('the QoS must be 0, 1 or 2', REASON.malformed);
  // Those of a will follow those of its CONNECT.
  if (message?.properties?.userProperties)
    message.names = names.slice(-Object.values(message.properties.userProperties).flat().length);
  return packet;
}

/** The top bit is mosquitto's bridge flag. */
function versionOf(frame: Buffer): number {
  const start = bodyStart(frame);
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
    /** Its length, if it was too large. It then has neither properties nor a payload. */
    skippedBytes?: number;
  };
