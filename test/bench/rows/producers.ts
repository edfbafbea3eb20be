/** The memory of a server under many stream or AMQP producers, and the rate of a single one (Linux). */
import { mkdtemp, rm } from 'node:fs/promises';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { memoryOf } from '../memory.ts';
import {
  openAmqpProducer,
  openStreamProducer,
  type Producer,
  WINDOW_MESSAGES,
} from '../raw-producers.ts';
import { BASELINE, type Entry, runRounds } from '../rounds.ts';

const PROTOCOLS = { stream: openStreamProducer, amqp: openAmqpProducer };
const STREAMS = 10;
const ROUND_WINDOWS = 4;
const LOADS = [
  { count: 1, store: 'folder' },
  { count: 1, store: 'table' },
  { count: 100, store: 'folder' },
  { count: 100, store: 'table' },
  { count: 1_000, store: 'folder' },
];
const QUICK_MESSAGES_MAX = 1_000_000;

export async function* measureProducers(place, { only, quick }) {
  for (const { count, store } of LOADS) {
    for (const [protocol, open] of Object.entries(PROTOCOLS)) {
      const row = `producers ${count}, ${store}, ${protocol}`;
      if (!row.includes(only)) continue;
      await using stack = new AsyncDisposableStack();
      const start = (options) => startServer(stack, { ...place, store, ...options });
      const measure = count === 1 ? measureOne : measureCrowd;
      yield* await measure({ row, start, open, count, quick, baseline: place.baseline });
    }
  }
}

async function startServer(
  stack: AsyncDisposableStack,
  { folder, store, under, entry, nodeOptions = '' },
): Promise<ServerProcess> {
  const data = await mkdtemp(`${folder}/producers-`);
  stack.defer(() => rm(data, { recursive: true }));
  const flags = ['--stream-port=0', '--amqp-port=0'];
  const environment = { NODE_OPTIONS: nodeOptions, AWS_EC2_METADATA_DISABLED: 'true' };
  if (store === 'table') {
    const { url } = stack.adopt(await startEmulator(), (emulator) => emulator.stop());
    flags.push('--store=aws', '--bucket=producers', '--table=producers', '--create-store');
    Object.assign(environment, EMULATOR_ENVIRONMENT, { AWS_ENDPOINT_URL: url });
  }
  const server = await startServerProcess({ data, under, entry, flags, environment });
  stack.defer(() => server.end());
  for (let at = 0; at < STREAMS; at++)
    await fetch(`${server.url}/v1/streams/s${at}`, { method: 'PUT' });
  return server;
}

/** Every producer sends all its messages at once, as in a backfill. */
async function measureCrowd({ row, start, open, count, quick }) {
  const each = quick ? Math.min(QUICK_MESSAGES_MAX / count, WINDOW_MESSAGES) : WINDOW_MESSAGES;
  const server: ServerProcess = await start({ nodeOptions: '--max-old-space-size=256' });
  const producers: Producer[] = [];
  for (let at = 0; at < count; at++) producers.push(await open(server, `s${at % STREAMS}`));
  const startMs = performance.now();
  await Promise.all(producers.map((producer) => producer.send(each)));
  const seconds = (performance.now() - startMs) / 1_000;
  let stored = 0;
  for (let at = 0; at < STREAMS; at++)
    stored += (await (await fetch(`${server.url}/v1/streams/s${at}`)).json()).messages;
  if (stored !== count * each) throw new Error(`the streams have ${stored} messages`);
  const figures = { confirmed: stored, seconds, 'peak MiB': (await memoryOf(server.pid)).peakMib };
  return [{ row, contender: 'varve', figures }];
}

async function measureOne({ row, start, open, quick, baseline }) {
  const entries: Entry[] = [];
  for (const contender of baseline ? ['varve', BASELINE] : ['varve']) {
    const server: ServerProcess = await start({
      entry: contender === BASELINE ? baseline : undefined,
    });
    const producer: Producer = await open(server, 's0');
    const round = async () => {
      const startMs = performance.now();
      for (let sent = 0; sent < ROUND_WINDOWS; sent++) await producer.send(WINDOW_MESSAGES);
      return {
        perSecond: (ROUND_WINDOWS * WINDOW_MESSAGES * 1_000) / (performance.now() - startMs),
      };
    };
    entries.push({
      row,
      contender,
      pid: server.pid,
      isPeer: false,
      open: () => ({ round, close: producer.close }),
    });
  }
  return await runRounds(entries, quick ? { rounds: 1, warmUps: 0 } : { rounds: 9, warmUps: 2 });
}
