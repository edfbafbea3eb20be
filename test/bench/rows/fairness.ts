/** Tenants that share a queue in a folder: the wait of a new key, the rate beside a plain queue, and memory. */
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { work } from '../group-load.ts';
import { memoryOf } from '../memory.ts';

const WORKERS = 16;
const ROUNDS = 7;
const NEW_KEYS = 10;
const JOB_MS = 100;
const TEXT = 'm'.repeat(100);

export async function measureFairness({ folder, under, entry, progress }) {
  const figures = {};
  const onNewServer = async (name, measure) => {
    progress(`fairness, ${name}`);
    const server = await startServerProcess({
      data: join(folder, `fairness ${name}`),
      under,
      entry,
    });
    try {
      for (const [figure, value] of Object.entries(await measure(server)))
        figures[`${figure}, ${name}`] = value;
    } finally {
      await server.end();
    }
  };
  for (const keys of [1, 8, 60])
    await onNewServer(`${keys} floods`, (server) => withFloods(server, keys));
  for (const keys of [1, 100_000])
    await onNewServer(`a million messages of ${keys} keys`, (server) => withMillion(server, keys));
  return figures;
}

async function withFloods(server, keys) {
  const plain = await filledQueue(server, { fairness: 'none', keys, count: 100_000 });
  const fair = await filledQueue(server, { fairness: 'key', keys, count: 100_000 });
  const waitMs = await longestWait(server, fair);
  const load = { max: 1, seconds: 1 };
  const ratios = [];
  for (let round = 0; round < ROUNDS; round++)
    ratios.push((await rateOf(server, fair, load)) / (await rateOf(server, plain, load)));
  return {
    'share of the plain rate': ratios.sort((a, b) => a - b)[ROUNDS >> 1],
    'longest wait of a new key in ms': waitMs,
  };
}

async function withMillion(server, keys) {
  const path = await filledQueue(server, { fairness: 'key', keys, count: 1_000_000 });
  return {
    'peak MiB after publishing': (await memoryOf(server.pid)).peakMib,
    'messages/s in claims of 100': await rateOf(server, path, { max: 100, seconds: 10 }),
    'peak MiB': (await memoryOf(server.pid)).peakMib,
  };
}

async function call({ url }, line, body) {
  const [method, path] = line.split(' ');
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${line}: ${await response.text()}`);
  return await response.json();
}

/** The keys alternate. Returns the queue's path. */
async function filledQueue(server, { fairness, keys, count }) {
  const path = `/v1/queues/${fairness}-${keys}-${count}`;
  await call(server, `PUT ${path}`, { fairness });
  for (let first = 0; first < count; first += 1_000) {
    const messages = Array.from({ length: 1_000 }, (_, at) => ({
      key: `flood-${(first + at) % keys}`,
      text: TEXT,
    }));
    await call(server, `POST ${path}/messages`, { messages });
  }
  return path;
}

async function rateOf({ port }, path, load) {
  const connections = await Promise.all(
    Array.from({ length: WORKERS }, () => RawConnection.open(port)),
  );
  const { messages, seconds } = await work({ ...load, connections, path, together: true });
  for (const connection of connections) connection.close();
  return messages / seconds;
}

async function longestWait(server, path) {
  const waits = [];
  const workers = Array.from({ length: WORKERS }, async () => {
    while (waits.length < NEW_KEYS) {
      const {
        claim,
        messages: [{ key, text }],
      } = await call(server, `POST ${path}/receive`, { max: 1 });
      if (key.startsWith('new')) waits.push(performance.now() - Number(text));
      await setTimeout(JOB_MS);
      await call(server, `POST ${path}/ack`, { claim });
    }
  });
  for (let at = 0; at < NEW_KEYS; at++) {
    await setTimeout(330);
    await call(server, `POST ${path}/messages`, {
      messages: [{ key: `new-${at}`, text: `${performance.now()}` }],
    });
  }
  await Promise.all(workers);
  return Math.max(...waits);
}
