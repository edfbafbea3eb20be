/** Starts a read at each message of a long stream. */
import { expect } from 'vitest';
import { START_MS } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { createStream, numbered, publish } from '../../support/publish/publish-steps.ts';
import { offsetsOf, range, read, readPage } from '../../support/read/read-steps.ts';

const localTest = inProcess('its hand on the clock');

test('O4 O13: every offset resolves exactly, wherever its chunk begins', async ({ api }) => {
  await createStream(api);
  for (let first = 0; first < 1_000; first += 32) {
    await publish(api, numbered(Math.min(32, 1_000 - first), first));
  }
  const delivered: unknown[] = [];
  for (const from of range(0, 1_000)) {
    const { messages, resolved } = await readPage(api, { from, limit: 1 });
    delivered.push([resolved.offset, messages]);
  }

  expect(delivered).toEqual(
    range(0, 1_000).map((n) => [n, [{ offset: n, timestamp: api.timeNow(), text: `${n}` }]]),
  );
});

localTest('O8: each of many messages is found by its timestamp', async ({ api }) => {
  await createStream(api);
  const times = range(0, 300).map((n) => START_MS + n * 10);
  for (const time of times) {
    api.clock.set(time);
    await publish(api, numbered(1));
  }

  for (const [n, time] of times.entries()) {
    expect(offsetsOf(await readPage(api, { from: `ts:${time - 9}`, limit: 1 }))).toEqual([n]);
    expect((await read(api, { from: `ts:${time}`, limit: 1 })).json()).toMatchObject({
      next: n + 1,
    });
  }
});
