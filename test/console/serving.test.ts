/** How the server and `varve console` serve the page. test/e2e/console uses it in a browser. */
import { EventEmitter, once } from 'node:events';
import { createServer } from 'node:http';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { expect, onTestFinished, vi } from 'vitest';
import { run } from '../../lib/cli/program.ts';
import { inProcess } from '../support/api-test.ts';

const test = inProcess('the client calls the API directly');

test('a browser gets a cacheable page of at most 200 KiB with a strict policy', async ({ api }) => {
  const get = (headers) =>
    api.open('GET /', { headers: { accept: 'text/html,*/*;q=0.8', ...headers } });
  const plain = await get();
  const gzipped = await (await get({ 'accept-encoding': 'br, gzip' })).bytes();

  expect(gzipped.length).toBeLessThan(200 * 1024);
  expect(String(gunzipSync(gzipped))).toBe(await plain.text());
  expect(plain.headers.get('content-security-policy')).toMatch(/^default-src 'none'(?!.*unsafe)/);
  expect((await get({ 'if-none-match': plain.headers.get('etag') })).status).toBe(304);
});

test.for([
  ['GET', '*/*'],
  ['GET', 'application/json, text/html;q=0'],
  ['POST', 'text/html'],
])('%s / that accepts %s is an unknown route', async ([method, accept], { api }) => {
  const response = await api.open(`${method} /`, { headers: { accept } });

  expect(await response.json()).toMatchObject({ status: 404, code: 'not_found' });
});

test('varve console signs requests, and forwards only those below its secret path', async () => {
  const env = {
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_REGION: 'eu-west-1',
    AWS_PROFILE: undefined,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  await using stage = createServer(async (request, response) =>
    response.end(
      JSON.stringify({ url: request.url, ...request.headers, body: await text(request) }),
    ),
  );
  await once(stage.listen(0, '127.0.0.1'), 'listening');
  const host = Object.assign(new EventEmitter(), {
    env: {},
    stdout: new PassThrough(),
    stderr: process.stderr,
  });
  const exit = run(
    ['console', '--json', '--sign=lambda', `--url=127.0.0.1:${stage.address().port}`],
    host,
  );
  const { url } = JSON.parse(await once(host.stdout, 'data'));

  const forwarded = await (
    await fetch(`${url}v1/streams/a%2Fb?x=1`, {
      method: 'PUT',
      body: '{}',
      headers: { cookie: 'private' },
    })
  ).json();
  const outside = await fetch(new URL('/v1/streams', url));
  host.emit('SIGINT');

  expect(forwarded).toMatchObject({
    url: '/v1/streams/a%2Fb?x=1',
    body: '{}',
    authorization: expect.stringContaining('/eu-west-1/lambda/aws4_request'),
  });
  expect(forwarded).not.toHaveProperty('cookie');
  expect([outside.status, await exit]).toEqual([403, 0]);
});
