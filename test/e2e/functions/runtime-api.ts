/**
 * Runs a built function under AWS's runtime interface client, against a mock of the Runtime API.
 * The package compiles curl when it is installed, so it is unpacked here and is not a dependency.
 * In HTTP mode a streaming handler never calls its native module, which is replaced by an empty one.
 */
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { on, once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect } from 'vitest';

const VERSION = '4.0.2';
const SHA256 = '28e042f42f6da655e72eef9190e4ab566141d2eccc5408429642a730b10b4646';
const PRELUDE_END = Buffer.alloc(8);

export function unpackRuntimeClient(cwd) {
  execFileSync(
    'npm',
    ['pack', `aws-lambda-ric@${VERSION}`, '--prefer-offline', '--loglevel=error'],
    { cwd },
  );
  const archive = join(cwd, `aws-lambda-ric-${VERSION}.tgz`);
  expect(createHash('sha256').update(readFileSync(archive)).digest('hex')).toBe(SHA256);
  execFileSync('tar', ['-xzf', archive, 'package/index.mjs'], { cwd });
  writeFileSync(join(cwd, 'package/rapid-client.node'), '');
  writeFileSync(join(cwd, 'no-native.cjs'), "require.extensions['.node'] = () => {};");
}

export async function startRuntime(cwd, env) {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const exited = new AbortController();
  const requests = on(server, 'request', { signal: exited.signal });
  const args = ['--require', join(cwd, 'no-native.cjs'), 'package/index.mjs'];
  const child = spawn(process.execPath, args, {
    cwd,
    stdio: ['ignore', 'inherit', 'inherit'],
    env: {
      _HANDLER: 'api.handler',
      LAMBDA_TASK_ROOT: cwd,
      AWS_LAMBDA_RUNTIME_API: `127.0.0.1:${server.address().port}`,
      AWS_LAMBDA_NODEJS_USE_ALTERNATIVE_CLIENT_1: 'true',
      AWS_LAMBDA_FUNCTION_NAME: 'api',
      AWS_LAMBDA_FUNCTION_VERSION: '1',
      AWS_LAMBDA_FUNCTION_MEMORY_SIZE: '1024',
      AWS_LAMBDA_LOG_GROUP_NAME: 'api',
      AWS_LAMBDA_LOG_STREAM_NAME: 'api',
      ...env,
    },
  });
  const exit = once(child, 'exit').then(([code]) =>
    exited.abort(`the runtime exited with ${code}`),
  );

  async function accept(step) {
    const { value } = await requests.next();
    expect(value[0].url).toBe(`/2018-06-01/runtime/invocation/${step}`);
    return value;
  }

  /** Starts an invocation. Its response stays unread until the returned function is called. */
  async function invoke(url, { timeoutMs = 60_000, ...init } = {}) {
    const [, next] = await accept('next');
    next.writeHead(200, {
      'lambda-runtime-aws-request-id': 'id',
      'lambda-runtime-invoked-function-arn': 'arn',
      'lambda-runtime-deadline-ms': Date.now() + timeoutMs,
    });
    next.end(JSON.stringify(eventOf(url, init)));
    const [incoming, outgoing] = await accept('id/response');
    return async () => {
      const bytes = Buffer.concat(await incoming.toArray());
      outgoing.writeHead(202).end();
      // The runtime reports a failed handler in trailers.
      expect(incoming.trailers).toEqual({});
      return responseOf(bytes);
    };
  }

  return {
    invoke,
    fetch: async (url, init) => (await invoke(url, init))(),
    async stop() {
      child.kill();
      await exit;
      server.close();
    },
  };
}

function eventOf(url, { method = 'GET', headers = {}, body }) {
  const { pathname, search } = new URL(url, 'http://127.0.0.1');
  return {
    rawPath: pathname,
    rawQueryString: search.slice(1),
    headers,
    requestContext: { http: { method }, authorizer: { iam: {} } },
    body: body && Buffer.from(body).toString('base64'),
    isBase64Encoded: true,
  };
}

function responseOf(bytes) {
  const end = bytes.indexOf(PRELUDE_END);
  const { statusCode, headers } = JSON.parse(bytes.subarray(0, end));
  const body = bytes.subarray(end + PRELUDE_END.length);
  return new Response(body.length > 0 ? body : null, { status: statusCode, headers });
}
