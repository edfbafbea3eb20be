/** The examples and recipes for Python, Go and curl. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';
import { beforeAll, expect, test } from 'vitest';
import { startServer } from '../../../lib/cli/start-server.ts';
import { connect } from '../../../lib/client/connect.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const credentials = { accessKeyId: 'test', secretAccessKey: 'secret', sessionToken: 'token' };
const AWS = {
  AWS_ACCESS_KEY_ID: credentials.accessKeyId,
  AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  AWS_SESSION_TOKEN: credentials.sessionToken,
  AWS_REGION: 'eu-west-1',
  AWS_EC2_METADATA_DISABLED: 'true',
};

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

/** Forwards a request only if the AWS SDK computes the same signature for it. */
async function verifyingProxy() {
  const options = { credentials, region: AWS.AWS_REGION, service: 'lambda', applyChecksum: false };
  const signer = new SignatureV4({ ...options, sha256: Sha256 });
  const proxy = createServer(async (request, response) => {
    const { method, headers } = request;
    const { pathname: path, searchParams } = new URL(request.url, url);
    const body = await buffer(request);
    const names = /SignedHeaders=([^,]+)/.exec(headers.authorization)?.[1].split(';') ?? [];
    const time = `${headers['x-amz-date']}`.replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:');
    const expected = await signer.sign(
      {
        method,
        path,
        body,
        query: Object.fromEntries(searchParams),
        headers: Object.fromEntries(names.map((name) => [name, headers[name]])),
      },
      { signingDate: new Date(time), signableHeaders: new Set(names) },
    );
    if (expected.headers.authorization !== headers.authorization)
      return response.writeHead(403).end();
    const type = { 'content-type': headers['content-type'] };
    const answer = await fetch(url + request.url, { method, headers: type, body });
    return response.writeHead(answer.status).end(await answer.text());
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  return proxy;
}

async function pythonWithBotocore(folder: string): Promise<string> {
  await sh('python3 -m venv venv; venv/bin/pip install -q botocore==1.43.106', {}, folder);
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
  await using proxy = await verifyingProxy();
  const varve = connect({ url });
  await varve.stream('orders').delete({ ifExists: true });
  await varve.stream('orders').declare();
  const VARVE_URL = `http://127.0.0.1:${proxy.address().port}/`;

  await sh(command, { VARVE_URL });
  await sh(command, { VARVE_URL, AWS_SECRET_ACCESS_KEY: 'wrong' }).catch(() => {});

  const stored = await Array.fromAsync(varve.read({ stream: 'orders' }));
  expect(stored.map((message) => message.json())).toEqual([{ id: 1 }]);
});

test('the Python worker keeps a message for longer than its lease', async () => {
  await connect({ url })
    .stream('shop-shipments')
    .publish({ json: { id: 1 } }, { create: true });
  const script = `import time, worker
worker.LEASE_SECONDS = 2
worker.ship = lambda order: time.sleep(2.5) or print(len(worker.call("POST", "/receive", {})["messages"]))
worker.main(True)`;

  expect(await sh('python3 -c "$SCRIPT"', { VARVE_URL: url, SCRIPT: script })).toBe('0');
  expect(
    await connect({ url }).group({ stream: 'shop-shipments', name: 'shipping' }).info(),
  ).toMatchObject({ committed: 1, deferred: 0 });
});
