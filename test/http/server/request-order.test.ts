import { once } from 'node:events';
import { expect, test } from 'vitest';
import { createApi } from '../../support/api.ts';
import { listen } from '../../support/http/listen.ts';
import { exchange, openSocket, requestText } from '../../support/http/raw-exchange.ts';

const publish = (body: string, headers = '') =>
  `POST /v1/streams/s/messages HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: ${body.length}\r\n${headers}\r\n${body}`;

test('P3: pipelined requests take effect in order', async () => {
  const api = createApi();
  await api.call('PUT /v1/streams/s');
  await using server = await listen(api);
  // Alternate the general and fast paths, which have different latencies.
  const requests = Array.from({ length: 60 }, (_, index) =>
    publish(String(index), index % 3 === 0 ? 'varve-header-a: 1\r\n' : ''),
  );
  const response = await exchange(
    server.port,
    requests.join('') + requestText('GET /v1/streams/s/messages?as=text'),
  );

  expect(response.body.match(/HTTP\/1.1 200/g)).toHaveLength(60);
  expect(response.body.split('\r\n\r\n').at(-1)).toBe(
    Array.from({ length: 60 }, (_, index) => `${index}\n`).join(''),
  );
});

test('LR5: a request pipelined after an abandoned one never starts', async () => {
  const api = createApi();
  await api.call('PUT /v1/streams/s');
  await using server = await listen(api);
  const socket = await openSocket(server.port);
  const wait = 'GET /v1/streams/s/messages?wait=20 HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n';
  socket.write(wait + publish('never'));
  while (api.clock.waiting() < 1) await new Promise((resolve) => setImmediate(resolve));
  socket.destroy();
  await once(socket, 'close');
  while (api.clock.waiting() > 0) await new Promise((resolve) => setImmediate(resolve));

  expect((await api.call('GET /v1/streams/s')).json()).toMatchObject({ next: 0 });
});
