/** The examples and recipes for Python, Go and curl. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { AWS, verifyingProxy } from '../../support/http/verifying-proxy.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

let url: string;
beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  return () => server.close();
});

async function sh(command: string, env: object, cwd = join(ROOT, 'examples')) {
  const options = { cwd, env: { ...process.env, PYTHONDONTWRITEBYTECODE: '1', ...AWS, ...env } };
  return (await promisify(execFile)('bash', ['-ec', command], options)).stdout.trim();
}

async function pythonWithBotocore(folder: string): Promise<string> {
  await sh('python3 -m venv venv; venv/bin/pip install -q botocore==1.45.15', {}, folder);
  return join(folder, 'venv/bin/python');
}

test.for([
  [
    'Python',
    async (folder) => `"${await pythonWithBotocore(folder)}" signed_publish.py orders '{"id": 1}'`,
  ],
  ['Go', async () => `go run -C signed-go . orders '{"id": 1}'`],
  [
    'curl',
    async () =>
      /^curl --aws-sigv4[^`]+/m.exec(readFileSync(join(ROOT, 'docs/client.md'), 'utf8'))[0],
  ],
] as const)('%s publishes with a valid signature', async ([, prepare]) => {
  using folder = temporaryFolder();
  const command = await prepare(folder.path);
  await using proxy = await verifyingProxy(url);
  const varve = connect({ url });
  await varve.stream('orders').delete({ ifExists: true });
  await varve.stream('orders').declare();
  const VARVE_URL = `http://127.0.0.1:${proxy.address().port}/`;

  await sh(command, { VARVE_URL });
  await sh(command, { VARVE_URL, AWS_SECRET_ACCESS_KEY: 'wrong' }).catch(() => {});

  const stored = await Array.fromAsync(varve.read({ stream: 'orders' }));
  expect(stored.map((message) => message.json())).toEqual([{ id: 1 }]);
});
