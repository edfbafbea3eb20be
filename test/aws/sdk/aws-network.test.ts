/** The AWS clients on real sockets: the outcome of a request without a response, and that none hangs. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { ListBucketsCommand, S3Client } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { failureOf } from '../../../lib/stores/aws/sdk/aws-error.ts';
import { type Aws, createAws } from '../../../lib/stores/aws/sdk/create-aws.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createManualClock, type ManualClock } from '../../support/manual-clock.ts';

interface Service extends AsyncDisposable {
  readonly url: string;
  readonly aws: Aws;
  readonly clock: ManualClock;
  /** The number of requests that have arrived. */
  arrived(): number;
  /** Resolves when this many requests have arrived. */
  arrivals(count: number): Promise<void>;
  /** Resolves when the client has aborted this many requests. */
  brokenOff(count: number): Promise<void>;
  close(): Promise<void>;
}

const UPDATE = { key: { k: 'k', s: 's' }, update: 'SET #n = :n', values: { ':n': { N: '1' } } };

async function startService(listener: RequestListener): Promise<Service> {
  let arrived = 0;
  let broken = 0;
  const server = createServer((request, response) => {
    arrived++;
    server.emit('change');
    response.on('close', () => {
      if (!response.writableFinished) broken++;
      server.emit('change');
    });
    listener(request, response);
  });
  // Many concurrent requests wait for a change.
  server.setMaxListeners(0);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  const port = typeof address === 'object' ? address?.port : 0;
  const url = `http://127.0.0.1:${port}`;
  const clock = createManualClock(0);
  const aws = createAws({
    region: 'us-east-1',
    endpoint: url,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    bucket: 'bucket',
    table: 'table',
    meter: createPrometheusMeter(),
    clock,
    random: { hex128: () => '0'.repeat(32) },
  });
  const close = async () => {
    aws.close();
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  };
  return {
    url,
    aws,
    clock,
    arrived: () => arrived,
    async arrivals(count) {
      while (arrived < count) await once(server, 'change');
    },
    async brokenOff(count) {
      while (broken < count) await once(server, 'change');
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

async function outcomeOf(result: Promise<unknown>): Promise<unknown> {
  return await result.catch(
    ({ message, kind, sideEffects }) => `${kind} ${sideEffects}: ${message}`,
  );
}

test('a refused connection has no side effects', async () => {
  const service = await startService(() => undefined);
  await service.close();

  expect(await outcomeOf(service.aws.table.update(UPDATE, 'once'))).toBe(
    'unavailable none: UpdateItem failed: ECONNREFUSED',
  );
});

test('a reset connection leaves a send-once update with an unknown outcome', async () => {
  await using service = await startService((request) => request.socket.destroy());

  expect(await outcomeOf(service.aws.table.update(UPDATE, 'once'))).toBe(
    'unavailable possible: UpdateItem failed: ECONNRESET',
  );
  expect(service.arrived()).toBe(1);
});

test('a request without a response is aborted at its timeout', async () => {
  await using service = await startService(() => undefined);
  const outcome = outcomeOf(service.aws.table.update(UPDATE, 'once'));
  await service.arrivals(1);
  await service.clock.advance(5_000);

  expect(await outcome).toBe('timeout possible: UpdateItem failed: AttemptTimeout');
  await service.brokenOff(1);
});

test('a stalled object body is aborted, for both the original and the hedged GET', async () => {
  await using service = await startService((_request, response) => {
    response.writeHead(200, { 'content-length': '100' });
    response.write('the beginning');
  });
  const outcome = outcomeOf(service.aws.objects.get('a'));
  await service.arrivals(1);
  await service.clock.advance(500);
  await service.arrivals(2);
  await service.clock.advance(14_500);
  await service.arrivals(3);
  await service.clock.advance(15_000);

  expect(await outcome).toBe('timeout none: GetObject failed: AttemptTimeout');
  await service.brokenOff(3);
});

test('the slower of two GETs is aborted when the other completes', async () => {
  await using service = await startService((_request, response) => {
    // The first response stalls before its last byte.
    response.writeHead(200, { 'content-length': '3' });
    response.write('ab');
    if (service.arrived() === 2) response.end('c');
  });
  const bytes = service.aws.objects.get('a');
  await service.arrivals(1);
  await service.clock.advance(500);

  expect(await bytes).toEqual(new Uint8Array(Buffer.from('abc')));
  await service.brokenOff(1);
});

test('a request that times out waiting for a connection has no side effects', async () => {
  await using service = await startService(() => undefined);
  const client = new S3Client({
    region: 'us-east-1',
    endpoint: service.url,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    maxAttempts: 1,
    // The only connection is in use.
    requestHandler: { connectionTimeout: 20, httpAgent: { maxSockets: 1 } },
  });
  const first = client.send(new ListBucketsCommand()).catch(() => undefined);
  await service.arrivals(1);
  const error = await client.send(new ListBucketsCommand()).catch((reason) => reason);

  expect(failureOf(error)).toMatchObject({ effect: 'none', again: 'later', code: 'TimeoutError' });
  client.destroy();
  await first;
});

test('connections are reused', async () => {
  const ports = new Set<number | undefined>();
  await using service = await startService((request, response) => {
    ports.add(request.socket.remotePort);
    response.end('{}');
  });
  for (let n = 0; n < 5; n++) await service.aws.table.get({ k: 'k', s: String(n) });

  expect(service.arrived()).toBe(5);
  expect(ports.size).toBe(1);
});

test.each([
  { idleMs: 0, resets: 1, send: (aws) => aws.objects.put('a', new Uint8Array(1)) },
  { idleMs: 60_000, resets: 0, send: (aws) => aws.table.update(UPDATE, 'once') },
])('a pool that died $idleMs ms ago costs $resets resets', async ({ idleMs, resets, send }) => {
  const pooled = new Set();
  await using service = await startService(({ socket }, response) => {
    if (pooled.has(socket)) return void socket.resetAndDestroy();
    pooled.add(socket);
    void service.arrivals(16).then(() => response.end());
  });
  await Promise.all(Array.from({ length: 16 }, () => send(service.aws)));
  await service.clock.advance(idleMs);

  await send(service.aws);
  expect(service.arrived()).toBe(16 + resets + 1);
});

test('a connection in regular use is kept', async () => {
  const sockets = new Set();
  await using service = await startService(({ socket }, response) => {
    sockets.add(socket);
    response.end();
  });
  for (let n = 0; n < 4; n++) {
    await service.aws.table.update(UPDATE, 'once');
    await service.clock.advance(6_000);
  }
  expect(sockets.size).toBe(1);
});

test.for([
  ['GET', (objects, signal) => objects.get('a', signal)],
  ['PUT', (objects, signal) => objects.put('a', Uint8Array.of(1), signal)],
])('T26: an aborted %s closes its connection and is not sent again', async ([, send]) => {
  await using service = await startService(() => {});
  const abort = new AbortController();
  const sending = send(service.aws.objects, abort.signal);
  await service.arrivals(1);
  abort.abort();

  await expect(sending).rejects.toMatchObject({ kind: 'unavailable' });
  await service.brokenOff(1);
  await expect(send(service.aws.objects, abort.signal)).rejects.toThrow('was aborted');
  expect(service.arrived()).toBe(1);
});
