/** With `VARVE_TEST_TRANSPORT=node`, a test's client sends through that transport, and a server calls the test's `fetch`. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import process from 'node:process';
import { buffer } from 'node:stream/consumers';

export const IS_NODE_TRANSPORT = process.env['VARVE_TEST_TRANSPORT'] === 'node';

export async function startBridge() {
  const clients = [];
  const server = createServer((request, response) => {
    const [, index, path] = /^\/(\d+)(.*)/s.exec(request.url);
    forward(request, response, { ...clients[index], path }).catch(() => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return {
    optionsFor({ fetch, url, ...options }) {
      const index = clients.push({ fetch, url }) - 1;
      return {
        ...options,
        url: `http://127.0.0.1:${server.address().port}/${index}`,
        transport: 'node',
      };
    },
  };
}

async function forward(request, response, { fetch, url, path }) {
  const closed = new AbortController();
  response.on('close', () => closed.abort());
  const {
    host: _host,
    connection: _connection,
    'content-length': _length,
    ...headers
  } = request.headers;
  const body = new Uint8Array(await buffer(request));
  const reply = await fetch(`${url}${path}`, {
    method: request.method,
    headers,
    ...(body.length > 0 && { body }),
    signal: closed.signal,
  });
  response.writeHead(reply.status, Object.fromEntries(reply.headers)).flushHeaders();
  for await (const piece of reply.body?.values() ?? []) response.write(piece);
  response.end();
}
