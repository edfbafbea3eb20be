/**
 * Thousands of idle, slow or vanished clients. Another client can still publish and read, and the server closes every
 * connection afterwards. Latency and memory are measured by `npm run bench -- --only crowd`.
 */
import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { type TemporaryFolder, temporaryFolder } from '../../support/temporary-folder.ts';
import { Crowd, get, post } from './crowd.ts';

const MIB = 1024 * 1024;
const PROBES = 20;
/** Allows for the keep-alive connections of the probing client. */
const SPARE_FILES = 20;
const LOOK_MS = 250;

let folder: TemporaryFolder;
let server: ServerProcess;
let usualFiles: number;

beforeAll(async () => {
  folder = temporaryFolder();
  server = await startServerProcess({ data: folder.path });

  await publish('pages', 'x'.repeat(MIB - 1), 8);
  await fetch(`${server.url}/v1/streams/pages/messages?max_bytes=4194304`).then(drain);
  usualFiles = await openFiles();
});

afterAll(async () => {
  await server.end('SIGTERM');
  folder[Symbol.dispose]();
});

async function publish(stream: string, body: string, count = 1): Promise<void> {
  for (let index = 0; index < count; index++) {
    const url = `${server.url}/v1/streams/${stream}/messages?create=true`;
    const answer = await fetch(url, { method: 'POST', body });
    expect(answer.status).toBe(200);
    await drain(answer);
  }
}

async function drain(answer: Response): Promise<void> {
  await answer.arrayBuffer();
}

async function openFiles() {
  return (await readdir(`/proc/${server.pid}/fd`)).length;
}

async function othersAreServed() {
  for (let probe = 0; probe < PROBES; probe++) {
    await publish('probe', `probe ${probe}`);
    const page = await fetch(`${server.url}/v1/streams/probe/messages?from=-1&as=text`);
    expect(await page.text()).toBe(`probe ${probe}\n`);
  }
}

async function connectionsAreClosed() {
  await expect.poll(openFiles, { timeout: 90_000 }).toBeLessThanOrEqual(usualFiles + SPARE_FILES);
}

async function messagesOf(stream: string): Promise<number> {
  const answer = await fetch(`${server.url}/v1/streams/${stream}`);
  return answer.status === 404 ? 0 : JSON.parse(await answer.text()).next;
}

test('2 000 idle connections', async () => {
  {
    using _crowd = await Crowd.open(server.port, 2_000);
    await othersAreServed();
  }
  await connectionsAreClosed();
});

test('500 requests that send their headers byte by byte', async () => {
  {
    using crowd = await Crowd.open(server.port, 500);
    const text = get('pages/messages');
    const served = othersAreServed();
    for (const byte of text.slice(0, 20)) {
      crowd.write(byte);
      await pause(LOOK_MS / 10);
    }
    await served;
  }
  await connectionsAreClosed();
});

test('P1: 500 unfinished bodies store nothing', async () => {
  {
    using crowd = await Crowd.open(server.port, 500);
    crowd.write(post('half', 4 * MIB));
    for (let part = 0; part < 4; part++) crowd.write('x'.repeat(16 * 1024));
    await othersAreServed();
    // Also small bodies that lack only their last byte.
    using other = await Crowd.open(server.port, 500);
    other.write(`${post('half', 1_000)}${'x'.repeat(999)}`);
    await othersAreServed();
  }
  await connectionsAreClosed();
  expect(await messagesOf('half')).toBe(0);
});

test('LR4: 400 readers that request 4 MiB pages and never read them', async () => {
  {
    using crowd = await Crowd.open(server.port, 400);
    for (const format of ['json', 'binary', 'text']) {
      crowd.write(get(`pages/messages?max_bytes=4194304&limit=10000&as=${format}`));
    }
    await othersAreServed();
  }
  await connectionsAreClosed();
});

test('LR3: 1 000 followers that never read', async () => {
  {
    using crowd = await Crowd.open(server.port, 1_000);
    crowd.write(get('pages/messages?as=sse'));
    await othersAreServed();
    await publish('pages', 'y'.repeat(100_000));
    await othersAreServed();
  }
  await connectionsAreClosed();
});

test('LR2: one message wakes 10 000 waiting readers', async () => {
  await publish('awaited', 'before');
  {
    using crowd = await Crowd.open(server.port, 10_000);
    const answered = Promise.all(
      crowd.sockets.map(async (socket) => String((await once(socket, 'data'))[0]).slice(9, 12)),
    );
    crowd.write(get('awaited/messages?from=1&wait=20'));
    await othersAreServed();
    const served = othersAreServed();
    await publish('awaited', 'now');
    expect(new Set(await answered)).toEqual(new Set(['200']));
    await served;
  }
  await connectionsAreClosed();
});

test('LR5: 2 000 requests aborted at any byte store all or nothing', async () => {
  const request = `${post('aborted', 5_000)}${'z'.repeat(5_000)}`;
  const served = othersAreServed();
  for (let round = 0; round < 20; round++) {
    using crowd = await Crowd.open(server.port, 100);
    crowd.sockets.forEach((socket, index) => {
      const part = (round * 100 + index) / 2_000;
      socket.end(request.slice(0, Math.ceil(part * request.length)));
    });
    await pause(1);
  }
  await served;
  await connectionsAreClosed();
  const text = await (
    await fetch(`${server.url}/v1/streams/aborted/messages?as=text&create=true`)
  ).text();
  const bodies = text.includes('urn:varve') ? [] : text.split('\n').slice(0, -1);
  expect(new Set(bodies)).toEqual(new Set(bodies.length === 0 ? [] : ['z'.repeat(5_000)]));
});

test('pipelined requests whose responses are never read', async () => {
  {
    using crowd = await Crowd.open(server.port, 200);
    for (let round = 0; round < 50; round++) crowd.write(get('pages/messages?limit=1'));
    await othersAreServed();
  }
  await connectionsAreClosed();
});
