/** Sends the documented example of every route to an empty deployment, in an order in which each succeeds. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { examplePath } from '../../../lib/protocols/http/openapi/curl-sample.ts';
import type { Route } from '../../../lib/protocols/http/shared/route.ts';
import type { Api } from '../../support/api.ts';

const SETTLING = /\/(?:groups\/\w+|queues\/\w+)\/(?:ack|nack|release|extend)$/;
const PUBLISHER = 'key=a&publisher=press-1&publishing_id=1';

/** Creation comes first. A fencing token, a purge or a push target would disturb the routes that work on messages. */
function rankOf({ method, path }: Route): number {
  if (method === 'DELETE') return 1_000 - path.length;
  if (/push|fencing-token|purge|trim/.test(path)) return method === 'PUT' ? 2 : 3;
  return method === 'PUT' && !path.includes('consumers') ? 0 : 1;
}

/** Replaces the host of the examples. */
async function startTarget() {
  const target = { url: '', calls: 0 };
  const server = createServer((request, response) => {
    target.calls++;
    request.resume().on('end', () => response.end());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  target.url = `http://127.0.0.1:${server.address().port}`;
  return target;
}

export async function expectEveryRouteToWork(api: Api): Promise<void> {
  const target = await startTarget();
  async function call(line: string, options = {}) {
    const { status, text } = await api.call(line, options);
    expect(status, `${line}: ${text}`).toBeLessThan(300);
    return text;
  }
  async function newClaim(path: string): Promise<string> {
    const source = path.replace(/\/\w+$/, '');
    await call(`POST ${source.replace(/\/groups\/.*/, '')}/messages?key=a`, { body: 'a' });
    return JSON.parse(await call(`POST ${source}/receive`, { body: { member: 'ada' } })).claim;
  }
  async function send({ method, path, operation: { example } }: Route, delayedId = '') {
    const own = examplePath(path).replace(/(?<=delayed\/).*/, delayedId);
    const body = SETTLING.test(own)
      ? JSON.stringify({ claim: await newClaim(own) })
      : example.body?.replace('https://shop.example', target.url);
    const headers = example.contentType ? { 'content-type': example.contentType } : {};
    await call(`${method} ${own}?${example.query ?? ''}`, { headers, body });
  }
  const routes = ROUTES.toSorted((a, b) => rankOf(a) - rankOf(b));
  const using = routes.filter((route) => rankOf(route) > 0 && route.method !== 'DELETE');

  for (const route of routes.filter((one) => rankOf(one) === 0)) await send(route);
  for (const name of ['streams/orders', 'super-streams/clicks'])
    await call(`POST /v1/${name}/messages?${PUBLISHER}`, { body: 'a' });
  await call('PUT /v1/streams/orders/consumers/audit', { body: { next: 0 } });
  await call('POST /v1/queues/jobs/messages?delay=1h', { body: 'later' });
  const [{ id }] = JSON.parse(await call('GET /v1/delayed')).items;
  for (const route of using) await send(route, id);
  await call('POST /v1/queues/jobs/messages', { body: 'pushed' });
  await expect.poll(() => target.calls, { timeout: 100_000 }).toBeGreaterThan(0);
  for (const route of routes.filter(({ method }) => method === 'DELETE')) await send(route, id);

  const page = await call('GET /', { headers: { accept: 'text/html' } });
  expect(page).toMatch(/^<!doctype html>/i);
  await call('GET /api/overview');
}
