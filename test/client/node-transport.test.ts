/** Both transports against a real socket, and what only `transport: 'node'` does. */

import { execFile } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import http, { createServer } from 'node:http';
import { execPath } from 'node:process';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { runInNewContext } from 'node:vm';
import { gzipSync } from 'node:zlib';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { signedFetch as sdkSignedFetch } from '../../lib/client/aws.ts';
import { connect } from '../../lib/client/connect.ts';
import { signedFetch } from '../../lib/client/lambda.ts';
import { systemTimer } from '../../lib/client/shared/timer.ts';
import { headerFields } from '../../lib/client/transport/header-fields.ts';
import { nodeTransport } from '../../lib/client/transport/node-transport.ts';
import { createTransport } from '../../lib/client/transport/transport.ts';
import { startProxy } from '../support/forward-proxy.ts';
import { start, times } from './proxied-client.ts';

const PUBLISHED = JSON.stringify({
  stream_id: 'a',
  start: 0,
  end: 1,
  stored: 1,
  duplicates: 0,
  held: [],
});
const SIGNING = {
  region: 'eu-west-1',
  credentials: { accessKeyId: 'test', secretAccessKey: 'secret', sessionToken: 'token' },
};

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** By default it acknowledges every request as a publish. */
async function serve(respond = (_request, response) => response.end(PUBLISHED)) {
  const seen = { requests: [], sockets: [] };
  const server = createServer({ keepAliveTimeout: 60_000 }, async (request, response) => {
    seen.requests.push({ url: request.url, headers: request.headers, body: await buffer(request) });
    respond(request, response, seen.requests.length);
  }).on('connection', (socket) => seen.sockets.push(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${server.address().port}`;
  const open = (options) =>
    connect({ url, transport: 'node', retry: { attempts: 1 }, ...options }).stream('s');
  return { ...seen, url, server, open };
}

describe.each(['fetch', 'node'])('%s', (transport) => {
  test('LR24: publishes, reads, and reports the errors of the service', async () => {
    const { varve, stream, read } = await start({ transport });
    const large = 'é'.repeat(400_000);
    await stream.publish([{ text: 'a' }, { text: large }]);
    expect((await read()).map((message) => message.text())).toEqual(['a', large]);
    await expect(varve.stream('none').describe()).rejects.toMatchObject({
      code: 'stream_not_found',
      status: 404,
    });
    await stream.delete();
  });

  test('LR24: an event stream arrives as it is sent, and closing it ends the connection', async () => {
    const { url, sockets } = await serve((_request, response) => response.write('first'));
    const fetch = transport === 'node' ? nodeTransport() : globalThis.fetch;
    const options = { url, fetch, headers: () => ({}), timeoutMs: 30_000, timer: systemTimer };
    const request = { method: 'GET', path: '/', signal: new AbortController().signal };
    const { response, close } = await createTransport(options).open(request);
    const reader = response.body.getReader();
    expect(Buffer.from((await reader.read()).value).toString()).toBe('first');
    const next = reader.read();
    close();
    await expect(next).rejects.toThrow();
    await vi.waitFor(() => expect(sockets[0].closed).toBe(true));
  });

  test.for(['head', 'body'])(
    'LR24: a timeout within the %s closes the connection',
    async (part) => {
      const { open, sockets } = await serve(
        (_request, response) => part === 'body' && response.write('{'),
      );
      await expect(
        open({ transport, timeoutMs: 300 }).publish({ text: 'a' }),
      ).rejects.toMatchObject({
        code: 'connection_failed',
        sideEffects: 'possible',
      });
      await vi.waitFor(() => expect(sockets[0].closed).toBe(true));
    },
  );

  test('LR24: an abort rejects with its reason, and closes the connection', async () => {
    const stop = new AbortController();
    const { open, sockets } = await serve(() => stop.abort('enough'));
    await expect(open({ transport }).publish({ text: 'a' }, { signal: stop.signal })).rejects.toBe(
      'enough',
    );
    await vi.waitFor(() => expect(sockets[0].closed).toBe(true));
  });

  test('LR24: a refused connection has no effect, and a cut response may have one', async () => {
    const { open, server } = await serve((_request, response) => {
      response.writeHead(200, { 'content-length': 100 }).write('{', () => response.destroy());
    });
    const failure = () =>
      open({ transport })
        .publish({ text: 'a' })
        .catch((error) => error);
    expect(await failure()).toMatchObject({ code: 'connection_failed', sideEffects: 'possible' });
    await once(server.close(), 'close');
    expect(await failure()).toMatchObject({ code: 'connection_failed', sideEffects: 'none' });
  });

  test('LR24: retries with a new token after a 401, and after a 429', async () => {
    const { open, requests } = await serve((_request, response, count) =>
      count > 2
        ? response.end(PUBLISHED)
        : response.writeHead([401, 429][count - 1], { 'retry-after': '0' }).end('no'),
    );
    const onRetry = vi.fn();
    let tokens = 0;
    const retry = { attempts: 2, firstMs: 1 };
    await open({ transport, token: () => `t${++tokens}`, retry, onRetry }).publish({ text: 'a' });
    expect(requests.map(({ headers }) => headers.authorization)).toEqual([
      'Bearer t1',
      'Bearer t2',
      'Bearer t2',
    ]);
    expect(onRetry.mock.calls).toMatchObject([[{ error: { status: 429, retryAfterMs: 0 } }]]);
  });

  test('LR24: concurrent publishes share requests', async () => {
    const { stream, posts, read } = await start({ transport });
    await times(20, (at) => stream.publish({ text: `${at}` }));
    expect(await read()).toHaveLength(20);
    expect(posts.length).toBeLessThan(20);
  });
});

test.for([signedFetch, sdkSignedFetch])(
  'LR24: both transports send the same signed request',
  async (sign) => {
    vi.setSystemTime('2026-01-02T03:04:05Z');
    const { open, requests } = await serve();
    for (const transport of ['fetch', 'node'])
      await open({ transport, fetch: sign(SIGNING), headers: { 'X-Amz-Meta': ' a  b ' } }).publish(
        { text: 'é' },
        { fencingToken: 'a b' },
      );
    const [usual, plain] = requests;
    expect(plain.headers.authorization).toContain('x-amz-meta');
    const { 'accept-encoding': _, ...headers } = plain.headers;
    expect(usual).toMatchObject({ ...plain, headers });
  },
);

test('LR24: Node and Web Crypto give the same signatures, whatever was signed before', async () => {
  const cases = [
    [2, 'a'],
    [3, 'a'],
    [3, 'b'],
  ];
  const signatures = async (order) => {
    const all = [];
    const fetch = async (_url, { headers }) => all.push(headers.authorization);
    for (const [day, secretAccessKey] of order) {
      vi.setSystemTime(`2026-01-0${day}T03:04:05Z`);
      const credentials = { accessKeyId: 'test', secretAccessKey };
      await signedFetch({ ...SIGNING, credentials, fetch })('http://127.0.0.1:1/');
    }
    return all;
  };
  const fromNode = await signatures(cases);
  vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined);
  expect(await signatures(cases.toReversed())).toEqual(fromNode.toReversed());
});

test("LR24: a signed publish loads no part of Node's fetch, and lets the process end", async () => {
  const { url, requests } = await serve();
  const folder = `${import.meta.dirname}/../../lib/client`;
  const loadsFetch = async (transport) => {
    const program = `import { connect } from '${folder}/connect.ts';
      import { signedFetch } from '${folder}/lambda.ts';
      for (const more of [{ fetch: signedFetch(${JSON.stringify(SIGNING)}) }, { token: 't' }, { username: 'u' }])
        await connect({ url: '${url}', transport: '${transport}', ...more }).stream('s').publish({ json: 1 });
      console.log(process.moduleLoadList.some((name) => name.includes('undici')));`;
    return (
      await promisify(execFile)(execPath, ['--input-type=module', '-e', program])
    ).stdout.trim();
  };
  expect([await loadsFetch('node'), await loadsFetch('fetch')]).toEqual(['false', 'true']);
  expect(requests).toHaveLength(6);
});

test.for([
  ['', 9_000, 1],
  ['', 11_000, 2],
  ['', -11_000, 2],
  ['timeout=5', 4_500, 2],
])(
  'LR24: with the hint %j, a freeze of %i ms leads to %i connections',
  async ([hint, frozenMs, count]) => {
    vi.useFakeTimers({ toFake: ['Date'] });
    const { open, sockets } = await serve((_request, response) =>
      response
        .writeHead(200, hint ? { 'keep-alive': hint, connection: 'keep-alive' } : {})
        .end(PUBLISHED),
    );
    for (const ms of [0, 0, frozenMs]) {
      vi.setSystemTime(Date.now() + ms);
      await open().publish({ text: 'a' });
    }
    expect(sockets).toHaveLength(count);
  },
);

test('LR24: after one dead connection, the retry opens a new one', async () => {
  const waiting = [];
  const dead = new Set();
  const { open, sockets } = await serve(({ socket }, response, count) => {
    if (dead.has(socket)) return void socket.resetAndDestroy();
    waiting.push(response);
    if (count >= 3) for (const one of waiting.splice(0)) one.end(PUBLISHED);
  });
  await times(3, () => open().publish({ text: 'a' }));
  for (const socket of sockets) dead.add(socket);
  await open({ retry: { attempts: 2, firstMs: 1 } }).publish(
    { text: 'a' },
    { idempotencyKey: 'k' },
  );
  expect(sockets).toHaveLength(4);
});

test('LR24: sends the body where Uint8Array is of another realm, as under jsdom', async () => {
  const { url, requests } = await serve();
  const body = runInNewContext('Uint8Array.of(1, 2, 3)');

  await nodeTransport()(url, { method: 'PUT', body });

  expect([...requests[0].body]).toEqual([1, 2, 3]);
});

test('LR24: a redirect is an error, and passes on no credentials', async () => {
  const { open, requests } = await serve((_request, response) =>
    response.writeHead(307, { location: '/other' }).end(),
  );
  await expect(open({ token: 't' }).publish({ text: 'a' })).rejects.toMatchObject({
    code: 'bad_gateway',
    status: 307,
  });
  expect(requests).toHaveLength(1);
});

const OBSERVERS = {
  'a wrapper of http.request': () => void vi.spyOn(http, 'request'),
  'a diagnostics channel'() {
    const listen = () => {};
    subscribe('http.client.request.start', listen);
    onTestFinished(() => unsubscribe('http.client.request.start', listen));
  },
  'a provider of credentials': () => ({
    fetch: signedFetch({ ...SIGNING, credentials: async () => SIGNING.credentials }),
  }),
};

test.for(Object.keys(OBSERVERS))(
  'LR24: with %s, each publish has its own request',
  async (name) => {
    const { stream, posts } = await start({ transport: 'node', ...OBSERVERS[name]() });
    await times(5, (at) => stream.publish({ text: `${at}` }));
    expect(posts).toHaveLength(5);
  },
);

test.for([
  [{ transport: 'http' }, 'transport', "must be 'fetch' or 'node'"],
  [{ transport: 'node', fetch }, 'fetch', 'would not call this fetch'],
  [{ transport: 'node', fetch: signedFetch({ fetch }) }, 'fetch', 'would not call this fetch'],
])('LR24: %o is refused', ([options, field, text]) => {
  expect(() => connect(options)).toThrow(
    expect.objectContaining({ details: { field }, message: expect.stringContaining(text) }),
  );
});

test('LR24: header names and values are normalized as Headers does it', () => {
  const given = { Accept: ' a ', accept: 'b', 'X-Count': 5 };
  expect(headerFields(given)).toMatchObject({ accept: 'a, b', 'x-count': '5' });
  expect(headerFields([['A', '1']])).toEqual(headerFields(new Headers({ a: '1' })));
});

test('LR24: is the default, until a test replaces the global fetch', async () => {
  const { url, requests } = await serve();
  const stream = connect({ url }).stream('s');
  await stream.publish({ text: 'a' });
  const mock = vi.spyOn(globalThis, 'fetch').mockImplementation(async () => {
    return new Response(PUBLISHED);
  });
  await stream.publish({ text: 'b' });

  expect(mock).toHaveBeenCalledOnce();
  expect(requests).toHaveLength(1);
  expect(requests[0].headers).not.toHaveProperty('sec-fetch-mode');
});

test('LR24: follows NODE_USE_ENV_PROXY', async () => {
  const { url, requests } = await serve();
  using proxy = await startProxy(Number(new URL(url).port));
  const program = `import { connect } from './lib/client/connect.ts';
    await connect({ url: 'http://${proxy.blockedHost}', retry: { attempts: 1 } }).stream('s').publish({ text: 'a' });`;
  const env = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: proxy.url };
  await promisify(execFile)(execPath, ['--input-type=module', '-e', program], { env });

  expect([proxy.targets.length, requests.length]).toEqual([1, 1]);
});

test('LR64: works behind a proxy that compresses unless it is forbidden to', async () => {
  const { url } = await serve((request, response) =>
    request.headers['accept-encoding'] === 'identity'
      ? response.end(PUBLISHED)
      : response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(PUBLISHED)),
  );
  const stream = connect({ url, transport: 'node' }).stream('s');

  expect(await stream.publish({ text: 'a' })).toMatchObject({ stored: 1 });
});

test('LR65: follows proxy settings that change after the first request', async () => {
  const { url, requests } = await serve();
  using proxy = await startProxy(Number(new URL(url).port));
  const program = `import http from 'node:http';
    import { connect } from './lib/client/connect.ts';
    const publish = (url) => connect({ url, retry: { attempts: 1 } }).stream('s').publish({ text: 'a' });
    await publish('${url}');
    const restore = http.setGlobalProxyFromEnv({ HTTP_PROXY: '${proxy.url}' });
    await publish('${url}');
    restore();
    await publish('${url}');`;
  await promisify(execFile)(execPath, ['--input-type=module', '-e', program], { env: {} });

  expect([proxy.targets.length, requests.length]).toEqual([1, 3]);
});

test.for([0, 2 ** 31, Number.POSITIVE_INFINITY])('LR34: timeoutMs %d is refused', (timeoutMs) => {
  expect(() => connect({ url: 'http://127.0.0.1:1', timeoutMs })).toThrow('timeoutMs must be');
});

test('LR34: a 404 that is the first answer fails at once', async () => {
  const { url, requests } = await serve((_, response) => response.writeHead(404).end('not found'));

  await expect(
    connect({ url })
      .queue('q')
      .work(() => {}),
  ).rejects.toMatchObject({ status: 404 });
  expect(requests).toHaveLength(1);
});
