/** What a target receives, checked with the libraries that handlers use. */

import { createHash } from 'node:crypto';
import {
  BatchProcessor,
  EventType,
  processPartialResponse,
  SqsFifoPartialProcessorAsync,
} from '@aws-lambda-powertools/batch';
import { HTTP } from 'cloudevents';
import { Webhook } from 'standardwebhooks';
import { expect, test } from 'vitest';
import { callerOf, callOf, endpoint, NEVER, SECRET, sendJson } from '../../support/push/calls.ts';

const TRACEPARENT = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
const ORDER = {
  body: '{"total": 12.50}',
  key: 'c 7/é',
  routingKey: 'eu.paid',
  headers: `{"region":"e\\u0075","id":12345678901234567890,"traceparent"\t:"${TRACEPARENT}","tracestate":"a=1"}`,
};

async function receive(target, sent, changes = {}) {
  const { url, received } = await endpoint();
  const result = await callerOf().call({ ...callOf({ url, ...target }, sent), ...changes }, NEVER);
  expect(result).toEqual({ kind: 'done', failures: [] });
  return received[0];
}

test('PU6: raw sends the body with its type and position, and of its headers only the trace context', async () => {
  const again = new Map([[40, { attempt: 3, delays: 0 }]]);
  const target = { format: 'raw', authorization: 'Bearer t' };
  const { headers, body } = await receive(target, [ORDER], { again, stream: 'é/1' });

  expect(String(body)).toBe(ORDER.body);
  expect(headers).toMatchObject({
    authorization: 'Bearer t',
    'content-type': 'application/json',
    'varve-stream': '%C3%A9%2F1',
    'varve-offset': '40',
    'varve-attempt': '3',
    'varve-key': 'c%207%2F%C3%A9',
    'varve-routing-key': 'eu.paid',
    'webhook-id': 'g-0-40',
    traceparent: TRACEPARENT,
    tracestate: 'a=1',
  });
  expect(headers).not.toHaveProperty('region');
});

test.each([
  ['é\r\n1', '%C3%A9%0D%0A1'],
  ['n'.repeat(256), undefined],
])('PU6: raw sends the headers of an occurrence (%#)', async (name, sent) => {
  const own = { 'x-schedule': name, 'x-scheduled-at': 5, 'x-schedule-missed': 0 };
  const { headers } = await receive({ format: 'raw' }, [
    { body: '1', headers: JSON.stringify(own) },
  ]);

  expect(headers['x-schedule']).toBe(sent);
  expect(headers).toMatchObject({ 'x-scheduled-at': '5', 'x-schedule-missed': '0' });
});

test.each(['"00-1\\r\\nx: y"', '7'])('raw omits the traceparent %s', async (value) => {
  const sent = { body: '1', headers: `{"traceparent":${value}}` };

  expect((await receive({ format: 'raw' }, [sent])).headers).not.toHaveProperty('traceparent');
});

test('batch sends messages as in a receive, with ids', async () => {
  const again = new Map([[41, { attempt: 2, delays: 1 }]]);
  const text = { body: 'hi', contentType: 'text/plain; charset=utf-8' };
  const { body } = await receive({}, [ORDER, text], { again });

  expect(JSON.parse(body)).toMatchObject({
    stream: 'orders',
    group: 'billing',
    messages: [
      { id: 'g-0-40', offset: 40, json: { total: 12.5 }, headers: { traceparent: TRACEPARENT } },
      { id: 'g-0-41', timestamp: 1_000, text: 'hi', attempt: 2, delays: 1 },
    ],
  });
});

test('sqs sends headers as attributes, and base64 for a body that SQS could not carry', async () => {
  const others = [Buffer.of(0xff), 'a\u0000', 'a\t\r\n😀'].map((body) => ({ body }));
  const { Records } = JSON.parse((await receive({ format: 'sqs' }, [ORDER, ...others])).body);

  expect(Records[0]).toMatchObject({
    messageId: 'g-0-40',
    eventSource: 'aws:sqs',
    attributes: { ApproximateReceiveCount: '1', SentTimestamp: '1000', MessageGroupId: ORDER.key },
    messageAttributes: {
      region: { dataType: 'String', stringValue: 'eu' },
      id: { stringValue: '12345678901234567890' },
      traceparent: { stringValue: TRACEPARENT },
    },
    varve: { stream: 'orders', group: 'billing', offset: 40, routing_key: 'eu.paid' },
  });
  expect(Records.map(({ body, varve }) => [body, varve.base64])).toEqual([
    [ORDER.body, undefined],
    ['/w==', true],
    ['YQA=', true],
    ['a\t\r\n😀', undefined],
  ]);
  for (const { body, md5OfBody } of Records) {
    expect(md5OfBody).toBe(createHash('md5').update(body).digest('hex'));
  }
});

test.each(['raw', 'batch', 'sqs'])(
  'PU6: standardwebhooks verifies %s with either secret',
  async (format) => {
    const [second, other] = [1, 2].map(
      (fill) => `whsec_${Buffer.alloc(24, fill).toString('base64')}`,
    );
    const { body, headers } = await receive({ format, secrets: [SECRET, second] }, [ORDER]);

    for (const secret of [SECRET, second]) {
      expect(new Webhook(secret).verify(body, headers)).toEqual(JSON.parse(body));
    }
    expect(() => new Webhook(other).verify(body, headers)).toThrow('No matching signature');
  },
);

test('PU6: the id of a batch depends only on the ids of its messages', async () => {
  const idOf = async (sent, changes) => (await receive({}, sent, changes)).headers['webhook-id'];
  const first = await idOf([ORDER, ORDER]);

  expect(await idOf([ORDER, ORDER], { again: new Map([[40, { attempt: 2, delays: 0 }]]) })).toBe(
    first,
  );
  expect(await idOf([ORDER])).not.toBe(first);
  expect(await idOf([ORDER, ORDER], { idPrefix: 'g-1-' })).not.toBe(first);
});

test('PU7: a payload above 5 MB is not sent', async () => {
  const { url, received } = await endpoint();
  const call = callOf({ url, format: 'sqs' }, [{ body: '"'.repeat(2_500_000) }]);

  expect(await callerOf().call(call, NEVER)).toEqual({ kind: 'too_large' });
  expect(received).toEqual([]);
});

test.each([
  ['standard', { processor: new BatchProcessor(EventType.SQS) }, [41]],
  ['FIFO', { processor: new SqsFifoPartialProcessorAsync() }, [41, 42, 43]],
  [
    'FIFO by group',
    { processor: new SqsFifoPartialProcessorAsync(), skipGroupOnError: true },
    [41, 43],
  ],
])(
  'PU8: the %s processor of Powertools reports partial failures',
  async (_, { processor, ...options }, failed) => {
    const handle = async ({ body }) => JSON.parse(body).total.toFixed();
    const { url } = await endpoint(async (response, { body }) =>
      sendJson(
        response,
        await processPartialResponse(JSON.parse(body), handle, processor, options),
      ),
    );
    const sent = ['{"total":1}', '{}', '{"total":3}', '{"total":4}'].map((body, index) => ({
      body,
      key: `c${index % 2}`,
    }));

    expect(await callerOf().call(callOf({ url, format: 'sqs' }, sent), NEVER)).toEqual({
      kind: 'done',
      failures: failed.map((offset) => ({ offset })),
    });
  },
);

test('PU18: raw sends a CloudEvent in binary mode', async () => {
  const attributes = { id: '1', source: '/shop', specversion: '1.0', type: 'order.paid' };
  const stored = Object.entries({
    ...attributes,
    subject: 'é "%',
    big: 'x'.repeat(9_000),
    data: 'text',
  });
  const sent = {
    body: '{"n":1}',
    key: 'k',
    headers: JSON.stringify(
      Object.fromEntries(stored.map(([name, value]) => [`ce-${name}`, value])),
    ),
  };
  const { headers, body } = await receive({ format: 'raw' }, [sent]);

  expect(HTTP.toEvent({ headers, body: String(body) })).toMatchObject({
    ...attributes,
    partitionkey: 'k',
    data: { n: 1 },
  });
  expect([headers['ce-subject'], headers['ce-big'], headers['ce-data']]).toEqual([
    '%C3%A9%20%22%25',
    undefined,
    undefined,
  ]);
});

test.each([
  [{ correlation_id: 'é\n' }, { 'varve-correlation-id': '%C3%A9%0A' }],
  [{ amqp: { base64: { correlation_id: '/wA=' } } }, { 'varve-correlation-id-base64': '/wA=' }],
  [{ correlation_id: 'c'.repeat(2_048) }, { 'varve-omitted': 'varve-correlation-id' }],
])(
  'PU18: raw sends the properties of an MQTT request, and no other header (%#)',
  async (given, sent) => {
    const own = {
      B: ['1', '&'],
      a: '\n',
      other: 'x',
      'x-mqtt-user-properties': ['B', 'a', 'B', 'B', 7],
    };
    const properties = JSON.stringify({ reply_to: 'r.1', ...given });
    const { headers } = await receive({ format: 'raw' }, [
      { body: 'x', headers: JSON.stringify(own), properties },
    ]);

    expect(headers).toMatchObject({
      ...sent,
      'varve-reply-to': 'r.1',
      'varve-user-properties': 'B=1&a=%0A&B=%26',
    });
  },
);

test('PU18: a target gets the properties, and the content headers that it has set', async () => {
  const properties = { content_encoding: 'gzip', correlation_id: 'c' };
  const sent = [{ body: 'x', properties: JSON.stringify(properties) }];
  const { headers } = await receive({ format: 'raw' }, sent);
  expect([headers['varve-content-encoding'], headers['content-encoding']]).toEqual([
    'gzip',
    undefined,
  ]);

  const fixed = { 'content-type': 'text/csv', 'content-encoding': 'gzip', 'x-api-key': 'k' };
  expect((await receive({ format: 'raw', headers: fixed }, sent)).headers).toMatchObject(fixed);
  const { Records } = JSON.parse((await receive({ format: 'sqs' }, sent)).body);
  expect(Records[0].varve.properties).toEqual(properties);
});

test.each([
  [undefined, 'g-0-40'],
  ['{"x-first-death-id":"f-1-7"}', 'f-1-7'],
  ['{"x-first-death-id":"\\"\\n"}', 'g-0-40'],
])('PU6: with the headers %s, every format has the origin id %s', async (headers, id) => {
  const sent = [{ body: '1', ...(headers && { headers }) }];
  expect([
    (await receive({ format: 'raw' }, sent)).headers['varve-origin-id'],
    JSON.parse((await receive({ format: 'batch' }, sent)).body).messages[0].origin_id,
    JSON.parse((await receive({ format: 'sqs' }, sent)).body).Records[0].varve.origin_id,
  ]).toEqual([id, id, id]);
});
