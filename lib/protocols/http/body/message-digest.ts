/** The digests by which a repeat is told from another message with the same idempotency key (SPEC M16). They are stored. */

import { crc32 } from 'node:zlib';
import type { WireRecord } from '../../../wire/record.ts';

const NO_BYTES = new Uint8Array();

/** The CRC-32 of each message's key, routing key and body, each after its length and a colon. An absent part is empty. */
export function digestOf(records: readonly WireRecord[]): number {
  let digest = 0;
  for (const { key = NO_BYTES, routingKey = NO_BYTES, body } of records) {
    for (const part of [key, routingKey, body]) {
      digest = crc32(`${part.length}:`, digest);
      // zlib starts again at zero for an empty array that has no memory.
      if (part.length > 0) digest = crc32(part, digest);
    }
  }
  return digest;
}
