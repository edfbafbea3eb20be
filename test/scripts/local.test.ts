/** Start-up errors of `npm run local`. The running stack is tested in test/e2e/deployed. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, test } from 'vitest';
import { runScript } from '../support/run-script.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const local = (port, env = {}) =>
  runScript(['lib/cli/varve.ts', 'local', `--port=${port}`], env).result;
const failure = (pattern) => ({ code: 1, output: expect.stringMatching(pattern) });

async function resettingServer() {
  const server = createServer((socket) => socket.resetAndDestroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

test('an invalid port', async () => {
  expect(await local('70000')).toEqual({
    code: 2,
    output: expect.stringMatching(/--port.*Expected a number from 0 to 65535/),
  });
});

test('a port in use is reported before anything starts', async () => {
  await using server = await resettingServer();

  expect(await local(server.address().port)).toEqual(failure(/^local: .*--port N.*already in use/));
});

test('no Python', async () => {
  using empty = temporaryFolder();

  expect(await local(0, { PATH: empty.path, MINISTACK_VENV: empty.path })).toEqual(
    failure(/needs Python 3.14 or newer/),
  );
});

test('no emulator at AWS_ENDPOINT_URL', async () => {
  await using server = await resettingServer();

  expect(await local(0, { AWS_ENDPOINT_URL: `127.0.0.1:${server.address().port}` })).toEqual(
    failure(/no emulator responds at http:.*unset AWS_ENDPOINT_URL/),
  );
});
