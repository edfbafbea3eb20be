/** The fast and general publish paths must give indistinguishable responses. */
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { encodeFrame, MESSAGES_TYPE } from '../../../lib/wire/frame.ts';
import { encodeRecords } from '../../../lib/wire/record.ts';
import { type Api, createApi } from '../../support/api.ts';
import { createFaultyApi } from '../../support/faulty-api.ts';
import { type Listening, listen } from '../../support/http/listen.ts';
import { exchange, openSocket, requestText } from '../../support/http/raw-exchange.ts';

/** A header that has no effect on a publish, but forces the general path. */
const LONG_WAY = 'x-unheard-of: 1';
const TYPES = [
  [],
  ['content-type: text/plain'],
  ['content-type: text/plain; charset=utf-8'],
  ['content-type: application/octet-stream'],
  ['content-type: text/plain;charset=UTF-8'],
  ['content-type: application/x-www-form-urlencoded'],
];

let ways: { readonly api: Api; readonly server: Listening; readonly extra: readonly string[] }[];

beforeAll(async () => {
  ways = await Promise.all(
    [[], [LONG_WAY]].map(async (extra) => {
      const api = createApi();
      await api.call('PUT /v1/streams/s');
      await api.call('PUT /v1/queues/q');
      await api.call('PUT /v1/super-streams/super', { body: { partitions: 2 } });
      return { api, server: await listen(api), extra };
    }),
  );
});

afterAll(async () => {
  for (const { api, server } of ways) {
    await server[Symbol.asyncDispose]();
    await api.close();
  }
});

/** Masks the values that always differ between two servers: generated ids and the date. */
function comparable({ head, body }: { readonly head: string; readonly body: string }) {
  return {
    head: head
      .toLowerCase()
      .replace(/date: .*/, 'date')
      .split('\r\n')
      .sort(),
    body: body.replace(/"(stream_id|source_id|cursor)":"[^"]+"/g, '"$1":"…"'),
  };
}

const bytesOf = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));

async function both(line: string, headers: readonly string[], body: string | Uint8Array) {
  const sized = [...headers, `content-length: ${Buffer.byteLength(body)}`, 'x-request-id: r-1'];
  const answers = await Promise.all(
    ways.map(({ server, extra }) =>
      exchange(server.port, bytesOf(requestText(line, [...sized, ...extra]), body)),
    ),
  );
  const reads = await Promise.all(ways.map(({ api }) => api.call('GET /v1/streams/s/messages')));
  return { answers, shown: answers.map(comparable), reads: reads.map(({ text }) => text) };
}

describe('P1: a publish on the fast path', () => {
  test.for(TYPES)(
    'has the same response and stored message as on the general path: %s',
    async (headers) => {
      for (const body of ['', 'x', 'grün\r\n\u0000', 'y'.repeat(64 * 1024)]) {
        const { answers, shown, reads } = await both('POST /v1/streams/s/messages', headers, body);
        expect(answers.map(({ status }) => status)).toEqual([200, 200]);
        expect(shown[0]).toEqual(shown[1]);
        expect(comparable({ head: '', body: reads[0] ?? '' })).toEqual(
          comparable({ head: '', body: reads[1] ?? '' }),
        );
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
  ] as const)(
    'P11: %s %s gets the same response as on the general path',
    async ([line, headers]) => {
      const { shown, reads } = await both(line, headers, 'body');

      expect(shown[0]).toEqual(shown[1]);
      expect(reads[0]?.length).toBe(reads[1]?.length);
    },
  );

  test('P12: creates a missing stream with create=true', async () => {
    const { answers, shown } = await both('POST /v1/streams/new/messages?create=true', [], 'x');

    expect(answers.map(({ status }) => status)).toEqual([200, 200]);
    expect(shown[0]).toEqual(shown[1]);
  });

  test('P7: reports a store failure like the general path', async () => {
    const texts = await Promise.all(
      [[], [LONG_WAY]].map(async (extra) => {
        const { api, store } = createFaultyApi();
        await api.call('PUT /v1/streams/s');
        store.failNext(
          'before',
          new StoreError('full', { kind: 'unavailable', sideEffects: 'none' }),
        );
        await using server = await listen(api);
        const headers = ['content-length: 1', 'x-request-id: r-2', ...extra];
        return await exchange(
          server.port,
          requestText('POST /v1/streams/s/messages', headers, 'x'),
        );
      }),
    );
    expect(texts.map(({ status }) => status)).toEqual([503, 503]);
    const [short, long] = texts.map(comparable);
    expect(short).toEqual(long);
  });

  test('A6: is rejected for a malformed host', async () => {
    const text =
      'POST /v1/streams/s/messages HTTP/1.1\r\nhost: localhost:99999\r\nconnection: close\r\ncontent-length: 1\r\n\r\nx';

    expect((await exchange(ways[0].server.port, text)).status).toBe(400);
  });

  test('A6: is rejected for a foreign host', async () => {
    const [{ server } = { server: undefined }] = ways;
    const text =
      'POST /v1/streams/s/messages HTTP/1.1\r\nhost: example.com\r\nconnection: close\r\ncontent-length: 1\r\n\r\nx';

    expect((await exchange(server?.port ?? 0, text)).status).toBe(403);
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

describe('P1: frames on the fast path', () => {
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
    const metrics = await fetch(`http://127.0.0.1:${ways[0].server.port}/metrics`);
    return Number(new RegExp(`^${name} (\\d+)`, 'm').exec(await metrics.text())[1]);
  };
  const held = gauge('varve_http_held_body_bytes');
  const inFlight = gauge('varve_http_requests_in_flight');
  const LARGE = frame([{ body: Buffer.alloc(100_000) }]);

  test.for([
    ['s/messages', frame([{}, { key: Buffer.from('k') }]), 200],
    ['s/messages', LARGE, 200],
    ['s/messages', frame([{ headers: Buffer.from('{"X-Delay":1}') }]), 400],
    ['s/messages', frame([{ headers: Buffer.from('{"x-geo-lat":1}') }]), 200],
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
  ])('get the same response as on the general path: %$', async ([path, body, status]) => {
    const { answers, shown, reads } = await both(`POST /v1/streams/${path}`, FRAMES, body);

    expect(shown[0]).toEqual(shown[1]);
    expect(answers[0].status).toBe(status);
    expect(reads[0].length).toBe(reads[1].length);
  });

  test('A10: count as in flight and hold their share of the body budget until they are stored or aborted', async () => {
    const [{ server }] = ways;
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
    const [{ server }] = ways;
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
