/** The permission `view`, with and without a key. */
import { expect, test } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { examplePath } from '../../../lib/protocols/http/openapi/curl-sample.ts';
import { READ_FORMATS } from '../../../lib/protocols/http/read/read-format.ts';
import { runCli } from '../../support/cli.ts';
import { createApiOn } from '../../support/faulty-api.ts';
import { createExampleApi } from '../../support/http/example-api.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

/** The examples of these operations have the key `visitor-7`. */
const WITH_KEY = ['readSuperStream', 'readSuperStreamByBody'];
const ALLOWED = {
  'view:*/*': [...WITH_KEY, 'readMessages', 'readMessagesByBody', 'resolveOffset', 'planRead'],
  'view:*/*/visitor-7': WITH_KEY,
  'view:*/*/ view:*/*/* view:*/*/visitor-* view:*/*/visitor-7* view:*/other view:elsewhere/*': [],
};

test.each(ROUTES)('A18: $operation.id with view', async (route) => {
  const api = await createExampleApi(route);
  await requireTokens(api);
  const { query = '', contentType, body } = route.operation.example;
  for (const [scope, allowed] of Object.entries(ALLOWED)) {
    const headers = {
      ...(contentType && { 'content-type': contentType }),
      ...(await bearer(scope)),
    };
    const response = await api.call(`${route.method} ${examplePath(route.path)}?${query}`, {
      headers,
      body,
    });
    if (
      route.permission === 'open' ||
      [...allowed, 'getDisk', 'getStore'].includes(route.operation.id)
    )
      expect(response.status, scope).toBe(200);
    else if (
      route.permission === 'authenticated' &&
      route.method === 'GET' &&
      !route.path.includes(':')
    )
      expect(response.json().items, scope).toEqual([]);
    else expect(response.status, scope).toBe(403);
  }
});

/** Each publish seals the segment before it. Returns a function that calls with a scope. */
async function openFeed() {
  const api = createApiOn((log) => log);
  await api.call('PUT /v1/streams/feed', { body: { segment_max_bytes: 1 } });
  await api.call('PUT /v1/queues/jobs');
  const others = ['bob', 'adam', 'Ada', '', undefined].map((key) => ({ key, text: 'secret' }));
  const messages = [...others, { key: 'ada', text: 'mine' }, { key: 'a*/ +', text: 'odd' }];
  for (let round = 0; round < 4; round++)
    await api.call('POST /v1/streams/feed/messages', { body: { messages } });
  await requireTokens(api);
  return async (scope, line, { headers, body } = {}) =>
    api.call(line, { body, headers: { ...headers, ...(await bearer(scope)) } });
}

const ADA = 'view:*/feed/ada';
const READ = 'GET /v1/streams/feed/messages';

test.each([
  ...READ_FORMATS.map((as) => ({ as })),
  { as: 'ndjson', follow: true },
  { as: 'text', follow: true },
  { filter: 'x', match: 'any', match_unfiltered: true },
])('A18: a key gives only its messages with %j', async (parameters) => {
  const call = await openFeed();
  for (const key of ['ada', 'bob', 'adam', '', undefined]) {
    const body = { ...parameters, limit: 2, ...(key !== undefined && { key }) };
    for (const { status, text } of [
      await call(ADA, `${READ}?${new URLSearchParams(body)}`),
      await call(ADA, 'POST /v1/streams/feed/read', { body }),
    ])
      expect([status, text.match(/mine|secret|odd/g)]).toEqual(
        key === 'ada' ? [200, ['mine', 'mine']] : [403, null],
      );
  }
});

test('A18: a key gets no cacheable page', async () => {
  const call = await openFeed();
  const page = `${READ}?from=0&limit=1&key=ada`;
  expect((await call('view:*/feed', page)).headers.get('cache-control')).toBe('private, no-cache');
  expect((await call(ADA, page)).headers.get('cache-control')).toBe('no-store');
});

test('A18: view stores no offset, and reads no queue', async () => {
  const call = await openFeed();
  const body = { consumer: 'billing', commit: 1 };
  for (const [line, options] of [
    [`${READ}?key=ada&consumer=billing&commit=1`],
    ['GET /v1/streams/feed/offsets?consumer=billing&commit=1'],
    ['POST /v1/streams/feed/read', { body }],
    ['POST /v1/streams/feed/read-plan', { body }],
  ])
    expect((await call(`view:*/feed ${ADA}`, line, options)).status, line).toBe(403);
  expect((await call('read:*/feed', 'GET /v1/streams/feed/consumers')).json().items).toEqual([]);
  expect((await call('view:*/jobs', 'GET /v1/streams/jobs/messages')).status).toBe(404);
});

test.each([
  ['view:*/other', /lacks a view scope for "feed", or a read scope$/],
  [
    'view:*/feed/',
    /lacks a view scope for "feed", or a read scope; "view:\*\/feed\/" grants nothing/,
  ],
  ['view:*/feed/ada', /lacks a view scope for all keys of "feed"/],
  ['read:*/other', /lacks a read scope for "feed"$/],
])('A18: the denial of a read plan to %s names the scope to add', async (scope, expected) => {
  const call = await openFeed();
  const denial = await call(scope, 'POST /v1/streams/feed/read-plan');
  expect(denial.json().detail).toMatch(expected);
});

test.each([
  `${READ}?key=ada`,
  'GET /v1/super-streams/feed/messages?key=ada',
  'GET /v1/streams/feed/offsets',
])('A18: %s names view first to a token that views something else', async (line) => {
  const call = await openFeed();
  for (const scope of ['view:*/other', 'view:*/feed/'])
    expect((await call(scope, line)).json().detail).toContain('lacks a view scope for "feed"');
});

test('A18: a key is literal, and a blank or wildcard one is explained', async () => {
  const call = await openFeed();
  expect((await call('view:*/feed/a%2A%2F%20%2B', `${READ}?key=a*/+%2B`)).text).toContain('odd');
  for (const key of ['', '*']) {
    const scope = `view:*/feed/${key}`;
    expect((await call(scope, `${READ}?key=${key}`)).status).toBe(403);
    expect((await call(scope, 'GET /v1/whoami')).json()).toMatchObject({
      permissions: [],
      scope_notes: [{ scope, note: expect.stringContaining('grants nothing') }],
    });
    expect((await runCli(`token create --subject a --scope ${scope}`)).err).toContain(
      'grants nothing',
    );
  }
});
