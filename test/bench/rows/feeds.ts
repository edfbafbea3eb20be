/** A server with a heap of 256 MiB, on which each of many users follows one key of a stream (Linux). */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { memoryOf } from '../memory.ts';

const SINGLES = 50;
const BROADCASTS = 3;
const BATCH_MAX = 2_000;
const TICKS_PER_SECOND = 100;

export const FEED_ROWS = Object.fromEntries(
  [200, 2_000, 5_000].map((users) => [
    `feeds: ${users} followers of one key each`,
    (place) => measure(place, users),
  ]),
);

function cpuMsOf(pid): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return ((Number(fields[11]) + Number(fields[12])) * 1_000) / TICKS_PER_SECOND;
}

function follow(url, onEvents) {
  return new Promise((resolve, reject) => {
    const request = get(url, { agent: false }, (response) => {
      response.on('data', (data) => {
        onEvents(String(data).split('"offset"').length - 1);
        resolve(request);
      });
    });
    request.on('error', reject);
  });
}

async function measure({ entry }, users) {
  using folder = temporaryFolder();
  const environment = { NODE_OPTIONS: '--max-old-space-size=256' };
  const server = await startServerProcess({ data: folder.path, entry, environment });
  const url = `${server.url}/v1/streams/feed`;
  const requests = [];
  let missing = 0;
  let hasEnded = false;
  void server.ended().then(() => (hasEnded = true));
  async function deliver(keys): Promise<void> {
    missing += keys.length;
    for (let at = 0; at < keys.length; at += BATCH_MAX) {
      const messages = keys
        .slice(at, at + BATCH_MAX)
        .map((key) => ({ key, json: { data: randomBytes(366).toString('base64') } }));
      const response = await fetch(`${url}/messages`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ messages }),
      });
      if (!response.ok) throw new Error(await response.text());
    }
  }
  async function cpuMsFor(work): Promise<number> {
    const before = cpuMsOf(server.pid);
    await work();
    while (missing > 0 && !hasEnded) await pause(10);
    if (hasEnded) throw new Error(`the server ended: ${server.errors()}`);
    await pause(200);
    return cpuMsOf(server.pid) - before;
  }
  try {
    await fetch(url, { method: 'PUT' });
    const keys = Array.from({ length: users }, (_, user) => `u${user}`);
    for (const key of keys)
      requests.push(
        await follow(`${url}/messages?as=sse&key=${key}`, (count) => (missing -= count)),
      );
    const idleMib = (await memoryOf(server.pid)).residentMib;
    const singlesMs = await cpuMsFor(async () => {
      for (const key of keys.slice(0, SINGLES)) await deliver([key]);
    });
    const broadcastsMs = await cpuMsFor(async () => {
      for (let round = 0; round < BROADCASTS; round++) await deliver(keys);
    });
    return {
      'idle MiB': idleMib,
      'peak MiB': (await memoryOf(server.pid)).peakMib,
      'CPU ms, one event': singlesMs / SINGLES,
      'CPU ms, an event for all': broadcastsMs / BROADCASTS,
    };
  } finally {
    for (const request of requests) request.destroy();
    await server.end();
  }
}
