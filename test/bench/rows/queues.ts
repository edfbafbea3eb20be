/** Fills a queue in batches and then drains it with acknowledgements. Every contender syncs before it confirms. */
import { randomBytes } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import amqp from 'amqplib';
import { Redis } from 'ioredis';
import { encodeFrameHeader, MESSAGES_TYPE } from '../../../lib/wire/frame.ts';
import { encodeRecords } from '../../../lib/wire/record.ts';
import { encodeRequest, RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { Missing } from '../contender.ts';
import { startRabbitmq } from '../contenders/rabbitmq-process.ts';
import { startRedis } from '../contenders/redis.ts';
import { timeOf } from '../cpu-time.ts';
import { memoryOf } from '../memory.ts';
import { BASELINE } from '../rounds.ts';

const BATCH = 1_000;
const WORKERS = 4;
const BODY_BYTES = 256;

export async function* measureQueues({ folder, under, baseline }, { quick, peers, only }) {
  const deep = quick ? 100_000 : 1_000_000;
  const contenders = {
    varve,
    ...(baseline && { [BASELINE]: (place) => varve({ ...place, entry: baseline }) }),
    'varve, priority': (place) => varve(place, { max_priority: 5 }),
    // The same messages as in the priority queue, which separates the cost of their properties from that of their order.
    'varve, properties': (place) => varve(place, {}, true),
    'varve, TTL': (place) => varve(place, { message_ttl: '1h' }),
    ...(peers && { rabbitmq, Redis: redis }),
  };
  for (const [index, [contender, start]] of Object.entries(contenders).entries()) {
    if (!`queues of ${contender}`.includes(only)) continue;
    const own = `${folder}/queues-${index}`;
    await mkdir(own);
    let server = null;
    try {
      server = await start({ folder: own, under });
      await measure(server, 10 * BATCH);
      for (const count of [deep / 10, deep])
        yield {
          row: `queues: ${count} messages of 256 B`,
          contender,
          figures: await measure(server, count),
        };
    } catch (error) {
      if (!(error instanceof Missing)) throw error;
      yield { row: 'queues', contender, figures: {}, missing: error.message };
    } finally {
      await server?.end('SIGTERM');
    }
  }
}

async function measure({ pid, connect }, count) {
  const workers = await Promise.all(Array.from({ length: WORKERS }, (_, n) => connect(`w${n}`)));
  const timed = (work) => timeOf(pid, () => Promise.all(workers.map(work)));
  let [batches, received] = [count / BATCH, 0];
  const publishing = await timed(async ({ publish }) => {
    while (batches-- > 0) {
      const noise = randomBytes((BATCH * BODY_BYTES * 3) / 4).toString('base64');
      await publish(
        Array.from({ length: BATCH }, (_, n) => noise.slice(n * BODY_BYTES, (n + 1) * BODY_BYTES)),
      );
    }
  });
  const all = Promise.withResolvers();
  const handle = ({ length }) => {
    if (length !== BODY_BYTES) throw new Error(`a body has ${length} bytes`);
    if (++received === count) all.resolve();
  };
  const draining = await timed(({ drain }) => drain(handle, all.promise));
  for (const worker of workers) await worker.close();
  if (received !== count) throw new Error(`received ${received} of ${count} messages`);
  return {
    'published/s': count / publishing.seconds,
    'acknowledged/s': count / draining.seconds,
    'both/s': count / (publishing.seconds + draining.seconds),
    'server CPU µs a message': (publishing.cpuMicroseconds + draining.cpuMicroseconds) / count,
    'peak MiB': (await memoryOf(pid)).peakMib,
  };
}

async function varve(
  { folder, under, entry },
  settings = {},
  hasProperties = 'max_priority' in settings,
) {
  const server = await startServerProcess({ data: folder, under, entry });
  const priorities = hasProperties
    ? [0, 1, 2, 3, 4].map((n) => Buffer.from(`{"priority":${n}}`))
    : [];
  const recordOf = (text, n) => ({
    body: Buffer.from(text),
    contentType: 'text/plain; charset=utf-8',
    properties: priorities[n % 5],
  });
  async function connect(member) {
    const connection = await RawConnection.open(server.port);
    const call = async (method, action, json) => {
      const request = {
        method,
        path: `/v1/queues/q${action}`,
        contentType: 'application/json',
        body: Buffer.from(JSON.stringify(json)),
      };
      return JSON.parse((await connection.send(encodeRequest(request))).body.toString());
    };
    await call('PUT', '', settings);
    return {
      publish(texts) {
        const records = encodeRecords(texts.map(recordOf));
        const body = Buffer.concat([encodeFrameHeader({ count: texts.length, records }), records]);
        return connection.send(
          encodeRequest({
            method: 'POST',
            path: '/v1/queues/q/messages',
            contentType: MESSAGES_TYPE,
            body,
          }),
        );
      },
      async drain(handle) {
        let settle = null;
        do {
          const { claim, messages } = await call('POST', '/receive', {
            member,
            max: BATCH,
            settle,
          });
          for (const { text } of messages) handle(text);
          settle = claim && { claim };
        } while (settle);
      },
      close: () => connection.close(),
    };
  }
  return { ...server, connect };
}

async function rabbitmq(place) {
  const server = await startRabbitmq(place);
  async function connect() {
    const client = await amqp.connect(server.amqpUrl, { noDelay: true });
    const channel = await client.createConfirmChannel();
    await channel.assertQueue('q', { arguments: { 'x-queue-type': 'quorum' } });
    await channel.prefetch(2 * BATCH);
    return {
      publish(texts) {
        for (const text of texts) channel.sendToQueue('q', Buffer.from(text), { persistent: true });
        return channel.waitForConfirms();
      },
      async drain(handle, all) {
        await channel.consume('q', (message) => {
          handle(message.content);
          if (message.fields.deliveryTag % BATCH === 0) channel.ack(message, true);
        });
        await all;
        channel.ackAll();
        await channel.checkQueue('q');
      },
      close: () => client.close(),
    };
  }
  return { ...server, connect };
}

async function redis({ folder, under }) {
  const server = await startRedis(folder, { under, bodies: [] });
  async function connect(member) {
    const client = new Redis(server.port, '127.0.0.1');
    if (member === 'w0')
      await client.multi().del('q').xgroup('CREATE', 'q', 'g', 0, 'MKSTREAM').exec();
    return {
      publish: (texts) =>
        client.pipeline(texts.map((text) => ['xadd', 'q', '*', 'd', text])).exec(),
      async drain(handle) {
        for (;;) {
          const entries = (
            await client.xreadgroup('GROUP', 'g', member, 'COUNT', BATCH, 'STREAMS', 'q', '>')
          )?.[0][1];
          if (!entries) return;
          for (const [, [, text]] of entries) handle(text);
          await client.xack('q', 'g', ...entries.map(([id]) => id));
        }
      },
      close: () => client.disconnect(),
    };
  }
  return { ...server, connect };
}
