/** Runs the lines of docs/reference/push.md in the real frameworks. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { compileFunction } from 'node:vm';
import { getRequestListener } from '@hono/node-server';
import express from 'express';
import fastify from 'fastify';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { encodePayload, webhookHeaders } from '../../lib/protocols/http/push/payloads.ts';
import { callOf, SECRET } from '../support/push/calls.ts';

const BODY = '{"price": 1.50}';

function withRecipe(start, app, hook) {
  const blocks = readFileSync('docs/reference/push.md', 'utf8').split(/```\w*\n/);
  const code = blocks.find((block) => block.startsWith(start));
  compileFunction(code, ['app', 'hook', 'express'])(app, hook, express);
  return app;
}

const routingOf = async (app) => (await app.ready()).routing;
const keepBytes = (request, _, rawBody) => Object.assign(request, { rawBody });

const FRAMEWORKS = {
  node: (hook) => hook,
  hono: (hook) => getRequestListener(hook, { overrideGlobalObjects: false }),
  express: (hook) => withRecipe('app.post', express(), hook),
  fastify: (hook) => routingOf(withRecipe('app.register', fastify(), hook)),
  'express.raw()': (hook) => express().use(express.raw({ type: '*/*', limit: '9mb' }), hook),
  rawBody: (hook) => express().use(express.json({ verify: keepBytes, limit: '9mb' }), hook),
};

async function serve(mount, handler, options = {}) {
  const onWarning = vi.fn();
  const orders = connect({ url: 'http://127.0.0.1:1', onWarning }).stream('orders');
  const server = createServer(await mount(orders.webhook(handler, { secret: SECRET, ...options })));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const post = (format, changes = {}) => {
    const call = callOf({ format, secrets: [SECRET] }, [{ body: BODY }]);
    const { body, headers } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
    return fetch(`http://127.0.0.1:${server.address().port}/hook`, {
      method: 'POST',
      headers: { ...headers, ...webhookHeaders(call, body, Date.now()) },
      body,
      duplex: 'half',
      ...changes,
    });
  };
  return { post, onWarning };
}

test.each(Object.entries(FRAMEWORKS))(
  'LR16: %s reports failures, and refuses a changed or large body',
  async (_, mount) => {
    const { post } = await serve(mount, (order) => Promise.reject(new Error(order.text())));
    const large = new Blob(['{}'.padEnd(5_300_000)]).stream();

    for (const format of ['raw', 'batch'])
      expect(await (await post(format)).json()).toMatchObject({
        batchItemFailures: [{ reason: BODY }],
      });
    expect(await (await post('raw', { body: '{}' })).text()).toContain('original bytes');
    expect((await post('raw', { body: large })).status).toBe(413);
  },
);

test.each([
  ['express.json()', (hook) => express().use(express.json()).post('/hook', hook)],
  ['Fastify’s parser', (hook) => routingOf(fastify().post('/hook', hook))],
])('LR16: behind %s, messages wait and the warning has the fix', async (_, mount) => {
  const { post, onWarning } = await serve(mount, vi.fn());

  expect((await post('batch')).status).toBe(503);
  expect(onWarning.mock.calls).toEqual([[expect.stringContaining('body parser')]]);
});

test('LR16: a secret function is called for each request', async () => {
  const secret = vi.fn().mockReturnValueOnce(undefined).mockResolvedValue(SECRET);
  const { post, onWarning } = await serve(FRAMEWORKS.hono, vi.fn(), { secret });

  expect([(await post('raw')).status, (await post('raw')).status]).toEqual([503, 200]);
  expect(onWarning.mock.calls).toEqual([[expect.stringContaining('secret is missing')]]);
});

test('LR16: a closed connection of Node aborts the handler’s signal', async () => {
  const caller = new AbortController();
  const handler = vi.fn((_, { signal }) => {
    caller.abort();
    return once(signal, 'abort');
  });
  const { post } = await serve(FRAMEWORKS.express, handler);

  await expect(post('raw', { signal: caller.signal })).rejects.toThrow('abort');
  await handler.mock.results[0].value;
});
