/** The limits that the stream and AMQP listeners of a server share. */
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { InputBudget } from '../../lib/protocols/sockets/input-budget.ts';
import {
  drain,
  numbers,
  passSeconds,
  runningApi,
  send,
  startBroker,
  until,
} from '../amqp/broker.ts';
import { publishFrame, startListener, withStream } from './client.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const LIMIT = 16 * MIB;
const SHARE_MIN = 16 * KIB;

async function startServer() {
  const api = runningApi();
  const budget = new InputBudget();
  const shared = { inputBudget: budget, directory: new Set() };
  const listener = await startListener(api, shared);
  const broker = await startBroker(api, shared);
  const connections = () => Array.from(shared.directory, (describe) => describe());
  const paused = () => connections().filter(({ isPaused }) => isPaused).length;
  return { api, budget, listener, broker, connections, paused };
}

/** Stands for 1,024 other connections that have reached the limit together. */
function addCrowd(budget: InputBudget): void {
  for (let count = 0; count < LIMIT / SHARE_MIN; count++) budget.changeBacklog(0, SHARE_MIN);
}

/** Stands for batches in a slow store. Returns the function that completes them. */
function occupyStore(budget: InputBudget): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  void budget.admit(LIMIT, () => promise);
  onTestFinished(() => resolve());
  return resolve;
}

/** One message to a frame. */
function frames(count: number, bytes: number): Buffer {
  const message = Buffer.alloc(bytes, 'x');
  return Buffer.concat(
    Array.from({ length: count }, (_, id) => publishFrame(0, [{ id, message }])),
  );
}

async function confirmed(client, count: number): Promise<void> {
  await until(() => expect(client.answers.length).toBe(count));
  expect(client.answers.splice(0)).toEqual(numbers(count).map((id) => [BigInt(id), 1]));
}

/** Leaves the server with more than 1 MiB of unsent deliveries, beyond what the kernel buffers. */
async function stopReading(client, { api, connections }): Promise<void> {
  for (let count = 0; count < 16; count++) await client.publish([Buffer.alloc(MIB - KIB, 'x')]);
  await client.subscribe(0, 's', { credit: 0 });
  client.socket.pause();
  client.send('credit', (fields) => fields.uint(1, 0).uint(2, 1_000));
  const sentBytes = () => connections()[0].totals.send_oct;
  for (let before = 0; sentBytes() < MIB || sentBytes() > before;) {
    before = sentBytes();
    for (let turn = 0; turn < 20; turn++)
      await api.call('GET /v1/streams/s').then(() => setImmediate());
  }
}

test('RS16: connections divide 8 MiB only while they hold 16 MiB', () => {
  const budget = new InputBudget();
  for (const bytes of [12 * MIB, 2 * MIB, MIB]) budget.changeBacklog(0, bytes);
  expect(budget.shareBytes).toBe(Number.POSITIVE_INFINITY);
  budget.changeBacklog(0, 4 * MIB);
  expect(budget.shareBytes).toBe(2 * MIB);
  for (const bytes of [2 * MIB, MIB]) budget.changeBacklog(bytes, 0);
  expect(budget.shareBytes).toBe(4 * MIB);
});

test('RS16: producers of both protocols pause at their share, and then get every confirm', async () => {
  const { budget, listener, broker, paused } = await startServer();
  const client = await withStream(listener);
  const channel = await broker.open();
  await channel.assertQueue('q');
  addCrowd(budget);
  const free = occupyStore(budget);
  const texts = numbers(40).map((text) => text.padEnd(5 * KIB));

  client.socket.write(frames(40, 5 * KIB));
  const sent = send(channel, 'q', texts);
  await until(() => expect(paused()).toBe(2));
  expect(budget.backlogBytes - LIMIT).toBeLessThan(2 * (SHARE_MIN + 6 * KIB));

  // Meanwhile, another client connects and publishes.
  expect(await (await withStream(listener)).publish('a')).toEqual([1]);
  expect(client.answers).toEqual([]);

  free();
  await confirmed(client, 40);
  expect(await sent).toEqual(texts.map(() => true));
  expect(await drain(channel, 'q')).toBe(texts.join(''));
  await until(() => expect(budget.backlogBytes).toBe(LIMIT));
});

test('RS16: a message above the share finishes, and an unfinished one takes no room', async () => {
  const { budget, listener, broker, connections } = await startServer();
  const stalled = await withStream(listener);
  const channel = await broker.open();
  addCrowd(budget);
  const frame = frames(1, 900 * KIB);

  stalled.socket.write(frame.subarray(0, -1));
  await until(() => expect(connections()[0].totals.recv_oct).toBeGreaterThan(frame.length));
  expect(budget.backlogBytes).toBe(LIMIT);
  expect(await send(channel, 's', ['x'.repeat(900 * KIB), 'y'])).toEqual([true, true]);

  stalled.socket.write(frame.subarray(-1));
  await confirmed(stalled, 1);
});

test('RS16: requests that wait for a client to read take no room, and do not pause it', async () => {
  const server = await startServer();
  const { api, budget, listener } = server;
  const client = await withStream(listener);
  await stopReading(client, server);
  addCrowd(budget);

  const requests = numbers(100).map(() => client.roundTrip());
  client.socket.write(frames(1, 1));
  await until(async () => expect((await api.call('GET /v1/streams/s')).json().next).toBe(17));
  expect(budget.backlogBytes).toBe(LIMIT);

  client.socket.resume();
  await Promise.all(requests);
});

test('RS4 RS16: a paused connection keeps its heartbeats, also behind unread deliveries', async () => {
  const server = await startServer();
  const { api, budget, listener, paused } = server;
  const client = await withStream(listener, { heartbeat: 30 });
  await stopReading(client, server);
  addCrowd(budget);
  const free = occupyStore(budget);

  client.socket.write(frames(10, 5 * KIB));
  await until(() => expect(paused()).toBe(1));
  await passSeconds(api, 120);
  client.socket.resume();
  free();

  await confirmed(client, 10);
  expect(client.heartbeats).toBeGreaterThanOrEqual(8);
});

test('RS16: a connection that is lost while paused gives back its room', async () => {
  const { budget, listener, paused, connections } = await startServer();
  const client = await withStream(listener);
  addCrowd(budget);
  const free = occupyStore(budget);
  client.socket.write(frames(40, 5 * KIB));
  await until(() => expect(paused()).toBe(1));

  client.socket.resetAndDestroy();
  free();

  await until(() => expect(connections()).toEqual([]));
  expect(budget.backlogBytes).toBe(LIMIT);
});

test('RS16: an AMQP client that hangs up while paused loses no publish and no ack', async () => {
  const { budget, broker, paused, connections } = await startServer();
  const channel = await broker.open();
  await channel.assertQueue('q');
  await send(channel, 'q', ['job']);
  const job = await channel.get('q');
  addCrowd(budget);
  const free = occupyStore(budget);
  const texts = numbers(8).map((text) => text.padEnd(5 * KIB));
  const socket = channel.client.connection.stream;

  void send(channel, 'q', texts);
  channel.ack(job);
  await until(() => expect(paused()).toBe(1));
  await new Promise((resolve) => socket.end(resolve));
  free();

  await until(() => expect(connections()).toEqual([]));
  expect(budget.backlogBytes).toBe(LIMIT);
  expect(await drain(await broker.open(), 'q')).toBe(texts.join(''));
});

test('RS16: a failed AMQP channel gives back its room, and its connection goes on', async () => {
  const { budget, broker } = await startServer();
  const channel = await broker.open();
  addCrowd(budget);
  const texts = numbers(40).map((text) => text.padEnd(5 * KIB));

  await send(channel, { exchange: 'missing' }, texts);

  expect((await channel.failure).code).toBe(404);
  expect(budget.backlogBytes).toBe(LIMIT);
  await channel.client.createChannel();
});

test('RS16: gets that wait for an AMQP client to read take no room, and do not pause it', async () => {
  const { api, budget, broker } = await startServer();
  const channel = await broker.open();
  const texts = numbers(24).map((text) => text.padEnd(MIB - KIB));
  const getters = await Promise.all(numbers(80).map(() => channel.client.createChannel()));
  await channel.assertQueue('q');
  await api.call('PUT /v1/streams/s');
  await send(channel, 'q', texts);
  addCrowd(budget);
  const socket = channel.client.connection.stream;
  const [read] = socket.listeners('readable');
  socket.off('readable', read);

  const gets = getters.map((getter) => getter.get('q', { noAck: true }));
  await until(() => expect(socket.readableLength).toBeGreaterThan(0));
  const sent = send(channel, 's', ['a']);
  await until(async () => expect((await api.call('GET /v1/streams/s')).json().next).toBe(1));
  await until(() => expect(budget.backlogBytes).toBe(LIMIT));

  socket.on('readable', read);
  expect((await Promise.all(gets)).filter(Boolean).length).toBe(texts.length);
  expect(await sent).toEqual([true]);
});

test.for([
  { heartbeat: 60, hasHeartbeats: true },
  { heartbeat: 0, hasHeartbeats: false },
])(
  'AM1 RS16: an AMQP connection keeps its heartbeat of $heartbeat s while its close waits for the store',
  async ({ heartbeat, hasHeartbeats }) => {
    const { api, budget, broker, connections } = await startServer();
    const channel = await broker.open({ heartbeat });
    await channel.assertQueue('q');
    const free = occupyStore(budget);
    const sent = send(channel, 'q', ['x'.repeat(5 * KIB)]);
    await until(() => expect(budget.backlogBytes).toBeGreaterThan(0));
    const totals = () => connections()[0].totals;
    const before = totals();

    const closed = channel.client.close();
    await until(() => expect(totals().recv_oct).toBeGreaterThan(before.recv_oct));
    await passSeconds(api, 30);
    expect(totals().send_oct > before.send_oct).toBe(hasHeartbeats);

    free();
    await Promise.all([sent, closed]);
    expect(await drain(await broker.open(), 'q')).toHaveLength(5 * KIB);
  },
);

test('RS17: batches start in order, a small one at once, and a failed one frees its room', async () => {
  const budget = new InputBudget();
  const free = occupyStore(budget);
  const started: number[] = [];
  const batches = [2 * LIMIT, 5 * KIB, KIB].map((bytes) =>
    budget.admit(bytes, () => {
      started.push(bytes);
      return Promise.reject(new Error('the store failed'));
    }),
  );
  const ended = Promise.allSettled(batches);
  await setImmediate();
  expect(started).toEqual([KIB]);

  free();
  await ended;
  expect(started).toEqual([KIB, 2 * LIMIT, 5 * KIB]);
});
