import { runInNewContext } from 'node:vm';
import { describe, expect, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { createTransport, streamPath } from '../../lib/client/transport/transport.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { settle } from '../support/manual-clock.ts';

function transportOf(fetch: typeof globalThis.fetch) {
  const timer = createManualTimer();
  const headers = () => ({ authorization: 'Bearer t' });
  const options = { url: 'http://h/base', headers, timeoutMs: 1_000, timer, fetch };
  return { timer, transport: createTransport(options) };
}

const { signal } = new AbortController();
const get = { method: 'GET', path: '/v1/x', signal } as const;
const post = { method: 'POST', path: '/v1/x', signal } as const;

describe('a name in a path', () => {
  test.each([
    ['s', '/v1/streams/s/messages'],
    ['a b/ü?#%', '/v1/streams/a%20b%2F%C3%BC%3F%23%25/messages'],
    ['...', '/v1/streams/.../messages'],
  ])('P9: %s is encoded', (name, path) => {
    expect(streamPath(name, 'messages')).toBe(path);
  });

  test.each(['', '.', '..', '\ud800'])(
    'P9: %j is rejected, because a URL cannot carry it',
    (name) => {
      expect(() => streamPath(name)).toThrow(expect.objectContaining({ code: 'invalid_name' }));
    },
  );
});

test("a request carries its query, its own headers and the connection's", async () => {
  const calls: unknown[] = [];
  const { transport } = transportOf(async (input, init) => {
    calls.push([input, init?.method, init?.headers]);
    return new Response('ok');
  });
  const query = { a: '1 &', b: undefined, c: 0, d: true };
  await transport.exchange({ ...get, query, headers: { accept: 'x' } });

  expect(calls).toEqual([
    ['http://h/base/v1/x?a=1+%26&c=0&d=true', 'GET', { authorization: 'Bearer t', accept: 'x' }],
  ]);
});

describe('a failed response becomes a ClientError', () => {
  const problem = {
    code: 'unavailable',
    message: 'later',
    retryable: true,
    side_effects: 'none',
    request_id: 'r',
  };

  test.each<[what: string, answer: Response, error: object]>([
    [
      'from a problem document',
      Response.json(problem, { status: 503, headers: { 'retry-after': '7' } }),
      {
        code: 'unavailable',
        message: 'later',
        status: 503,
        retryable: true,
        sideEffects: 'none',
        retryAfterMs: 7_000,
        details: { request_id: 'r' },
      },
    ],
    [
      'with an unknown code from a newer server',
      Response.json({ code: 'new', message: 'm', side_effects: 'some' }, { status: 400 }),
      { code: 'new', retryable: false, sideEffects: 'possible' },
    ],
    [
      "from a gateway's 502",
      new Response('<html>', { status: 502 }),
      { code: 'bad_gateway', retryable: true },
    ],
    [
      "from a proxy's 403",
      new Response('[]', { status: 403 }),
      { code: 'bad_gateway', retryable: false },
    ],
    [
      'with a date in Retry-After',
      Response.json(problem, { status: 503, headers: { 'retry-after': 'Mon, 30 Nov 2026' } }),
      { retryAfterMs: undefined },
    ],
  ])('%s', async (_what, response, error) => {
    const { transport } = transportOf(async () => response);

    await expect(transport.exchange(post)).rejects.toMatchObject({ name: 'ClientError', ...error });
  });

  const denoError = (step) => ({
    message: `error sending request for url (http://127.0.0.1:4600/): client error ${step}`,
  });

  test('P7: a refused connection is recognized in an error of another realm', async () => {
    const error = runInNewContext(
      `new TypeError('failed', { cause: Object.assign(new Error('inner'), { code: 'ECONNREFUSED' }) })`,
    );
    const { transport } = transportOf(() => Promise.reject(error));

    await expect(transport.exchange(post)).rejects.toMatchObject({
      message: 'no response: failed (inner)',
      sideEffects: 'none',
    });
  });

  test.each<[what: string, cause: unknown, sideEffects: string]>([
    ['refused', { code: 'ECONNREFUSED' }, 'none'],
    ['not found', { code: 'ENOTFOUND' }, 'none'],
    ['unreachable', { code: 'EHOSTUNREACH', syscall: 'connect' }, 'none'],
    ['refused under Deno', denoError('(Connect): tcp connect error: Connection refused'), 'none'],
    ['closed under Deno', denoError('(SendRequest): connection closed'), 'possible'],
    ['unreachable later', { code: 'EHOSTUNREACH', syscall: 'read' }, 'possible'],
    ['reset', { code: 'ECONNRESET' }, 'possible'],
    ['unclear', undefined, 'possible'],
  ])(
    'P7: side effects are reported for a connection that is %s',
    async (_what, code, sideEffects) => {
      const cause = Object.assign(new Error('inner'), code);
      const { transport } = transportOf(() => Promise.reject(new TypeError('failed', { cause })));
      const expected = { code: 'connection_failed', retryable: true, status: undefined };

      await expect(transport.exchange(post)).rejects.toMatchObject({ ...expected, sideEffects });
      await expect(transport.exchange(get)).rejects.toMatchObject({
        ...expected,
        sideEffects: 'none',
      });
    },
  );
});

describe('a request without a response', () => {
  test.each(['exchange', 'open'] as const)('P7: times out: %s', async (kind) => {
    const signals: (AbortSignal | null | undefined)[] = [];
    const { transport, timer } = transportOf((_input, init) => {
      signals.push(init?.signal);
      return new Promise(() => undefined);
    });
    const response = transport[kind]({ ...post, waitMs: 500 }).catch((error: unknown) => error);
    await settle();
    expect(timer.waiting()).toEqual([1_500]);
    timer.fire(1_500);

    expect(await response).toMatchObject({ code: 'connection_failed', sideEffects: 'possible' });
    expect(signals[0]?.aborted).toBe(true);
  });

  test('is abandoned when the caller aborts', async () => {
    const life = new AbortController();
    const { transport, timer } = transportOf(() => new Promise(() => undefined));
    const response = transport.exchange({ ...get, signal: life.signal });
    life.abort(new Error('gone'));

    await expect(response).rejects.toThrow('gone');
    expect(timer.waiting()).toEqual([]);
  });
});

test('connect rejects an invalid url, and keeps a base path', async () => {
  expect(() => connect({ url: 'localhost' })).toThrow(TypeError);
  const calls: unknown[] = [];
  const client = connect({
    url: 'http://h/base/',
    headers: async () => ({ authorization: 't' }),
    fetch: async (input, init) => {
      calls.push([input, Object(init?.headers).authorization]);
      return Response.json({ code: 'stream_not_found' }, { status: 404 });
    },
  });
  await expect(client.read({ stream: 's' }).next()).rejects.toThrow();

  expect(calls).toEqual([[expect.stringMatching(/^http:\/\/h\/base\/v1\/streams\/s\//), 't']]);
});
