/** `npm run smoke` against a real server, through a proxy that can break one behaviour. */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { parseAddress } from '../../lib/cli/shared/address.ts';
import { runScript } from '../support/run-script.ts';
import { startServerProcess } from '../support/server-process.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const folder = temporaryFolder();
const server = await startServerProcess({ data: folder.path });
await fetch(`${server.url}/v1/streams/smoke-of-a-user`, { method: 'PUT' });
afterAll(async () => {
  await server.end();
  folder[Symbol.dispose]();
});

const smoke = (args, env = {}) => runScript(['lib/cli/varve.ts', 'smoke', ...args], env);

async function expectCleanedUp() {
  const { items } = await (await fetch(`${server.url}/v1/streams`)).json();
  expect(items.map(({ name }) => name)).toEqual(['smoke-of-a-user']);
}

/** `intercept` may change the request, or start the response itself. */
async function proxy(intercept) {
  const front = createServer((incoming, outgoing) => {
    intercept(incoming, outgoing);
    if (outgoing.headersSent) return;
    const { method, url, headers } = incoming;
    const upstream = request(server.url + url, { method, headers }, (response) => {
      response.pipe(outgoing.writeHead(response.statusCode, response.headers));
    });
    incoming.pipe(upstream).on('error', () => outgoing.destroy());
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => front.close().closeAllConnections());
  return `http://127.0.0.1:${front.address().port}`;
}

const hangOn = (pattern) => (incoming, outgoing) => {
  if (pattern.test(incoming.url)) outgoing.flushHeaders();
};

test('passes against a working server and deletes only its own streams', async () => {
  const { code, output } = await smoke([`${server.url}/`]).result;

  expect(output).toContain('7 passed, 0 failed, 0 skipped');
  expect(code).toBe(0);
  await expectCleanedUp();
});

test('names the check that a path-decoding proxy breaks', async () => {
  const url = await proxy((incoming) => {
    incoming.url = incoming.url.replaceAll('%2F', '/');
  });
  const { code, output } = await smoke([url]).result;

  expect(output.match(/^FAIL.*?:/gm)).toEqual(['FAIL  escaped names:']);
  expect(code).toBe(1);
  await expectCleanedUp();
});

test('names the checks whose responses never end or never flush', async () => {
  const url = await proxy(hangOn(/as=(?:binary|sse)/));
  const { output } = await smoke([url, '--timeout', '1']).result;

  expect(output).toContain('FAIL  empty responses: timed out');
  expect(output).toContain('FAIL  event flushing: timed out');
  await expectCleanedUp();
});

test('cleans up after Ctrl-C', async () => {
  const running = smoke([await proxy(hangOn(/as=binary/))]);
  await running.printed(/ok +publish/);

  expect((await running.interrupt()).code).toBe(2);
  await expectCleanedUp();
});

test('explains a 403', async () => {
  const url = await proxy((_, outgoing) => outgoing.writeHead(403).end());

  expect(await smoke([url]).result).toEqual({
    code: 2,
    output: expect.stringContaining('add --sign lambda'),
  });
});

test.each([
  ['https://x.lambda-url.eu-west-1.on.aws/', 'https://x.lambda-url.eu-west-1.on.aws', 'lambda'],
  [
    'x.execute-api.us-east-1.amazonaws.com',
    'https://x.execute-api.us-east-1.amazonaws.com',
    'execute-api',
  ],
  [
    'https://x.lambda-url.eu-west-1.on.aws.test',
    'https://x.lambda-url.eu-west-1.on.aws.test',
    undefined,
  ],
  ['localhost:4600/v1/', 'http://localhost:4600', undefined],
])('the address %s is %s, signed for %s', (text, url, service) => {
  expect(parseAddress(text)).toEqual({ url, service });
});
