/** How each response of a URL or function settles a call. */

import { hash } from 'node:crypto';
import { once } from 'node:events';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { reportedResult } from '../../../lib/protocols/http/push/failure-report.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { callerOf, callOf, endpoint, NEVER, SECRET, sendJson } from '../../support/push/calls.ts';

const TWO = [{ body: '1' }, { body: '2' }];
const JSON_TYPE = { 'content-type': 'application/json' };
const done = (...failures) => ({ kind: 'done', failures });
const failed = (code, error) => ({ kind: 'failed', code, error });
const unavailable = (code, more) => ({ kind: 'unavailable', code, ...more });
const listing = (...batchItemFailures) => JSON.stringify({ batchItemFailures });
const second = (fields) => listing({ itemIdentifier: 'g-0-41', ...fields });
const warned = (...failures) => ({ ...done(...failures), isNonstandard: true });
const GZIP = { 'content-encoding': 'gzip' };
const NOISE = hash('shake128', '', { outputLength: 300_000 });
const LONG = 'x'.repeat(900_000);

describe('a URL', () => {
  test.each(
    [
      [204, {}, '', done()],
      [200, JSON_TYPE, '', done()],
      [200, JSON_TYPE, 'null', done()],
      [200, JSON_TYPE, '{"batchItemFailures":null}', done()],
      [200, {}, '{ok', done()],
      [200, {}, 'x'.repeat(300_000), done()],
      [200, JSON_TYPE, second(), done({ offset: 41 })],
      [200, { 'content-type': 'text/plain' }, second(), done({ offset: 41 })],
      [200, JSON_TYPE, second({ reason: null, delay: '2s' }), done({ offset: 41, delayMs: 2_000 })],
      [
        200,
        JSON_TYPE,
        second({ reason: 'é'.repeat(200), terminal: true }),
        done({ offset: 41, reason: 'é'.repeat(127), terminal: true }),
      ],
      [
        200,
        JSON_TYPE,
        listing({ itemIdentifier: 'g-0-40' }, { itemIdentifier: 'g-0-40' }),
        done({ offset: 40 }),
      ],
      [200, JSON_TYPE, listing({ itemIdentifier: 'g-0-42' }), failed('unknown_item_identifier')],
      [200, JSON_TYPE, listing(null), failed('unknown_item_identifier')],
      [
        200,
        JSON_TYPE,
        second({ delay: 500, pause_key: true }),
        done({ offset: 41, delayMs: 500, pausesKey: true }),
      ],
      [200, JSON_TYPE, second({ delay: 'soon' }), failed('invalid_response')],
      [200, JSON_TYPE, second({ terminal: 'no' }), failed('invalid_response')],
      [200, JSON_TYPE, '{"batchItemFailures":{}}', failed('invalid_response')],
      [200, JSON_TYPE, '{"batchItemFailures":[', failed('invalid_response')],
      [200, JSON_TYPE, 'OK', done()],
      [200, JSON_TYPE, `{"echo":"${LONG}"}`, done()],
      [200, JSON_TYPE, `{"echo":"${LONG}","batchItemFailures": []}`, done()],
      [200, {}, `{"echo":"${LONG}",${second().slice(1)}`, failed('response_too_large')],
      [200, {}, second({ reason: LONG }), failed('response_too_large')],
      [200, { 'content-encoding': 'gzip' }, gzipSync(second()), done({ offset: 41 })],
      [200, GZIP, 'OK, and not compressed at all', done()],
      [200, GZIP, second(), done({ offset: 41 })],
      [200, GZIP, gzipSync(NOISE), done()],
      [200, GZIP, gzipSync(`{"echo":"${NOISE}",${second().slice(1)}`), done({ offset: 41 })],
      [200, GZIP, gzipSync(LONG.repeat(8)), done()],
      [200, GZIP, gzipSync(second({ reason: LONG.repeat(8) })), failed('invalid_response')],
      [200, { 'content-encoding': 'zstd' }, zstdCompressSync(second()), done({ offset: 41 })],
      [200, {}, Buffer.from(second(), 'utf16le'), failed('invalid_response')],
      [200, {}, second().replaceAll('"', "'"), failed('invalid_response')],
      [200, {}, '{"BatchItemFailures":[{"ItemIdentifier":"g-0-41"}]}', warned({ offset: 41 })],
      [200, {}, '{"batch_item_failures":[]}', warned()],
      [200, {}, second().replace('Item', 'Items'), warned({ offset: 41 })],
      [200, {}, second().replace('batchItemF', 'f'), warned({ offset: 41 })],
      [200, {}, '{"itemIdentifier":"g-0-41"}', warned({ offset: 41 })],
      [200, {}, second().replace('Failures', 'Successes'), warned()],
      [
        200,
        {},
        second({ reason: `bad ${SECRET}` }),
        done({ offset: 41, reason: 'bad [redacted]' }),
      ],
      [200, {}, listing('g-0-41'), warned({ offset: 41 })],
      [200, {}, '[{"itemIdentifier":"g-0-41"}]', warned({ offset: 41 })],
      [200, {}, JSON.stringify(second()), warned({ offset: 41 })],
      [200, {}, JSON.stringify({ statusCode: 200, body: second() }), warned({ offset: 41 })],
      [200, {}, `{"data":${second()}}`, warned({ offset: 41 })],
      [200, {}, `{"a":${second()},"b":${listing('g-0-40')}}`, failed('invalid_response')],
      [200, {}, JSON.stringify({ Records: [{ body: listing('of another system') }] }), done()],
      [307, { location: '/elsewhere' }, '', failed('http_307')],
      [404, {}, 'secret', failed('http_404')],
      [500, JSON_TYPE, second(), failed('http_500')],
      [410, {}, '', { kind: 'gone' }],
      [429, { 'retry-after': '7' }, '', unavailable('http_429', { retryAfterMs: 7_000 })],
      [503, { 'retry-after': 'soon' }, '', unavailable('http_503')],
      [
        503,
        { 'retry-after': 'Fri, 01 Jan 2100 00:00:00 GMT' },
        '',
        unavailable('http_503', { retryAfterMs: expect.any(Number) }),
      ],
    ].map(([status, headers, body, result]) => ({ status, headers, body, result })),
  )('PU5 PU8: $status with $body gives $result.kind', async ({ status, headers, body, result }) => {
    const { url, received } = await endpoint((response) =>
      response.writeHead(status, headers).end(body),
    );

    const { error: _, ...found } = await callerOf().call(callOf({ url }, TWO), NEVER);
    expect(found).toEqual(result);
    expect(received).toHaveLength(1);
  });

  const KEY = 'k3y/Ab+9"z&Q<x=w7';
  test.each([
    ['as it is', () => `bad ${KEY}!`],
    [
      'as JSON',
      () => `bad ${JSON.stringify(KEY).slice(1, -1).replace('/', '\\/').replace('+', '\\u002B')}!`,
    ],
    ['in a URL', () => `bad ${encodeURIComponent(KEY)}!`],
    ['in HTML', () => 'bad k3y&#x2F;Ab&#43;9&quot;z&amp;Q&lt;x=w7!'],
    ['in part', () => `bad ${KEY.slice(2, 12).toUpperCase()}!`],
    ['in UTF-16', () => Buffer.from(`bad ${KEY}!`, 'utf16le')],
    ['from a login', () => 'bad hunter2!'],
    ['that is short', () => 'bad 4711!'],
    ['that signs', () => `bad ${SECRET}!`],
    ['of this call', (headers) => `bad ${headers['webhook-signature'].slice(3)}!`],
    ['where the text is cut', () => `${'.'.repeat(250)}${KEY}`, `${'.'.repeat(250)}[reda`],
    ['among control characters', () => `\x1b[2J\r\n\uffff${KEY}`, '[2J \ufffd[redacted]'],
  ])('PU19: a response loses a secret %s', async (_, page, expected = 'bad [redacted]!') => {
    const { url } = await endpoint((response, { headers }) =>
      response.writeHead(500).end(page(headers)),
    );
    const target = {
      url,
      authorization: `Basic ${btoa('shop:hunter2')}`,
      headers: { 'x-key': KEY, 'x-pin': '4711' },
    };

    expect(await callerOf().call(callOf(target, TWO), NEVER)).toEqual(
      failed('http_500', { response: expected }),
    );
  });

  test.each([
    ['hangs', () => undefined],
    ['is reset', (response) => response.destroy()],
  ])('PU19: an error page that %s keeps its status', async (_, then) => {
    const { url } = await endpoint((response) =>
      response.writeHead(503).write('busy', () => then(response)),
    );

    expect(await callerOf().call(callOf({ url }, TWO), NEVER)).toEqual(
      unavailable('http_503', { error: { response: 'busy' } }),
    );
  });

  test('PU8: a queue takes a delay too', async () => {
    const { url } = await endpoint((response) => response.end(second({ delay: '2s' })));
    const { group: _, ...call } = callOf({ url }, TWO);

    expect(await callerOf().call(call, NEVER)).toEqual(done({ offset: 41, delayMs: 2_000 }));
  });

  test.each([
    ['before', (response) => response.destroy()],
    ['within', (response) => response.write('{', () => response.destroy())],
  ])('PU8: a reset %s the response fails the call', async (_, respond) => {
    const { url } = await endpoint(respond);

    expect(await callerOf().call(callOf({ url }, TWO), NEVER)).toEqual(failed('connection_reset'));
  });

  test('PU8: without a connection the target is unavailable', async () => {
    const { url, server } = await endpoint();
    const call = (to) => callerOf().call(callOf({ url: to }, TWO), NEVER);

    expect(await call(url.replace('http', 'https'))).toEqual(unavailable('tls_failed'));
    await once(server.close(), 'close');
    expect(await call(url)).toEqual(unavailable('connection_refused'));
  });

  test('PU8: a timeout fails the call, and an abort counts no attempt', async () => {
    const { url, received } = await endpoint(() => undefined);
    const [clock, stop] = [createManualClock(0), new AbortController()];
    const caller = callerOf({}, { clock });
    const slow = caller.call(callOf({ url, timeoutMs: 1_000 }, TWO), NEVER);
    const aborted = caller.call(callOf({ url }, TWO), stop.signal);
    await vi.waitUntil(() => received.length === 2);
    await clock.advance(1_000);
    stop.abort();

    expect(await Promise.all([slow, aborted])).toEqual([failed('timeout'), unavailable('aborted')]);
  });

  test('calls share a connection until it has been idle, even if no timer ran', async () => {
    const { url, server } = await endpoint((response) => response.writeHead(200).end('ok'));
    const [clock, connected] = [createManualClock(0), vi.fn()];
    server.on('connection', connected);
    const caller = callerOf({}, { clock });
    for (const idleMs of [0, 1_000, 1_000]) {
      await clock.advance(idleMs);
      await caller.call(callOf({ url }, TWO), NEVER);
    }
    expect(connected).toHaveBeenCalledTimes(1);

    await clock.advance(2_000);
    expect(await caller.call(callOf({ url }, TWO), NEVER)).toEqual(done());
    expect(connected).toHaveBeenCalledTimes(2);
  });
});

describe('a function', () => {
  const ARN = 'arn:aws:lambda:eu-west-1:123456789012:function:billing';
  beforeEach(() => {
    vi.stubEnv('AWS_PROFILE', undefined);
    vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  });
  afterEach(() => vi.unstubAllEnvs());

  async function invoke(respond, name = 'billing') {
    const { url, received } = await endpoint(respond);
    const caller = callerOf({ functions: [ARN], allow: [], region: 'eu-west-1', endpoint: url });
    const target = { destination: { kind: 'function', name }, format: 'sqs', secrets: [] };
    return { result: await caller.call(callOf(target, TWO), NEVER), received };
  }

  test('PU8 PU12: is invoked synchronously and signed, without a trace id', async () => {
    vi.stubEnv('_X_AMZN_TRACE_ID', 'Root=1-1-1');
    const { result, received } = await invoke((response) =>
      sendJson(response, JSON.parse(second())),
    );
    const [{ url, headers, body }] = received;

    expect(result).toEqual(done({ offset: 41 }));
    expect(url).toBe(`/2015-03-31/functions/${encodeURIComponent(ARN)}/invocations`);
    expect(headers['x-amz-invocation-type']).toBe('RequestResponse');
    expect(headers.authorization).toMatch(/Credential=test\/\d+\/eu-west-1\/lambda\//);
    expect(headers).not.toHaveProperty('x-amzn-trace-id');
    expect(JSON.parse(body).Records[1]).toMatchObject({ body: '2', awsRegion: 'eu-west-1' });
  });

  test.each([
    [200, {}, done()],
    [200, { 'x-amz-function-error': 'Unhandled' }, failed('function_error', { message: 'null' })],
    [
      404,
      { 'x-amzn-errortype': 'ResourceNotFoundException:more' },
      unavailable('lambda_ResourceNotFoundException'),
    ],
    [413, {}, { kind: 'too_large' }],
    [429, { 'retry-after': '1' }, unavailable('lambda_429', { retryAfterMs: 1_000 })],
    [500, {}, unavailable('lambda_500')],
  ])('PU8: %i with %j is not retried', async (status, headers, expected) => {
    const { result, received } = await invoke((response) =>
      response.writeHead(status, headers).end('null'),
    );

    expect(result).toEqual(expected);
    expect(received).toHaveLength(1);
  });

  test.each([
    [
      { errorType: 'TypeError', errorMessage: 'no\ntotal', trace: ['at x'] },
      { type: 'TypeError', message: 'no total' },
    ],
    [{ errorMessage: 'é'.repeat(200) }, { message: 'é'.repeat(127) }],
    [{ errorType: {}, errorMessage: 7 }, {}],
    [
      { errorType: 'E', errorMessage: LONG },
      { type: 'E', message: expect.stringMatching(/^.{254}x$/) },
    ],
  ])('PU19: error %# is kept with its request id', async (payload, error) => {
    const headers = { 'x-amz-function-error': 'Unhandled', 'x-amzn-requestid': 'r-1' };
    const { result } = await invoke((response) =>
      response.writeHead(200, headers).end(JSON.stringify(payload)),
    );

    expect(result).toEqual(failed('function_error', { ...error, requestId: 'r-1' }));
  });

  test('PU3: is not called once it has left the list', async () => {
    expect(await invoke(undefined, 'other')).toEqual({
      result: unavailable('function_not_allowed'),
      received: [],
    });
  });
});

test.for([
  ['{"batchItemFailures":[],"keepsOrder":true}', true],
  ['{"keeps_order":true}', true],
  ['{"batchItemFailures":[]}', undefined],
  ['{"keepsOrder":"false"}', undefined],
  ['{"echo":{"keepsOrder":true}}', undefined],
])('PU22: whether %s declares that the target keeps stream order', ([text, expected]) => {
  expect(reportedResult(text, { ordering: 'stream', idPrefix: 'g-0-' }).keepsOrder).toBe(expected);
});

test.for([
  ['{"batchItemFailures":[],"keepsKeyOrder":true}', true],
  ['{"keeps_key_order":true}', true],
  ['{"keepsOrder":true}', true],
  ['{"batchItemFailures":[]}', undefined],
  ['{"keepsKeyOrder":"false"}', undefined],
  ['{"echo":{"keepsKeyOrder":true}}', undefined],
])('PU61: whether %s declares that the target keeps key order', ([text, expected]) => {
  expect(reportedResult(text, { ordering: 'key', idPrefix: 'g-0-' }).keepsKeyOrder).toBe(expected);
});

function callOfThree(ordering: string) {
  return { ordering, idPrefix: 'g-0-', chunks: [{ base: 0, count: 3 }] };
}

const STOPPED = { batchItemFailures: [{ itemIdentifier: 'g-0-1' }], keepsOrder: true };

test.for([
  ['key', STOPPED, true],
  ['none', STOPPED, true],
  ['none', { ...STOPPED, keepsOrder: false }, undefined],
  ['none', { statusCode: 200, body: JSON.stringify(STOPPED) }, true],
  ['none', { result: STOPPED }, true],
  ['none', { ...STOPPED, keepsOrder: undefined, echo: { keepsOrder: true } }, undefined],
  ['stream', { result: STOPPED }, undefined],
] as const)(
  'PU8: whether under ordering %s, %j stops at its failure',
  ([ordering, response, expected]) => {
    const result = reportedResult(JSON.stringify(response), callOfThree(ordering));

    expect([result.failures, result.keepsOrder]).toEqual([[{ offset: 1 }], expected]);
  },
);

test.for([
  ['none', true, 0, 'failed'],
  ['stream', true, 0, 'failed'],
  ['none', true, 1, 'done'],
  ['none', false, 0, 'done'],
] as const)(
  'PU8: under ordering %s with keepsOrder %s, a response whose only entry is the unstarted offset %i is %s',
  ([ordering, keepsOrder, offset, kind]) => {
    const batchItemFailures = [{ itemIdentifier: `g-0-${offset}`, unstarted: true }];
    const text = JSON.stringify({ batchItemFailures, keepsOrder });

    expect(reportedResult(text, callOfThree(ordering)).kind).toBe(kind);
  },
);

test.for([
  [second({ delay: '2s' }), done({ offset: 41, delayMs: 2_000 })],
  ['', failed('http_422')],
  [listing(), failed('http_422')],
  [listing({ itemIdentifier: 'g-0-42' }), failed('http_422')],
  ['{"detail":"not valid"}', failed('http_422')],
])('PU62: a 422 with the body %j', async ([body, result]) => {
  const { url } = await endpoint((response) => response.writeHead(422).end(body));

  const { error: _, ...found } = await callerOf().call(callOf({ url }, TWO), NEVER);
  expect(found).toEqual(result);
});

test.for([
  ['the whole response', true, { kind: 'done', failures: [{ offset: 41 }] }],
  ['only the status', false, { kind: 'failed', code: 'http_422' }],
])('PU62 LR36: an adapter that sends %s keeps a failure', async ([, sendsBody, result]) => {
  const hook = connect({ url: 'http://127.0.0.1:1', onWarning() {} })
    .stream('orders')
    .webhook(({ offset }) => offset === 40 || Promise.reject(new Error()), { secret: SECRET });
  const { url } = await endpoint(async (response, { headers, body }) => {
    const answer = await hook(new Request(url, { method: 'POST', headers, body }));
    response.writeHead(answer.status).end(sendsBody ? await answer.text() : '');
  });

  expect(await callerOf().call(callOf({ url }, TWO), NEVER)).toMatchObject(result);
});

const [FIRST, SECOND] = [{ itemIdentifier: 'g-0-0' }, { itemIdentifier: 'g-0-1' }];

test.for([
  ['key', { batchItemFailures: [FIRST] }, true],
  ['key', { batchItemFailures: [FIRST], keepsKeyOrder: true }, undefined],
  ['key', { batchItemFailures: [FIRST, SECOND] }, undefined],
  ['key', { batchItemFailures: [{ ...FIRST, unstarted: true }] }, undefined],
  ['none', { batchItemFailures: [FIRST] }, undefined],
] as const)(
  'PU63: whether under ordering %s, %j returns the later messages',
  ([ordering, response, expected]) => {
    const result = reportedResult(JSON.stringify(response), callOfThree(ordering));

    expect([result.kind, result.keepsOrder]).toEqual(['done', expected]);
    expect(result.keepsKeyOrder).toBe(response.keepsKeyOrder);
  },
);
