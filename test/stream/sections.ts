/** Builds AMQP 1.0 messages and compressed batches from the formats' descriptions, without the gateway's code. */
import { gzipSync, zstdCompressSync } from 'node:zlib';

export const hex = (text) => Buffer.from(text.replaceAll(' ', ''), 'hex');

function uint32(value) {
  return hex(value.toString(16).padStart(8, '0'));
}

function sized(code, value) {
  const bytes = Buffer.from(value);
  const isWide = bytes.length > 255;
  const head = isWide ? [code + 0x10, ...uint32(bytes.length)] : [code, bytes.length];
  return Buffer.concat([Buffer.from(head), bytes]);
}

function compound(code, items) {
  const content = Buffer.concat([uint32(items.length), ...items.map((item) => item ?? NULL)]);
  return Buffer.concat([Buffer.of(code), uint32(content.length), content]);
}

export const NULL = hex('40');
export const binary = (value) => sized(0xa0, value);
export const string = (value) => sized(0xa1, value);
export const symbol = (value) => sized(0xa3, value);
export const list = (...items) => compound(0xd0, items);
export const section = (code, value) => Buffer.concat([Buffer.of(0, 0x53, code), value]);

const map = (name, fields) =>
  compound(
    0xd1,
    Object.entries(fields).flatMap(([key, value]) => [name(key), value]),
  );

export const header = (...items) => section(0x70, list(...items));
export const annotations = (fields) => section(0x72, map(symbol, fields));
export const properties = (...items) => section(0x73, list(...items));
export const application = (fields) => section(0x74, map(string, fields));
export const data = (value) => section(0x75, binary(value));
export const message = (...sections) => Buffer.concat(sections);

function littleEndian(value, size) {
  const bytes = Buffer.alloc(size);
  bytes.writeUIntLE(value, 0, size);
  return bytes;
}

/** One chunk of Snappy's framing format, after the stream identifier. */
export function snappyFrame(block, type = 0) {
  const start = hex('ff 060000 734e61507059');
  const head = [Buffer.of(type), littleEndian(block.length + 4, 3), Buffer.alloc(4)];
  return Buffer.concat([start, ...head, block]);
}

export function lz4Frame(block, { isStored = false } = {}) {
  const size = littleEndian(block.length + (isStored ? 2 ** 31 : 0), 4);
  return Buffer.concat([hex('04224d18 60 40 82'), size, block, Buffer.alloc(4)]);
}

/** By codec. Snappy and LZ4 store the data uncompressed here. */
const COMPRESS = [
  (plain) => plain,
  gzipSync,
  (plain) => snappyFrame(plain, 1),
  (plain) => lz4Frame(plain, { isStored: true }),
  zstdCompressSync,
];

export function subEntry(codec, messages) {
  const plain = Buffer.concat(
    [...messages].map((one) => Buffer.from(one)).flatMap((one) => [uint32(one.length), one]),
  );
  return { codec, count: messages.length, size: plain.length, data: COMPRESS[codec](plain) };
}
