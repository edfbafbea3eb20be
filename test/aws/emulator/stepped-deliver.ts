/** Runs built `deliver` functions one table call at a time, so that a test can kill them in a state of its choice. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

const RUNTIME = new URL('../../bench/functions/runtime.mjs', import.meta.url);
const WRITES = /PutItem|UpdateItem|DeleteItem|Write/;
const FORWARDED_HEADERS = ['authorization', 'content-type', 'x-amz-date', 'x-amz-target'];

/**
 * Invokes each bundle again and again in a process of its own, with this process's environment and a clock that is
 * `aheadMs` ahead. Kills all after the first write that makes `isReached` true. No later call reaches the table.
 */
export async function deliverUntil(bundles: readonly string[], aheadMs: number, isReached) {
  const ended = Promise.withResolvers<void>();
  let isOver = false;
  let previous = Promise.resolve();

  async function serve(request, body, response) {
    if (isOver) return;
    const reply = await forward(request, body);
    if (WRITES.test(request.headers['x-amz-target'])) isOver = await isReached();
    if (isOver) ended.resolve();
    else response.writeHead(reply.status, reply.headers).end(reply.body);
  }
  const proxy = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    // A function can be killed while it sends.
    const body = await buffer(request).catch(() => undefined);
    if (body) previous = previous.then(() => serve(request, body, response)).catch(ended.reject);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${proxy.address().port}`;
  const children = bundles.map((bundle) => startInstance(bundle, { endpoint, aheadMs }));
  const exits = children.map((child) => once(child, 'exit'));
  void Promise.race(exits).then(([code]) => ended.reject(new Error(`deliver exited: ${code}`)));

  async function stop() {
    for (const child of children) child.kill('SIGKILL');
    await Promise.all(exits);
    proxy.close().closeAllConnections();
  }
  onTestFinished(stop);
  await ended.promise.finally(stop);
}

function startInstance(bundle: string, { endpoint, aheadMs }) {
  // `deliver` streams no response, so the runtime's port stays unused.
  const child = fork(RUNTIME, [bundle, '0', `${aheadMs}`], {
    execArgv: [],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    env: {
      ...process.env,
      AWS_ENDPOINT_URL_DYNAMODB: endpoint,
      AWS_LAMBDA_FUNCTION_MEMORY_SIZE: '512',
    },
  });
  child.on('message', ({ id }) => child.killed || child.send({ id: id + 1, event: {} }));
  return child;
}

async function forward(request, body) {
  const endpoint = process.env['AWS_ENDPOINT_URL_DYNAMODB'] ?? process.env['AWS_ENDPOINT_URL'];
  const headers = FORWARDED_HEADERS.map((name) => [name, request.headers[name]]);
  // A kept connection could be closed by the emulator just as it is used again.
  headers.push(['connection', 'close']);
  const reply = await fetch(endpoint, { method: 'POST', headers, body });
  const type = reply.headers.get('content-type');
  return { status: reply.status, headers: { 'content-type': type }, body: await reply.bytes() };
}
