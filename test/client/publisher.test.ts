import { describe, expect } from 'vitest';
import type { OutgoingMessage } from '../../lib/client/publish/outgoing-message.ts';
import { test } from '../support/api-test.ts';
import { clientOf, fetchOf, interceptedFetch } from '../support/client/client-api.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { createFaultyApi } from '../support/faulty-api.ts';
import { settle } from '../support/manual-clock.ts';
import { outcome } from '../support/publish/publish-outcomes.ts';
import {
  createStream,
  nextOffset,
  numbered,
  readTexts,
  STREAM,
  texts,
} from '../support/publish/publish-steps.ts';
import { range } from '../support/read/read-steps.ts';

const MIB = 1024 * 1024;

describe('messages are batched', () => {
  test('P1: when published in the same tick, without linger', async ({ api }) => {
    await createStream(api);
    const calls: string[] = [];
    const publisher = clientOf(api, {
      fetch: interceptedFetch(api, (call) => void calls.push(call)),
    }).publisher({ stream: 's' });
    const published = await Promise.all(texts('a', 'b', 'c').map((one) => publisher.publish(one)));

    expect(calls).toEqual([`POST ${STREAM}/messages`]);
    expect(published).toEqual(
      range(0, 3).map((offset) => ({
        outcome: 'stored',
        offset,
        publishingId: undefined,
        streamId: expect.stringMatching(/^[0-9a-f]{32}$/),
      })),
    );
  });

  test('P1: until the linger ends or the batch is full', async ({ api }) => {
    await createStream(api);
    const timer = createManualTimer();
    const publisher = clientOf(api, { timer }).publisher({
      stream: 's',
      lingerMs: 7,
      maxBatch: 3,
    });
    const published = numbered(2).map((one) => publisher.publish(one));
    await settle();
    expect(timer.waiting()).toEqual([7]);
    expect(await nextOffset(api)).toBe(0);

    timer.fire(7);
    await Promise.all(published);
    expect(await nextOffset(api)).toBe(2);
    await Promise.all(numbered(3, 2).map((one) => publisher.publish(one)));
    expect(await readTexts(api)).toEqual(['0', '1', '2', '3', '4']);
    expect(timer.waiting()).toEqual([]);
  });

  test('P6: up to the request size limit', async ({ api }) => {
    await createStream(api);
    const publisher = clientOf(api).publisher({ stream: 's' });
    const large = new Uint8Array(MIB - 1);
    const outcomes = await Promise.all(range(0, 9).map(() => publisher.publish({ body: large })));

    expect(outcomes.map(({ offset }) => offset)).toEqual(range(0, 9));
  });

  test('P6: up to 10 000 per request', async ({ api }) => {
    await createStream(api);
    const publisher = clientOf(api).publisher({ stream: 's', maxBatch: 1_000_000 });
    await Promise.all(numbered(10_001).map((one) => publisher.publish(one)));

    expect(await nextOffset(api)).toBe(10_001);
  });
});

describe('a message that cannot be stored', () => {
  test.for<[what: string, message: OutgoingMessage, code: string]>([
    ['a body over 1 MiB', { body: new Uint8Array(MIB + 1) }, 'message_too_large'],
    ['headers over 64 KiB', { text: '', headers: { x: 'x'.repeat(65_536) } }, 'message_too_large'],
    ['a lone surrogate', { text: '\ud800' }, 'invalid_request'],
    ['a value without a JSON form', { json: undefined }, 'invalid_request'],
    ['a bigint', { json: 1n }, 'invalid_request'],
    ['a publishing id without a publisher name', { text: '', publishingId: 1 }, 'invalid_request'],
    // Only the server detects these, and it rejects the whole request.
    ['an invalid CC header', { text: '', headers: { CC: 1 } }, 'invalid_request'],
    ['an invalid content type', { text: '', contentType: 'x' }, 'invalid_request'],
  ])(
    'P6 P10: %s is rejected, and the other messages are stored',
    async ([, poison, code], { api }) => {
      await createStream(api);
      const publisher = clientOf(api).publisher({ stream: 's' });
      const messages: OutgoingMessage[] = [{ text: 'a' }, poison, { text: 'b' }, poison];
      const outcomes = await Promise.all(messages.map((one) => outcome(publisher.publish(one))));

      expect(outcomes).toMatchObject([
        { offset: 0 },
        { code, sideEffects: 'none' },
        { offset: 1 },
        { code, sideEffects: 'none' },
      ]);
      expect(await readTexts(api)).toEqual(['a', 'b']);
    },
  );

  test('D3: does not shift other publishing ids, and its own is not reused', async ({ api }) => {
    await createStream(api);
    const publisher = clientOf(api).publisher({ stream: 's', name: 'p' });
    const messages: OutgoingMessage[] = [
      { text: 'a' },
      { text: 'b', headers: { CC: 1 } },
      { text: 'c' },
    ];
    const outcomes = await Promise.allSettled(messages.map((one) => publisher.publish(one)));

    expect(outcomes).toMatchObject([
      { value: { offset: 0, publishingId: 0 } },
      { reason: { code: 'invalid_request' } },
      { value: { offset: 1, publishingId: 2 } },
    ]);
  });
});

describe('backpressure', () => {
  test('LR5: ready waits for buffer capacity, and publish rejects far beyond it', async () => {
    const { api, store } = createFaultyApi();
    await createStream(api);
    const release = store.holdNext();
    const publisher = clientOf(api).publisher({ stream: 's', bufferBytes: 10_000 });
    const body = new Uint8Array(1_000);
    const published: Promise<object>[] = [];
    const producing = (async () => {
      for (const _ of range(0, 50)) {
        await publisher.ready();
        published.push(publisher.publish({ body }));
      }
    })();
    await settle();
    // Each message has an overhead beyond its body.
    expect(published.length).toBe(8);
    const forced = range(0, 20).map(() => outcome(publisher.publish({ body })));
    const rejected = (await Promise.all(forced.slice(8))).map((one) => ({ ...Object(one) }).code);
    expect(rejected).toEqual(Array(12).fill('buffer_full'));

    release();
    await producing;
    await Promise.all(published);
    expect(await nextOffset(api)).toBe(58);
  });
});

describe('flushing and closing a publisher', () => {
  test('P2: flush sends lingering messages, and waits for them', async ({ api }) => {
    await createStream(api);
    const timer = createManualTimer();
    const publisher = clientOf(api, { timer }).publisher({ stream: 's', lingerMs: 1_000 });
    const published = publisher.publish({ text: 'a' });
    await publisher.flush();

    expect(await nextOffset(api)).toBe(1);
    expect(await published).toMatchObject({ offset: 0 });
    expect(timer.waiting()).toEqual([]);
  });

  test('P2: flush waits for every earlier batch, but not for later messages', async ({ api }) => {
    await createStream(api);
    const gates = [0, 1, 2].map(() => Promise.withResolvers<void>());
    const pass = fetchOf(api);
    let sent = 0;
    const fetch = async (...request) => {
      await gates[sent++].promise;
      return await pass(...request);
    };
    const publisher = clientOf(api, { fetch }).publisher({ stream: 's', maxBatch: 1 });
    const stored = [];
    const publish = (text) => publisher.publish({ text }).then(() => stored.push(text));
    const earlier = [publish('a'), publish('b')];
    const flushed = publisher.flush().then(() => [...stored]);
    const later = publish('c');
    gates[0].resolve();
    await earlier[0];
    gates[1].resolve();

    expect(await flushed).toEqual(['a', 'b']);
    gates[2].resolve();
    await later;
  });

  test('P2: close flushes, and rejects later publishes', async ({ api }) => {
    await createStream(api);
    const pending: Promise<object>[] = [];
    {
      await using publisher = clientOf(api).publisher({ stream: 's', lingerMs: 60_000 });
      pending.push(publisher.publish({ text: 'a' }));
    }
    const publisher = clientOf(api).publisher({ stream: 's' });
    await publisher.close();

    expect(await Promise.all(pending)).toMatchObject([{ offset: 0 }]);
    expect(await outcome(publisher.publish({ text: 'b' }))).toMatchObject({
      code: 'publisher_closed',
      sideEffects: 'none',
    });
  });
});
