/** Frames and checks the packets of MQTT 3.1.1. mqtt-packet neither bounds their size nor checks their text (SPEC MT17). */
import {
  generate,
  type IConnectPacket,
  type IPublishPacket,
  type Packet,
  parser,
} from 'mqtt-packet';
import { MESSAGE_BYTES_MAX } from '../../core/log/limits.ts';
import { isTopic } from '../../core/mqtt/topics.ts';
import { quote } from '../../core/quote.ts';
import { type Message, RETAINED_BYTES_MAX } from '../../services/mqtt/messages.ts';

const CONNECT_BYTES_MAX = 64 * 1024;
/** Leaves room for the header that records QoS 0. */
const PACKET_BYTES_MAX = MESSAGE_BYTES_MAX - 32;
const TYPE = { connect: 1, publish: 3 };
/** The remaining length of the packets that a client sends, by type, if it is fixed. */
const FIXED_LENGTHS = new Map([
  [4, 2],
  [6, 2],
  [12, 0],
  [14, 0],
]);
const VARIABLE_TYPES = new Set([TYPE.publish, 8, 10]);

/** The client broke the protocol or a limit. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError';
  /** For a CONNACK, if the protocol defines one for this case. */
  readonly returnCode: number | undefined;

  constructor(message: string, returnCode?: number) {
    super(message);
    this.returnCode = returnCode;
  }
}

export class PacketReader {
  /** The start of an incomplete packet, in a buffer that doubles as its bytes arrive. */
  #partial: Buffer | undefined;
  #length = 0;
  #isConnected = false;

  /** Throws ProtocolError, after which the reader is unusable. */
  read(chunk: Buffer, handle: (packet: Packet, bytes: number) => void): void {
    const bytes = this.#partial ? this.#append(this.#partial, chunk) : chunk;
    let at = 0;
    for (
      let size = this.#sizeAt(bytes, at);
      size <= bytes.length - at;
      size = this.#sizeAt(bytes, at)
    ) {
      const packet = decode(bytes.subarray(at, at + size));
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
        : Buffer.concat([partial], Math.max(length, 2 * partial.length));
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
      if (byte < 0x80) return 2 + index + checkLength(type, length);
    }
    throw new ProtocolError('the remaining length has more than four bytes');
  }
}

function checkLength(type: number, length: number): number {
  const max = type === TYPE.publish ? PACKET_BYTES_MAX : CONNECT_BYTES_MAX;
  if (length > max)
    throw new ProtocolError(`a packet of ${length} bytes exceeds the limit of ${max}`);
  if (length !== (FIXED_LENGTHS.get(type) ?? length))
    throw new ProtocolError(`a packet of type ${type} cannot have ${length} bytes`);
  return length;
}

let decoded: Packet | Error | undefined;

function newParser() {
  const keep = (result: Packet | Error) => {
    decoded = result;
  };
  return parser().on('packet', keep).on('error', keep);
}

/** All connections share it, because it only ever sees whole packets. A CONNECT would change its settings. */
const sharedParser = newParser();

function decode(frame: Buffer): Packet {
  const isConnect = frame.readUInt8(0) >> 4 === TYPE.connect;
  if (isConnect) checkVersion(frame);
  (isConnect ? newParser() : sharedParser).parse(frame);
  const packet = decoded;
  decoded = undefined;
  if (packet === undefined || packet instanceof Error)
    throw new ProtocolError(`malformed packet: ${packet?.message}`);
  if (packet.messageId === 0) throw new ProtocolError('a packet id cannot be 0');
  for (const text of textsOf(packet)) {
    // The parser replaces invalid UTF-8 with U+FFFD.
    if (text.includes('\0') || (text.includes('\ufffd') && !frame.includes(text)))
      throw new ProtocolError('a string must be UTF-8 without U+0000');
  }
  if (packet.cmd === 'publish') checkPublish(packet);
  if (packet.cmd === 'connect' && packet.will) checkPublish(packet.will);
  return packet;
}

/** Other versions may not parse at all. */
function checkVersion(frame: Buffer): void {
  const start = frame.findIndex((byte, index) => index > 0 && byte < 0x80) + 1;
  const header = frame.toString('latin1', start, start + 9);
  const isOtherLevel = header.startsWith('\0\x04MQTT') && (header.charCodeAt(6) & 0x7f) !== 4;
  if (isOtherLevel || header.startsWith('\0\x06MQIsdp'))
    throw new ProtocolError('only MQTT 3.1.1 is supported', 1);
}

function textsOf(packet: Packet): readonly string[] {
  if (packet.cmd === 'publish') return [packet.topic];
  if (packet.cmd === 'subscribe') return packet.subscriptions.map(({ topic }) => topic);
  if (packet.cmd === 'unsubscribe') return packet.unsubscriptions;
  if (packet.cmd !== 'connect') return [];
  return [packet.clientId, packet.username ?? '', packet.will?.topic ?? ''];
}

type Published = IPublishPacket | NonNullable<IConnectPacket['will']>;

function checkPublish({ topic, payload, retain, qos = 0 }: Published): void {
  if (!isTopic(topic))
    throw new ProtocolError(`the topic ${quote(topic)} must have 1 to 255 bytes and no wildcard`);
  if (qos > 2) throw new ProtocolError('the QoS must be 0, 1 or 2');
  if (retain && payload.length > RETAINED_BYTES_MAX)
    throw new ProtocolError(`a retained payload can have at most ${RETAINED_BYTES_MAX} bytes`);
}

export function messageOf(
  { topic, payload, qos, retain = false }: Published,
  packetId?: number,
): Message {
  return { topic, payload: payload as Buffer, qos: qos ? 1 : 0, retain, packetId };
}

/** A message is encoded once per QoS, however many clients get it. */
const encodings = [new WeakMap<Message, Buffer>(), new WeakMap<Message, Buffer>()] as const;

export function encodePublish(
  message: Message,
  packetId: number | undefined,
  isRepeat: boolean,
): Buffer {
  const { topic, payload, retain } = message;
  const qos = packetId === undefined ? 0 : 1;
  let shared = encodings[qos].get(message);
  if (shared === undefined) {
    const body = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
    shared = generate({
      cmd: 'publish',
      topic,
      payload: body,
      qos,
      retain,
      dup: false,
      messageId: 1,
    });
    encodings[qos].set(message, shared);
  }
  if (packetId === undefined) return shared;
  const own = Buffer.from(shared);
  own.writeUInt16BE(packetId, own.length - payload.length - 2);
  if (isRepeat) own.writeUInt8(own.readUInt8(0) | 0x08, 0);
  return own;
}
