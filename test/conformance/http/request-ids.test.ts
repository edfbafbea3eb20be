/** `X-Request-Id`, `traceparent` and the other headers of every response. */
import { describe, expect } from 'vitest';
import { inProcess, test } from '../../support/api-test.ts';
import { createBrokenApi } from '../../support/faulty-api.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';

const localTest = inProcess('a look behind the API');

const MADE = /^[0-9a-f]{32}$/;
const LINES = [
  'GET /v1/streams',
  `PUT ${STREAM}`,
  `POST ${STREAM}/messages`,
  `GET ${STREAM}/messages`,
  `GET ${STREAM}/messages?as=ndjson`,
  `GET ${STREAM}/messages?as=text`,
  `GET ${STREAM}/messages?as=binary`,
  'GET /v1/streams/missing',
  'GET /nothing',
  'DELETE /v1/streams',
  'OPTIONS /v1/streams',
  'GET /health/live',
  'GET /metrics',
  'GET /v1/overview',
];

describe('a request id', () => {
  test.for(LINES)('is echoed: %s', async (line, { api }) => {
    await createStream(api);
    const id = `a-${'!~'.repeat(63)}`;
    const response = await api.call(line, { headers: { 'x-request-id': id } });

    expect(response.headers.get('x-request-id')).toBe(id);
    if (response.status >= 400) expect(response.json()['request_id']).toBe(id);
  });

  test.for([
    ['10 kB', 'a'.repeat(10_000)],
    ['129 characters', 'a'.repeat(129)],
    ['a space', 'a b'],
    ['a tab', 'a\tb'],
    ['a non-ASCII letter', 'ä'],
    ['nothing', ''],
  ] as const)('is replaced when it is unsafe to log: %s', async ([, id], { api }) => {
    const headers = { 'x-request-id': id };
    const response = await api.call('GET /v1/streams/missing', { headers });

    expect(response.headers.get('x-request-id')).toMatch(MADE);
    expect(response.json()['request_id']).toBe(response.headers.get('x-request-id'));
  });

  test('is generated when absent, and is unique', async ({ api }) => {
    const ids = await Promise.all(
      [1, 2, 3].map(async () => (await api.call('GET /v1/streams')).headers.get('x-request-id')),
    );

    expect(ids.map((id) => MADE.test(id ?? ''))).toEqual([true, true, true]);
    expect(new Set(ids).size).toBe(3);
  });

  localTest('is in the log line of a failure', async () => {
    const error = new Error('broken');
    const api = createBrokenApi(error, ['tail']);
    const headers = { 'x-request-id': 'request-7' };
    const response = await api.call(`GET ${STREAM}/messages`, { headers });

    expect(response.json()).toMatchObject({ code: 'internal', request_id: 'request-7' });
    expect(api.errors).toEqual([
      {
        event: 'request_failed',
        request_id: 'request-7',
        method: 'GET',
        code: 'internal',
        side_effects: 'none',
        error,
      },
    ]);
  });

  localTest('is not logged for a client error', async ({ api }) => {
    await api.call('GET /v1/streams/missing');
    await api.call(`PUT ${STREAM}`, { body: '{' });

    expect(api.errors).toEqual([]);
  });
});

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736';
const TRACEPARENT = `00-${TRACE}-00f067aa0ba902b7-01`;

describe('traceparent', () => {
  test.for(LINES)('is echoed: %s', async (line, { api }) => {
    await createStream(api);
    const { headers } = await api.call(line, { headers: { traceparent: TRACEPARENT } });

    expect(headers.get('traceparent')).toBe(TRACEPARENT);
  });

  test('is ignored when invalid', async ({ api }) => {
    const { status, headers } = await api.call('GET /v1/streams', {
      headers: { traceparent: `${TRACEPARENT}-x` },
    });

    expect([status, headers.get('traceparent')]).toEqual([200, null]);
  });

  localTest('is in the log line of a failure', async () => {
    const error = new Error('broken');
    const api = createBrokenApi(error, ['tail', 'commit']);
    const headers = { 'x-request-id': 'r', traceparent: TRACEPARENT };
    await api.call(`GET ${STREAM}/messages`, { headers });
    await api.call(`POST ${STREAM}/messages`, { headers, body: 'a' });
    const fields = { event: 'request_failed', request_id: 'r', trace_id: TRACE, code: 'internal' };

    expect(api.errors).toEqual([
      { ...fields, method: 'GET', side_effects: 'none', error },
      { ...fields, method: 'POST', side_effects: 'possible', error },
    ]);
  });
});

/** These responses are cacheable with revalidation: see entity-tags.test.ts. */
const KEPT = ['GET /v1/streams'];

test.for(LINES)(
  'every response has nosniff, a same-origin resource policy and Cache-Control: %s',
  async (line, { api }) => {
    await createStream(api);
    const { headers } = await api.call(line);

    expect(headers.get('x-content-type-options')).toBe('nosniff');
    expect(headers.get('cross-origin-resource-policy')).toBe('same-origin');
    expect(headers.get('cache-control')).toBe(
      KEPT.includes(line) ? 'private, no-cache' : 'no-store',
    );
  },
);
