/** Idempotency keys through each adapter: the server's fast and general paths, Lambda and a browser. */
import { expect, onTestFinished, test } from 'vitest';
import { prepareMessage } from '../../../lib/client/publish/outgoing-message.ts';
import { encodeBatch } from '../../../lib/client/publish/publish-batch.ts';
import { createLambdaApp } from '../../../lib/protocols/http/lambda/lambda-app.ts';
import { createRecognizer } from '../../../lib/protocols/http/server/fast-request.ts';
import { encodeFrameHeader, MESSAGES_TYPE } from '../../../lib/wire/frame.ts';
import { createApi } from '../../support/api.ts';
import { listen } from '../../support/http/listen.ts';

const PATH = '/v1/streams/s/messages?create=true';
const ORIGIN = 'https://shop.example';

async function start() {
  const api = createApi({ corsOrigins: [ORIGIN] });
  const server = await listen(api);
  const url = `http://127.0.0.1:${server.port}`;
  onTestFinished(async () => {
    await server[Symbol.asyncDispose]();
    await api.close();
  });
  const post = async (body, headers) =>
    (await fetch(url + PATH, { method: 'POST', body, headers })).json();
  return { api, url, post };
}

test('M9: a key in UTF-8 is the same in a header on every path, and in a message', async () => {
  const { api, post } = await start();
  const key = 'bestellung-ü-注文';
  const headers = { 'varve-idempotency-key': Buffer.from(key).toString('latin1') };
  const rawHeaders = ['Host', '127.0.0.1', 'Varve-Idempotency-Key', 'k'];
  const [rawPath, rawQueryString] = PATH.split('?');
  const event = {
    rawPath,
    rawQueryString,
    headers: { host: '127.0.0.1', 'varve-idempotency-key': key },
    body: 'same',
    requestContext: { http: { method: 'POST' } },
  };
  const context = { awsRequestId: 'r', getRemainingTimeInMillis: () => 60_000 };
  const lambda = createLambdaApp(api.http, { waitMsMax: 5_000, followMsMax: 5_000 });

  expect(createRecognizer(api.http)({ method: 'POST', url: PATH, rawHeaders })).toMatchObject({
    idempotencyKey: 'k',
  });
  expect(await post('same', headers)).toMatchObject({ stored: 1 });
  expect([
    await post('same', headers),
    await post('same', { ...headers, origin: ORIGIN }),
    JSON.parse((await lambda.buffer(event, context)).body),
    (
      await api.call(`POST ${PATH}`, {
        body: { messages: [{ text: 'same', idempotency_key: key }] },
      })
    ).json(),
  ]).toMatchObject(Array(4).fill({ stored: 0, duplicates: 1 }));
});

test('M9: the server reads the header for a queue too', async () => {
  const { api, url } = await start();
  await api.call('PUT /v1/queues/q');
  const request = { method: 'POST', body: 'a', headers: { 'Varve-Idempotency-Key': 'k' } };
  const post = async () => (await fetch(`${url}/v1/queues/q/messages`, request)).json();

  expect([await post(), await post()]).toMatchObject([{ stored: 1 }, { duplicates: 1 }]);
});

test('A6: a browser may send the header', async () => {
  const { api } = await start();
  const { headers } = await api.call(`OPTIONS ${PATH}`, {
    headers: {
      origin: ORIGIN,
      'access-control-request-method': 'POST',
      'access-control-request-headers': 'varve-idempotency-key',
    },
  });

  expect(headers.get('access-control-allow-headers')).toBe('varve-idempotency-key');
});

const FRAMES = { 'content-type': MESSAGES_TYPE };
const frameOf = (keys, more = {}) =>
  encodeBatch(
    keys.map((idempotencyKey) => prepareMessage({ text: '', idempotencyKey, ...more }, undefined)),
  ).body;

test('M9: frames carry keys, with and without headers, and alone or in sequence', async () => {
  const { post } = await start();
  const both = Buffer.concat([
    frameOf(['c', undefined]),
    frameOf([undefined, 'b'], { headers: { a: 1 } }),
  ]);

  expect(await post(frameOf(['a', undefined, 'b', 'a']), FRAMES)).toMatchObject({
    deduplicated: [3],
  });
  expect(await post(both, FRAMES)).toMatchObject({ stored: 3, deduplicated: [3] });
  expect(await post(frameOf(['c']), { ...FRAMES, 'varve-idempotency-key': 'k' })).toMatchObject({
    status: 400,
  });
});

test.for([
  [[], 'not a valid message batch'],
  [[2, 0x61], 'not a valid message batch'],
  [[0, 0], 'more than its 1 idempotency keys'],
  [[1, 0xff], 'messages[0].idempotency_key is not valid UTF-8'],
  [[0x80, 2, ...Array(256).fill(0x61)], 'messages[0].idempotency_key must have 1 to 255 bytes'],
])('M9: malformed keys %# of a frame are refused', async ([bytes, message]) => {
  const { post } = await start();
  const { record: records } = prepareMessage({ text: 'a' });
  const header = encodeFrameHeader({ count: 1, records, idempotencyKeys: Uint8Array.from(bytes) });

  expect(await post(Buffer.concat([header, records]), FRAMES)).toMatchObject({
    status: 400,
    message: expect.stringContaining(message),
  });
});
