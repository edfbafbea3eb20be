/** The digests by which a repeat is told from another message with the same idempotency key (SPEC M16). They are stored. */

import { createHash } from 'node:crypto';
import type { WireRecord } from '../../../wire/record.ts';

const NO_BYTES = new Uint8Array();

/** An absent part is empty. A CRC would be the same for all bodies of one length that end in their own CRC. */
export function digestOf(records: readonly WireRecord[]): number {
  const hash = createHash('sha256');
  for (const { key = NO_BYTES, routingKey = NO_BYTES, body } of records) {
    hash.update(`${key.length},${routingKey.length},${body.length}:`);
    for (const part of [key, routingKey, body]) if (part.length > 0) hash.update(part);
  }
  return hash.digest().readUInt32BE();
}
