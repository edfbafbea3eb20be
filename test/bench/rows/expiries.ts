/** The server's CPU time for the same rate of expiries in a shallow and a deep queue, with mixed TTLs and no clients. */
import { setTimeout as wait } from 'node:timers/promises';
import { seededRandom } from '../../support/seeded-random.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { timeOf } from '../cpu-time.ts';

const BATCH = 1_000;
const PER_SECOND = 10;
/** Publishing and indexing end before the first message expires. */
const FILL_MS_PER_MESSAGE = 0.05;

export async function* measureExpiries({ folder, under }, { quick }) {
  let shallowMs: number | undefined;
  for (const depth of [40_000, 400_000]) {
    const server = await startServerProcess({ data: `${folder}/expiries-${depth}`, under });
    try {
      const { expired, cpuMs } = await measure(server, { depth, seconds: quick ? 5 : 20 });
      shallowMs ??= cpuMs;
      const figures = { expired, 'server CPU ms': cpuMs, 'CPU ratio': cpuMs / shallowMs };
      yield { row: `expiries: mixed TTLs at a depth of ${depth}`, contender: 'varve', figures };
    } finally {
      await server.end();
    }
  }
}

async function measure({ url, pid }, { depth, seconds }) {
  const call = async (method, action, json?) => {
    const response = await fetch(`${url}/v1/queues/q${action}`, {
      method,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(json),
    });
    if (!response.ok) throw new Error(await response.text());
    return await response.json();
  };
  await call('PUT', '', {});
  const firstMs = Date.now() + 5_000 + depth * FILL_MS_PER_MESSAGE;
  // Each message gets its own turn, so both depths have the same number of expiries.
  const random = seededRandom(1);
  const turns = Array.from({ length: depth }, (_, turn) => ({ turn, key: random() }));
  turns.sort((a, b) => a.key - b.key);
  for (let at = 0; at < depth; at += BATCH) {
    const leftMs = firstMs - Date.now();
    if (leftMs < 0) throw new Error('messages were due before all were published');
    const messages = turns.slice(at, at + BATCH).map(({ turn }) => ({
      text: 'x'.repeat(256),
      properties: { expiration: leftMs + (turn * 1_000) / PER_SECOND },
    }));
    await call('POST', '/messages', { messages });
  }
  await wait(firstMs - Date.now());
  const { cpuMicroseconds } = await timeOf(pid, () => wait(seconds * 1_000));
  return { expired: (await call('GET', '')).dropped, cpuMs: cpuMicroseconds / 1_000 };
}
