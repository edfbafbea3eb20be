/** The binary form of a receive response, compared with the JSON form. */
import { expect } from 'vitest';
import { decodeReceived } from '../../../lib/client/work/received.ts';
import { BINARY_CLAIM_TYPE } from '../../../lib/wire/binary-claim.ts';
import { readAnswer } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { clientOf, fetchOf, offsets } from '../../support/client/client-api.ts';
import { declareGroup, GROUP } from '../../support/groups/group-steps.ts';
import { createFetchApp } from '../../support/http/fetch-app.ts';
import { createStream, publish, STREAM } from '../../support/publish/publish-steps.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

const test = inProcess('nothing between it and the API');
const headers = { accept: BINARY_CLAIM_TYPE };

/** Receives one claim in both forms, and expects the client to get the same from them. */
async function receiveBoth(api, path, id = 'r') {
  const [line, body] = [`POST ${path}/receive`, { request_id: id }];
  const binary = await api.call(line, { body, headers });
  const json = await api.call(line, { body });
  const [fromFrames, fromJson] = [binary, json].map(({ bytes }) => {
    const { messages, ...fields } = decodeReceived(new Uint8Array(bytes));
    return {
      ...fields,
      messages: messages.map((one) => ({
        ...one,
        headers: one.headersText,
        properties: one.properties,
      })),
    };
  });

  expect(binary.headers.get('content-type')).toBe(BINARY_CLAIM_TYPE);
  expect(fromFrames).toEqual(fromJson);
  return { ...fromFrames, text: Buffer.from(binary.bytes).toString('latin1') };
}

test('S55 S56: both forms have the same messages, attempts and delays', async ({ api }) => {
  await createStream(api);
  await publish(api, [
    { json: { a: 1 }, key: 'ü', routing_key: 'r', headers: { n: 1 }, properties: { type: 't' } },
    { base64: btoa('\0\xff'), content_type: 'image/png' },
  ]);
  await publish(api, [{ text: '' }]);
  await declareGroup(api, { ordering: 'key' });
  const { token: claim, messages } = await receiveBoth(api, GROUP);
  await ok(api, `POST ${GROUP}/nack`, { claim, offsets: [0] });
  await ok(api, `POST ${GROUP}/nack`, { claim, offsets: [2], delay: '1s' });
  await api.clock.advance(20_000);

  expect(offsets(messages)).toEqual([0, 1, 2]);
  expect(await receiveBoth(api, GROUP, 'again')).toMatchObject({
    ordering: 'key',
    messages: [
      { offset: 0, attempt: 2, delays: 0 },
      { offset: 2, attempt: 1, delays: 1 },
    ],
  });
});

test('S56: the messages of a super stream have their partition', async ({ api }) => {
  const orders = clientOf(api).superStream('orders');
  await orders.declare({ partitions: 2 });
  await orders.group('g').declare({});
  await orders.publish({ key: 'a', text: 'a' });

  const { messages } = await receiveBoth(api, '/v1/super-streams/orders/groups/g');
  expect(messages).toMatchObject([{ partition: expect.any(Number), sourceId: expect.any(String) }]);
});

test('S56: the frames of a queue keep its order, and have neither BCC nor the exchange', async ({
  api,
}) => {
  await ok(api, 'PUT /v1/queues/q', { max_priority: 5 });
  await ok(api, 'PUT /v1/exchanges/payroll', { type: 'fanout' });
  await ok(api, 'POST /v1/exchanges/payroll/bindings', {
    destination_type: 'queue',
    destination: 'q',
  });
  await ok(api, 'POST /v1/exchanges/payroll/messages', { messages: [{ text: 'plain' }] });
  await ok(api, 'POST /v1/exchanges/payroll/messages', {
    messages: [{ text: 'urgent', headers: { BCC: ['audit'] }, properties: { priority: 5 } }],
  });

  const { messages, text } = await receiveBoth(api, '/v1/queues/q');
  expect(offsets(messages)).toEqual([1, 0]);
  expect(text).not.toMatch(/payroll|audit/);
});

test('S56: the frames have no marks of HTTP headers', async ({ api }) => {
  await createStream(api);
  await declareGroup(api);
  await api.call(`POST ${STREAM}/messages`, {
    body: 'a',
    headers: { 'content-type': 'text/plain', 'varve-header-region': 'eu' },
  });

  expect((await receiveBoth(api, GROUP)).messages).toMatchObject([{ headers: '{"region":"eu"}' }]);
});

test('S57: a claim that is cut at any byte is refused, and received again', async ({ api }) => {
  await createStream(api);
  await publishEach(api, 3);
  await declareGroup(api);
  let whole: Uint8Array | undefined;
  const fetch = async (input, init) => {
    const response = await fetchOf(api)(input, init);
    if (whole || !input.endsWith('/receive')) return response;
    whole = new Uint8Array(await response.arrayBuffer());
    return new Response(whole.subarray(0, whole.indexOf(0) + 1), response);
  };
  const claim = await clientOf(api, { fetch }).stream('s').group('g').receive();

  expect(offsets(claim.messages)).toEqual([0, 1, 2]);
  expect(whole).toContain(0);
  for (let length = 0; length < whole.length; length++) {
    expect(() => decodeReceived(whole.subarray(0, length))).toThrow(
      expect.objectContaining({ code: 'bad_answer' }),
    );
  }
});

test.for([
  { responseBytesMax: 2_000, status: 200 },
  { responseBytesMax: 1_000, status: 406 },
])(
  'S55: behind a limit of $responseBytesMax bytes, the status is $status',
  async (row, { api }) => {
    await createStream(api);
    await publish(api, [{ text: '\u0001'.repeat(1_500) }]);
    await declareGroup(api);
    const { responseBytesMax } = row;
    const ingress = { authenticated: true, waitMsMax: 0, followMsMax: 0, responseBytesMax };
    const request = new Request(`http://127.0.0.1${GROUP}/receive`, { method: 'POST', headers });
    const response = await readAnswer(
      await createFetchApp(api.http).fetch(request, undefined, ingress),
    );

    expect(response.status).toBe(row.status);
    expect(response.bytes.length).toBeLessThanOrEqual(row.responseBytesMax);
  },
);
