/** The application behind Lambda, with a manual clock: when waits and streams end. */
import { EventEmitter } from 'node:events';
import { describe, expect } from 'vitest';
import type { HttpEvent } from '../../../lib/protocols/http/lambda/http-event.ts';
import {
  createLambdaApp,
  type LambdaContext,
} from '../../../lib/protocols/http/lambda/lambda-app.ts';
import type {
  ResponseHead,
  ResponseStream,
} from '../../../lib/protocols/http/lambda/streamed-response.ts';
import type { LocalApi } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { createBrokenApi } from '../../support/faulty-api.ts';
import { createStream, publish, STREAM, texts } from '../../support/publish/publish-steps.ts';

const test = inProcess('its hand on the clock');

const LIMITS = { waitMsMax: 5_000, followMsMax: 55_000 };

function eventOf(line: string): HttpEvent {
  const [method = '', url = ''] = line.split(' ');
  const [rawPath = '', rawQueryString = ''] = url.split('?');
  const headers = { host: '127.0.0.1' };
  return { rawPath, rawQueryString, headers, requestContext: { http: { method } } };
}

/** Returns the context of an invocation that times out after `timeoutMs`. */
function contextOf({ clock }: LocalApi, timeoutMs = 60_000): LambdaContext {
  const endMs = clock.elapsedMs() + timeoutMs;
  return { awsRequestId: 'r', getRemainingTimeInMillis: () => endMs - clock.elapsedMs() };
}

/** A response stream that accepts writes unless it is set to apply backpressure. */
class TakingStream extends EventEmitter implements ResponseStream {
  head: ResponseHead | undefined;
  text = '';
  ended = false;
  destroyed = false;
  isFull = false;

  write(piece: Uint8Array | string): boolean {
    this.text += Buffer.from(piece).toString('utf8');
    return !this.isFull;
  }

  end(): void {
    this.ended = true;
  }

  destroy(): void {
    this.destroyed = true;
    this.emit('close');
  }
}

/** Starts a streamed request and runs it until it blocks. */
async function openStream(
  api: LocalApi,
  line: string,
  { timeoutMs, isFull = false }: { readonly timeoutMs?: number; readonly isFull?: boolean } = {},
) {
  const stream = new TakingStream();
  stream.isFull = isFull;
  const begin = (head: ResponseHead) => {
    stream.head = head;
    return stream;
  };
  const app = createLambdaApp(api.http, LIMITS);
  const done = app.stream(eventOf(line), contextOf(api, timeoutMs), { stream, begin });
  await api.clock.advance(0);
  return { stream, done };
}

test('A6 DR13: a request that no gateway has checked is refused with advice for a stage', async ({
  api,
}) => {
  const app = createLambdaApp({ ...api.http, insecure: false }, LIMITS);
  const headers = { host: 'id.lambda-url.us-east-1.on.aws' };

  const response = await app.buffer({ ...eventOf('GET /v1/streams'), headers }, contextOf(api));

  expect(response.statusCode).toBe(403);
  expect(JSON.parse(response.body).message).toMatch(/written for AWS.*varve template --emulator/);
  expect(response.body).not.toContain('--insecure');
});

describe('LR1: a long poll', () => {
  test.for([
    { timeoutMs: 60_000, endsMs: 5_000 },
    { timeoutMs: 3_500, endsMs: 2_000 },
  ])('ends in time: $endsMs ms of $timeoutMs', async ({ timeoutMs, endsMs }, { api }) => {
    await createStream(api);
    const { stream, done } = await openStream(api, `GET ${STREAM}/messages?wait=20`, { timeoutMs });
    await api.clock.advance(endsMs - 1);
    expect(stream.ended).toBe(false);

    await api.clock.advance(1);
    await done;
    expect(JSON.parse(stream.text)).toMatchObject({ messages: [], poll_after_ms: 0 });
  });

  test('LR5: ends when its reader disconnects', async ({ api }) => {
    await createStream(api);
    const { stream, done } = await openStream(api, `GET ${STREAM}/messages?wait=20`);
    expect(api.components.metrics.waitingReaders.value()).toBe(1);

    stream.destroy();
    await done;
    expect(api.components.metrics.waitingReaders.value()).toBe(0);
  });
});

describe('LR3: an event stream', () => {
  test.for([
    { timeoutMs: 60_000, endsMs: 55_000 },
    { timeoutMs: 11_500, endsMs: 10_000 },
  ])(
    'ends in time, with [DONE]: $endsMs ms of $timeoutMs',
    async ({ timeoutMs, endsMs }, { api }) => {
      await createStream(api);
      const { stream, done } = await openStream(api, `GET ${STREAM}/messages?as=sse`, {
        timeoutMs,
      });
      await api.clock.advance(endsMs - 1);
      expect([stream.head?.statusCode, stream.ended]).toEqual([200, false]);

      await api.clock.advance(1);
      await done;
      expect(stream.text).toMatch(/id: -1,0,0,\w{32},,\d+\ndata: \[DONE\]\n\n$/);
      expect(stream.ended).toBe(true);
    },
  );

  test('ends at its deadline even with a backlog to read', async ({ api }) => {
    await createStream(api);
    for (let count = 0; count < 3; count++) await publish(api, texts('a'.repeat(64 * 1024)));
    const line = `GET ${STREAM}/messages?as=sse`;
    const { stream, done } = await openStream(api, line, { isFull: true });
    await api.clock.advance(55_000);
    stream.isFull = false;
    stream.emit('drain');
    await done;

    expect(stream.text.match(/^event: batch$/gm)).toHaveLength(1);
    expect(stream.text).toMatch(/id: 0,1,[0-9]+,\w{32},,\d+\ndata: \[DONE\]\n\n$/);
  });

  test.for([
    { timeoutMs: 60_000, endsMs: 10_000 },
    { timeoutMs: 4_500, endsMs: 3_000 },
  ])(
    'LR9: ends after a whole event when its reader stalls: $endsMs ms of $timeoutMs',
    async ({ timeoutMs, endsMs }, { api }) => {
      await createStream(api);
      for (let count = 0; count < 3; count++) await publish(api, texts('a'.repeat(64 * 1024)));
      const line = `GET ${STREAM}/messages?as=sse`;
      const { stream, done } = await openStream(api, line, { isFull: true, timeoutMs });
      await api.clock.advance(endsMs - 1);
      expect(stream.ended).toBe(false);

      await api.clock.advance(1);
      await done;
      expect([stream.ended, stream.destroyed]).toEqual([true, false]);
      expect(stream.text.slice(-120)).toMatch(
        /"next":1,"tail":3\}\n\nid: 0,1,[0-9]+,\w{32},,\d+\ndata: \[DONE\]\n\n$/,
      );
      expect(api.components.metrics.followers.value()).toBe(0);
      expect(api.clock.waiting()).toBe(0);
    },
  );

  test('LR5: ends when its reader disconnects', async ({ api }) => {
    await createStream(api);
    const { stream, done } = await openStream(api, `GET ${STREAM}/messages?as=sse`);
    expect(api.components.metrics.followers.value()).toBe(1);

    stream.destroy();
    await done;
    expect(api.components.metrics.followers.value()).toBe(0);
  });
});

describe('followed lines', () => {
  test.for([
    { bodies: [], statusCode: 204, text: '' },
    { bodies: [''], statusCode: 200, text: '\n' },
  ])(
    'LR9: text has one line per message: $bodies',
    async ({ bodies, statusCode, text }, { api }) => {
      await createStream(api);
      const { stream, done } = await openStream(api, `GET ${STREAM}/messages?as=text&follow=true`);
      for (const body of bodies) await publish(api, texts(body));
      await api.clock.advance(55_000);
      await done;

      expect([stream.text, stream.ended]).toEqual([text, true]);
      expect(stream.head).toMatchObject({ statusCode, headers: { 'varve-next': '0' } });
    },
  );

  test('end at the deadline without a terminator', async ({ api }) => {
    await createStream(api);
    await publish(api, texts('a'));
    const { stream, done } = await openStream(api, `GET ${STREAM}/messages?as=text&follow=true`);
    await api.clock.advance(55_000);
    await done;

    expect([stream.text, stream.ended]).toEqual(['a\n', true]);
  });
});

test('an invalid event gets a 400 response', async ({ api }) => {
  const { stream, done } = await openStream(api, 'TRACE /v1/streams');
  await done;

  expect(stream.head?.statusCode).toBe(400);
  expect(JSON.parse(stream.text)).toMatchObject({ code: 'invalid_request', side_effects: 'none' });
});

test('a store failure becomes a problem document', async () => {
  const api = createBrokenApi(new Error('broken'), ['tail']);
  const app = createLambdaApp(api.http, LIMITS);
  const response = await app.buffer(eventOf(`GET ${STREAM}/messages`), contextOf(api));

  expect(response.statusCode).toBe(500);
  expect(JSON.parse(response.body)).toMatchObject({ code: 'internal', request_id: 'r' });
});
