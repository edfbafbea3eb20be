/** Jobs through each product's own client library. BullMQ runs on a Redis that syncs every write. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { request } from 'node:http';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { connect } from '../../../lib/client/connect.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { Missing } from '../contender.ts';
import { startRedis } from '../contenders/redis.ts';
import { memoryOf } from '../memory.ts';
import { BASELINE, runRounds } from '../rounds.ts';

const PACKAGES = ['bullmq@6.9.0', 'ioredis@6.0.0'];
const CONCURRENCY = 16;
const ROUND_MS = 1_000;
const BACKLOG = 3_000;
const BARE_SERVER = fileURLToPath(new URL('../bare-server.ts', import.meta.url));
/** The only row that has the floor: a Node server that writes and syncs each body, and nothing else. */
const FLOOR_ROW = 'one publish at a time';

const ROWS = {
  '64 concurrent publishes': (queue, job) => publishing(queue, job, 64),
  'publish to handler, 64 in flight': (queue, job) => handling(queue, job, 64),
  'working off a backlog': backlog,
  [FLOOR_ROW]: (queue, job) => publishing(queue, job, 1),
  'publish to handler, one at a time': (queue, job) => handling(queue, job, 1),
};

export async function* measureClients({ folder, under, baseline }, { quick, peers, only }) {
  await using started = new AsyncDisposableStack();
  const data = `${folder}/clients`;
  await mkdir(data);
  const products = {
    varve: started.use(await startVarve({ data: `${data}/varve`, under })),
    'varve, node transport': started.use(
      await startVarve({ data: `${data}/node`, under }, { transport: 'node' }),
    ),
    ...(baseline && {
      [BASELINE]: started.use(
        await startVarve({ data: `${data}/baseline`, under, entry: baseline }),
      ),
    }),
    ...(peers && { BullMQ: started.use(await startBullMq(data, under)) }),
  };
  const floors = {
    'floor, fetch': started.use(await startFloor({ data, under }, postWithFetch)),
    'floor, node:http': started.use(await startFloor({ data, under }, postWithHttp)),
  };
  const noise = randomBytes(1 << 22).toString('base64');
  for (const bytes of [256, 2_048])
    for (const [title, trial] of Object.entries(ROWS)) {
      const row = `clients with ${bytes} B: ${title}`;
      if (!row.includes(only)) continue;
      let id = 0;
      const job = () => {
        const at = (++id * bytes) % (noise.length - bytes);
        return { id, text: noise.slice(at, at + bytes - 22) };
      };
      const contenders = { ...products, ...(title === FLOOR_ROW && floors) };
      const entries = Object.entries(contenders).map(([contender, { pid, queue }]) => ({
        row,
        contender,
        pid,
        isPeer: contender === 'BullMQ',
        open: async () => trial(await queue(row.replaceAll(/\W/g, '')), job),
      }));
      const results = await runRounds(
        entries,
        quick ? { rounds: 2, warmUps: 2 } : { rounds: 5, warmUps: 4 },
      );
      results[0].figures['peak MiB'] = (await memoryOf(products.varve.pid)).peakMib;
      yield* results;
    }
}

async function repeat(callers, call) {
  const startMs = performance.now();
  let count = 0;
  const caller = async () => {
    for (; performance.now() < startMs + ROUND_MS; count++) await call();
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return { perSecond: (1_000 * count) / (performance.now() - startMs) };
}

function publishing(queue, job, callers) {
  return { round: () => repeat(callers, () => queue.publish(job())), close: queue.close };
}

function handling(queue, job, callers) {
  const waiting = new Map();
  const stop = queue.work(({ id }) => {
    waiting.get(id)();
    waiting.delete(id);
  });
  const call = (one = job()) =>
    Promise.all([new Promise((resolve) => waiting.set(one.id, resolve)), queue.publish(one)]);
  return { round: () => repeat(callers, call), close: () => stop().then(queue.close) };
}

/** Includes the start of the worker and its last acknowledgement. */
function backlog(queue, job) {
  return {
    async prepare() {
      for (let count = 0; count < BACKLOG; count += 1_000)
        await queue.publishAll(Array.from({ length: 1_000 }, job));
    },
    async round() {
      const [startMs, all] = [performance.now(), Promise.withResolvers()];
      let count = 0;
      const stop = queue.work(() => ++count === BACKLOG && all.resolve());
      await all.promise.then(stop);
      return { perSecond: (1_000 * BACKLOG) / (performance.now() - startMs) };
    },
    close: queue.close,
  };
}

async function startVarve(place, options = {}) {
  const server = await startServerProcess(place);
  const library = place.entry
    ? await import(`${dirname(place.entry)}/client/connect.ts`)
    : { connect };
  const varve = library.connect({ url: `http://127.0.0.1:${server.port}`, ...options });
  return {
    pid: server.pid,
    async queue(name) {
      const queue = varve.queue(name);
      await queue.declare();
      return {
        publish: (json) => queue.publish({ json }),
        publishAll: (jobs) => queue.publish(jobs.map((json) => ({ json }))),
        work(handle) {
          const stop = new AbortController();
          const working = queue.work(async (message) => void handle(message.json()), {
            concurrency: CONCURRENCY,
            signal: stop.signal,
          });
          return () => stop.abort() ?? working;
        },
        close: () => queue.delete(),
      };
    },
    [Symbol.asyncDispose]: () => server.end('SIGTERM'),
  };
}

async function startFloor(place, post) {
  const server = await startServerProcess({ ...place, entry: BARE_SERVER, flags: ['--sync'] });
  const url = `http://127.0.0.1:${server.port}`;
  return {
    pid: server.pid,
    queue: async () => ({ publish: (json) => post(url, JSON.stringify(json)), close() {} }),
    [Symbol.asyncDispose]: () => server.end(),
  };
}

async function postWithFetch(url, body) {
  const response = await fetch(url, { method: 'POST', body });
  return await response.json();
}

async function postWithHttp(url, body) {
  const response = await new Promise((resolve, reject) =>
    request(url, { method: 'POST' }, resolve).on('error', reject).end(body),
  );
  return JSON.parse(await text(response));
}

/** Installs the library into the benchmark's folder, because nothing else needs it. */
async function startBullMq(folder, under) {
  execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', '--silent', ...PACKAGES]);
  const { Queue, Worker } = createRequire(`${folder}/`)('bullmq');
  const server = await startRedis(folder, { under, bodies: [] }).catch((error) =>
    error instanceof Missing ? { missing: error, end() {} } : Promise.reject(error),
  );
  const connection = { host: '127.0.0.1', port: server.port };
  return {
    pid: server.pid,
    async queue(name) {
      if (server.missing) throw server.missing;
      const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
      return {
        publish: (data) => queue.add('job', data),
        publishAll: (jobs) => queue.addBulk(jobs.map((data) => ({ name: 'job', data }))),
        work(handle) {
          const worker = new Worker(name, async ({ data }) => void handle(data), {
            connection,
            concurrency: CONCURRENCY,
          });
          return () => worker.close();
        },
        async close() {
          await queue.close();
          const redis = new Redis(connection);
          await redis.flushall();
          redis.disconnect();
        },
      };
    },
    [Symbol.asyncDispose]: async () => await server.end(),
  };
}
