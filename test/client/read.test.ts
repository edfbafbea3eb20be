import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { letRequestsLeave } from '../../lib/client/shared/timer.ts';
import { createApi } from '../support/api.ts';
import { listen } from '../support/http/listen.ts';

const PAGES = 8;
const READ = { stream: 's', from: 0, pageBytes: 1 };

async function start() {
  const api = createApi();
  const server = await listen(api);
  onTestFinished(async () => {
    await server[Symbol.asyncDispose]();
    await api.close();
  });
  const messages = Array(PAGES).fill({ text: 'x' });
  await api.call('POST /v1/streams/s/messages?create=true', { body: { messages } });
  return connect({ url: `http://127.0.0.1:${server.port}` });
}

test('the request for the next page is sent before the caller gets a page', async () => {
  const client = await start();
  // Opens the connections, which takes more than one turn.
  await Array.fromAsync(client.pages(READ));
  let sent = 0;
  const count = () => sent++;
  subscribe('http.client.request.start', count);
  onTestFinished(() => unsubscribe('http.client.request.start', count));
  const sentByPage = [];
  for await (const _ of client.pages(READ)) sentByPage.push(sent);

  expect(sentByPage).toEqual([2, 3, 4, 5, 6, 7, 8, 8]);
});

test('the wait for that request ends while an application fakes its timers', async () => {
  vi.useFakeTimers();
  onTestFinished(() => vi.useRealTimers());

  await expect(letRequestsLeave()).resolves.toBeUndefined();
});
