/** An in-process stream listener over the test API, and a client that sends single frames. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { test as base, expect, onTestFinished } from 'vitest';
import { InputBudget } from '../../lib/protocols/sockets/input-budget.ts';
import {
  encodeFrame,
  FieldReader,
  FrameSplitter,
} from '../../lib/protocols/stream/codec/frames.ts';
import { COMMANDS, KEY, RESPONSE } from '../../lib/protocols/stream/codec/protocol.ts';
import { listenStream } from '../../lib/protocols/stream/listener.ts';
import { Presence } from '../../lib/services/subscriptions/presence.ts';
import { runningApi, until } from '../amqp/broker.ts';
import { createFaultyStore } from '../support/faulty-store.ts';

export async function startListener(api, options = {}) {
  const presence = new Presence({ ...api.http, ownsStore: true, ...options });
  await presence.start();
  const listener = await listenStream({
    ...api.http,
    presence,
    inputBudget: new InputBudget(),
    host: '127.0.0.1',
    port: 0,
    version: '1.2.3',
    takeTurn: setImmediate,
    ...options,
  });
  let closing: Promise<void> | undefined;
  const close = () => {
    closing ??= listener.close().then(() => presence.stop());
    return closing;
  };
  onTestFinished(close);
  const { port } = listener.address;
  return { port, close, open: (login) => new Client(port).open(login) };
}

/** The client is open, and has the publisher 0 on the new stream `s`. */
export function test(title, run) {
  base(title, async () => {
    const api = runningApi();
    const listener = await startListener(api);
    await run({ api, listener, client: await withStream(listener) });
    await listener.close();
    expect(api.errors).toEqual([]);
  });
}

export async function withStream(listener, login?) {
  const client = await listener.open(login);
  await client.create('s');
  expect(await client.declare(0, 's')).toBe(1);
  return client;
}

export async function onFaultyStore(options = {}) {
  const stores = [];
  const wrapLog = (log) => stores[stores.push(createFaultyStore(log)) - 1].log;
  const api = runningApi({ wrapLog, ...options });
  const listener = await startListener(api);
  return { api, store: stores[0], listener, client: await withStream(listener) };
}

/** A position is `first`, `last`, `next`, `none`, an offset or a date. */
export function writePosition(fields, position) {
  if (typeof position === 'string')
    return fields.uint(2, ['none', 'first', 'last', 'next'].indexOf(position));
  return fields.uint(2, position instanceof Date ? 5 : 4).int64(Number(position));
}

/** An entry is a message, or `{ id, message, filter }`, or `{ id, codec, count, size, data }`. */
export function publishFrame(publisher, entries, version = 1) {
  const frame = encodeFrame(KEY.publish, (fields) =>
    fields.uint(1, publisher).list(entries, ({ id, message, filter, codec, count, size, data }) => {
      fields.bytes(Buffer.from(BigInt(id).toString(16).padStart(16, '0'), 'hex'));
      if (version === 2) filter === undefined ? fields.uint(2, 0xffff) : fields.text(filter);
      if (message !== undefined) return fields.prefixed(4, message);
      fields.uint(1, 0x80 | (codec << 4)).uint(2, count);
      return fields.uint(4, size).prefixed(4, data);
    }),
  );
  frame.writeUInt16BE(version, 6);
  return frame;
}

export class Client {
  readonly socket;
  readonly closed;
  /** Frames that the server sent by itself, by command. */
  readonly inbox = { close: [], metadataUpdate: [], consumerUpdate: [], credit: [], tune: [] };
  readonly chunks = [];
  /** The code for each publishing id, in the order of the answers. */
  readonly answers = [];
  heartbeats = 0;
  readonly #requests = new Map();
  #lastId = 0;

  constructor(port) {
    const frames = new FrameSplitter(2 ** 24);
    this.socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.socket.on('error', () => {});
    this.socket.on('data', (chunk) => frames.read(chunk, (frame) => this.#take(frame) ?? true));
    this.closed = new Promise((resolve) => this.socket.once('close', resolve));
    onTestFinished(() => void this.socket.destroy());
  }

  #take(frame) {
    const fields = new FieldReader(frame);
    const [key, version] = [fields.uint(2), fields.uint(2)];
    const command = COMMANDS.get(key & ~RESPONSE);
    if (command === 'heartbeat') this.heartbeats++;
    else if (command === 'deliver') this.chunks.push(readChunk(fields, version));
    else if (command === 'publishConfirm' || command === 'publishError') {
      fields.uint(1);
      const code = () => (command === 'publishError' ? fields.uint(2) : 1);
      fields.list(() => this.answers.push([fields.bytes(8).readBigUInt64BE(), code()]));
    } else if (key >= RESPONSE && command !== 'credit') this.#requests.get(fields.uint(4))(fields);
    else this.inbox[command].push(fields);
  }

  send(command, write?) {
    this.socket.write(encodeFrame(KEY[command], write));
  }

  /** Resolves with the fields after the correlation id. */
  request(command, write?) {
    const id = ++this.#lastId;
    this.send(command, (fields) => {
      fields.uint(4, id);
      write?.(fields);
    });
    return new Promise((resolve) => this.#requests.set(id, resolve));
  }

  async code(command, write?) {
    return (await this.request(command, write)).uint(2);
  }

  async next(command) {
    await until(() => expect(this.inbox[command]).not.toEqual([]));
    return this.inbox[command].shift();
  }

  /** The code of the server's Close. */
  async closeCode() {
    const fields = await this.next('close');
    await this.closed;
    fields.uint(4);
    return fields.uint(2);
  }

  /** Resolves when the server has ended the socket without a Close. */
  async dropped() {
    await this.closed;
    expect(this.inbox.close).toEqual([]);
  }

  logIn({ name = 'guest', password = 'guest', mechanism = 'PLAIN' } = {}) {
    return this.code('saslAuthenticate', (fields) =>
      fields.text(mechanism).prefixed(4, `\0${name}\0${password}`),
    );
  }

  async open({ heartbeat = 0, ...login } = {}) {
    await once(this.socket, 'connect');
    expect(await this.logIn(login)).toBe(1);
    await this.next('tune');
    this.send('tune', (fields) => fields.uint(4, 0).uint(4, heartbeat));
    const opened = await this.request('open', (fields) => fields.text('/'));
    expect(opened.uint(2)).toBe(1);
    this.properties = Object.fromEntries(opened.properties());
    return this;
  }

  create(stream, args = {}) {
    return this.code('create', (fields) => fields.text(stream).properties(args));
  }

  createSuper(name, partitions, keys) {
    return this.code('createSuperStream', (fields) =>
      fields.text(name).texts(partitions).texts(keys).properties({}),
    );
  }

  /** For the commands whose only field is a name. */
  on(command, name) {
    return this.code(command, (fields) => fields.text(name));
  }

  /** For Partitions and Route. Resolves with the code unless it is 1. */
  async streams(command, ...texts) {
    const fields = await this.request(command, (request) => texts.map((one) => request.text(one)));
    const code = fields.uint(2);
    const streams = fields.list(() => fields.text());
    return code === 1 ? streams : code;
  }

  async metadata(...streams) {
    const fields = await this.request('metadata', (request) => request.texts(streams));
    return {
      brokers: fields.list(() => [fields.uint(2), fields.text(), fields.uint(4)]),
      streams: fields.list(() => [fields.text(), fields.uint(2), fields.uint(2), fields.uint(4)]),
    };
  }

  declare(id, stream, name = '') {
    return this.code('declarePublisher', (fields) => fields.uint(1, id).text(name).text(stream));
  }

  /** Resolves with the code of each entry, in the order of their ids. */
  async publish(entries, { publisher = 0, version = 1 } = {}) {
    const numbered = [...entries].map((entry) =>
      typeof entry === 'string' || entry instanceof Uint8Array
        ? { id: ++this.#lastId, message: entry }
        : { id: ++this.#lastId, ...entry },
    );
    this.socket.write(publishFrame(publisher, numbered, version));
    await until(() => expect(this.answers.length).toBe(numbered.length));
    const answers = this.answers.splice(0).sort(([a], [b]) => Number(a - b));
    expect(answers.map(([id]) => id)).toEqual(
      numbered.map(({ id }) => BigInt(id)).sort((a, b) => Number(a - b)),
    );
    return answers.map(([, code]) => code);
  }

  subscribe(id, stream, { from = 'first', credit = 1_000, ...properties } = {}) {
    return this.code('subscribe', (fields) =>
      writePosition(fields.uint(1, id).text(stream), from).uint(2, credit).properties(properties),
    );
  }

  unsubscribe(id) {
    return this.code('unsubscribe', (fields) => fields.uint(1, id));
  }

  /** Removes the chunks that hold the next `count` messages. */
  async take(count) {
    const all = () => this.chunks.flatMap(({ messages }) => messages);
    await until(() => expect(all().length).toBeGreaterThanOrEqual(count));
    return this.chunks.splice(0).flatMap(({ messages }) => messages);
  }

  async text(count) {
    return (await this.take(count)).join('');
  }

  /** Resolves once the server has handled the earlier requests. */
  roundTrip() {
    return this.metadata('s');
  }

  store(name, stream, offset) {
    this.send('storeOffset', (fields) => fields.text(name).text(stream).int64(offset));
  }

  /** For QueryOffset and QueryPublisherSequence. Resolves with the code and the number. */
  async query(command, name, stream) {
    const fields = await this.request(command, (request) => request.text(name).text(stream));
    return [fields.uint(2), fields.int64()];
  }

  /** The next ConsumerUpdate, which `reply` answers. */
  async update() {
    const fields = await this.next('consumerUpdate');
    const correlationId = fields.uint(4);
    const reply = (position = 'none') =>
      this.socket.write(
        encodeFrame(KEY.consumerUpdate | RESPONSE, (response) =>
          writePosition(response.uint(4, correlationId).uint(2, 1), position),
        ),
      );
    return { id: fields.uint(1), isActive: fields.uint(1) === 1, reply };
  }
}

function readChunk(fields, version) {
  const id = fields.uint(1);
  const lastChunk = version === 2 ? fields.int64() : undefined;
  expect([fields.uint(1), fields.uint(1)]).toEqual([0x50, 0]);
  const [count, records, timeMs] = [fields.uint(2), fields.uint(4), fields.int64()];
  const [epoch, base, crc, size] = [fields.int64(), fields.int64(), fields.uint(4), fields.uint(4)];
  const unused = fields.int64();
  const data = fields.bytes(size);
  expect([records, epoch, crc, unused, fields.remaining]).toEqual([count, 1, crc32(data), 0, 0]);
  const entries = new FieldReader(data);
  const messages = Array.from({ length: count }, () => entries.sized(4));
  return { id, lastChunk, base, timeMs, messages };
}
