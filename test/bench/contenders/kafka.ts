/** One Kafka broker with one partition, which syncs every batch. By default it leaves that to the operating system. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { Missing } from '../contender.ts';
import { LARGE_BYTES } from '../messages.ts';
import { freePort, startPeer } from './peer-process.ts';

const CLIENT = '@platformatic/kafka';
const HINT = `set KAFKA_HOME to Kafka 4, and run npm install --prefix "$KAFKA_HOME" ${CLIENT}@2`;
const TOPIC = 'batches';

/** It takes part only in batches and catch-up. */
export async function startKafka(folder, { under, bodies }) {
  const home = process.env['KAFKA_HOME'];
  if (!home || !existsSync(`${home}/node_modules/${CLIENT}`)) throw new Missing(HINT);
  const { Admin, Consumer, Producer } = createRequire(`${home}/`)(CLIENT);
  const port = await freePort();
  const server = await startBroker({ folder, under, home, port });
  const options = { clientId: 'bench', bootstrapBrokers: [`127.0.0.1:${port}`], retries: 30 };
  const admin = new Admin(options);
  await admin.createTopics({ topics: [TOPIC], partitions: 1, replicas: 1 });
  await admin.close();
  const producer = new Producer(options);
  const messages = bodies.map((body) => ({ topic: TOPIC, value: Buffer.from(body) }));
  return {
    name: 'Kafka',
    durability: 'synced before the acknowledgement',
    pid: server.pid,
    batchForms: ['produce'],
    batches: async (_form, lanes) => ({
      messages: messages.length,
      senders: Array(lanes).fill(() => producer.send({ acks: -1, messages })),
      close() {},
    }),
    readForms: ['consumer'],
    read(_form, count) {
      const limits = { maxBytes: 8 << 20, maxBytesPerPartition: 8 << 20, highWaterMark: 8_192 };
      const groupId = randomBytes(8).toString('hex');
      return readAll(new Consumer({ ...options, ...limits, groupId, maxWaitTime: 100 }), count);
    },
    end: () => producer.close(true).finally(() => server.end()),
  };
}

async function startBroker({ folder, under, home, port }) {
  const [controller, config] = [await freePort(), `${folder}/kafka.properties`];
  const settings = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@127.0.0.1:${controller}`,
    'controller.listener.names': 'CONTROLLER',
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controller}`,
    'log.dirs': `${folder}/kafka`,
    'log.flush.interval.messages': 1,
    'message.max.bytes': 4 << 20,
    'offsets.topic.replication.factor': 1,
    'offsets.topic.num.partitions': 1,
    'group.initial.rebalance.delay.ms': 0,
  };
  await writeFile(
    config,
    Object.entries(settings)
      .map((pair) => `${pair.join('=')}\n`)
      .join(''),
  );
  const java = ['-Xmx1g', '-XX:+UseG1GC', '-cp', `${home}/libs/*`];
  const cluster = `--cluster-id=${randomBytes(16).toString('base64url')}`;
  execFileSync('java', [...java, 'kafka.tools.StorageTool', 'format', cluster, '-c', config], {
    stdio: 'ignore',
  });
  return await startPeer([...under, 'java', ...java, 'kafka.Kafka', config], { port, hint: HINT });
}

async function readAll(consumer, count) {
  const messages = await consumer.consume({ topics: [TOPIC], mode: 'earliest', autocommit: false });
  let read = 0;
  await new Promise((resolve, reject) =>
    messages.on('error', reject).on('data', ({ offset, value }) => {
      if (Number(offset) !== read++ || value.length !== LARGE_BYTES)
        reject(new Error(`message ${offset} instead of ${read - 1}`));
      if (read === count) resolve();
    }),
  );
  // Leaving the group is no part of the read.
  consumer.close(true).catch(() => {});
}
