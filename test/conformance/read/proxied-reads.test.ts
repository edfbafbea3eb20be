/** What reads tell a proxy and a browser's cache. */
import { expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

const test = inProcess('nothing between it and the API');
const PAGE = `GET ${STREAM}/messages?from=0&limit=2`;

async function prepare(api): Promise<void> {
  await createStream(api, { segment_max_bytes: 10 });
  await publishEach(api, 10, 5);
}

test('LR26: every live format asks a proxy not to buffer it, and a page does not', async ({
  api,
}) => {
  await prepare(api);
  for (const form of ['as=sse', 'as=ndjson&follow=true', 'as=text&follow=true'])
    expect((await api.call(`${PAGE}&${form}`)).headers.get('x-accel-buffering'), form).toBe('no');
  expect((await api.call(PAGE)).headers.has('x-accel-buffering')).toBe(false);
});

test('LR27: a page is revalidated unless its request names the incarnation', async ({ api }) => {
  await prepare(api);
  const { headers, text } = await api.call(PAGE);
  const conditional = { headers: { 'if-none-match': headers.get('etag') } };
  const again = await api.call(PAGE, conditional);
  expect(headers.get('cache-control')).toBe('private, no-cache');
  expect([again.status, again.headers.get('cache-control')]).toEqual([304, 'private, no-cache']);

  for (const named of [
    await api.call(`${PAGE}&if_stream_id=${headers.get('varve-stream-id')}`),
    await api.call(PAGE, { headers: { 'varve-source-id': headers.get('varve-source-id') } }),
  ]) {
    expect(named.headers.get('cache-control')).toBe('private, max-age=31536000, immutable');
    expect([named.text, named.headers.get('etag')]).toEqual([text, headers.get('etag')]);
  }

  await api.call(`DELETE ${STREAM}`);
  await prepare(api);
  expect((await api.call(PAGE, conditional)).status).toBe(200);
});
