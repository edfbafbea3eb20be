/**
 * Workers that take one message of a backlog, and acknowledge it before they take the next. Redis syncs every write, and
 * RabbitMQ uses a quorum queue.
 */
import { randomBytes } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import amqp from 'amqplib';
import { Redis } from 'ioredis';
import { encodeRequest, RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { Missing } from '../contender.ts';
import { startBare } from '../contenders/bare.ts';
import { startRabbitmq } from '../contenders/rabbitmq-process.ts';
import { startRedis } from '../contenders/redis.ts';
import { work } from '../group-load.ts';
import { SMALL_BYTES } from '../messages.ts';
import { BASELINE, runRounds } from '../rounds.ts';
import { singlesTrial } from './singles.ts';

const SECONDS = 1;
const BATCH = 1_000;
/** Node optimizes a function after a number of calls, on the server's core. That goes on for about this many jobs. */
const WARM_UP_MESSAGES = 25_000;

export async function* measureJobs({ folder, under, baseline }, { quick, peers, only }) {
  await using started = new AsyncDisposableStack();
  const place = { folder: `${folder}/jobs`, under };
  await mkdir(place.folder);
  const start = async (starting) => {
    const server = await starting().catch((error) =>
      error instanceof Missing ? { missing: error, end() {} } : Promise.reject(error),
    );
    return started.adopt(server, () => server.end('SIGTERM'));
  };
  const flags = ['--amqp-port=0'];
  const servers = {
    varve: await start(() => startServerProcess({ data: `${place.folder}/varve`, under, flags })),
    ...(baseline && {
      [BASELINE]: await start(() =>
        startServerProcess({ data: `${place.folder}/baseline`, under, flags, entry: baseline }),
      ),
    }),
    'bare node:http': await start(() => startBare(place.folder, { under, kind: 'synced' })),
    ...(peers && {
      Redis: await start(() => startRedis(place.folder, { under, bodies: [] })),
      rabbitmq: await start(() => startRabbitmq({ folder: `${place.folder}/rabbitmq`, under })),
    }),
  };
  for (const [row, contenders] of Object.entries(ROWS)) {
    if (!row.includes(only)) continue;
    const entries = Object.entries(contenders).flatMap(([contender, open], index) => {
      const server = servers[contender.split(',')[0]];
      const name = `q${row.replaceAll(/\W/g, '')}${index}`;
      const opening = async () => {
        if (server.missing) throw server.missing;
        return await warmUp(await open(server, name), quick ? BATCH : WARM_UP_MESSAGES);
      };
      const isPeer = !contender.startsWith('varve');
      return server ? { row, contender, pid: server.pid, isPeer, open: opening } : [];
    });
    yield* await runRounds(entries, { rounds: quick ? 3 : 7, warmUps: 1 });
  }
}

async function warmUp(trial, messages) {
  for (let taken = 0; taken < messages;) {
    await trial.prepare?.();
    taken += (await trial.round()).perSecond * SECONDS;
  }
  return trial;
}

const overHttp = (workers) => ({
  varve: (server, name) => httpTrial(server, name, { workers, together: false }),
  'varve, settle': (server, name) => httpTrial(server, name, { workers, together: true }),
  [BASELINE]: (server, name) => httpTrial(server, name, { workers, together: false }),
  Redis: (server, name) => redisTrial(server, name, workers),
});

const overAmqp = (workers, take) => {
  const open = (server, name) => amqpTrial(server, name, { workers, take });
  // One round trip and one sync for each message, and no other work.
  const bound = async (server) => singlesTrial(await server.singles(1));
  const bounds = workers === 1 && { 'bare node:http, synced file': bound };
  return { varve: open, [BASELINE]: open, rabbitmq: open, ...bounds };
};

const ROWS = {
  'jobs over HTTP, 64 workers': overHttp(64),
  'jobs over HTTP, 1 worker': overHttp(1),
  'jobs over AMQP with a prefetch of 1, 1 worker': overAmqp(1, consume),
  'jobs over AMQP with a prefetch of 1, 64 workers': overAmqp(64, consume),
  'jobs by basic.get, 1 worker': overAmqp(1, get),
};

/** Before each round, fills the backlog to more than twice what the last one took. */
function backlogTrial({ publish, round, close }) {
  let [backlog, needed] = [0, 20 * BATCH];
  return {
    async prepare() {
      for (; backlog < needed; backlog += BATCH) {
        const noise = randomBytes((BATCH * SMALL_BYTES * 3) / 4).toString('base64');
        await publish(noise.match(new RegExp(`.{${SMALL_BYTES}}`, 'g')));
      }
    },
    async round() {
      const startMs = performance.now();
      const count = await round(startMs + SECONDS * 1_000);
      [backlog, needed] = [backlog - count, Math.max(3 * count, 5 * BATCH)];
      return { perSecond: (count * 1_000) / (performance.now() - startMs) };
    },
    close,
  };
}

const times = (count, make) =>
  Promise.all(Array.from({ length: count }, (_, index) => make(index)));
const sum = (counts) => counts.reduce((total, count) => total + count, 0);

async function httpTrial({ port }, name, { workers, together }) {
  const path = `/v1/queues/${name}`;
  const call = async (method, action, json) => {
    const connection = await RawConnection.open(port);
    const body = Buffer.from(JSON.stringify(json));
    await connection.send(
      encodeRequest({ method, path: path + action, contentType: 'application/json', body }),
    );
    connection.close();
  };
  await call('PUT', '', {});
  const connections = await times(workers, () => RawConnection.open(port));
  return backlogTrial({
    publish: (texts) => call('POST', '/messages', { messages: texts.map((text) => ({ text })) }),
    round: async () =>
      (await work({ connections, path, max: 1, seconds: SECONDS, together })).messages,
    async close() {
      for (const connection of connections) connection.close();
      await call('POST', '/purge', {});
    },
  });
}

async function redisTrial({ port }, name, workers) {
  const clients = await times(workers, () => new Redis(port, '127.0.0.1'));
  await clients[0].xgroup('CREATE', name, 'g', 0, 'MKSTREAM');
  async function take(index, endMs) {
    let count = 0;
    for (; performance.now() < endMs; count++) {
      const streams = await clients[index].xreadgroup(
        'GROUP',
        'g',
        `w${index}`,
        'COUNT',
        1,
        'STREAMS',
        name,
        '>',
      );
      if (!streams) break;
      await clients[index].xack(name, 'g', streams[0][1][0][0]);
    }
    return count;
  }
  return backlogTrial({
    publish: (texts) =>
      clients[0].pipeline(texts.map((text) => ['xadd', name, '*', 'd', text])).exec(),
    round: async (endMs) => sum(await times(workers, (index) => take(index, endMs))),
    close: () => times(workers, (index) => clients[index].disconnect()),
  });
}

async function amqpTrial({ amqpUrl }, name, { workers, take }) {
  let declared = null;
  const channels = await times(workers, async () => {
    const client = await amqp.connect(amqpUrl, { noDelay: true });
    const channel = await client.createConfirmChannel();
    // RabbitMQ can fail concurrent declarations of a quorum queue.
    declared ??= channel.assertQueue(name, { arguments: { 'x-queue-type': 'quorum' } });
    await declared;
    await channel.prefetch(1);
    return Object.assign(channel, { client, ...(await take(channel, name)) });
  });
  return backlogTrial({
    publish(texts) {
      for (const text of texts)
        channels[0].sendToQueue(name, Buffer.from(text), { persistent: true });
      return channels[0].waitForConfirms();
    },
    round: async (endMs) => sum(await times(workers, (index) => channels[index].workUntil(endMs))),
    async close() {
      await channels[0].deleteQueue(name);
      await times(workers, (index) => channels[index].client.close());
    },
  });
}

/** Between rounds, the worker holds its message. */
async function consume(channel, name) {
  let next = Promise.withResolvers();
  await channel.consume(name, (message) => next.resolve(message));
  return {
    async workUntil(endMs) {
      let count = 0;
      for (; performance.now() < endMs; count++) {
        const message = await next.promise;
        next = Promise.withResolvers();
        channel.ack(message);
      }
      return count;
    },
  };
}

function get(channel, name) {
  return {
    async workUntil(endMs) {
      let count = 0;
      for (; performance.now() < endMs; count++) channel.ack(await channel.get(name));
      return count;
    },
  };
}
