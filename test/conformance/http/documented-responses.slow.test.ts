/**
 * Checks real responses against the OpenAPI document: each status of each operation once, with all headers and
 * fields.
 */

import { expect } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { type CallOptions, readAnswer } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { CONSUMER_REQUESTS } from '../../support/consumers/consumer-requests.ts';
import { EXAMPLE_ID, holdExample } from '../../support/delayed-steps.ts';
import {
  BINDING,
  EXCHANGE,
  EXCHANGE_REQUESTS,
  HUNDRED_LATE,
  LATE,
} from '../../support/exchanges/exchange-requests.ts';
import { createApiOn, storeFor } from '../../support/faulty-api.ts';
import { groupRequests } from '../../support/groups/group-requests.ts';
import { claimExample, EXAMPLE_CLAIM } from '../../support/groups/group-steps.ts';
import { claimSuperExample, EXAMPLE_SUPER_CLAIM } from '../../support/groups/super-group-steps.ts';
import {
  type Described,
  describeAnswer,
  document,
  namedPath,
  responseOf,
} from '../../support/http/described-answer.ts';
import { createStream, numbered, publish, STREAM } from '../../support/publish/publish-steps.ts';
import { claimQueueExample, QUEUE_REQUESTS } from '../../support/queues/queue-requests.ts';
import {
  prepareSuperStream,
  SUPER,
  SUPER_STREAM_REQUESTS,
} from '../../support/super-streams/super-stream-requests.ts';

const test = inProcess('faults in the store');

const MESSAGES = `${STREAM}/messages`;
const TOO_LONG = new Uint8Array(4_194_305);
const XML = { headers: { 'content-type': 'application/xml' }, body: '<a/>' };
const ALL_FIELDS = {
  json: { a: 1 },
  key: 'k',
  routing_key: 'r',
  headers: { a: [1] },
  properties: { message_id: 'm', priority: 1, expiration: '5' },
  content_type: 'application/geo+json',
};

interface Request {
  readonly line: string;
  readonly call?: CallOptions | undefined;
}

/** These run on a stream of six messages, the first two trimmed, with a publisher at epoch 5. */
const REQUESTS: readonly Request[] = (
  [
    [`POST ${MESSAGES}`, { body: { messages: [{ text: 'a' }] } }],
    [`POST ${MESSAGES}?publisher=p&publishing_id=4&epoch=5`, { body: 'a repeat' }],
    [`POST ${MESSAGES}?publisher=p&publishing_id=2&epoch=5`, { body: 'a repeat of an older one' }],
    [`POST ${MESSAGES}?limit=1`, { body: 'a' }],
    [`POST ${MESSAGES}?delay_ms=1`, { body: 'a' }],
    ['POST /v1/streams/amq.x/messages', { body: 'a' }],
    ['POST /v1/streams/t/messages', { body: 'a' }],
    [`POST ${MESSAGES}?publisher=p&publishing_id=9&epoch=4`, { body: 'a' }],
    [`POST ${MESSAGES}?expected_offset=0`, { body: 'a' }],
    [`POST ${MESSAGES}?fencing_token=b`, { body: 'a' }],
    [`POST ${MESSAGES}`, { body: TOO_LONG }],
    [`POST ${MESSAGES}`, { body: new Uint8Array(1_048_577) }],
    [`POST ${MESSAGES}`, { body: { messages: numbered(10_001) } }],
    [`POST ${MESSAGES}`, { body: 'a', headers: { 'content-encoding': 'br' } }],

    [`GET ${MESSAGES}`],
    [`HEAD ${MESSAGES}`],
    [`GET ${MESSAGES}?from=1`],
    [`GET ${MESSAGES}?from=99&body=base64`],
    [`GET ${MESSAGES}?as=ndjson`],
    [`GET ${MESSAGES}?as=text`],
    [`GET ${MESSAGES}?as=binary`],
    [`GET ${MESSAGES}?as=cloudevents`],
    [`GET ${MESSAGES}?as=sse&limit=1`],
    [`GET ${MESSAGES}?from=x`],
    [`GET ${MESSAGES}?filter=a`],
    [`GET ${MESSAGES}?consumer=c&commit=2`],
    ['GET /v1/streams/t/messages'],
    [`GET ${MESSAGES}`, { headers: { accept: 'image/png' } }],
    [`GET ${MESSAGES}?if_stream_id=other`],
    [`GET ${MESSAGES}?from=1&on_gap=error`],
    [`GET ${MESSAGES}?from=99&on_future=error`],
    [`GET ${MESSAGES}?from=2&limit=1`, { headers: { 'if-none-match': '*' } }],

    [`POST ${STREAM}/read`, { body: {} }],
    [`POST ${STREAM}/read`, { body: { as: 'ndjson' } }],
    [`POST ${STREAM}/read`, { body: { as: 'text' } }],
    [`POST ${STREAM}/read`, { body: { as: 'binary' } }],
    [`POST ${STREAM}/read`, { body: { as: 'cloudevents' } }],
    [`POST ${STREAM}/read`, { body: { as: 'sse', limit: 1 } }],
    [`POST ${STREAM}/read`, { body: { from: true } }],
    ['POST /v1/streams/t/read'],
    [`POST ${STREAM}/read`, { headers: { accept: 'image/png' } }],
    [`POST ${STREAM}/read`, { body: { if_stream_id: 'other' } }],
    [`POST ${STREAM}/read`, { body: { from: 1, on_gap: 'error' } }],
    [`POST ${STREAM}/read`, { body: { from: 99, on_future: 'error' } }],
    [`POST ${STREAM}/read`, { body: TOO_LONG }],
    [`POST ${STREAM}/read`, XML],

    [`GET ${STREAM}/offsets`],
    [`GET ${STREAM}/offsets?from=1`],
    [`GET ${STREAM}/offsets?from=99`],
    [`GET ${STREAM}/offsets?from=x`],
    ['GET /v1/streams/t/offsets'],
    [`GET ${STREAM}/offsets?if_stream_id=other`],
    [`GET ${STREAM}/offsets?from=1&on_gap=error`],
    [`GET ${STREAM}/offsets?from=99&on_future=error`],

    ['GET /v1/streams'],
    ['PUT /v1/streams/new', { body: { segment_max_bytes: 7, segment_max_age: '1h' } }],
    [`PUT ${STREAM}`],
    [`PUT ${STREAM}`, { body: { segment_max_bytes: 0 } }],
    [`PUT ${STREAM}`, { body: { deduplication: 1 } }],
    [`PUT ${STREAM}`, { body: { segment_max_bytes: 7 } }],
    [`PUT ${STREAM}`, { body: TOO_LONG }],
    [`PUT ${STREAM}`, XML],
    [`GET ${STREAM}`],
    ['GET /v1/streams/t'],
    [`PATCH ${STREAM}`, { body: { segment_max_bytes: 7 } }],
    [`PATCH ${STREAM}`, { body: { segment_max_bytes: 'x' } }],
    ['PATCH /v1/streams/t', { body: {} }],
    [`PATCH ${STREAM}`, { body: TOO_LONG }],
    [`PATCH ${STREAM}`, XML],
    [`DELETE ${STREAM}?if_exists=1`],
    ['DELETE /v1/streams/t'],
    [`DELETE ${STREAM}`],

    [`POST ${STREAM}/read-plan`],
    [`POST ${STREAM}/read-plan`, { body: { from: 99, max_bytes: 1 } }],
    [`POST ${STREAM}/read-plan`, { body: { from: 'x' } }],
    [`POST ${STREAM}/read-plan`, { body: { from: 0, on_gap: 'error' } }],
    [`POST ${STREAM}/read-plan`, { body: { from: 99, on_future: 'error' } }],
    [`POST ${STREAM}/read-plan`, { body: { if_stream_id: 'other' } }],
    [`POST ${STREAM}/read-plan`, { body: TOO_LONG }],
    [`POST ${STREAM}/read-plan`, XML],
    ['POST /v1/streams/t/read-plan'],

    ['GET /v1/streams/t/segments'],
    ['GET /v1/streams/t/retention'],
    ['GET /v1/queues/t/retention'],
    [`POST ${STREAM}/trim`, { body: { before: 3 } }],
    [`POST ${STREAM}/trim`, { body: { before: 99 } }],
    ['POST /v1/streams/t/trim', { body: { before: 3 } }],
    [`POST ${STREAM}/trim`, { body: TOO_LONG }],
    [`POST ${STREAM}/trim`, XML],
    [`GET ${STREAM}/trace`],
    [`GET ${STREAM}/trace?offsets=0,1`],
    ['GET /v1/streams/t/trace?offsets=0'],
    [`POST ${STREAM}/purge`],
    [`POST ${STREAM}/purge`, { body: { before: 3 } }],
    ['POST /v1/streams/t/purge'],
    [`POST ${STREAM}/purge`, { body: TOO_LONG }],
    [`POST ${STREAM}/purge`, XML],
    [`GET ${STREAM}/fencing-token`],
    ['GET /v1/streams/t/fencing-token'],
    [`PUT ${STREAM}/fencing-token`, { body: { fencing_token: 'a' } }],
    [`PUT ${STREAM}/fencing-token`, { body: { fencing_token: '' } }],
    ['PUT /v1/streams/t/fencing-token', { body: { fencing_token: 'a' } }],
    [`PUT ${STREAM}/fencing-token`, { body: TOO_LONG }],
    [`PUT ${STREAM}/fencing-token`, XML],
    [`DELETE ${STREAM}/fencing-token`],
    [`DELETE ${STREAM}/fencing-token?a=1`],
    ['DELETE /v1/streams/t/fencing-token'],

    ...CONSUMER_REQUESTS,

    ...groupRequests({ parent: STREAM, missing: '/v1/streams/t', claim: EXAMPLE_CLAIM }),
    ...groupRequests({
      parent: SUPER,
      missing: '/v1/super-streams/none',
      claim: EXAMPLE_SUPER_CLAIM,
    }),

    ...QUEUE_REQUESTS,
    ['POST /v1/queues/jobs/purge', { body: TOO_LONG }],
    ['POST /v1/queues/jobs/purge', { body: 'a', headers: { 'content-encoding': 'br' } }],
    ...EXCHANGE_REQUESTS,
    [`POST ${MESSAGES}`, { body: { messages: [LATE] } }],
    [`POST ${MESSAGES}`, { body: { messages: HUNDRED_LATE } }],

    ...SUPER_STREAM_REQUESTS,

    ['GET /v1/delayed?count=true'],
    ...[
      { body: { stream: 's', all: true } },
      { body: { stream: 's' } },
      { body: { queue: 'missing', all: true } },
      { body: ' '.repeat(2 ** 21) },
      { body: 'a', headers: { 'content-type': 'image/png' } },
    ].map((call) => ['POST /v1/delayed-selection/cancel', call]),
    [`GET /v1/delayed/${'0'.repeat(44)}`],
    [`DELETE /v1/delayed/${EXAMPLE_ID}`],
    [`DELETE /v1/delayed/${EXAMPLE_ID}?a=1`],
    [`DELETE /v1/delayed/${'0'.repeat(44)}`],
  ] satisfies readonly (readonly [line: string, call?: CallOptions])[]
).map(([line, call]) => ({ line, call }));

/** Every GET route is requested plainly, with an unknown parameter, and conditionally. */
const OF_EVERY_GET = ROUTES.filter(({ method }) => method === 'GET').flatMap(({ path }) => {
  const line = `GET ${namedPath(path.replace(':queue', 'jobs'))}`;
  return [
    { line, call: undefined },
    { line: `${line}?a=1`, call: undefined },
    { line, call: { headers: { 'if-none-match': '*' } } },
  ];
});

async function preparedApi(line = '') {
  const api = createApiOn((log) => log, storeFor(line));
  await createStream(api, { segment_max_bytes: 4 });
  await publish(api, numbered(4), { publisher: 'p', publishing_id: 1, epoch: 5 });
  await publish(api, [ALL_FIELDS, { base64: '/w==' }]);
  await api.call(`PUT ${STREAM}/consumers/c`, { body: { next: 1 } });
  await api.call(`POST ${STREAM}/trim`, { body: { before: 2 } });
  await api.call(`PUT ${EXCHANGE}`, { body: { type: 'topic' } });
  await api.call('PUT /v1/exchanges/internal', { body: { type: 'topic', internal: true } });
  await api.call('PUT /v1/exchanges/holding', { body: { type: 'topic', delayed: true } });
  await api.call(`POST ${EXCHANGE}/bindings`, { body: BINDING });
  await prepareSuperStream(api);
  await holdExample(api, 's');
  if (line.includes('/queues')) await claimQueueExample(api);
  if (line.includes('/groups')) {
    const who = { group: 'g', member: 'm' };
    if (line.includes(SUPER)) await claimSuperExample(api, { superStream: 'o', ...who });
    else await claimExample(api, { stream: 's', ...who });
  }
  if (line.includes('/push') && !line.includes('?#'))
    await api.call(`PUT ${/ ([^?]*)/.exec(line)[1]}`, TARGET);
  if (line.includes('/schedules')) await api.call('PUT /v1/schedules/n', SCHEDULE);
  const policies = /\/v1\/[\w-]*policies/.exec(line);
  if (policies) await api.call(`PUT ${policies[0]}/p`, POLICY);
  return api;
}

const SCHEDULE = { body: { stream: 's', every: '1h', message: { text: 'a' } } };
const PAUSE = { body: { paused: true } };
const SCHEDULE_REQUESTS: readonly Request[] = [
  ...[SCHEDULE, PAUSE, XML, { body: ' '.repeat(2 ** 21) }].flatMap((call) =>
    ['PUT', 'PATCH'].map((method) => ({ line: `${method} /v1/schedules/n`, call })),
  ),
  ...[{}, { stream: 'missing' }, { stream: null, exchange: 'internal' }].map((fields) => ({
    line: 'PUT /v1/schedules/new',
    call: { body: { ...SCHEDULE.body, ...fields } },
  })),
  { line: 'PATCH /v1/schedules/missing', call: PAUSE },
  { line: 'GET /v1/schedules/missing' },
  ...['n', 'missing', 'n?x=1'].map((end) => ({ line: `DELETE /v1/schedules/${end}` })),
];

const POLICY = { body: { pattern: '', definition: { expires: 1_000 } } };
const POLICY_REQUESTS: readonly Request[] = [
  ...['/v1/policies', '/v1/operator-policies'].flatMap((list) => [
    ...[POLICY, XML, { body: {} }, { body: TOO_LONG }].map((call) => ({
      line: `PUT ${list}/p`,
      call,
    })),
    { line: `PUT ${list}/new`, call: POLICY },
    ...['p', 'missing', 'p?x=1'].flatMap((end) => [
      { line: `GET ${list}/${end}` },
      { line: `DELETE ${list}/${end}` },
    ]),
    ...[list, `${list}/p`].map((path) => ({
      line: `GET ${path}`,
      call: { headers: { 'if-none-match': '*' } },
    })),
  ]),
  ...[
    XML,
    { body: TOO_LONG },
    ...['s', 'new', ''].map((name) => ({ body: { queues: [{ name }] } })),
  ].map((call) => ({ line: 'POST /v1/definitions', call })),
];

const TARGET = { body: { url: 'https://shop.example/hook', rate: { calls: 1 } } };
const PUSH_REQUESTS: readonly Request[] = [
  `${STREAM}/groups/g`,
  `${SUPER}/groups/g`,
  '/v1/queues/jobs',
].flatMap((owner) => [
  ...['PUT', 'PATCH'].flatMap((method) =>
    [TARGET, XML, { body: { timeout: 1 } }, { body: TOO_LONG }].map((call) => ({
      line: `${method} ${owner}/push`,
      call,
    })),
  ),
  // The fragment tells `preparedApi` to set no target.
  { line: `PUT ${owner}/push?#`, call: TARGET },
  ...['PUT', 'PATCH'].map((method) => ({ line: `${method} ${owner}x/push`, call: TARGET })),
  ...['GET', 'DELETE'].flatMap((method) =>
    ['/push', '/push?a=1', 'x/push'].map((end) => ({ line: `${method} ${owner}${end}` })),
  ),
]);

const INVALID_BODIES = [XML, { body: TOO_LONG }, { body: { unknown: 1 } }];
const PREVIEW_REQUESTS: readonly Request[] = [
  ...[STREAM, SUPER, '/v1/queues/jobs', `${STREAM}/groups/g`, `${SUPER}/groups/g`].flatMap(
    (resource) => [
      ...[{ body: {} }, ...INVALID_BODIES].map((call) => ({
        line: `POST ${resource}/preview`,
        call,
      })),
      { line: `POST ${resource}x/preview`, call: { body: {} } },
    ],
  ),
  ...['/v1/policies', '/v1/operator-policies'].flatMap((list) => [
    ...[POLICY, ...INVALID_BODIES].map((call) => ({ line: `POST ${list}/p/preview`, call })),
    ...[undefined, ...INVALID_BODIES].map((call) => ({
      line: `POST ${list}/p/preview-deletion`,
      call,
    })),
    { line: `POST ${list}/missing/preview-deletion` },
  ]),
];

const ALL_REQUESTS: readonly Request[] = [
  ...PREVIEW_REQUESTS,
  ...POLICY_REQUESTS,
  ...SCHEDULE_REQUESTS,
  ...PUSH_REQUESTS,
  ...REQUESTS,
  ...OF_EVERY_GET,
];
/** Each request needs its own store, so its result is cached for the whole file. */
const responses = new Map<Request, Described>();

async function responseTo(request: Request): Promise<Described> {
  const { line, call } = request;
  const cached = responses.get(request);
  if (cached !== undefined) return cached;
  const described = describeAnswer(line, await (await preparedApi(line)).call(line, call));
  responses.set(request, described);
  return described;
}

test.each(ALL_REQUESTS)('$line matches the OpenAPI document', async (request) => {
  const { faults } = await responseTo(request);

  expect(faults).toEqual([]);
});

test('replacing a fencing token matches the OpenAPI document', async () => {
  const api = await preparedApi();
  const line = `PUT ${STREAM}/fencing-token`;
  await api.call(line, { body: { fencing_token: 'a' } });
  const response = await api.call(line, { body: { fencing_token: 'b' } });

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([200]);
});

test('PUT of a concurrently deleted stream matches the OpenAPI document', async () => {
  const api = createApiOn((log) => ({ ...log, tail: () => Promise.resolve(undefined) }));
  const response = await api.call(`PUT ${STREAM}`);

  expect([response.status, ...describeAnswer(`PUT ${STREAM}`, response).faults]).toEqual([404]);
});

test('a publish with too many destinations matches the OpenAPI document', async () => {
  const api = createApiOn((log) => log);
  const keys = Array.from({ length: 501 }, (_, at) => `s${at}`);
  for (const key of keys) await api.call(`PUT /v1/streams/${key}`);
  const line = 'POST /v1/exchanges/amq.default/messages';
  const response = await api.call(line, {
    body: { messages: [{ text: 'a', headers: { CC: keys } }] },
  });

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([409]);
});

test('a redrive to a full queue gets the documented response', async () => {
  const line = 'POST /v1/queues/jobs/redrive';
  const api = await preparedApi(line);
  await api.call('PUT /v1/queues/full', { body: { max_length: 1, overflow: 'reject-publish' } });
  await api.call('POST /v1/queues/full/messages', { body: 'a' });
  await api.call(line, { body: { to: 'full' } });
  const response = await api.call(line, { body: { to: 'full' } });

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([409]);
});

test('an ack from before a rewind gets the documented response', async () => {
  const line = 'POST /v1/streams/s/consumers/c/ack';
  const api = await preparedApi(line);
  const store = (next) => api.call('PUT /v1/streams/s/consumers/c', { body: { next } });
  await api.call('POST /v1/streams/s/messages?create=true', { body: 'a' });
  const { generation } = (await store(1)).json();
  await store(0);
  const response = await api.call(line, { body: { through: 0, generation } });

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([409]);
});

test.each([
  ['queues/fair', '', { single_active_consumer: true }],
  ['streams/fair', '/groups/g', { ordering: 'key' }],
  ['super-streams/fair', '/groups/g', { ordering: 'key' }],
])(
  'another order for the backlog of %s gets the documented response',
  async (source, group, order) => {
    const line = `PATCH /v1/${source}${group}`;
    const api = await preparedApi(line);
    if (group)
      await api.call(`PUT /v1/${source}`, {
        body: source.startsWith('super') ? { partitions: 1 } : {},
      });
    await api.call(`PUT /v1/${source}${group}`, { body: { fairness: 'key' } });
    const messages = Array.from({ length: 600 }, (_, at) => ({ key: `${at % 2}`, text: 'a' }));
    await api.call(`POST /v1/${source}/messages`, { body: { messages } });
    for (let round = 0; round < 3; round++) {
      await api.call(`POST /v1/${source}${group}/receive`, { body: { max: 1 } });
      await api.clock.advance(300);
    }
    const response = await api.call(line, { body: { fairness: 'none', ...order } });

    expect([response.status, ...describeAnswer(line, response).faults]).toEqual([409]);
  },
);

test('a second target with if_absent gets the documented response', async () => {
  const line = 'PUT /v1/queues/jobs/push?if_absent=true';
  const api = await preparedApi(line);
  await api.call(line, { body: { url: 'https://shop.example/hook' } });
  const response = await api.call(line, { body: { url: 'https://shop.example/other' } });

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([409]);
});

test('an edit of a value that has changed since it was read gets the documented response', async () => {
  const line = `PATCH ${STREAM}?based_on=${encodeURIComponent('{"max_age":"7D"}')}`;
  const api = await preparedApi(line);
  const response = await api.call(line, { body: { max_age: '8D' } });

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([409]);
});

test.for(['policies', 'operator-policies'])(
  'a refused deletion of one of the %s gets the documented response',
  async (list) => {
    const line = `DELETE /v1/${list}/p`;
    const api = await preparedApi(line);
    await api.call(`PUT /v1/${list}/p`, {
      body: { pattern: '', priority: 1, definition: { 'max-length': 9 } },
    });
    await api.call(`PUT /v1/${list}/covered`, {
      body: { pattern: '', definition: { 'max-length': 0 } },
    });
    await api.call('PUT /v1/queues/filled');
    await api.call('POST /v1/queues/filled/messages', { body: 'a' });
    const response = await readAnswer(await api.open(line));

    expect([response.status, ...describeAnswer(line, response).faults]).toEqual([409]);
  },
);

test('a deletion that uncovers delete-after gets the documented response', async () => {
  const line = 'DELETE /v1/policies/p';
  const api = await preparedApi(line);
  await api.call('PUT /v1/policies/p', {
    body: { pattern: '', priority: 1, definition: { 'max-length': 9 } },
  });
  await api.call('PUT /v1/policies/covered', {
    body: { pattern: '', definition: { 'delete-after': '1D' } },
  });
  const response = await api.call(line);

  expect([response.status, ...describeAnswer(line, response).faults]).toEqual([200]);
});

/** Covered for every operation by documented-errors.slow.test.ts, test/http/access or the server tests. */
const OF_ALL = ['401', '403', '429', '405', '408', '414', '431', '500', '503'];
/** These paths accept any parameter, because probes add their own. Only a dot segment makes them return 400. */
const OF_PROBES = /^GET \/(?:health\/\w+|metrics) 400 /;
/** Covered by the tests above and by group-responses.test.ts. */
const SEEN = [
  'DELETE /v1/policies/{policy} 200 application/json',
  'DELETE /v1/policies/{policy} 409 application/problem+json',
  'DELETE /v1/operator-policies/{policy} 409 application/problem+json',
  // The three routes share their code.
  'PUT /v1/queues/{queue}/push 409 application/problem+json',
  'PUT /v1/streams/{stream}/groups/{group}/push 409 application/problem+json',
  'PUT /v1/super-streams/{super_stream}/groups/{group}/push 409 application/problem+json',
  // The routes with `based_on` share their check.
  'PATCH /v1/streams/{stream} 409 application/problem+json',
  'PATCH /v1/super-streams/{super_stream} 409 application/problem+json',
  'PATCH /v1/streams/{stream}/groups/{group}/push 409 application/problem+json',
  'PATCH /v1/super-streams/{super_stream}/groups/{group}/push 409 application/problem+json',
  'PATCH /v1/queues/{queue}/push 409 application/problem+json',
  'PUT /v1/policies/{policy} 409 application/problem+json',
  'PUT /v1/operator-policies/{policy} 409 application/problem+json',
  // Rendered by the same code as a group's.
  'POST /v1/queues/{queue}/receive 406 application/problem+json',
  'PUT /v1/streams/{stream}/fencing-token 200 application/json',
  'PUT /v1/streams/{stream} 404 application/problem+json',
  'PUT /v1/super-streams/{super_stream} 404 application/problem+json',
  'POST /v1/streams/{stream}/consumers/{consumer}/ack 409 application/problem+json',
  'PATCH /v1/streams/{stream}/groups/{group} 409 application/problem+json',
  'PATCH /v1/queues/{queue} 409 application/problem+json',
  'PATCH /v1/super-streams/{super_stream}/groups/{group} 409 application/problem+json',
  'POST /v1/queues/{queue}/redrive 409 application/problem+json',
  'POST /v1/exchanges/{exchange}/messages 409 application/problem+json',
  'POST /v1/streams/{stream}/groups/{group}/receive 406 application/problem+json',
  'POST /v1/streams/{stream}/groups/{group}/receive 429 application/problem+json',
  'POST /v1/super-streams/{super_stream}/groups/{group}/receive 406 application/problem+json',
  'POST /v1/super-streams/{super_stream}/groups/{group}/receive 429 application/problem+json',
  // Sent by the same code as for a stream.
  'GET /v1/super-streams/{super_stream}/messages 204',
  'GET /v1/super-streams/{super_stream}/messages 304',
  'GET /v1/super-streams/{super_stream}/messages 410 application/problem+json',
  'POST /v1/super-streams/{super_stream}/read 204',
  'POST /v1/super-streams/{super_stream}/read 410 application/problem+json',
  // Only behind a Function URL: test/e2e/functions/runtime-client.test.ts.
  'GET /v1/streams/{stream}/messages 204',
  'POST /v1/streams/{stream}/read 204',
];

/** When run on its own, the test below creates a store for each of about 400 requests in sequence. */
const ALL_MS_MAX = 120_000;

test('every other documented status and content type is covered by a request here', {
  timeout: ALL_MS_MAX,
}, async () => {
  const seen = new Set(SEEN);
  for (const request of ALL_REQUESTS) seen.add((await responseTo(request)).name);
  const described = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) =>
      Object.keys(operation.responses).flatMap((status) => {
        const types = Object.keys(responseOf(operation, Number(status))?.content ?? { '': {} });
        return types.map((type) => ({
          status,
          name: `${method.toUpperCase()} ${path} ${status} ${type}`.trim(),
        }));
      }),
    ),
  );
  const unseen = described.filter(
    ({ status, name }) => !(OF_ALL.includes(status) || OF_PROBES.test(name) || seen.has(name)),
  );

  expect(unseen.map(({ name }) => name)).toEqual([]);
});
