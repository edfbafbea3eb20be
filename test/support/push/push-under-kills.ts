/** Kills a server while its calls are open, and checks that every message is still processed. */
import { expect, onTestFinished, vi } from 'vitest';
import { type ServerProcessOptions, startServerProcess } from '../server-process.ts';
import { endpoint } from './calls.ts';

const SOURCES = {
  group: {
    publishTo: 'streams/orders',
    path: 'streams/orders/groups/billing',
    settings: { max_attempts: 100 },
  },
  queue: { publishTo: 'queues/emails', path: 'queues/emails', settings: {} },
};
const PER_ROUND = 40;
/** Of each round and source, the handler answers this many calls and leaves the others open. */
const ANSWERED = 3;

export async function expectPushUnderKills(options: ServerProcessOptions, kills: number) {
  let server = await startServerProcess(options);
  onTestFinished(() => server.end());
  const call = async (method, path, value) => {
    const body = value && JSON.stringify(value);
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${server.url}/v1/${path}`, { method, headers, body });
    expect(response.status, path).toBeLessThan(300);
    return await response.json();
  };
  const [published, processed, interrupted] = [[], new Set(), []];
  const calls = { group: 0, queue: 0 };
  let isLastRun = false;
  const { url } = await endpoint((response, request) => {
    const texts = JSON.parse(request.body).messages.map(({ text }) => text);
    if (!isLastRun && calls[request.url.slice(1)]++ >= ANSWERED) return interrupted.push(...texts);
    for (const text of texts) processed.add(text);
    return response.end();
  });
  await call('PUT', 'streams/orders', {});
  for (const [name, { path, settings }] of Object.entries(SOURCES)) {
    await call('PUT', path, settings);
    const target = {
      url: `${url}/${name}`,
      format: 'batch',
      batch_size: 5,
      concurrency: 50,
      timeout: '2s',
    };
    await call('PUT', `${path}/push`, target);
  }

  for (let round = 1; round <= kills; round++) {
    for (const [name, { publishTo }] of Object.entries(SOURCES)) {
      const texts = Array.from({ length: PER_ROUND }, (_, index) => `${name} ${round} ${index}`);
      await call('POST', `${publishTo}/messages`, { messages: texts.map((text) => ({ text })) });
      published.push(...texts);
    }
    await vi.waitUntil(() => Math.min(calls.group, calls.queue) > ANSWERED, {
      timeout: 100_000,
      interval: 5,
    });
    await server.end('SIGKILL');
    Object.assign(calls, { group: 0, queue: 0 });
    isLastRun = round === kills;
    server = await startServerProcess(options);
  }

  // No request reaches the last server until it has delivered everything by itself.
  expect(interrupted.length).toBeGreaterThanOrEqual(2 * kills);
  await expect
    .poll(() => published.filter((text) => !processed.has(text)), { timeout: 110_000 })
    .toEqual([]);
  await expect
    .poll(() => call('GET', SOURCES.group.path), { timeout: 30_000 })
    .toMatchObject({ committed: kills * PER_ROUND, inflight: 0, ready: 0, deferred: 0, dead: 0 });
}
