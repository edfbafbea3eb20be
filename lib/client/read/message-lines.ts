/**
 * Encodes a batch as NDJSON, because binary frames cannot carry a delay. Bodies use base64, which preserves every byte
 * and has a predictable length.
 */
import { joinBytes } from '../../wire/bytes.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { WrittenDelay } from '../publish/outgoing-delay.ts';

export interface LineEntry {
  readonly record: Uint8Array;
  /** Absent for a publisher without a name. */
  readonly id?: number | undefined;
  readonly delay?: WrittenDelay | undefined;
  /** In UTF-8. */
  readonly idempotencyKey?: Uint8Array | undefined;
}

/** The most delayed messages in one request that every server version accepts (SPEC L13). */
export const HELD_PER_REQUEST_MAX = 99;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export function encodeLine({
  record,
  id,
  delay,
  idempotencyKey,
}: LineEntry): Uint8Array<ArrayBuffer> {
  const { body, contentType, key, routingKey, headers, properties } = decodeRecord(
    new VarintReader(record),
  );
  const fields = [
    textField('base64', base64(body)),
    textField('content_type', contentType),
    key && textField('key', decoder.decode(key)),
    routingKey && textField('routing_key', decoder.decode(routingKey)),
    // Embeds the encoded JSON verbatim.
    headers && `"headers":${decoder.decode(headers)}`,
    properties && `"properties":${decoder.decode(properties)}`,
    id !== undefined && `"publishing_id":${id}`,
    idempotencyKey && textField('idempotency_key', decoder.decode(idempotencyKey)),
    delay && JSON.stringify(delay).slice(1, -1),
  ];
  return encoder.encode(`{${fields.filter(Boolean).join(',')}}\n`);
}

/** How many go into one request of at most `bytesMax`; at least one. */
export function lineCount(entries: readonly LineEntry[], bytesMax: number): number {
  let [bytes, held] = [0, 0];
  const excess = entries.findIndex((entry) => {
    bytes += encodeLine(entry).length;
    held += entry.delay ? 1 : 0;
    return bytes > bytesMax || held > HELD_PER_REQUEST_MAX;
  });
  return excess < 0 ? entries.length : Math.max(excess, 1);
}

export function encodeLines(entries: readonly LineEntry[]): Uint8Array<ArrayBuffer> {
  return joinBytes(entries.map(encodeLine));
}

function textField(name: string, value: string | undefined): string {
  return `"${name}":${JSON.stringify(value)}`;
}

/** Divisible by 3, so that pieces can be joined; small enough for the arguments of one call. */
const PIECE_BYTES = 12_288;

export function base64(bytes: Uint8Array): string {
  let text = '';
  for (let start = 0; start < bytes.length; start += PIECE_BYTES) {
    text += btoa(String.fromCharCode(...bytes.subarray(start, start + PIECE_BYTES)));
  }
  return text;
}
