import { EventEmitter } from 'node:events';
import type { ServerResponse } from 'node:http';
import { expect, test } from 'vitest';
import { READ_BYTES_MAX } from '../../../lib/core/log/limits.ts';
import { createUnsentResponses } from '../../../lib/http/shared/unsent-responses.ts';

const SMALL = 64 * 1024;

/** A stub with only the response fields that are inspected. */
function responseBuffering(bytes: number): ServerResponse & { writableLength: number } {
  return Object.assign(new EventEmitter(), { writableLength: bytes }) as never;
}

test('LR4: pages shrink while many bytes are unsent, and grow again once they drain', () => {
  let nowMs = 0;
  const unsent = createUnsentResponses({ heldBytesMax: 1_000, nowMs: () => nowMs });
  const [stuck, gone] = [responseBuffering(900), responseBuffering(900)];
  expect(unsent.pageBytesMax()).toBe(READ_BYTES_MAX);
  for (const response of [stuck, gone]) {
    unsent.watch(response);
    unsent.add(response.writableLength);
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
