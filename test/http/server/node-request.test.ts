/** A publish must have the same result from a socket as from a `Request`, which Lambda uses. */

import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { encodeFrame, MESSAGES_TYPE } from '../../../lib/wire/frame.ts';
import { encodeRecords } from '../../../lib/wire/record.ts';
import { type Api, createApi } from '../../support/api.ts';
import { createFaultyApi } from '../../support/faulty-api.ts';
import { createFetchApp } from '../../support/http/fetch-app.ts';
import { type Listening, listen } from '../../support/http/listen.ts';
import { exchange, openSocket, requestText } from '../../support/http/raw-exchange.ts';

const TYPES = [
  [],
  ['content-type: text/plain'],
  ['content-type: text/plain; charset=utf-8'],
  ['content-type: application/octet-stream'],
  ['content-type: text/plain;charset=UTF-8'],
  ['content-type: application/x-www-form-urlencoded'],
];

let served: Api;
let direct: Api;
let server: Listening;

beforeAll(async () => {
  [served, direct] = [createApi(), createApi()];
  for (const api of [served, direct]) {
    await api.call('PUT /v1/streams/s');
    await api.call('PUT /v1/queues/q');
    await api.call('PUT /v1/super-streams/super', { body: { partitions: 2 } });
  }
  server = await listen(served);
});

afterAll(async () => {
  await server[Symbol.asyncDispose]();
  for (const api of [served, direct]) await api.close();
});

const withoutIds = (text) => text.replace(/"stream_id":"[0-9a-f]{32}"/, '');

/** Returns the status. */
async function expectSame(line, headers, content) {
  const [[method, target], body] = [line.split(' '), Buffer.from(content)];
  const sized = [...headers, `content-length: ${body.length}`, 'x-request-id: r-1'];
  const answer = await exchange(
    server.port,
    Buffer.concat([Buffer.from(requestText(line, sized)), body]),
  );
  const request = new Request(`http://127.0.0.1${target}`, {
    method,
    body,
    headers: sized.map((header) => header.split(': ')),
  });
  const expected = await createFetchApp(direct.http).fetch(request, { target });
  const stored = async (api) => withoutIds((await api.call('GET /v1/streams/s/messages')).text);

  expect(answer.status).toBe(expected.status);
  for (const header of expected.headers) expect(answer.head).toContain(header.join(': '));
  expect(withoutIds(answer.body)).toBe(withoutIds(await expected.text()));
  expect(await stored(served)).toBe(await stored(direct));
  return answer.status;
}

test.for([
  ['/v1/streams/s', 'LOCALHOST:80', 200],
  ['/v1/streams/%73?', '[::1]:4600', 200],
  ['http://localhost/v1/streams/s', 'localhost', 200],
  ['/v1\\streams/s', 'localhost', 400],
  ['/streams/s', 'localhost/v1', 400],
  ['/v1/streams/s', 'user@localhost', 400],
  ['/v1/streams/s', 'localhost:99999', 400],
  ['/v1/streams/s', '', 400],
  ['ftp://localhost/v1/streams/s', 'localhost', 400],
  ['*', 'localhost', 400],
])('A6: the target %s at the host "%s" gets %i', async ([target, host, status]) => {
  const text = `GET ${target} HTTP/1.1\r\nhost: ${host}\r\nconnection: close\r\n\r\n`;

  expect((await exchange(server.port, text)).status).toBe(status);
});

test('a refused upload that never ends gets its response, and is disconnected', {
  tags: 'slow',
}, async () => {
  const text = 'POST /v1/nothing HTTP/1.1\r\nhost: localhost\r\ncontent-length: 9\r\n\r\nhalf';

  expect((await exchange(server.port, text)).status).toBe(404);
});

describe('P1: a publish from a socket', () => {
  test.for(TYPES)(
    'has the same response and stored message as from a Request: %s',
    async (headers) => {
      for (const body of ['', 'x', 'grün\r\n\u0000', 'y'.repeat(64 * 1024)]) {
        expect(await expectSame('POST /v1/streams/s/messages', headers, body)).toBe(200);
      }
    },
  );

  test.for([
    ['POST /v1/streams/missing/messages', []],
    ['POST /v1/streams/super/messages', []],
    ['POST /v1/streams/q/messages', []],
    ['POST /v1/streams/s/messages?publisher=p', []],
    ['POST /v1/streams/s/messages?fencing_token=other', []],
    ['POST /v1/streams/amq.x/messages?create=true', []],
    ['POST /v1/streams/s/messages?create=yes', []],
    ['POST /v1/streams/s/messages?raw=true', []],
    ['POST /v1/streams/s/messages', ['content-type: application/json']],
    ['POST /v1/streams/s/messages', ['content-type: text']],
    ['POST /v1/streams/s/messages', ['content-encoding: br']],
    ['POST /v1/streams/s/messages', ['varve-header-a: 1']],
    ['POST /v1/streams/s/messages', ['ce-specversion: 1.0']],
    ['POST /v1/streams/s/messages', ['origin: https://example.com']],
    ['POST /v1/streams/s/messages', ['content-type: a/b', 'content-type: c/d']],
    [`POST /v1/streams/${'n'.repeat(256)}/messages?create=true`, []],
    ['POST /v1/streams/%2E%2E/messages', []],
    ['PUT /v1/streams/s/messages', []],
  ] as const)('P11: %s %s gets the same response as from a Request', async ([line, headers]) => {
    await expectSame(line, headers, 'body');
  });

  test('P12: creates a missing stream with create=true', async () => {
    expect(await expectSame('POST /v1/streams/new/messages?create=true', [], 'x')).toBe(200);
  });

  test('P7: reports a store failure', async () => {
    const { api, store } = createFaultyApi();
    await api.call('PUT /v1/streams/s');
    store.failNext('before', new StoreError('full', { kind: 'unavailable', sideEffects: 'none' }));
    await using server = await listen(api);
    const text = requestText('POST /v1/streams/s/messages', ['content-length: 1'], 'x');

    expect((await exchange(server.port, text)).status).toBe(503);
  });

  test('A6: is rejected for a foreign host', async () => {
    const text =
      'POST /v1/streams/s/messages HTTP/1.1\r\nhost: example.com\r\nconnection: close\r\ncontent-length: 1\r\n\r\nx';

    expect((await exchange(server.port, text)).status).toBe(403);
  });

  test('P1: is not stored when its body is truncated', async () => {
    const api = createApi();
    await api.call('PUT /v1/streams/s');
    await using server = await listen(api);
    const socket = await openSocket(server.port);
    socket.write(
      'POST /v1/streams/s/messages HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 9\r\n\r\nhalf',
    );
    socket.end();
    await once(socket.resume(), 'close');

    expect((await api.call('GET /v1/streams/s')).json()).toMatchObject({ next: 0 });
  });
});

describe('P1: frames from a socket', () => {
  const FRAMES = [`content-type: ${MESSAGES_TYPE}`];
  const frame = (messages, ids = undefined) =>
    encodeFrame(
      messages.map((fields) =>
        encodeRecords([
          { body: Buffer.from('x'), contentType: 'application/octet-stream', ...fields },
        ]),
      ),
      ids,
    );
  const MIB = 1024 * 1024;
  const gauge = (name) => async () => {
    const metrics = await fetch(`http://127.0.0.1:${server.port}/metrics`);
    return Number(new RegExp(`^${name} (\\d+)`, 'm').exec(await metrics.text())[1]);
  };
  const held = gauge('varve_http_held_body_bytes');
  const inFlight = gauge('varve_http_requests_in_flight');
  const LARGE = frame([{ body: Buffer.alloc(100_000) }]);

  test.for([
    ['s/messages', frame([{}, { key: Buffer.from('k') }]), 200],
    ['s/messages', LARGE, 200],
    ['s/messages', frame([{ headers: Buffer.from('{"X-Delay":1}') }]), 200],
    ['s/messages', '', 400],
    ['s/messages?publisher=a+b%C3%A4&epoch=2&create=true', frame([{}, {}], [1, 2]), 200],
    ['s/messages?publisher=a+b%C3%A4&epoch=2', frame([{}], [0]), 200],
    ['s/messages?publisher=a+b%C3%A4&epoch=1', frame([{}], [3]), 409],
    ['s/messages?publisher=p&publisher=q', frame([{}], [1]), 400],
    ['s/messages?publisher=p&epoch=x', frame([{}], [1]), 400],
    ['s/messages?publisher=%FF', frame([{}], [1]), 400],
    ['s/messages?fencing_token=other', frame([{}]), 412],
    ['s/messages', frame([{}], [1]), 400],
    ['s/messages', 'damaged', 400],
    ['s/messages', frame([{ body: Buffer.alloc(MIB + 1) }]), 413],
    ['missing/messages', 'damaged', 404],
    ['missing/messages?create=false', 'damaged', 404],
    ['missing/messages?create=true', 'damaged', 400],
    ['super/messages', frame([{}]), 404],
  ])('get the same response as from a Request: %$', async ([path, body, status]) => {
    expect(await expectSame(`POST /v1/streams/${path}`, FRAMES, body)).toBe(status);
  });

  test('A10: count as in flight and hold their share of the body budget until they are stored or aborted', async () => {
    const headers = [...FRAMES, `content-length: ${LARGE.length}`];
    const head = requestText('POST /v1/streams/s/messages', headers);

    for (const end of [(socket) => socket.write(LARGE), (socket) => socket.destroy()]) {
      const before = await inFlight();
      const socket = await openSocket(server.port);
      socket.resume().write(head);
      await expect.poll(held).toBe(LARGE.length);
      expect(await inFlight()).toBe(before + 1);
      end(socket);
      await expect.poll(held).toBe(0);
      await expect.poll(inFlight).toBe(before);
    }
  });

  test('A10: return their share if the client leaves while it waits for one', async () => {
    const head = requestText('POST /v1/streams/s/messages', [
      ...FRAMES,
      `content-length: ${4 * MIB}`,
    ]);
    const sockets = [];
    for (let count = 0; count < 8; count++) {
      sockets.push(await openSocket(server.port));
      sockets.at(-1).write(head);
    }
    await expect.poll(held).toBe(24 * MIB);
    for (const socket of sockets.toReversed()) await once(socket.resume().end(), 'close');

    await expect.poll(held).toBe(0);
  });
});
