/** amqplib against Varve and a RabbitMQ quorum queue. Both confirm only after an fsync. */
import { randomBytes } from 'node:crypto';
import amqp from 'amqplib';
import { startServerProcess } from '../../support/server-process.ts';
import { Missing } from '../contender.ts';
import { startRabbitmq } from '../contenders/rabbitmq-process.ts';
import { memoryOf } from '../memory.ts';
import { BASELINE, runRounds } from '../rounds.ts';

const IN_FLIGHT = 256;
const PREFETCH = 1_000;
const CONNECTIONS = 1_000;
const BODY_BYTES = 256;
const ROUND_MESSAGES = 50_000;

export async function* measureAmqp({ folder, under, baseline }, { quick, peers }) {
  await using started = new AsyncDisposableStack();
  const varve = (name, entry) => () =>
    startServerProcess({ data: `${folder}/amqp-${name}`, under, entry, flags: ['--amqp-port=0'] });
  const starts = {
    varve: varve('varve'),
    ...(baseline && { [BASELINE]: varve(BASELINE, baseline) }),
    ...(peers && { rabbitmq: () => startRabbitmq({ folder: `${folder}/amqp-rabbitmq`, under }) }),
  };
  const servers = new Map();
  for (const [contender, start] of Object.entries(starts)) {
    try {
      const server = started.adopt(await start(), (running) => running.end());
      servers.set(contender, server);
      yield { row: 'amqp 1,000 connections', contender, figures: await measureConnections(server) };
    } catch (error) {
      if (!(error instanceof Missing)) throw error;
      yield { row: 'amqp', contender, figures: {}, missing: error.message };
    }
  }
  const trials = { 'amqp confirmed publishes': publishTrial, 'amqp consuming': consumeTrial };
  for (const [row, trial] of Object.entries(trials)) {
    const entries = Array.from(servers, ([contender, server]) => {
      const isPeer = contender !== 'varve';
      return { row, contender, pid: server.pid, isPeer, open: () => trial(server) };
    });
    yield* await runRounds(entries, quick ? { rounds: 3, warmUps: 1 } : { rounds: 7, warmUps: 2 });
  }
  for (const [contender, { pid }] of servers) {
    const figures = { 'peak MiB': (await memoryOf(pid)).peakMib };
    yield { row: 'amqp all of the above', contender, figures };
  }
}

async function open({ amqpUrl }) {
  const client = await amqp.connect(amqpUrl, { noDelay: true });
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('q', { arguments: { 'x-queue-type': 'quorum' } });
  await channel.prefetch(PREFETCH);
  return { client, channel };
}

/** Each message has its own body and id. */
async function publishAll(channel) {
  const noise = randomBytes(ROUND_MESSAGES * BODY_BYTES);
  const publish = (n) =>
    new Promise((resolve, reject) =>
      channel.sendToQueue(
        'q',
        noise.subarray(n * BODY_BYTES, (n + 1) * BODY_BYTES),
        { persistent: true, messageId: String(n) },
        (error) => (error ? reject(error) : resolve()),
      ),
    );
  let sent = 0;
  await Promise.all(
    Array.from({ length: IN_FLIGHT }, async () => {
      while (sent < ROUND_MESSAGES) await publish(sent++);
    }),
  );
}

/** Each message has its own ack. */
async function consumeAll(channel) {
  const all = Promise.withResolvers();
  let received = 0;
  const { consumerTag } = await channel.consume('q', (message) => {
    if (message.properties.messageId !== String(received))
      all.reject(new Error(`message ${received} is missing`));
    channel.ack(message);
    if (++received === ROUND_MESSAGES) all.resolve();
  });
  await all.promise;
  await channel.cancel(consumerTag);
}

async function trialOf(server, prepare, work) {
  const { client, channel } = await open(server);
  return {
    prepare: () => prepare(channel),
    async round() {
      const startMs = performance.now();
      await work(channel);
      return { perSecond: (ROUND_MESSAGES * 1_000) / (performance.now() - startMs) };
    },
    close: () => channel.deleteQueue('q').then(() => client.close()),
  };
}

const publishTrial = (server) => trialOf(server, (channel) => channel.purgeQueue('q'), publishAll);
const consumeTrial = (server) => trialOf(server, publishAll, consumeAll);

/** Each connection consumes from one shared queue and publishes a message to it. */
async function measureConnections(server) {
  const all = [];
  while (all.length < CONNECTIONS)
    all.push(...(await Promise.all(Array.from({ length: 50 }, () => open(server)))));
  await Promise.all(
    all.map(async ({ channel }) => {
      await channel.consume('q', (message) => message && channel.ack(message));
      channel.sendToQueue('q', randomBytes(BODY_BYTES));
      await channel.waitForConfirms();
    }),
  );
  while ((await all[0].channel.checkQueue('q')).messageCount > 0);
  await Promise.all(all.map(({ channel }) => channel.checkQueue('q')));
  const { residentMib, peakMib } = await memoryOf(server.pid);
  await all[0].channel.deleteQueue('q');
  await Promise.all(all.map(({ client }) => client.close()));
  return { 'resident MiB': residentMib, 'peak MiB': peakMib };
}
