/** Jobs through each product's own client library. BullMQ runs on a Redis that syncs every write. */
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { startServerProcess } from '../../support/server-process.ts';
import { Missing } from '../contender.ts';
import { startRedis } from '../contenders/redis.ts';
import { memoryOf } from '../memory.ts';
import { BASELINE, runRounds, type Trial } from '../rounds.ts';

const PACKAGES = ['bullmq@6.9.14', 'ioredis@6.2.0'];
/** A count, because in equal times a slower contender would compile less of its code. */
const WARM_UP_MESSAGES = 12_000;
const QUICK_WARM_UP_MESSAGES = 500;
const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));
const BARE_SERVER = pathOf('../bare-server.ts');
const SERVER = pathOf('../../../lib/server/server.ts');
/** The only row that has the floor: a Node server that writes and syncs each body, and nothing else. */
const FLOOR_ROW = 'one publish at a time';

const ROWS = {
  '64 concurrent publishes': { load: 'publishing', callers: 64 },
  'publish to handler, 64 in flight': { load: 'handling', callers: 64 },
  'working off a backlog': { load: 'backlog' },
  [FLOOR_ROW]: { load: 'publishing', callers: 1 },
  'publish to handler, one at a time': { load: 'handling', callers: 1 },
};

export async function* measureClients({ folder, under, baseline }, { quick, peers, only }) {
  await using started = new AsyncDisposableStack();
  const data = `${folder}/clients`;
  await mkdir(data);
  const start = async (name: string, transport?: string, entry = SERVER) =>
    started.use(await startVarve({ data: `${data}/${name}`, under, entry }, transport));
  const products = {
    varve: await start('varve'),
    'varve, fetch': await start('fetch', 'fetch'),
    ...(baseline && { [BASELINE]: await start('baseline', 'node', baseline) }),
    ...(peers && { BullMQ: started.use(await startBullMq(data, under)) }),
  };
  const floors = {
    'floor, fetch': started.use(await startFloor({ data, under }, 'fetch')),
    'floor, node:http': started.use(await startFloor({ data, under }, 'node')),
  };
  const warmUp = quick ? QUICK_WARM_UP_MESSAGES : WARM_UP_MESSAGES;
  for (const bytes of [256, 2_048])
    for (const [title, load] of Object.entries(ROWS)) {
      const row = `clients with ${bytes} B: ${title}`;
      if (!row.includes(only)) continue;
      const task = { ...load, bytes, name: row.replaceAll(/\W/g, '') };
      const contenders = { ...products, ...(title === FLOOR_ROW && floors) };
      const entries = Object.entries(contenders).map(([contender, { pid, client }]) => ({
        row,
        contender,
        pid,
        isPeer: contender === 'BullMQ',
        open: () => startClient({ ...task, client: client() }, warmUp),
      }));
      const results = await runRounds(entries, { rounds: quick ? 2 : 7, warmUps: 0 });
      results[0].figures['peak MiB'] = (await memoryOf(products.varve.pid)).peakMib;
      yield* results;
    }
}

async function startClient(task: object, warmUpMessages: number): Promise<Trial> {
  const child = fork(pathOf('./client-process.ts'), [JSON.stringify(task)]);
  const ended = once(child, 'exit');
  async function reply() {
    const [result] = await Promise.race([once(child, 'message'), ended.then(() => [])]);
    if (result === undefined) throw new Error("the client's process ended");
    return result;
  }
  function ask(command: string, argument?: number) {
    child.send([command, argument]);
    return reply();
  }
  await reply();
  await ask('warmUp', warmUpMessages);
  return {
    prepare: () => ask('prepare'),
    round: () => ask('round'),
    async close() {
      if (!child.connected) return;
      await ask('close');
      child.disconnect();
      await ended;
    },
  };
}

async function startVarve(place, transport) {
  const server = await startServerProcess(place);
  const library = place.entry.replace(/(?:server\/)?server\.ts$/, 'client/connect.ts');
  return {
    pid: server.pid,
    client: () => ({ kind: 'varve', library, port: server.port, transport }),
    [Symbol.asyncDispose]: () => server.end('SIGTERM'),
  };
}

async function startFloor(place, transport) {
  const server = await startServerProcess({ ...place, entry: BARE_SERVER, flags: ['--sync'] });
  return {
    pid: server.pid,
    client: () => ({ kind: 'floor', port: server.port, transport }),
    [Symbol.asyncDispose]: () => server.end(),
  };
}

/** Installs the library into the benchmark's folder, because nothing else needs it. */
async function startBullMq(folder, under) {
  execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', '--silent', ...PACKAGES]);
  const server = await startRedis(folder, { under, bodies: [] }).catch((error) =>
    error instanceof Missing ? { missing: error, end() {} } : Promise.reject(error),
  );
  return {
    pid: server.pid,
    client() {
      if (server.missing) throw server.missing;
      return { kind: 'bullMq', folder, port: server.port };
    },
    [Symbol.asyncDispose]: async () => await server.end(),
  };
}
