import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { liveResponse } from '../../../lib/http/read/live-body.ts';
import { createAllTurns } from '../../../lib/http/shared/turns.ts';

async function* nothing(): AsyncGenerator<Uint8Array<ArrayBuffer>, void, void> {
  yield new Uint8Array();
}

test('LR5: a live body holds no listener before it is read or after it ends', async () => {
  const { signal: closing } = new AbortController();
  const body = { headers: {}, closing, turns: createAllTurns(), start: nothing };
  liveResponse(body);
  expect(getEventListeners(closing, 'abort')).toEqual([]);

  await liveResponse(body).arrayBuffer();
  await liveResponse(body).body?.cancel();
  expect(getEventListeners(closing, 'abort')).toEqual([]);
});
