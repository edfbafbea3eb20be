/** NATS JetStream, configured to sync every message or atomic batch. By default it acknowledges up to two minutes before syncing. */
import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { connect, DeliverPolicy, headers, type NatsConnection, StorageType } from 'nats';
import type { Contender, Lanes } from '../contender.ts';
import { LARGE_BYTES, SMALL } from '../messages.ts';
import { freePort, startPeer } from './peer-process.ts';

/** Debian's 2.9 does not support the setting. */
const HINT =
  'no nats-server of 2.12 or later is on the path (go install github.com/nats-io/nats-server/v2@v2.15.3)';
const ACK_MS_MAX = 60_000;

export async function startNats(
  folder: string,
  options: { readonly under: readonly string[]; readonly bodies: readonly string[] },
): Promise<Contender> {
  const port = await freePort();
  const config = `${folder}/nats.conf`;
  const store = `store_dir: "${folder}/nats", sync_interval: always, max_file_store: 20GB`;
  await writeFile(config, `listen: 127.0.0.1:${port}\njetstream { ${store} }\n`);
  const server = await startPeer([...options.under, 'nats-server', '-c', config], {
    port,
    hint: HINT,
  });
  const connection = await connect({ servers: `127.0.0.1:${port}` });
  const manager = await connection.jetstreamManager();
  for (const name of ['single', 'batches', 'live', 'separate']) {
    await manager.streams.add({
      name,
      subjects: [name],
      storage: StorageType.File,
      allow_atomic: true,
    });
  }
  const jetstream = connection.jetstream();
  const publish = (subject: string, body: Uint8Array) =>
    jetstream.publish(subject, body, { timeout: ACK_MS_MAX });
  const bodies = options.bodies.map((body) => Buffer.from(body));
  const lanesOf = (lanes: number, messages: number, send: () => Promise<unknown>): Lanes => ({
    messages,
    senders: Array.from({ length: lanes }, () => send),
    close: () => undefined,
  });
  const publisherOf = (subject: string) => async () => ({
    send: (body: Buffer) => publish(subject, body),
    close: () => undefined,
  });
  return {
    name: 'NATS',
    durability: 'synced before the acknowledgement',
    pid: server.pid,
    singles: async (lanes) => lanesOf(lanes, 1, () => publish('single', SMALL)),
    batchForms: ['atomic batch'],
    batches: async (_form, lanes) =>
      lanesOf(lanes, bodies.length, () => publishAtomically(connection, bodies)),
    readForms: ['consumer'],
    read: (_form, count) => readAll(connection, count),
    follow: (followers, heard) => followAll(Array(followers).fill(connection), 'live', heard),
    publisher: publisherOf('live'),
    separately: {
      follow: (followers, heard) => followSeparately(port, followers, heard),
      publisher: publisherOf('separate'),
    },
    end: async () => {
      await connection.close();
      await server.end();
    },
  };
}

async function publishAtomically(connection: NatsConnection, bodies: readonly Buffer[]) {
  const id = randomUUID();
  const optionsOf = (sequence: number) => {
    const own = headers();
    own.set('Nats-Batch-Id', id);
    own.set('Nats-Batch-Sequence', String(sequence));
    if (sequence === bodies.length) own.set('Nats-Batch-Commit', '1');
    return { headers: own, timeout: ACK_MS_MAX };
  };
  for (const [index, body] of bodies.slice(0, -1).entries())
    connection.publish('batches', body, optionsOf(index + 1));
  const answer = await connection.request('batches', bodies.at(-1), optionsOf(bodies.length));
  if (answer.json().count !== bodies.length) throw new Error(answer.string());
}

async function readAll(connection: NatsConnection, count: number): Promise<void> {
  const consumer = await connection.jetstream().consumers.get('batches');
  const messages = await consumer.consume({ max_messages: 5_000 });
  let read = 0;
  for await (const message of messages) {
    if (message.seq !== ++read) throw new Error(`message ${message.seq} instead of ${read}`);
    if (message.data.length !== LARGE_BYTES) throw new Error(`${message.data.length} bytes`);
    if (read === count) break;
  }
}

async function followSeparately(port: number, followers: number, heard: (body: string) => void) {
  const connections = await Promise.all(
    Array.from({ length: followers }, () => connect({ servers: `127.0.0.1:${port}` })),
  );
  const following = await followAll(connections, 'separate', heard);
  return {
    stop: async () => {
      await following.stop();
      await Promise.all(connections.map((connection) => connection.close()));
    },
  };
}

/** Starts one consumer for each entry. */
async function followAll(
  connections: readonly NatsConnection[],
  stream: string,
  heard: (body: string) => void,
) {
  const all = await Promise.all(
    connections.map(async (connection) => {
      const consumer = await connection
        .jetstream()
        .consumers.get(stream, { deliver_policy: DeliverPolicy.New });
      return await consumer.consume({
        max_messages: 500,
        callback: (message) => heard(message.string()),
      });
    }),
  );
  return {
    stop: async () => {
      await Promise.all(all.map((messages) => messages.close()));
    },
  };
}
