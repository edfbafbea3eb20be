/** The API bundle, built with the in-memory store, under the runtime client that Lambda uses. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { decodeFrames } from '../../../lib/wire/frame.ts';
import { buildFunctions } from '../../../scripts/build-functions.ts';
import { startRuntime, unpackRuntimeClient } from './runtime-api.ts';

const STREAM = '/v1/streams/a%2Fb';
const outdir = mkdtempSync(join(tmpdir(), 'varve-runtime-'));
let runtime: Awaited<ReturnType<typeof startRuntime>>;

beforeAll(async () => {
  unpackRuntimeClient(outdir);
  await buildFunctions({
    outdir,
    store: join(import.meta.dirname, '../../support/lambda/memory-function-store.ts'),
  });
});
afterAll(() => rmSync(outdir, { recursive: true }));

beforeEach(async () => {
  runtime = await startRuntime(outdir, {
    AWS_REGION: 'local',
    VARVE_BUCKET: 'bucket',
    VARVE_TABLE: 'table',
    VARVE_FUNCTION_FOLLOW_MAX: '1s',
    NODE_NO_WARNINGS: '1',
  });
  await runtime.fetch(`${STREAM}/messages?create=true`, { method: 'POST', body: 'first' });
  return runtime.stop;
});

test('the client publishes and reads, also empty pages', async () => {
  const client = connect({ url: 'http://127.0.0.1', fetch: runtime.fetch, retry: { attempts: 1 } });
  const read = (options) =>
    Array.fromAsync(client.read({ stream: 'a/b', ...options }), (message) => message.text());
  await client.publisher({ stream: 'a/b' }).publish({ text: 'ä' });

  expect(await read()).toEqual(['first', 'ä']);
  for (const options of [
    { from: 2 },
    { from: 99 },
    { filter: ['none'] },
    { until: '2000-01-01T00:00:00Z' },
  ]) {
    expect(await read(options)).toEqual([]);
  }
});

test('responses without a body keep their status', async () => {
  const head = await runtime.fetch(STREAM, { method: 'HEAD' });
  const unchanged = await runtime.fetch(STREAM, {
    headers: { 'if-none-match': head.headers.get('etag') },
  });
  const deleted = await runtime.fetch(STREAM, { method: 'DELETE' });

  expect([head.status, unchanged.status, deleted.status]).toEqual([200, 304, 204]);
});

test('LR9: an empty binary page is one frame without messages', async () => {
  const response = await runtime.fetch(`${STREAM}/messages?from=next&as=binary`);

  expect(decodeFrames(await response.bytes())).toMatchObject([{ count: 0, position: { base: 1 } }]);
});

test.each([
  ['as=text', 204, ''],
  ['as=ndjson', 204, ''],
  ['as=cloudevents', 200, '[]'],
  ['as=text&follow=true', 204, ''],
  ['as=ndjson&follow=true', 200, '\n'],
])('LR9: %s at the tail is %i with the body %j', async (query, status, body) => {
  const response = await runtime.fetch(`${STREAM}/messages?from=next&${query}`);

  expect([response.status, await response.text()]).toEqual([status, body]);
  expect(response.headers.get('varve-next')).toBe('1');
});

test('LR9: an empty page of lines is 204 for a POST too', async () => {
  const body = '{"from":"next","as":"text"}';

  expect((await runtime.fetch(`${STREAM}/read`, { method: 'POST', body })).status).toBe(204);
});

test('LR9: a comment follows the last event before a pause', async () => {
  const response = await runtime.fetch(`${STREAM}/messages?as=sse`);

  expect(await response.text()).toMatch(/"first".*event: ping\n[^\n]*\n\n:\n.*\[DONE\]\n\n$/s);
});

test('LR9: the runtime survives a reader that stalls until the deadline', async () => {
  for (let count = 0; count < 24; count++) {
    await runtime.fetch(`${STREAM}/messages`, { method: 'POST', body: 'a'.repeat(1_000_000) });
  }
  const read = await runtime.invoke(`${STREAM}/messages?as=sse`, { timeoutMs: 2_500 });
  await setTimeout(2_500);
  const text = await (await read()).text();

  expect(text.length).toBeLessThan(24_000_000);
  expect(text.slice(-200)).toMatch(/\}\n\n(?::\n)?id: [0-9a-f,]+\ndata: \[DONE\]\n\n$/);
  expect((await runtime.fetch(STREAM)).status).toBe(200);
});

test('the bundle serves the console', async () => {
  const response = await runtime.fetch('/', {
    headers: { accept: 'text/html', 'accept-encoding': 'gzip' },
  });

  expect(String(gunzipSync(await response.bytes()))).toContain('Publish your first message');
});
