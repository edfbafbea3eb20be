/** How the cost of requests grows with idle workers, waiting and dead messages, a busy key's backlog, and bindings. */
import { join } from 'node:path';
import { encodeRequest, RawConnection } from '../../support/http/raw-connection.ts';
import { startServerProcess } from '../../support/server-process.ts';

const ROUNDS = 300;

export async function measureGroupGrowth({ folder, under, entry, progress }) {
  const server = await startServerProcess({ data: join(folder, 'group-growth'), under, entry });
  const connections = [];
  // Each step opens its own connections, because the server closes idle ones.
  const connect = async () => {
    const connection = await RawConnection.open(server.port);
    connections.push(connection);
    return callerOn(connection);
  };
  const connectMany = (length) => Promise.all(Array.from({ length }, connect));
  try {
    const figures = {};
    for (const rows of [1_000, 10_000]) {
      progress(`groups, ${rows} rows`);
      Object.assign(figures, await withRows(await connectMany(16), rows));
    }
    for (const workers of [20, 200])
      figures[`ms a message, ${workers} idle workers`] = await withIdleWorkers(
        await connectMany(workers + 1),
      );
    for (const count of [10_000, 100_000])
      figures[`ms to reach another key behind ${count} of one`] = await withBusyKey(
        await connect(),
        count,
      );
    for (const count of [300, 3_000])
      figures[`bind + publish ms, ${count} bindings`] = await withBindings(await connect(), count);
    return figures;
  } finally {
    for (const connection of connections) connection.close();
    await server.end();
  }
}

function callerOn(connection) {
  return async (method, path, json) => {
    const request = {
      method,
      path: path.startsWith('/') ? path : `/v1/streams/${path}`,
      ...(json && { contentType: 'application/json', body: Buffer.from(JSON.stringify(json)) }),
    };
    return JSON.parse((await connection.send(encodeRequest(request))).body.toString());
  };
}

async function medianMs(operation) {
  const times = [];
  for (let round = 0; round < ROUNDS; round++) {
    const startMs = performance.now();
    await operation();
    times.push(performance.now() - startMs);
  }
  return times.sort((a, b) => a - b)[ROUNDS / 2];
}

async function withRows(callers, rows) {
  const [call] = callers;
  const group = `rows-${rows}/groups/g`;
  for (let at = 0; at <= 2 * rows; at += 1_000)
    await call('POST', `rows-${rows}/messages?create=true`, {
      messages: Array(1_000).fill({ text: 'work' }),
    });
  await call('PUT', group, {});
  const reject = async (caller, how) =>
    caller('POST', `${group}/nack`, {
      claim: (await caller('POST', `${group}/receive`, { max: 1 })).claim,
      ...how,
    });
  let left = 2 * rows;
  await Promise.all(
    callers.map(async (caller) => {
      while (left-- > 0) await reject(caller, left % 2 ? { delay: '1h' } : { terminal: true });
    }),
  );
  const figures = {
    [`receive + nack ms, ${rows} rows`]: await medianMs(() => reject(call, { delay: '1h' })),
    [`describe ms, ${rows} rows`]: await medianMs(() => call('GET', group)),
    [`list ms, ${rows} rows`]: await medianMs(() => call('GET', `${group}/deliveries?limit=10`)),
  };
  await call('POST', `${group}/redrive`, {});
  const startMs = performance.now();
  const { messages } = await call('POST', `${group}/receive`, { max: 1_000 });
  return {
    ...figures,
    'messages in a claim after a redrive': messages.length,
    'ms for that claim': performance.now() - startMs,
  };
}

async function withIdleWorkers([call, ...workers]) {
  const stream = `idle-${workers.length}`;
  await call('PUT', stream, {});
  await call('PUT', `${stream}/groups/g`, {});
  let handled = Promise.withResolvers();
  const working = workers.map(async (worker, at) => {
    for (;;) {
      const { claim, messages } = await worker('POST', `${stream}/groups/g/receive`, {
        member: `worker-${at}`,
        max: 1,
        wait: 20,
      });
      if (claim === null) continue;
      await worker('POST', `${stream}/groups/g/ack`, { claim });
      if (messages[0].text === 'stop') return;
      handled.resolve();
    }
  });
  const ms = await medianMs(async () => {
    handled = Promise.withResolvers();
    await call('POST', `${stream}/messages`, { messages: [{ text: 'work' }] });
    await handled.promise;
  });
  await call('POST', `${stream}/messages`, { messages: workers.map(() => ({ text: 'stop' })) });
  await Promise.all(working);
  return ms;
}

async function withBusyKey(call, count) {
  const [stream, group] = [`busy-${count}`, `busy-${count}/groups/g`];
  const messages = Array(1_000).fill({ text: 'work', key: 'busy' });
  for (let at = 0; at < count; at += messages.length)
    await call('POST', `${stream}/messages?create=true`, { messages });
  await call('POST', `${stream}/messages`, { messages: [{ text: 'work', key: 'other' }] });
  await call('PUT', group, { ordering: 'key' });
  await call('POST', `${group}/receive`, { member: 'a', max: 1 });
  const startMs = performance.now();
  const other = await call('POST', `${group}/receive`, { member: 'b', max: 1, wait: 20 });
  if (other.messages[0]?.key !== 'other') throw new Error('a busy key blocked another key');
  return performance.now() - startMs;
}

async function withBindings(call, count) {
  const exchange = `/v1/exchanges/e-${count}`;
  await call('PUT', 'bound', {});
  await call('PUT', exchange, { type: 'topic' });
  let bound = 0;
  const bind = () =>
    call('POST', `${exchange}/bindings`, {
      destination_type: 'stream',
      destination: 'bound',
      routing_key: `key.${++bound}.*`,
    });
  while (bound < count) await bind();
  return await medianMs(async () => {
    await bind();
    await call('POST', `${exchange}/messages`, {
      messages: [{ text: '', routing_key: `key.${bound}.a` }],
    });
  });
}
