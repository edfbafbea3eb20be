/** Invoking a function: request signing, and reporting a rejected invocation. */
import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  createInvoke,
  createInvokeAssist,
  createInvokeSigner,
} from '../../../lib/stores/aws/sdk/invoke-function.ts';
import { InvokeRefused } from '../../../lib/stores/aws/shared/retry-invoke.ts';

const CREDENTIALS = {
  accessKeyId: 'AKIDEXAMPLE',
  secretAccessKey: 'secret',
  sessionToken: 'token',
};

const hmac = (key: string | Buffer, text: string) =>
  createHmac('sha256', key).update(text).digest();
const sha256 = (text: string) => createHash('sha256').update(text).digest('hex');

async function serve(status: number) {
  const seen: { url: string | undefined; headers: IncomingHttpHeaders }[] = [];
  const server = createServer(({ url, headers }, response) => {
    seen.push({ url, headers });
    response.writeHead(status).end('{}');
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const invoke = createInvoke({
    region: 'eu-west-1',
    functionName: 'varve-dev-deliver',
    endpoint: `http://127.0.0.1:${port}`,
    credentials: async () => CREDENTIALS,
  });
  return { invoke, seen, port, close: () => server.close() };
}

test('the signature covers the request line, all sent headers and the empty body', async () => {
  vi.setSystemTime(Date.UTC(2026, 0, 2, 3, 4, 5, 678));
  onTestFinished(() => vi.useRealTimers());
  const { invoke, seen, port, close } = await serve(202);
  await invoke();
  close();
  const [{ headers }] = seen;
  const canonical = `POST
/2015-03-31/functions/varve-dev-deliver/invocations

host:127.0.0.1:${port}
x-amz-date:20260102T030405Z
x-amz-invocation-type:Event
x-amz-security-token:token

host;x-amz-date;x-amz-invocation-type;x-amz-security-token
${sha256('')}`;
  const scope = '20260102/eu-west-1/lambda/aws4_request';
  const text = `AWS4-HMAC-SHA256\n20260102T030405Z\n${scope}\n${sha256(canonical)}`;
  const key = hmac(
    hmac(hmac(hmac('AWS4secret', '20260102'), 'eu-west-1'), 'lambda'),
    'aws4_request',
  );
  const signature = hmac(key, text).toString('hex');

  expect(headers['authorization']).toBe(
    `AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/${scope}, SignedHeaders=host;x-amz-date;x-amz-invocation-type;x-amz-security-token, Signature=${signature}`,
  );
});

test("without an endpoint, an invocation is signed for its region's host", async () => {
  const sign = createInvokeSigner({ region: 'eu-west-1', credentials: async () => CREDENTIALS });

  const { url, headers } = await sign({ functionName: 'f', type: 'Event', body: '' });

  expect(url.origin).toBe('https://lambda.eu-west-1.amazonaws.com');
  expect(headers['host']).toBe(url.host);
});

describe('an invocation', () => {
  test('is an asynchronous event for the named function', async () => {
    const { invoke, seen, close } = await serve(202);
    await invoke();
    close();
    expect(seen).toMatchObject([
      {
        url: '/2015-03-31/functions/varve-dev-deliver/invocations',
        headers: { 'x-amz-invocation-type': 'Event', 'x-amz-security-token': 'token' },
      },
    ]);
  });

  test('DR8: is sent without fetch', async () => {
    const send = vi.spyOn(globalThis, 'fetch');
    onTestFinished(() => send.mockRestore());
    const { invoke, close } = await serve(202);
    await invoke();
    close();
    expect(send).not.toHaveBeenCalled();
  });

  test('that is rejected throws with the status', async () => {
    const { invoke, close } = await serve(403);
    await expect(invoke()).rejects.toThrow('invoking varve-dev-deliver failed with status 403');
    await expect(invoke()).rejects.toBeInstanceOf(InvokeRefused);
    close();
  });
});

describe('a call of assist', () => {
  const EVENT = { job: 'delivery', loop: 'checks', until_ms: 1 };
  const REPORT = { done: 1, failed: 0, overdueMs: 2 };

  async function call(server, { timeoutMs = 600_000, protocol = 'http' } = {}) {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const invoke = createInvokeAssist({
      region: 'eu-west-1',
      functionName: 'varve-dev-assist',
      endpoint: `${protocol}://127.0.0.1:${server.address().port}`,
      credentials: async () => CREDENTIALS,
    });
    return await invoke(EVENT, timeoutMs);
  }

  const answering = (status, body, headers = {}) =>
    createServer((_, response) => response.writeHead(status, headers).end(JSON.stringify(body)));

  test('AS4: returns no report if Lambda throttles it', async () => {
    expect(await call(answering(429, { message: 'Rate Exceeded.' }))).toBeUndefined();
  });

  test.for([
    [409, 'ResourceConflictException'],
    [502, 'ResourceNotReadyException'],
    [502, 'ResourceNotReadyException:http://internal.example/'],
  ])('AS4: returns no report for status %i with %s', async ([status, type]) => {
    expect(await call(answering(status, {}, { 'x-amzn-errortype': type }))).toBeUndefined();
  });

  test('AS4: fails with another error of status 502', async () => {
    const headers = { 'x-amzn-errortype': 'KMSDisabledException' };
    await expect(call(answering(502, {}, headers))).rejects.toThrow('status 502');
  });

  test.for([
    [403, { Message: 'not authorized' }],
    [200, { errorType: 'Runtime.OutOfMemory' }],
    [200, null],
  ])('AS4: fails with status %i and %j', async ([status, body]) => {
    await expect(call(answering(status, body))).rejects.toThrow(JSON.stringify(body));
  });

  test('AS4: fails at its timeout', async () => {
    await expect(call(createServer(), { timeoutMs: 50 })).rejects.toThrow('aborted');
  });

  test('AS4: gives up on a connection that is never established, but waits for a long job', async () => {
    const slow = createServer();
    const report = call(slow);
    const [request, response] = await once(slow, 'request');
    await expect(call(createTcpServer(), { protocol: 'https' })).rejects.toThrow('took no request');
    response.end(JSON.stringify(REPORT));

    expect(request.headers['x-amz-invocation-type']).toBe('RequestResponse');
    expect(await report).toEqual(REPORT);
  }, 60_000);
});
