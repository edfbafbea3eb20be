import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { READ_BYTES_MAX } from '../../../lib/core/log/limits.ts';
import { createUnsentResponses } from '../../../lib/protocols/http/shared/unsent-responses.ts';

const SMALL = 64 * 1024;

/** A stub with only the socket fields that are inspected. */
function socketBuffering(bytes: number) {
  return Object.assign(new EventEmitter(), { writableLength: bytes });
}

test('LR4: pages shrink while many bytes are unsent, and grow again once they drain', () => {
  let nowMs = 0;
  const unsent = createUnsentResponses({ heldBytesMax: 1_000, nowMs: () => nowMs });
  const [stuck, gone] = [socketBuffering(900), socketBuffering(900)];
  expect(unsent.pageBytesMax()).toBe(READ_BYTES_MAX);
  for (const socket of [stuck, gone]) {
    unsent.watch(socket);
    unsent.add(socket.writableLength);
  }
  expect(unsent.pageBytesMax()).toBe(SMALL);

  gone.emit('close');
  nowMs += 49;
  expect(unsent.pageBytesMax()).toBe(SMALL);
  nowMs += 1;
  expect(unsent.pageBytesMax()).toBe(READ_BYTES_MAX);

  unsent.add(101);
  nowMs += 1;
  expect(unsent.pageBytesMax()).toBe(SMALL);
  stuck.writableLength = 0;
  nowMs += 50;
  expect(unsent.pageBytesMax()).toBe(READ_BYTES_MAX);
});
