/** Events of 256 B that begin with their number, and a push target that takes them. */

import { decodeRecord } from '../../../lib/wire/record.ts';
import { VarintReader } from '../../../lib/wire/varint.ts';
import { handlerResult } from '../../support/push/declared-order.ts';
import { INVOKE_MS } from './api-function.ts';

export const EVENT_BYTES = 256;
export const KEYS = 10_000;
/** The rest of an event compresses. */
const NOISE_BYTES = 76;
/** Of a pushed call, whatever its size. */
const HANDLER_MS = 100;

export function eventRecord(
  { id, key }: { id: number; key: number },
  random: () => number,
  bytes = EVENT_BYTES,
) {
  const body = Buffer.alloc(bytes);
  for (let at = 0; at < NOISE_BYTES; at += 4)
    body.writeUInt32BE(at ? Math.floor(random() * 2 ** 32) : id, at);
  return { body, contentType: 'application/octet-stream', key: Buffer.from(keyText(key)) };
}

export function keyText(key: number): string {
  return `key-${key}`;
}

export function idOf(body: Uint8Array): number {
  return new DataView(body.buffer, body.byteOffset).getUint32(0);
}

export function handlePushes(stage, handle: (message, group: string) => void): void {
  stage.push.call = async (call) => {
    const { chunks, group = 'push' } = call;
    await stage.sleep(INVOKE_MS);
    for (const { base, count, records } of chunks) {
      const reader = new VarintReader(records);
      for (let at = 0; at < count; at++)
        handle({ body: decodeRecord(reader).body, offset: base + at }, group);
    }
    await stage.sleep(HANDLER_MS);
    return handlerResult(call);
  };
}
