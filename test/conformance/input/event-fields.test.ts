/** The parameters `key_field` and `messages_field`. */
import { expect } from 'vitest';
import type { Api } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { told } from '../../support/publish/publish-steps.ts';
import { declareSuper } from '../../support/super-streams/super-stream-steps.ts';

const FIELDS = 'key_field=user&messages_field=batch';
const STREAM = 'streams/s/messages?create=true&';
const SUPER_STREAM = 'super-streams/o/messages?';
const typed = (type: string) => ({ 'content-type': type });

function poster(api: Api) {
  return async (target: string, body: string | object, headers = {}) => {
    const sent = { headers: { ...typed('application/json'), ...headers }, body };
    return told(await api.call(`POST /v1/${target}`, sent));
  };
}

async function bind(api: Api, type: string, destination: string) {
  const body = { destination_type: type, destination };
  const { status, text } = await api.call('POST /v1/exchanges/amq.fanout/bindings', { body });
  expect(status, text).toBeLessThan(300);
}

async function messagesIn(api: Api, stream = 's') {
  const answer = await api.call(`GET /v1/streams/${stream}/messages?limit=1000`);
  return answer.json()['messages'] as { key?: string }[];
}

const keysIn = async (api: Api, stream = 's') =>
  (await messagesIn(api, stream)).map(({ key }) => key ?? null);
const partitionKeys = (api: Api) => Promise.all([0, 1, 2].map((at) => keysIn(api, `o-${at}`)));
const anonymous = (first: number, count: number) =>
  Array.from({ length: count }, (_, index) => ({ event: first + index }));

test.for([
  ['user', '{"other":{"user":"no"},"use":1,"users":2, "user" : "é\\n"}', 'é\n'],
  ['user', '{"user":12345678901234567890.0}', '12345678901234567890.0'],
  ['user', '{"\\u0075ser":"escaped"}', 'escaped'],
  ['user', '{"user":"first","user":"last"}', 'last'],
  ['a.b.c', '{"a":{"x":[{}],"b":{"c":-1}},"z":0}', '-1'],
  ['a.b', '{"a":{"b":"nested"},"a.b":"own"}', 'own'],
  ['a.b.c', '{"a":5,"a.b":{"c":"dotted"}}', 'dotted'],
  ['items.1.id', '{"items":[{"id":"a"}, {"id":"b"}]}', 'b'],
  ['user', `{"user":"${'é'.repeat(512)}"}`, 'é'.repeat(512)],
])('IN71: key_field=%s finds its key in %s', async ([path, body, key], { api }) => {
  expect(await poster(api)(`${STREAM}key_field=${path}`, `${body}`)).toMatchObject({ unkeyed: 0 });
  expect(await keysIn(api)).toEqual([key]);
});

test.for([
  ['application/json', '[{"user":"a"}, {"user":"b"}]'],
  ['application/json', '{"user":"a"}{"user":"b"}'],
  ['application/x-ndjson', '{"user":"a"}\r\n\n{"user":"b"}\n'],
  ['text/plain;charset=UTF-8', '[{"user":"a"},{"user":"b"}]'],
  [
    'application/cloudevents-batch+json',
    JSON.stringify([
      { specversion: '1.0', id: '1', source: '/s', type: 't', data: { user: 'a' } },
      {
        specversion: '1.0',
        id: '2',
        source: '/s',
        type: 't',
        partitionkey: 'b',
        data: { user: 1 },
      },
    ]),
  ],
] as const)('IN71: each event gets its key in %s', async ([type, body], { api }) => {
  await poster(api)(`${STREAM}key_field=user`, body, typed(type));
  expect(await keysIn(api)).toEqual(['a', 'b']);
});

test('IN71: a raw body stays one message of its type, with a key if it is JSON', async ({
  api,
}) => {
  for (const body of ['[{"user":"a"},2]', '[{"user":"a"'])
    await poster(api)(`${STREAM}raw=true&key_field=0.user`, body, typed('text/x-hook'));
  expect(await keysIn(api)).toEqual(['a', null]);
  expect(await messagesIn(api)).toMatchObject([{ content_type: 'text/x-hook' }, {}]);
});

test.for([
  ['key_field=user&key=k', {}, 'key_field'],
  ['key_field=', {}, 'key_field'],
  ['key_field=user', typed('application/vnd.varve.messages+ndjson'), 'key_field'],
  ['key_field=user', typed('application/vnd.varve.messages'), 'key_field'],
  ['messages_field=batch&raw=true', {}, 'messages_field'],
  ['messages_field=batch', { 'ce-id': '1' }, 'messages_field'],
] as const)('IN71 IN72: %s is refused with %o', async ([query, headers, field], { api }) => {
  const refusal = await poster(api)(STREAM + query, '{"json":1}', headers);
  expect(refusal).toMatchObject({ status: 400, field });
});

test.for(['application/json', 'text/plain', 'application/x-ndjson', 'application/x-custom'])(
  'IN72: messages_field splits a body of type %s, and each event keeps its bytes',
  async (type, { api }) => {
    const events = ['{"user": "a", "n": 1.50}', '{ "user":"b" }', '7'];
    const body = `{"sentAt":1,"data":{"events":[ ${events.join(' , ')} ]}}`;
    const query = 'key_field=user&messages_field=data.events';

    expect(await poster(api)(STREAM + query, body, typed(type))).toMatchObject({
      stored: 3,
      unkeyed: 1,
      unsplit: 0,
    });
    const { text } = await api.call('GET /v1/streams/s/messages');
    for (const event of events) expect(text).toContain(`"json":${event}`);
  },
);

test('IN72: a body without the array is one message, and an empty array is none', async ({
  api,
}) => {
  for (const body of ['{"user":"a"}', '{"batch":{"user":"b"}}', '[1,2]', '"text"'])
    expect(await poster(api)(STREAM + FIELDS, body)).toMatchObject({ stored: 1, unsplit: 1 });
  expect(await poster(api)(STREAM + FIELDS, { batch: [] })).toMatchObject({
    stored: 0,
    unsplit: 0,
  });
  expect(await keysIn(api)).toEqual(['a', null, null, null]);
});

test('IN72 P6: invalid JSON and size limits refuse the whole request', async ({ api }) => {
  await poster(api)(STREAM + FIELDS, { batch: [] });
  const refusals = [
    await poster(api)(STREAM + FIELDS, '{"batch":[{"user":"a"},]}', typed('text/plain')),
    await poster(api)(STREAM + FIELDS, { batch: [{}, { text: 'x'.repeat(1 << 20) }] }),
    await poster(api)(STREAM + FIELDS, { batch: anonymous(0, 10_001) }),
  ];
  expect(refusals).toMatchObject([
    { code: 'invalid_request' },
    { code: 'message_too_large', field: 'messages[1]' },
    { code: 'too_many_messages' },
  ]);
  expect(await messagesIn(api)).toEqual([]);
});

test('IN71 IN72: the parameters work for queues and exchanges', async ({ api }) => {
  const body = { batch: [{ user: 'a' }, {}] };
  const counts = { status: 200, unkeyed: 1, unsplit: 0 };
  await api.call('PUT /v1/queues/q');
  await api.call('PUT /v1/streams/s');
  await bind(api, 'stream', 's');

  expect(await poster(api)(`queues/q/messages?${FIELDS}`, body)).toMatchObject(counts);
  expect(await poster(api)(`exchanges/amq.fanout/messages?${FIELDS}`, body)).toMatchObject(counts);
  const received = await api.call('POST /v1/queues/q/receive', { body: { max: 2 } });
  expect(received.json()['messages']).toMatchObject([{ key: 'a' }, { json: {} }]);
  expect(await keysIn(api)).toEqual(['a', null]);
});

test('IN73: an unusable field gives no key, and refuses nothing', async ({ api }) => {
  const values = ['""', 'null', 'true', '{}', '["a"]', '"\\ud800"', `"${'é'.repeat(512)}x"`];
  const events = [...values.map((value) => `{"user":${value}}`), '{}', '"user"'];

  const answer = await poster(api)(STREAM + FIELDS, `{"batch":[${events}]}`);
  expect(answer).toMatchObject({ stored: 9, unkeyed: 9 });
  expect(await keysIn(api)).toEqual(events.map(() => null));
});

test('IN73 SS2: keys choose partitions, and events without one are spread', async ({ api }) => {
  await declareSuper(api, 'o', { partitions: 3 });
  const batch = [{ user: 'hello1' }, { user: 'hello2' }, { user: 'hello4' }, ...anonymous(0, 30)];

  expect(await poster(api)(SUPER_STREAM + FIELDS, { batch })).toMatchObject({
    stored: 33,
    unkeyed: 30,
  });
  expect((await partitionKeys(api)).map((keys) => keys.slice(0, 2))).toEqual([
    ['hello2', null],
    ['hello1', null],
    ['hello4', null],
  ]);
});

test('IN73 SS8: the exchange of a super stream takes events without a key', async ({ api }) => {
  await declareSuper(api, 'o', { partitions: 3 });
  const body = { batch: [{ user: 'hello1' }, ...anonymous(0, 5)] };
  const target = `exchanges/o/messages?${FIELDS}&idempotency_key=k`;

  expect(await poster(api)(target, body)).toMatchObject({ status: 200, unrouted: 0, unkeyed: 5 });
  await poster(api)(target, body);
  expect((await partitionKeys(api)).flat()).toHaveLength(6);
});

test('IN73 M16: a repeat of events without keys is a duplicate, and other events are refused', async ({
  api,
}) => {
  await declareSuper(api, 'o', { partitions: 3 });
  const send = (batch: object[]) =>
    poster(api)(`${SUPER_STREAM + FIELDS}&idempotency_key=k`, { batch });

  await send(anonymous(0, 1));
  expect(await send(anonymous(0, 1))).toMatchObject({ stored: 0, duplicates: 1 });
  expect(await send(anonymous(1, 30))).toMatchObject({ code: 'idempotency_key_reused' });
  expect((await partitionKeys(api)).flat()).toHaveLength(1);
});

test('IN73 D2: a publishing id without a key is a duplicate in any batch', async ({ api }) => {
  await declareSuper(api, 'o', { partitions: 3 });
  const send = (id: number, batch: object[]) =>
    poster(api)(`${SUPER_STREAM + FIELDS}&publisher=p&publishing_id=${id}`, { batch });

  await send(0, anonymous(0, 30));
  for (const id of [27, 28, 29])
    expect(await send(id, [{ resent: id }])).toMatchObject({ stored: 0, duplicates: 1 });
  expect(await send(20, anonymous(20, 20))).toMatchObject({ stored: 10, duplicates: 10 });
});

test('IN71 M16: a key from a field is part of the message', async ({ api }) => {
  const send = (path: string) =>
    poster(api)(`${STREAM}key_field=${path}&idempotency_key=k`, { a: 'x', b: 'y' });

  await send('a');
  expect(await send('a')).toMatchObject({ duplicates: 1 });
  expect(await send('b')).toMatchObject({ code: 'idempotency_key_reused' });
});

test.for(['key_field=user', 'messages_field=batch', 'raw=true'])(
  'IN74: with %s, nothing is taken for a mistake',
  async (query, { api }) => {
    const headers = { 'x-varve-signature': 'abc', 'x-delay': '5', 'x-deduplication-header': 'v' };
    const bodies = [
      '{"text":"retrying","delay":5}',
      '{"messages":[{"json":1}]}',
      '{"mesages":[{"json":1}]}',
      '[{"json":1}]',
    ];
    for (const body of bodies)
      expect(await poster(api)(STREAM + query, body, headers)).toMatchObject({ stored: 1 });
  },
);

inProcess('its hand on the clock')(
  'IN75: missing fields are counted, and a request without any key is logged once a minute',
  async ({ api }) => {
    await poster(api)(STREAM + FIELDS, { batch: [{ user: 'a' }, {}] });
    await poster(api)(STREAM + FIELDS, { batch: [] });
    expect(api.warnings).toEqual([]);

    for (const passedMs of [0, 59_999, 1]) {
      await api.clock.advance(passedMs);
      await poster(api)(STREAM + FIELDS, { userId: 'a' });
    }
    const line = { event: 'key_field_missing', path: '/v1/streams/s/messages', key_field: 'user' };
    expect(api.warnings).toEqual([
      { ...line, count: 1 },
      { ...line, count: 2 },
    ]);
    const { text } = await api.call('GET /metrics');
    expect(text).toContain('\nvarve_unkeyed_messages_total 4\n');
    expect(text).toContain('\nvarve_unsplit_messages_total 3\n');
  },
);

inProcess('a look behind the API')(
  'IN76 X8: a full queue beside another destination asks for a retry',
  async ({ api }) => {
    await api.call('PUT /v1/streams/s');
    await api.call('PUT /v1/queues/q', { body: { max_length: 1, overflow: 'reject-publish' } });
    await bind(api, 'stream', 's');
    await bind(api, 'queue', 'q');

    const answer = await poster(api)(`exchanges/amq.fanout/messages?${FIELDS}`, { batch: [1, 2] });
    expect(answer).toMatchObject({ status: 503, retryable: true, side_effects: 'possible' });
  },
);

test.for([
  ['application/x-ndjson', '{"text":"retrying","delay":5}\n{"a":2}', 2],
  ['application/json', '[{"a":1},{"text":"retrying","delay":5},{"a":2}]', 3],
  ['application/json', '{"text":"retrying","delay":5}{"a":2}', 2],
  ['application/json', '{"messages":[{"json":1}]}{"a":2}', 2],
  ['application/json', '{"date":1.5,"message":["a","b"]}', 1],
  ['application/json', '{"message":[{"text":"a"},"b"]}', 1],
  ['application/json', '{"date":1.5,"message":[]}', 1],
  ['application/json', '{"level":"info","fencing_token":"t"}', 1],
  ['text/plain', '{"model":"m","messages":[{"role":"user"}]}', 1],
] as const)('IN77: %s %s is data', async ([type, body, stored], { api }) => {
  expect(await poster(api)(`${STREAM}`, body, typed(type))).toMatchObject({ stored });
});

test('IN77: a batch of nothing but message objects is refused, with advice that keeps it a batch', async ({
  api,
}) => {
  const body = '{"text":"a"}\n{"text":"b","delay":5}';
  expect(await poster(api)(STREAM, body, typed('application/x-ndjson'))).toMatchObject({
    status: 400,
    message: expect.stringMatching(/^line 2: delay .*key_field/),
  });
});
