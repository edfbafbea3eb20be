/** Push delivery from a server to a loopback URL in this process. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { encodeRequest, RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { timeOf } from '../cpu-time.ts';
import { memoryOf } from '../memory.ts';

const RATE = 200;
const BODY_BYTES = 256;
const CONNECTIONS = 16;
const STREAM = '/v1/streams/s';

export async function* measurePush({ folder, under }, { quick }) {
  const targets = quick ? 1_000 : 10_000;
  const rows = {
    [`push: publish to a loopback URL, ${RATE} a second`]: (rig) => latency(rig, quick ? 2 : 15),
    [`push: batches of 100 to a loopback URL, ${targets} targets configured`]: (rig) =>
      throughput(rig, { targets, count: targets * 100 }),
  };
  for (const [index, [row, measure]] of Object.entries(rows).entries()) {
    await using rig = await startRig({ data: `${folder}/push-${index}`, under });
    yield { row, contender: 'varve', figures: await measure(rig) };
  }
}

/** From before the publish request to the handler having read the message. */
async function latency(rig, seconds) {
  const [warmUp, count] = [2 * RATE, seconds * RATE];
  const times = [];
  const all = Promise.withResolvers();
  rig.handle = ({ sentMs }) =>
    times.push(performance.now() - sentMs) === warmUp + count && all.resolve();
  await rig.call('PUT', `${STREAM}/groups/g/push`, { url: rig.url });
  const [startMs, publishes] = [performance.now(), []];
  for (let index = 0; index < warmUp + count; index++) {
    await pause(Math.max(0, startMs + (index * 1_000) / RATE - performance.now()));
    const messages = [{ json: { sentMs: performance.now() } }];
    publishes.push(rig.call('POST', `${STREAM}/messages`, { messages }));
  }
  await Promise.all([...publishes, all.promise]);
  const sorted = times.slice(warmUp).sort((a, b) => a - b);
  return { 'p50 ms': sorted[Math.floor(count / 2)], 'p99 ms': sorted[Math.floor(count * 0.99)] };
}

/** Drains a backlog, including the last acknowledgement. Each of the idle targets has its own queue. */
async function throughput(rig, { targets, count }) {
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

async function repeat(times, work) {
  let next = 0;
  const worker = async () => {
    while (next < times) await work(next++);
  };
  await Promise.all(Array.from({ length: CONNECTIONS / 4 }, worker));
}

/** A server with the group `g` on the stream `s`, and an endpoint that passes each body to `handle`. */
async function startRig(place) {
  const server = await startServerProcess(place);
  const endpoint = createServer(async (request, response) => {
    rig.handle(await json(request));
    response.end();
  });
  await once(endpoint.listen(0, '127.0.0.1'), 'listening');
  const idle = await Promise.all(
    Array.from({ length: CONNECTIONS }, () => RawConnection.open(server.port)),
  );
  const rig = {
    pid: server.pid,
    url: `http://127.0.0.1:${endpoint.address().port}`,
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
  await rig.call('PUT', STREAM, {});
  await rig.call('PUT', `${STREAM}/groups/g`, {});
  return rig;
}
