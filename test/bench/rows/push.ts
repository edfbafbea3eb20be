/** Push delivery from a server to a loopback URL in this process. */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { encodeRequest, RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { measureBeside } from '../baseline.ts';
import { timeOf } from '../cpu-time.ts';
import { memoryOf } from '../memory.ts';
import { BASELINE, runRounds } from '../rounds.ts';

const RATE = 200;
const BODY_BYTES = 256;
const CONNECTIONS = 16;
const STREAM = '/v1/streams/s';
const QUEUE = '/v1/queues/q';
const EXPIRING = '/v1/queues/expiring';
const IN_FLIGHT = 64;
const RELAY = fileURLToPath(new URL('../bare-server.ts', import.meta.url));

export async function* measurePush(place, { quick }) {
  yield* measureSingles(place, quick);
  const targets = quick ? 1_000 : 10_000;
  const row = `push: batches of 100 to a loopback URL, ${targets} targets configured`;
  yield* await measureBeside(row, place, async ({ folder: data, ...server }) => {
    await using rig = await startRig({ data, ...server });
    return await throughput(rig, { targets, count: targets * 100 });
  });
}

/** The rows use the same servers, so the first one warms them up for the others. */
async function* measureSingles({ folder, under, baseline }, quick) {
  await using stack = new AsyncDisposableStack();
  const rigs = { relay: stack.use(await startRig({ data: folder, under, entry: RELAY })) };
  for (const [name, entry] of [['varve'], ...(baseline ? [[BASELINE, baseline]] : [])]) {
    const rig = stack.use(await startRig({ data: `${folder}/push-${name}`, under, entry }));
    for (const queue of [QUEUE, EXPIRING]) {
      await rig.call('PUT', queue, queue === QUEUE ? {} : { message_ttl: '1h' });
      await rig.call('PUT', `${queue}/push`, { url: rig.url });
    }
    rigs[name] = rig;
  }
  const rows = [
    [`push: single messages, ${IN_FLIGHT} in flight`, saturated, quick ? 1 : 5],
    [`push: single messages with a TTL, ${IN_FLIGHT} in flight`, saturated, 1, EXPIRING],
    [`push: publish to a loopback URL, ${RATE} a second`, paced, quick ? 1 : 7],
  ];
  for (const [row, round, warmUps, queue = QUEUE] of rows) {
    const entries = Object.entries(rigs).map(([contender, rig]) => ({
      row,
      contender,
      pid: rig.pid,
      isPeer: false,
      open: () => ({ round: () => timed(rig, round, queue) }),
    }));
    yield* await runRounds(entries, { rounds: quick ? 1 : 5, warmUps });
  }
}

/** A latency is from before the publish request to the handler having read the message. */
async function timed(rig, round, queue) {
  const [latencies, waiting, startMs] = [[], [], performance.now()];
  rig.handle = ({ id }) => waiting[id]();
  await round(async () => {
    const [sentMs, { promise, resolve }] = [performance.now(), Promise.withResolvers()];
    const message = {
      id: waiting.push(resolve) - 1,
      text: randomBytes(BODY_BYTES / 2 - 10).toString('hex'),
    };
    const handled = promise.then(() => latencies.push(performance.now() - sentMs));
    await Promise.all([handled, rig.call('POST', `${queue}/messages`, message)]);
  });
  return { perSecond: (1_000 * latencies.length) / (performance.now() - startMs), latencies };
}

function saturated(send) {
  return repeat(5_000, send, IN_FLIGHT);
}

async function paced(send) {
  const [startMs, sending] = [performance.now(), []];
  for (let index = 0; index < 3 * RATE; index++) {
    await pause(Math.max(0, startMs + (index * 1_000) / RATE - performance.now()));
    sending.push(send());
  }
  await Promise.all(sending);
}

/** Drains a backlog, including the last acknowledgement. Each of the idle targets has its own queue. */
async function throughput(rig, { targets, count }) {
  await rig.call('PUT', STREAM, {});
  await rig.call('PUT', `${STREAM}/groups/g`, {});
  await repeat(targets - 1, async (index) => {
    await rig.call('PUT', `/v1/queues/q${index}`, {});
    await rig.call('PUT', `/v1/queues/q${index}/push`, { url: rig.url });
  });
  await repeat(count / 1_000, () => {
    const body = () => ({ text: randomBytes((BODY_BYTES * 3) / 4).toString('base64') });
    return rig.call('POST', `${STREAM}/messages`, {
      messages: Array.from({ length: 1_000 }, body),
    });
  });
  const all = Promise.withResolvers();
  let received = 0;
  rig.handle = ({ messages }) => {
    received += messages.length;
    if (received >= count) all.resolve();
  };
  const { seconds, cpuMicroseconds } = await timeOf(rig.pid, async () => {
    const target = { url: rig.url, format: 'batch', batch_size: 100 };
    await rig.call('PUT', `${STREAM}/groups/g/push`, target);
    await all.promise;
    while ((await rig.call('GET', `${STREAM}/groups/g`)).committed < count) await pause(1);
  });
  if (received !== count) throw new Error(`received ${received} of ${count} messages`);
  return {
    'messages/s': count / seconds,
    'server CPU µs a message': cpuMicroseconds / count,
    'peak MiB': (await memoryOf(rig.pid)).peakMib,
  };
}

async function repeat(times, work, workers = CONNECTIONS / 4) {
  let next = 0;
  const worker = async () => {
    while (next < times) await work(next++);
  };
  await Promise.all(Array.from({ length: workers }, worker));
}

/** A server, and an endpoint that passes each body to `handle`. */
async function startRig(place) {
  const endpoint = createServer(async (request, response) => {
    rig.handle(await json(request));
    response.end();
  });
  await once(endpoint.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${endpoint.address().port}`;
  const flags = place.entry === RELAY ? ['--sync', '--relay', url] : [];
  const server = await startServerProcess({ ...place, flags });
  const idle = await Promise.all(
    Array.from({ length: CONNECTIONS }, () => RawConnection.open(server.port)),
  );
  const rig = {
    pid: server.pid,
    url,
    handle: () => undefined,
    async call(method, path, value) {
      const connection = idle.shift() ?? (await RawConnection.open(server.port));
      const content = value && {
        contentType: 'application/json',
        body: Buffer.from(JSON.stringify(value)),
      };
      const { status, body } = await connection.send(encodeRequest({ method, path, ...content }));
      idle.push(connection);
      if (status >= 300) throw new Error(`${method} ${path} returned ${status}: ${body}`);
      return JSON.parse(body);
    },
    async [Symbol.asyncDispose]() {
      for (const connection of idle) connection.close();
      await server.end();
      endpoint.close().closeAllConnections();
    },
  };
  return rig;
}
