/** `ETag` and `If-None-Match` on metadata: 304 while the response is byte for byte the same. */
import { describe, expect } from 'vitest';
import type { Api } from '../../support/api.ts';
import { test } from '../../support/api-test.ts';
import { createStream, publish, STREAM, texts } from '../../support/publish/publish-steps.ts';

const publishAs = (api: Api, name: string, id: number) =>
  publish(api, texts('a'), { publisher: name, publishing_id: id });

/** Each path is paired with a change that must alter its ETag. */
const ENTITIES = [
  [STREAM, (api: Api) => publish(api, texts('a'))],
  [`${STREAM}/fencing-token`, (api: Api) => setToken(api, 'b')],
  [`${STREAM}/publishers`, (api: Api) => publishAs(api, 'q', 1)],
  [`${STREAM}/publishers/p`, (api: Api) => publishAs(api, 'p', 2)],
  ['/v1/streams', (api: Api) => api.call('PUT /v1/streams/t')],
  ['/v1/streams?limit=1', (api: Api) => api.call('PUT /v1/streams/a')],
] as const;

function setToken(api: Api, token: string) {
  return api.call(`PUT ${STREAM}/fencing-token`, { body: { fencing_token: token } });
}

async function prepare(api: Api) {
  await createStream(api);
  await publishAs(api, 'p', 1);
  await setToken(api, 'a');
}

describe.each(ENTITIES)('%s', (path, change) => {
  const getIfNoneMatch = (api: Api, tags: string, method = 'GET') =>
    api.call(`${method} ${path}`, { headers: { 'if-none-match': tags } });

  test('is 304 without a body for a matching If-None-Match', async ({ api }) => {
    await prepare(api);
    const first = await api.call(`GET ${path}`);
    const etag = first.headers.get('etag') ?? '';

    expect(etag).toMatch(/^"[!#-~]{22}"$/);
    expect(first.headers.get('cache-control')).toBe('private, no-cache');
    for (const tags of [etag, `W/${etag}`, `"x", ${etag}`, '*']) {
      for (const method of ['GET', 'HEAD']) {
        const again = await getIfNoneMatch(api, tags, method);

        expect([tags, again.status, again.text]).toEqual([tags, 304, '']);
        expect(again.headers.get('etag')).toBe(etag);
        expect(again.headers.get('cache-control')).toBe('private, no-cache');
        expect(again.headers.get('content-type')).toBeNull();
      }
    }
  });

  test('is 200 with a new ETag after a change', async ({ api }) => {
    await prepare(api);
    const before = (await api.call(`GET ${path}`)).headers.get('etag') ?? '';
    await change(api);
    const after = await getIfNoneMatch(api, before);

    expect(after.status).toBe(200);
    expect(after.json()).toEqual((await api.call(`GET ${path}`)).json());
    expect(after.headers.get('etag')).not.toBe(before);
  });

  test('has the same ETag on HEAD', async ({ api }) => {
    await prepare(api);
    const get = await api.call(`GET ${path}`);
    const head = await api.call(`HEAD ${path}`);

    expect([head.status, head.text]).toEqual([200, '']);
    expect(head.headers.get('etag')).toBe(get.headers.get('etag'));
  });
});

test.for([
  ['messages', `GET ${STREAM}/messages`],
  ['an offset lookup', `GET ${STREAM}/offsets`],
  ['an update', `PATCH ${STREAM}`],
  ['a missing stream', 'GET /v1/streams/missing'],
  ['metrics', 'GET /metrics'],
] as const)('%s has no ETag, and is no-store', async ([, line], { api }) => {
  await prepare(api);
  const headers = { 'if-none-match': '*' };
  const response = await api.call(line, { headers, ...(line.startsWith('PATCH') && { body: {} }) });

  expect(response.status).not.toBe(304);
  expect(response.headers.get('etag')).toBeNull();
  expect(response.headers.get('cache-control')).toBe('no-store');
});
