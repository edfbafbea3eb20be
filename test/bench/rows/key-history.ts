/** Reads the history of single keys from a folder. */
import { join } from 'node:path';
import { connect } from '../../../lib/client/connect.ts';
import type { Stream } from '../../../lib/client/resources/stream.ts';
import { encodeFrameHeader, MESSAGES_TYPE } from '../../../lib/wire/frame.ts';
import { encodeRecords } from '../../../lib/wire/record.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { timeOf } from '../cpu-time.ts';
import { BATCH, SMALL } from '../messages.ts';
import { untilPacked } from './filtered-history.ts';

const KEYS = 100_000;
const ACTIVE_KEYS = 1_000;
const SEARCHES = 10;

/** With 100,000 keys in random order. The last segment is not packed. */
export async function measureKeyHistory({ folder, under, entry, messages }) {
  const server = await startServerProcess({ data: join(folder, 'key-history'), under, entry });
  try {
    const stream = connect({ url: server.url }).stream('history');
    await stream.declare();
    const counts = await publishKeys(server.url, messages);
    await untilPacked(server);
    return await timeSearches(server.pid, stream, counts);
  } finally {
    await server.end('SIGTERM');
  }
}

/** Each event is a commit of its own, and none is packed, so a search decodes them one by one. */
export async function measureActiveKeyHistory({ folder, under, entry, messages }) {
  const server = await startServerProcess({ data: join(folder, 'active-keys'), under, entry });
  try {
    const stream = connect({ url: server.url }).stream('history');
    await stream.declare();
    const counts = new Uint32Array(ACTIVE_KEYS);
    for (let sent = 0; sent < messages; sent++) {
      const key = sent % ACTIVE_KEYS;
      await stream.publish({ key: `account-${KEYS + key}`, body: Buffer.from(SMALL) });
      counts[key]++;
    }
    const figures = await timeSearches(server.pid, stream, counts);
    return { ...figures, 'CPU µs per event': (1_000 * figures['CPU ms per key']) / messages };
  } finally {
    await server.end('SIGTERM');
  }
}

async function timeSearches(pid: number, stream: Stream, counts: Uint32Array) {
  const { seconds, cpuMicroseconds } = await timeOf(pid, async () => {
    for (let key = 0; key < SEARCHES; key++) {
      const { length } = await Array.fromAsync(stream.read({ key: `account-${KEYS + key}` }));
      if (length !== counts[key]) throw new Error(`found ${length} of ${counts[key]} events`);
    }
  });
  return {
    'ms per key': (1_000 * seconds) / SEARCHES,
    'CPU ms per key': cpuMicroseconds / 1_000 / SEARCHES,
  };
}

/** Returns the number of messages of each key. */
async function publishKeys(url: string, messages: number): Promise<Uint32Array> {
  const random = seededRandom(1);
  const counts = new Uint32Array(KEYS);
  const event = { body: Buffer.from(SMALL), contentType: 'application/octet-stream' };
  const encoded = Array.from(counts, (_, key) =>
    encodeRecords([{ ...event, key: Buffer.from(`account-${KEYS + key}`) }]),
  );
  for (let sent = 0; sent < messages; sent += BATCH) {
    const keys = Array.from({ length: BATCH }, () => Math.floor(random() * KEYS));
    for (const key of keys) counts[key]++;
    const records = Buffer.concat(keys.map((key) => encoded[key]));
    const response = await fetch(`${url}/v1/streams/history/messages`, {
      method: 'POST',
      headers: { 'content-type': MESSAGES_TYPE },
      body: Buffer.concat([encodeFrameHeader({ count: BATCH, records }), records]),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
  }
  return counts;
}
