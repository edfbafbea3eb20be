/** One product's client under one load. Each has its own process, so that none runs code that another has warmed up. */
import { randomBytes } from 'node:crypto';
import { request } from 'node:http';
import { createRequire } from 'node:module';
import { text } from 'node:stream/consumers';
import { Redis } from 'ioredis';

const CONCURRENCY = 16;
const ROUND_MS = 1_000;
const BACKLOG = 3_000;

const LOADS = { publishing, handling, backlog };
const CLIENTS = { varve: varveQueue, bullMq: bullMqQueue, floor: floorQueue };

const { client, load, callers, bytes, name } = JSON.parse(process.argv[2]);
const noise = randomBytes(1 << 22).toString('base64');
let lastId = 0;
const trial = LOADS[load](await CLIENTS[client.kind](client, name), newJob, callers);

const COMMANDS = {
  async warmUp(messages) {
    for (let left = messages; left > 0;) {
      await trial.prepare?.();
      left -= (await trial.round(left)).count;
    }
  },
  prepare: () => trial.prepare?.(),
  async round() {
    const before = process.cpuUsage();
    const { count, perSecond } = await trial.round();
    const { user, system } = process.cpuUsage(before);
    return { perSecond, clientUs: (user + system) / count };
  },
  close: () => trial.close(),
};

process.on('message', async ([command, argument]) => {
  process.send((await COMMANDS[command](argument)) ?? {});
});
process.on('disconnect', () => process.exit());
process.send({});

function newJob() {
  const at = (++lastId * bytes) % (noise.length - bytes);
  return { id: lastId, text: noise.slice(at, at + bytes - 22) };
}

/** Calls for the time of a round, or else until `messages` have been sent. */
async function repeat(callers, call, messages?: number) {
  const startMs = performance.now();
  let count = 0;
  const goesOn = () =>
    messages === undefined ? performance.now() < startMs + ROUND_MS : count < messages;
  const caller = async () => {
    for (; goesOn(); count++) await call();
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return { count, perSecond: (1_000 * count) / (performance.now() - startMs) };
}

function publishing(queue, job, callers) {
  const call = () => queue.publish(job());
  return { round: (messages) => repeat(callers, call, messages), close: queue.close };
}

function handling(queue, job, callers) {
  const waiting = new Map();
  const stop = queue.work(({ id }) => {
    waiting.get(id)();
    waiting.delete(id);
  });
  const call = (one = job()) =>
    Promise.all([new Promise((resolve) => waiting.set(one.id, resolve)), queue.publish(one)]);
  return {
    round: (messages) => repeat(callers, call, messages),
    close: () => stop().then(queue.close),
  };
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
      return { count, perSecond: (1_000 * BACKLOG) / (performance.now() - startMs) };
    },
    close: queue.close,
  };
}

async function varveQueue({ library, port, transport }, name) {
  const { connect } = await import(library);
  const queue = connect({ url: `http://127.0.0.1:${port}`, transport }).queue(name);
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
}

function bullMqQueue({ folder, port }, name) {
  const { Queue, Worker } = createRequire(`${folder}/`)('bullmq');
  const connection = { host: '127.0.0.1', port };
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
}

function floorQueue({ port, transport }) {
  const post = transport === 'node' ? postWithHttp : postWithFetch;
  return { publish: (json) => post(`http://127.0.0.1:${port}`, JSON.stringify(json)), close() {} };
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
