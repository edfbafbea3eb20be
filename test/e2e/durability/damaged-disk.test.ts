/**
 * A full disk, corrupted bytes and a truncated database cause clear errors and never wrong data. Needs root, to mount
 * a small disk.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  appendFileSync,
  mkdirSync,
  rmSync,
  statfsSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, test, vi } from 'vitest';
import { openPackedStore, S } from '../../embedded/segments/packed-store.ts';
import { batchOf } from '../../support/batches.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

interface Told {
  readonly status: number;
  readonly text: string;
}

async function told(address: string, init: RequestInit = {}): Promise<Told> {
  const response = await fetch(address, init);
  return { status: response.status, text: await response.text() };
}

const publish = (url: string, stream: string, body: string) =>
  told(`${url}/v1/streams/${stream}/messages?create=true`, { method: 'POST', body });
const read = (url: string, stream: string, query = '') =>
  told(`${url}/v1/streams/${stream}/messages?as=text${query}`);

test('P7: a full disk rejects publishes but serves reads, and recovers when space is freed', async () => {
  using folder = temporaryFolder();
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m', 'tmpfs', folder.path]);
  try {
    const server = await startServerProcess({ data: join(folder.path, 'data') });
    expect((await publish(server.url, 's', 'before')).status).toBe(200);
    const filler = join(folder.path, 'filler');
    const { bavail, bsize } = statfsSync(folder.path);
    writeFileSync(filler, Buffer.alloc(bavail * bsize));

    const refused = await publish(server.url, 's', 'on a full disk');
    expect(refused.status).toBe(503);
    expect(JSON.parse(refused.text)).toMatchObject({
      code: 'unavailable',
      retryable: true,
      side_effects: 'none',
    });
    expect(await read(server.url, 's')).toEqual({ status: 200, text: 'before\n' });

    rmSync(filler);
    expect((await publish(server.url, 's', 'after')).status).toBe(200);
    expect(await read(server.url, 's')).toEqual({ status: 200, text: 'before\nafter\n' });
    await server.end('SIGTERM');
  } finally {
    execFileSync('umount', [folder.path]);
  }
});

test.each([
  ['publishes', false],
  ['another program', true],
])(
  'FD3: a disk filled by %s is named, and can be drained after a restart',
  async (_by, hasFiller) => {
    using folder = temporaryFolder();
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m', 'tmpfs', folder.path]);
    using cleanup = new DisposableStack();
    cleanup.defer(() => execFileSync('umount', ['--lazy', folder.path]));
    const flags = ['--amqp-port', '0', '--maintain-every', '100ms'];
    const start = async () => {
      const started = await startServerProcess({ data: join(folder.path, 'data'), flags });
      cleanup.defer(() => void started.end());
      return started;
    };
    let server = await start();
    const call = (method: string, path: string, body: object) =>
      told(`${server.url}/v1/queues/q${path}`, {
        method,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      });
    const fill = () => {
      const { bavail, bsize } = statfsSync(folder.path);
      if (hasFiller) appendFileSync(join(folder.path, 'filler'), Buffer.alloc(bavail * bsize));
    };
    await call('PUT', '', {});
    let [accepted, response] = [-1, { status: 200, text: '' }];
    for (; response.status === 200; accepted++) {
      if (accepted === 100) fill();
      response = await call('POST', '/messages', {
        messages: [{ text: randomBytes(60_000).toString('base64') }],
      });
    }
    expect(JSON.parse(response.text)).toMatchObject({
      code: 'unavailable',
      detail: expect.stringContaining('disk is full'),
    });
    expect((await told(`${server.url}/health/ready`)).status).toBe(200);
    const gauge = /^varve_disk_free_bytes (\d+)/m.exec((await told(`${server.url}/metrics`)).text);
    expect(Number(gauge?.[1])).toBeLessThan(2 * 1024 * 1024);

    await server.end();
    server = await start();
    for (let left = accepted; left > 0; left--) {
      const { claim } = JSON.parse((await call('POST', '/receive', { max: 1 })).text);
      expect((await call('POST', '/ack', { claim })).status).toBe(200);
    }
    expect(server.errors()).not.toContain('ENOSPC');
    await server.end('SIGTERM');
  },
);

test('FD3: a segment that does not fit is not packed until it does', async () => {
  using folder = temporaryFolder();
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m', 'tmpfs', folder.path]);
  using cleanup = new DisposableStack();
  cleanup.defer(() => execFileSync('umount', ['--lazy', folder.path]));
  const store = openPackedStore(folder.path);
  cleanup.defer(store.close);
  store.database.exec('PRAGMA wal_autocheckpoint = 16');
  store.create({ segment_max_bytes: 6_000_000 });
  for (let n = 0; n < 13; n++)
    store.writer.commit([{ stream: S, batch: batchOf(randomBytes(500_000)), timeMs: n }]);
  writeFileSync(join(folder.path, 'filler'), Buffer.alloc(12_000_000));
  const creating = vi.spyOn(store.files, 'createNew');

  expect(store.packAll).toThrow('the disk is nearly full');
  expect(creating).not.toHaveBeenCalled();
  rmSync(join(folder.path, 'filler'));
  expect(store.packAll()).toBe(1);
});

test('O16: a corrupted byte causes an error, never a wrong message', async () => {
  using folder = temporaryFolder();
  const first = await startServerProcess({ data: folder.path });
  for (const body of ['one', 'two', 'three']) await publish(first.url, 's', body);
  await publish(first.url, 'other', 'whole');
  await first.end('SIGTERM');
  const database = new DatabaseSync(join(folder.path, 'varve.db'));
  database.exec(
    "UPDATE run SET chunks = CAST(replace(chunks, 'two', 'too') AS BLOB) WHERE base = 1",
  );
  database.close();

  const server = await startServerProcess({ data: folder.path });
  const wrong = await read(server.url, 's', '&from=1');
  expect(wrong.status).toBe(500);
  expect(JSON.parse(wrong.text)).toMatchObject({ code: 'corrupt_data', side_effects: 'none' });
  expect(JSON.parse(wrong.text).detail).toMatch(/run at 1, chunk at 1/);
  expect(wrong.text).not.toContain(folder.path);
  expect(await read(server.url, 's', '&from=2')).toEqual({ status: 200, text: 'three\n' });
  expect(await read(server.url, 'other')).toEqual({ status: 200, text: 'whole\n' });
  expect((await publish(server.url, 's', 'four')).status).toBe(200);
  expect(server.errors()).toContain('corrupt_data');
  await server.end('SIGTERM');
});

test('a truncated database stops the server with a one-line error', async () => {
  using folder = temporaryFolder();
  const data = join(folder.path, 'data');
  mkdirSync(data);
  const first = await startServerProcess({ data });
  for (let index = 0; index < 50; index++)
    await publish(first.url, `s-${index}`, 'x'.repeat(3_000));
  await first.end('SIGTERM');
  truncateSync(join(data, 'varve.db'), 10_000);

  const failure = await startServerProcess({ data }).catch((error: Error) => error.message);
  expect(failure).toMatch(
    /ended with 1: varve: .*varve\.db is damaged.*; restore it from a backup\n$/,
  );
});

test('FD7: a server is not ready while its writes fail with I/O errors', async () => {
  using folder = temporaryFolder();
  const server = await startServerProcess({ data: folder.path });
  // SQLite reports a write beyond this limit as an I/O error.
  const limitFiles = (bytes) =>
    execFileSync('prlimit', [`--pid=${server.pid}`, `--fsize=${bytes}:`]);
  try {
    await publish(server.url, 's', 'before');
    limitFiles(0);
    const failure = { status: 503, text: expect.stringContaining('disk reports I/O errors') };
    expect(await publish(server.url, 's', 'lost')).toEqual(failure);
    expect(await told(`${server.url}/health/ready`)).toEqual(failure);
    expect((await read(server.url, 's', '&from=first')).text).toContain('before');

    limitFiles('unlimited');
    expect((await told(`${server.url}/health/ready`)).status).toBe(200);
    expect((await publish(server.url, 's', 'after')).status).toBe(200);
  } finally {
    await server.end();
  }
});
