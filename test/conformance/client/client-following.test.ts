/** Client library followers: catching up, connection resets, gaps and proxies that cannot stream. */
import { describe, expect } from 'vitest';
import type { FollowOptions } from '../../../lib/client/read/follow.ts';
import type { Gap } from '../../../lib/client/read/page.ts';
import type { Reading } from '../../../lib/client/read/reading.ts';
import type { Message } from '../../../lib/client/shared/message.ts';
import type { Api } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import {
  bodies,
  clientOf,
  fetchOf,
  interceptedFetch,
  offsets,
  take,
} from '../../support/client/client-api.ts';
import { createManualTimer, createPromptTimer } from '../../support/client/client-timers.ts';
import { settle } from '../../support/manual-clock.ts';
import {
  createStream,
  numbered,
  publish,
  STREAM,
  texts,
} from '../../support/publish/publish-steps.ts';
import { publishEach, range, trim } from '../../support/read/read-steps.ts';

const localTest = inProcess('its hand on the clock');
const pulledTest = inProcess('nothing between it and the API');

describe('a follower', () => {
  test('LR2 LR3: gets the stored messages, then new ones', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 3, 2);
    const following = clientOf(api).follow({ stream: 's' });
    const seen = await take(following, 5);
    const coming = take(following, 3);
    await settle();
    await publish(api, numbered(3, 5));

    expect(bodies([...seen, ...(await coming)])).toEqual(['0', '1', '2', '0', '1', '5', '6', '7']);
    await following.return();
  });

  pulledTest('O16: reports a gap and continues when a trim overtakes it', async ({ api }) => {
    const gaps: Gap[] = [];
    const following = await overtaken(api, { onGap: (gap) => gaps.push(gap) });
    const seen = offsets(await take(following, 5));
    await following.return();

    // Buffering determines how many messages were sent before the trim.
    const before = seen.filter((offset) => offset < 35);
    expect(before).toEqual(range(21, 21 + before.length));
    expect(seen.slice(before.length)).toEqual(range(35, 40 - before.length));
    const requested = 21 + before.length;
    expect(gaps).toEqual([{ requested, firstAvailable: 35, missing: 35 - requested }]);
  });

  pulledTest('O16: rejects at a gap when it has no onGap handler', async ({ api }) => {
    const following = await overtaken(api, {});

    await expect(take(following, 5)).rejects.toMatchObject({
      code: 'offset_trimmed',
      details: { first_available: 35 },
    });
  });

  test('T13: rejects with stream_not_found when the stream is deleted', async ({ api }) => {
    await createStream(api);
    const following = clientOf(api).follow({ stream: 's' });
    const rejection = expect(following.next()).rejects.toMatchObject({
      code: 'stream_not_found',
      status: 404,
    });
    await settle();
    await api.call(`DELETE ${STREAM}`);

    await rejection;
    expect(await following.next()).toEqual({ done: true, value: undefined });
  });

  test('O15 T13: rejects with stream_recreated when it reconnects to a recreated stream', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 5);
    const pass = fetchOf(api);
    const client = clientOf(api, {
      fetch: async (input, init) => {
        // Recreate the stream between the last page and the event stream.
        const isLive = new Headers(init?.headers).get('accept') === 'text/event-stream';
        if (isLive) {
          await api.call(`DELETE ${STREAM}`);
          await createStream(api);
          await publishEach(api, 9);
        }
        return await pass(input, init);
      },
    });
    const following = client.follow({ stream: 's' });
    await take(following, 5);

    await expect(following.next()).rejects.toMatchObject({ code: 'stream_recreated' });
  });

  test('O13: delivers no duplicates when a page is corrupt in the middle', async ({ api }) => {
    await createStream(api);
    await publish(api, numbered(5));
    let isBroken = false;
    const pass = fetchOf(api);
    const client = clientOf(api, {
      fetch: async (input, init) => {
        const response = await pass(input, init);
        if (isBroken) return response;
        isBroken = true;
        // Make the second-to-last record's length run past the end of its frame.
        const bytes = new Uint8Array(await response.arrayBuffer());
        bytes[bytes.length - 6] = 0x7f;
        return new Response(bytes, { headers: response.headers });
      },
    });
    const following = client.follow({ stream: 's' });
    const seen = await take(following, 5);
    await following.return();

    expect(bodies(seen)).toEqual(['0', '1', '2', '3', '4']);
  });

  localTest(
    'LR1 LR3: falls back to long polling when event streams are unavailable',
    async ({ api }) => {
      await createStream(api);
      await publishEach(api, 2);
      const calls: string[] = [];
      const pass = fetchOf(api);
      const client = clientOf(api, {
        fetch: async (input, init) => {
          calls.push(String(input).replace(/^.*\?/, ''));
          const isLive = new Headers(init?.headers).get('accept') === 'text/event-stream';
          return isLive
            ? Response.json({ code: 'not_acceptable', message: 'use wait' }, { status: 406 })
            : await pass(input, init);
        },
      });
      const following = client.follow({ stream: 's' });
      expect(offsets(await take(following, 2))).toEqual([0, 1]);
      const coming = take(following, 2);
      await settle();
      expect(api.clock.waiting()).toBe(1);
      await publishEach(api, 1);
      await settle();
      await publishEach(api, 1);

      expect(offsets(await coming)).toEqual([2, 3]);
      await following.return();
      expect(calls.filter((call) => call.includes('wait=20')).length).toBeGreaterThan(1);
      expect(api.clock.waiting()).toBe(0);
    },
  );

  test('LR3: reconnects after two ping intervals without data', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 2);
    const timer = createManualTimer();
    const retries: string[] = [];
    let streams = 0;
    const mute = new ReadableStream({ pull: () => new Promise(() => undefined) });
    const client = clientOf(api, {
      timer,
      fetch: interceptedFetch(api, (call) => {
        if (!call.includes('from=2') || ++streams > 1) return undefined;
        return new Response(mute, {
          headers: { 'content-type': 'text/event-stream', 'x-request-id': 'r' },
        });
      }),
      onRetry: ({ error }) => retries.push(error.message),
    });
    const following = client.follow({ stream: 's' });
    await take(following, 2);
    const next = following.next();
    await settle();
    timer.fire(30_000);
    await settle();
    expect(retries).toEqual(['the event stream was interrupted: no data for 30000 ms']);
    timer.fire(50);
    await settle();
    await publishEach(api, 1);

    expect((await next).value).toMatchObject({ offset: 2 });
    await following.return();
    expect(timer.waiting()).toEqual([]);
  });

  test('LR3: retries indefinitely once it has connected', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 2);
    let isDown = false;
    const timer = createPromptTimer();
    const client = clientOf(api, {
      timer,
      retry: { attempts: 2 },
      fetch: interceptedFetch(api, (_call, number) => {
        isDown = number > 0 && number < 50;
        return isDown ? Promise.reject(new TypeError('fetch failed')) : undefined;
      }),
    });
    const following = client.follow({ stream: 's' });
    await take(following, 2);
    const next = following.next();
    while (timer.waits.length < 49) await settle();
    await publishEach(api, 1);

    expect((await next).value).toMatchObject({ offset: 2 });
    await following.return();
    expect(timer.waits.slice(0, 9)).toEqual([50, 100, 200, 400, 800, 1600, 3200, 5000, 5000]);
  });

  test('O13: rejects an event that skips offsets', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 2);
    const skipping = `event: batch\ndata: {"messages":[{"offset":3,"timestamp":1,"json":1}],"next":4,"tail":4}\n\n`;
    const client = clientOf(api, {
      retry: { attempts: 3 },
      fetch: interceptedFetch(api, (call) =>
        call.includes('from=2')
          ? new Response(skipping, {
              headers: { 'content-type': 'text/event-stream', 'x-request-id': 'r' },
            })
          : undefined,
      ),
    });
    const following = client.follow({ stream: 's' });
    await take(following, 2);

    await expect(following.next()).rejects.toMatchObject({ code: 'bad_answer' });
  });

  test('LR3: stops retrying if it has never connected', async ({ api }) => {
    const client = clientOf(api, {
      retry: { attempts: 3 },
      fetch: () => Promise.reject(new TypeError('fetch failed')),
    });

    const next = client.follow({ stream: 's' }).next();
    await expect(next).rejects.toMatchObject({ code: 'connection_failed' });
  });
});

/** Returns a live follower that has received offset 20 of 40, on a stream trimmed to offset 35. */
async function overtaken(api: Api, options: Partial<FollowOptions>): Promise<Reading<Message>> {
  const publishLarge = async (first: number, end: number) => {
    for (const n of range(first, end)) await publish(api, texts(`${n}`.padStart(100_000)));
  };
  await createStream(api);
  await publishLarge(0, 20);
  const following = clientOf(api).follow({ stream: 's', from: 'next', ...options });
  const first = following.next();
  await settle();
  await publishLarge(20, 40);
  expect((await first).value).toMatchObject({ offset: 20 });
  await trim(api, 35);
  return following;
}
