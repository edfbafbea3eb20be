/** rabbitmq-stream-js-client against Varve and RabbitMQ 4. Only Varve syncs before it confirms. */
import { randomBytes } from 'node:crypto';
import { Offset } from 'rabbitmq-stream-js-client';
import { connectStream } from '../../e2e/stream/js-client.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { Missing } from '../contender.ts';
import { freePort } from '../contenders/peer-process.ts';
import { startRabbitmq } from '../contenders/rabbitmq-process.ts';
import { runRounds } from '../rounds.ts';

const BODY_BYTES = 256;
const ROUND_MESSAGES = 100_000;
/** The default of the Java client. */
const IN_FLIGHT = 10_000;

const SHAPES = {
  'body only': () => ({}),
  'five fields': (n) => ({
    messageProperties: { messageId: `m${n}`, contentType: 'application/x-protobuf' },
    applicationProperties: { region: 'eu', tenant: `t${n % 100}`, attempt: 1 },
  }),
};

export async function* measureStreamProtocol({ folder, under }, { quick, peers }) {
  await using started = new AsyncDisposableStack();
  const starts = {
    varve: () =>
      startServerProcess({ data: `${folder}/stream`, under, flags: ['--stream-port=0'] }),
    ...(peers && {
      rabbitmq: async () =>
        startRabbitmq({ folder: `${folder}/stream-rabbitmq`, under, streamPort: await freePort() }),
    }),
  };
  const servers = new Map();
  for (const [contender, start] of Object.entries(starts)) {
    try {
      servers.set(
        contender,
        started.adopt(await start(), (running) => running.end()),
      );
    } catch (error) {
      if (!(error instanceof Missing)) throw error;
      yield { row: 'stream-protocol', contender, figures: {}, missing: error.message };
    }
  }
  for (const [shape, optionsOf] of Object.entries(SHAPES)) {
    const stream = shape.replace(' ', '-');
    // Each round of deliveries reads the first round of publishes.
    for (const [action, work] of Object.entries({ publish: publishAll, deliver: consumeAll })) {
      const entries = Array.from(servers, ([contender, server]) => ({
        row: `stream-protocol ${action}, ${shape}`,
        contender,
        pid: server.pid,
        isPeer: contender !== 'varve',
        open: () => trialOf(server, stream, (client) => work(client, stream, optionsOf)),
      }));
      yield* await runRounds(entries, { rounds: quick ? 1 : 3, warmUps: 1 });
    }
  }
}

async function trialOf({ streamPort }, stream, work) {
  const client = await connectStream(streamPort);
  await client.createStream({ stream });
  return {
    async round() {
      const startMs = performance.now();
      await work(client);
      return { perSecond: (ROUND_MESSAGES * 1_000) / (performance.now() - startMs) };
    },
    close: () => client.close(),
  };
}

async function publishAll(client, stream, optionsOf) {
  const noise = randomBytes(ROUND_MESSAGES * BODY_BYTES);
  const publisher = await client.declarePublisher({ stream });
  let confirmed = 0;
  let progress = Promise.withResolvers();
  publisher.on('publish_confirm', (code, ids) => {
    confirmed += ids.length;
    if (code) progress.reject(new Error(`a publish failed with the code ${code}`));
    else progress.resolve();
  });
  for (let sent = 0; confirmed < ROUND_MESSAGES;) {
    if (sent < ROUND_MESSAGES && sent - confirmed < IN_FLIGHT) {
      const body = noise.subarray(sent * BODY_BYTES, (sent + 1) * BODY_BYTES);
      await publisher.send(body, optionsOf(sent++));
    } else {
      progress = Promise.withResolvers();
      await progress.promise;
    }
  }
  await client.deletePublisher(publisher.extendedId);
}

async function consumeAll(client, stream) {
  const all = Promise.withResolvers();
  let received = 0;
  const consumer = await client.declareConsumer({ stream, offset: Offset.first() }, (message) => {
    if (message.content.length !== BODY_BYTES) all.reject(new Error(`message ${received} is cut`));
    if (++received === ROUND_MESSAGES) all.resolve();
  });
  await all.promise;
  await client.closeConsumer(consumer.extendedId);
}
