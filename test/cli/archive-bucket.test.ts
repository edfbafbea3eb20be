/** The responses of S3 that the emulator does not give. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { openStore } from '../../lib/cli/archive/open-store.ts';
import { sha256 } from '../../lib/cli/archive/stored-files.ts';

afterEach(() => vi.unstubAllEnvs());

async function bucketWith(listener: RequestListener) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  const env = { AWS_ENDPOINT_URL: `http://127.0.0.1:${server.address().port}` };
  return await openStore('s3://bucket', env, 'us-east-1');
}

test.each([true, false])(
  'AR15: a download that breaks off is retried (with a checksum: %s)',
  async (hasChecksum) => {
    const checksum = createHash('sha256').update('whole').digest('base64');
    let requests = 0;
    const store = await bucketWith((_, response) => {
      response.setHeader('content-length', 5);
      if (hasChecksum) response.setHeader('x-amz-checksum-sha256', checksum);
      if (requests++ % 2) response.end('whole');
      else response.write('wh', () => response.socket.end());
    });
    expect(String(await store.read('a'))).toBe('whole');
    expect(await store.digest('a')).toBe(sha256('whole'));
    expect(requests).toBe(4);
  },
);

const error = (status, code, message = code) => [
  status,
  `<Error><Code>${code}</Code><Message>${message}</Message></Error>`,
];
const DENIED = error(403, 'AccessDenied');
const NO_LOCK = error(404, 'NoSuchObjectLockConfiguration');
const NO_OBJECT_LOCK = error(400, 'InvalidRequest', 'Bucket is missing Object Lock Configuration');

async function lockWith(retention, hold, headers = {}) {
  const store = await bucketWith(({ method, url }, response) => {
    if (method === 'HEAD') return response.writeHead(200, headers).end();
    const [status, body] = url.includes('retention') ? retention : hold;
    response.writeHead(status).end(body);
  });
  return await store.lockOf({ path: 'a', bytes: 1, versionId: 'v' });
}

test('AR17: a lock that cannot be read is not taken for none', async () => {
  await expect(lockWith(DENIED, NO_LOCK)).rejects.toThrow('cannot read the lock of');
  await expect(lockWith(NO_LOCK, DENIED)).rejects.toThrow('cannot read the lock of');
  expect(await lockWith(NO_LOCK, NO_LOCK, { 'x-amz-object-lock-event-hold': 'ON' })).toEqual({
    untilMs: Number.POSITIVE_INFINITY,
  });
});

test('AR17: an object or a bucket without a lock has none', async () => {
  for (const answer of [NO_LOCK, NO_OBJECT_LOCK])
    expect(await lockWith(answer, answer)).toBeUndefined();
});

test('AR19: a delete marker is listed beside its file, so an expiry that stops early sees it', async () => {
  const entry = (tag, key) => `<${tag}><Key>${key}</Key></${tag}>`;
  const entries = entry('Version', 'a') + entry('DeleteMarker', 'a') + entry('Version', 'b');
  const store = await bucketWith((_, response) =>
    response.end(`<ListVersionsResult>${entries}</ListVersionsResult>`),
  );
  expect(await Array.fromAsync(store.versions(''), ({ path }) => path)).toEqual(['a', 'a', 'b']);
});
