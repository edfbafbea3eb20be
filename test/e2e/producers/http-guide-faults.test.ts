/** The producer and consumer of docs/http.md, unchanged, carry real events. Throughout, every third response is lost or cut. */
import { once } from 'node:events';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Client, connect } from '../../../lib/client/connect.ts';
import { type CuttingProxy, startCuttingProxy } from '../../support/client/cutting-proxy.ts';
import { fullTest } from '../../support/full-test.ts';
import {
  eventFile,
  handledBy,
  type PythonProcess,
  QUAKES,
  type Quake,
  startPython,
  succeeded,
} from '../../support/python-examples.ts';
import { runScript } from '../../support/run-script.ts';
import { type ServerProcess, startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const STREAM = 'quakes/all?';
const CONSUMER = { stream: STREAM, name: 'audit & more' };
const EVENTUALLY = { timeout: 60_000 };
/** For consecutive requests, the bytes of the response that arrive: all, none, a part of the head or of the body. */
const CUTS = [0, 30, 2_000].flatMap((bytes) => [undefined, bytes, undefined]);

let folder: ReturnType<typeof temporaryFolder>;
let server: ServerProcess;
let proxy: CuttingProxy;
let client: Client;

beforeEach(async () => {
  folder = temporaryFolder();
  server = await startServerProcess({ data: at('data') });
  let requests = 0;
  const cutAfter = (): number | undefined => CUTS[requests++ % CUTS.length];
  proxy = await startCuttingProxy({ port: server.port, cutAfter });
  client = connect({ url: server.url });
  await client.stream(STREAM).declare();
});

afterEach(async () => {
  await proxy[Symbol.asyncDispose]();
  await server.end();
  folder[Symbol.dispose]();
  expect(proxy.cuts()).toBeGreaterThan(0);
});

function at(name: string): string {
  return join(folder.path, name);
}

function startProducer(events: readonly Quake[]): PythonProcess {
  return startPython(['producer.py', STREAM, eventFile(events)], { VARVE_URL: proxy.url });
}

async function produce(start: number, end: number): Promise<void> {
  await succeeded(startProducer(QUAKES.slice(start, end)));
}

function startConsumer(...flags: string[]): PythonProcess {
  return startPython(['consumer.py', STREAM, CONSUMER.name, ...flags], { VARVE_URL: proxy.url });
}

async function drain(): Promise<Quake[]> {
  return handledBy(await succeeded(startConsumer('--drain')));
}

async function storedOffset(): Promise<number | undefined> {
  return await client.consumer(CONSUMER).get();
}

/** Returns a running consumer that has committed this offset, and is suspended until SIGCONT. */
async function suspendedAt(offset: number): Promise<PythonProcess> {
  const consumer = startConsumer();
  await expect.poll(storedOffset, EVENTUALLY).toBe(offset);
  consumer.child.kill('SIGSTOP');
  return consumer;
}

/** This also ends a waiting read, so that the consumer learns of a change only through its next request. */
async function killAndRestartServer(data = 'data'): Promise<void> {
  await server.end();
  server = await startServerProcess({ data: at(data), port: server.port });
}

async function varve(...args: string[]): Promise<void> {
  const { code, output } = await runScript(['lib/cli/varve.ts', ...args]).result;
  expect(code, output).toBe(0);
}

async function killAtFirstOutput({ child, exitCode }: PythonProcess): Promise<void> {
  await once(child.stdout, 'data');
  child.kill('SIGKILL');
  expect(await exitCode).toBeNull();
}

async function expectHandled(consumer: PythonProcess, events: readonly Quake[]): Promise<void> {
  await expect.poll(() => consumer.lines().at(-1), EVENTUALLY).toContain(events.at(-1).id);
  expect(handledBy(consumer)).toEqual(events);
}

test('M9 C4: through kills of all three processes, each event is stored once and handled in order', async () => {
  await killAtFirstOutput(startProducer(QUAKES));
  const killed = startConsumer();
  await killAtFirstOutput(killed);
  const producer = startProducer(QUAKES);
  const consumer = startConsumer();
  await once(producer.child.stdout, 'data');
  await killAndRestartServer();
  await succeeded(producer);
  await expect.poll(storedOffset, EVENTUALLY).toBe(QUAKES.length);

  const stored = await Array.fromAsync(client.read({ stream: STREAM }), (one) => one.json());
  expect(stored).toEqual(QUAKES);
  const { offset: resumed } = JSON.parse(consumer.lines()[0]);
  expect(handledBy(killed).slice(0, resumed)).toEqual(QUAKES.slice(0, resumed));
  await expectHandled(consumer, QUAKES.slice(resumed));
});

test('C8 C13: after a rewind, the consumer warns once and continues from the new offset', async () => {
  await produce(0, 200);
  const consumer = await suspendedAt(200);

  await killAndRestartServer();
  await client.consumer(CONSUMER).set(50);
  await produce(200, 300);
  consumer.child.kill('SIGCONT');

  await expectHandled(consumer, [...QUAKES.slice(0, 200), ...QUAKES.slice(50, 300)]);
  expect(consumer.errors().match(/commit_ignored/g)).toHaveLength(1);
});

/** The backup has 100 events. Another 100 are handled and then lost, and 200 new ones take their offsets. */
async function expectNoSkipAfterRestore(start: number): Promise<void> {
  await varve('backup', at('backup'), '--data', at('data'));
  await produce(100, 200);
  const consumer = await suspendedAt(200);

  await varve('restore', at('backup'), '--data', at('restored'));
  await killAndRestartServer('restored');
  await produce(200, 400);
  consumer.child.kill('SIGCONT');

  await expectHandled(consumer, QUAKES.slice(start, 400));
  expect(consumer.errors()).toContain('stream_restored');
  // Running the producer again publishes exactly the lost events.
  await produce(0, 400);
  await expectHandled(consumer, [...QUAKES.slice(start, 400), ...QUAKES.slice(100, 200)]);
}

test('O23 C12: after a restore, the consumer handles the new events at reused offsets', async () => {
  await produce(0, 100);

  await expectNoSkipAfterRestore(0);
});

fullTest('O23 C12: so does a consumer that was rewound before the backup', async () => {
  await produce(0, 100);
  await drain();
  await client.consumer(CONSUMER).set(40);

  await expectNoSkipAfterRestore(40);
});

test('O5: after a trim of unread events, the consumer stops until its offset is moved', async () => {
  await produce(0, 100);
  const consumer = await suspendedAt(100);

  await produce(100, 400);
  await client.stream(STREAM).trim(350);
  consumer.child.kill('SIGCONT');

  for (const stopped of [consumer, startConsumer('--drain')]) {
    await expect
      .poll(stopped.errors, EVENTUALLY)
      .toMatch(/offset_trimmed: .* available offset is 350/);
    expect(await stopped.exitCode).toBe(1);
  }
  await client.consumer(CONSUMER).set(350);
  expect(await drain()).toEqual(QUAKES.slice(350, 400));
});

test('O23: on a recreated stream, the consumer stops, and its next run handles every new event', async () => {
  await produce(0, 100);
  const consumer = await suspendedAt(100);

  await killAndRestartServer();
  await client.stream(STREAM).delete();
  await client.stream(STREAM).declare();
  await produce(100, 300);
  consumer.child.kill('SIGCONT');

  await expect.poll(consumer.errors, EVENTUALLY).toContain('stream_recreated: ');
  expect(await consumer.exitCode).toBe(1);
  expect(handledBy(consumer)).toEqual(QUAKES.slice(0, 100));
  expect(await drain()).toEqual(QUAKES.slice(100, 300));
});
