/**
 * Keeps the bytes around a message's body in `properties.amqp.base64.sections`, so that it returns as it was published.
 * A guard tells whether the record was edited since (SPEC RS5, FORMAT.md).
 */
import { crc32 } from 'node:zlib';
import type { WireRecord } from '../../wire/record.ts';
import { asBuffer, type Writer } from '../sockets/writer.ts';

const OPENING = '"base64":{"sections":"';
const CLOSING = '"}}}';
const QUOTE = 0x22;
/** The guard and the length of the head. */
const PREFIX_BYTES = 8;

export interface Surroundings {
  readonly message: Buffer;
  readonly bodyStart: number;
  readonly bodyEnd: number;
}

/** `fields` and `amqpFields` are the JSON of the other properties, each followed by a comma. */
export function propertiesWithOriginal(
  record: WireRecord,
  { fields, amqpFields }: { readonly fields: string; readonly amqpFields: string },
  { message, bodyStart, bodyEnd }: Surroundings,
): Buffer {
  const before = `{${fields}"amqp":{${amqpFields}${OPENING}`;
  const sections = Buffer.allocUnsafe(PREFIX_BYTES + message.length - (bodyEnd - bodyStart));
  sections.writeUInt32BE(guardOf(record, before));
  sections.writeUInt32BE(bodyStart, 4);
  message.copy(sections, PREFIX_BYTES, 0, bodyStart);
  if (bodyEnd < message.length) message.copy(sections, PREFIX_BYTES + bodyStart, bodyEnd);
  return Buffer.from(before + sections.toString('base64') + CLOSING);
}

/** Returns false, without writing, if the record has no original or was edited. */
export function writeOriginal(target: Writer, record: WireRecord): boolean {
  if (record.properties === undefined || record.routingKey?.length) return false;
  const properties = asBuffer(record.properties);
  const end = properties.length - CLOSING.length;
  if (properties[end] !== QUOTE) return false;
  const start = properties.lastIndexOf(QUOTE, end - 1) + 1;
  const sections = Buffer.from(properties.toString('latin1', start, end), 'base64');
  if (sections.length < PREFIX_BYTES) return false;
  if (sections.readUInt32BE() !== guardOf(record, properties.subarray(0, start))) return false;
  const headEnd = PREFIX_BYTES + sections.readUInt32BE(4);
  target.bytes(sections.subarray(PREFIX_BYTES, headEnd)).bytes(record.body);
  if (headEnd < sections.length) target.bytes(sections.subarray(headEnd));
  return true;
}

/** Another body of the same length fits between the head and the tail, so only its length is guarded. */
function guardOf(
  { body, contentType, headers, key }: WireRecord,
  otherProperties: Uint8Array | string,
): number {
  let guard = crc32(otherProperties, crc32(contentType, body.length));
  if (headers) guard = crc32(headers, guard);
  return key ? crc32(key, guard) : guard;
}
