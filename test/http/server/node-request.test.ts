import { expect, test } from 'vitest';
import { createApi } from '../../support/api.ts';
import { listen } from '../../support/http/listen.ts';
import { exchange } from '../../support/http/raw-exchange.ts';

async function statusOf(text) {
  const api = createApi();
  await api.call('PUT /v1/streams/s');
  await using server = await listen(api);
  return (await exchange(server.port, text)).status;
}

test.for([
  ['/v1/streams/s', 'LOCALHOST:80', 200],
  ['/v1/streams/%73?', '[::1]:4600', 200],
  ['http://localhost/v1/streams/s', 'localhost', 200],
  ['/v1\\streams/s', 'localhost', 400],
  ['/streams/s', 'localhost/v1', 400],
  ['/v1/streams/s', 'user@localhost', 400],
  ['/v1/streams/s', 'localhost:99999', 400],
  ['/v1/streams/s', '', 400],
  ['ftp://localhost/v1/streams/s', 'localhost', 400],
  ['*', 'localhost', 400],
])('A6: the target %s at the host "%s" gets %i', async ([target, host, status]) => {
  const text = `GET ${target} HTTP/1.1\r\nhost: ${host}\r\nconnection: close\r\n\r\n`;

  expect(await statusOf(text)).toBe(status);
});

test('a refused upload that never ends gets its response, and is disconnected', {
  // Below the server's idle timeout, which would also disconnect it.
  timeout: 20_000,
}, async () => {
  const text = 'POST /v1/nothing HTTP/1.1\r\nhost: localhost\r\ncontent-length: 9\r\n\r\nhalf';

  expect(await statusOf(text)).toBe(404);
});
