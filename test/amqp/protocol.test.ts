import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, vi } from 'vitest';
import { encodeObject } from '../../lib/protocols/amqp/codec/field-table.ts';
import {
  FRAME,
  FrameReader,
  FrameWriter,
  PROTOCOL_HEADER,
} from '../../lib/protocols/amqp/codec/frames.ts';
import { decodeMethod } from '../../lib/protocols/amqp/codec/methods.ts';
import { connectionJson } from '../../lib/protocols/http/management/management-json.ts';
import { Chance } from '../fuzz/chance.ts';
import { mutateBytes } from '../fuzz/mutate-bytes.ts';
import { encodeProperties } from '../support/amqp-properties.ts';
import { consume, drain, numbers, passSeconds, send, startBroker, test, until } from './broker.ts';

const method = (name, { channel = 1, ...fields } = {}, content = undefined) =>
  new FrameWriter().method(channel, { name, ...fields }, content).take();
const publish = (text, properties = {}) =>
  method(
    'basic.publish',
    { routingKey: 'q' },
    { body: Buffer.from(text), properties: encodeProperties(properties) },
  );
const hex = (text) => Buffer.from(text.replaceAll(' ', ''), 'hex');

function header(channel, size) {
  const writer = new FrameWriter().method(channel, { name: 'basic.publish' });
  return writer
    .frame(FRAME.header, channel, () =>
      writer
        .uint(4, 60 << 16)
        .uint(8, size)
        .uint(2, 0),
    )
    .take();
}

async function rawClient({ port }, heartbeat = 0) {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {});
  const closed = new Promise((resolve) => socket.on('close', resolve));
  const [reader, received] = [new FrameReader(), []];
  socket.on('data', (chunk) =>
    reader.read(chunk, ({ type, payload }) =>
      received.push(type === FRAME.method ? decodeMethod(payload) : { name: `frame ${type}` }),
    ),
  );
  const call = async (reply, ...frames) => {
    received.length = 0;
    socket.write(Buffer.concat(frames));
    const find = () => received.find(({ name }) => name.endsWith(reply));
    while (!find()) await once(socket, 'data');
    return find();
  };
  await call(
    'tune',
    PROTOCOL_HEADER,
    method('connection.start-ok', {
      channel: 0,
      mechanism: 'PLAIN',
      response: Buffer.from('\0guest\0guest'),
    }),
  );
  await call(
    'channel.open-ok',
    method('connection.tune-ok', { channel: 0, heartbeat }),
    method('connection.open', { channel: 0, virtualHost: '/' }),
    method('channel.open'),
  );
  return { socket, closed, received, call };
}

test('AM4 AM16: malformed input closes only its own connection', async ({ broker, ch }) => {
  for (const [code, ...frames] of [
    [501, hex('01 0001 ffffffff')],
    [501, hex('09 0001 00000000 ce')],
    [501, hex('08 0000 00000000 00')],
    [501, header(1, 1), hex('03 0001 00000002 0000 ce')],
    [502, hex('01 0001 00000004 0032000a ce')],
    [502, publish('', { headers: hex('01 61 3f') })],
    [406, publish('', { headers: hex('01 61 56 01 61 56') })],
    [406, header(1, 2 ** 60)],
    [503, method('connection.tune-ok', { channel: 0 })],
    [504, method('basic.qos', { channel: 2 })],
    [504, method('channel.open')],
    [504, method('channel.open', { channel: 2_048 })],
    [505, method('basic.publish'), method('basic.qos')],
    [
      506,
      ...numbers(16).flatMap((_, n) => [
        method('channel.open', { channel: n + 2 }),
        header(n + 2, 2 ** 20),
      ]),
    ],
  ]) {
    const { call, socket } = await rawClient(broker);
    expect(await call(code < 500 ? 'channel.close' : 'connection.close', ...frames)).toMatchObject({
      replyCode: code,
    });
    socket.destroy();
  }
  await ch.assertQueue('q');
});

test('AM4: an unsupported method closes the channel, or in the rabbitmq dialect the connection', async ({
  api,
  broker,
}) => {
  const content = { body: Buffer.from('a'), properties: encodeProperties({}) };
  for (const [dialect, name] of [
    ['lavinmq', 'channel.close'],
    ['rabbitmq', 'connection.close'],
  ]) {
    api.components.dialect = dialect;
    for (const frame of [
      method('basic.qos', { prefetchSize: 1 }),
      method('basic.publish', { immediate: true }, content),
      hex('01 0001 00000004 003c0fff ce'),
    ]) {
      const { call, socket } = await rawClient(broker);
      expect(await call('.close', frame, frame)).toMatchObject({ name, replyCode: 540 });
      socket.destroy();
    }
  }
});

test('AM17: damaged sessions cause no internal error and leave no consumer', async ({
  broker,
  ch,
}) => {
  const chance = new Chance(1);
  await ch.assertQueue('q');
  const fields = {
    queue: 'q',
    durable: true,
    exchange: 'x',
    type: 'headers',
    source: 'x',
    consumerTag: 't',
    multiple: true,
    requeue: true,
    arguments: encodeObject({ 'x-priority': 1 }),
  };
  const steps = [
    publish('a', { headers: fields.arguments }),
    ...'queue.declare exchange.declare queue.bind basic.consume basic.get basic.nack basic.ack basic.cancel tx.select tx.commit confirm.select channel.close channel.close-ok channel.open'
      .split(' ')
      .map((name) => method(name, fields)),
  ];
  for (let round = 0; round < 150; round++) {
    const { socket, closed } = await rawClient(broker);
    socket.end(
      Buffer.concat(
        chance
          .some(12, () => chance.pick(steps))
          .map((step) => (chance.oneIn(6) ? mutateBytes(chance, Uint8Array.from(step)) : step)),
      ),
    );
    await closed;
  }
  await until(async () => expect((await ch.checkQueue('q')).consumerCount).toBe(0));
});

test('AM1: other protocols, silent peers and shutdown', async ({ api, broker, ch }) => {
  const idle = once(connect(broker.port, '127.0.0.1').resume(), 'close');
  const http = connect(broker.port, '127.0.0.1').end('GET / HTTP/1.1\r\n\r\n');
  expect(Buffer.concat(await http.toArray())).toEqual(PROTOCOL_HEADER);
  const silent = await rawClient(broker, 4);
  await passSeconds(api, 11);
  await Promise.all([idle, silent.closed]);
  expect(silent.received.filter(({ name }) => name === 'frame 8')).toHaveLength(4);
  await ch.assertQueue('q');
  await send(ch, 'q', 'a');
  await ch.get('q');
  await broker.close();
  expect((await ch.failure).code).toBe(320);
  expect((await api.call('GET /v1/queues/q')).json().ready).toBe(1);
});

test('AM3: transactions defer publishes and acks', async ({ broker, ch }) => {
  await ch.assertQueue('q');
  const { call, socket } = await rawClient(broker);
  await call(
    'commit-ok',
    method('tx.select'),
    publish('a'),
    method('tx.rollback'),
    publish('b'),
    publish('c'),
    method('tx.commit'),
  );
  const getAndAck = (deliveryTag) => [
    method('basic.get', { queue: 'q' }),
    method('basic.ack', { deliveryTag }),
  ];
  await call(
    'close-ok',
    ...getAndAck(1),
    method('tx.commit'),
    ...getAndAck(2),
    publish('d'),
    method('channel.close'),
  );
  expect(await drain(ch, 'q')).toBe('c');
  socket.destroy();
});

test('AM16: a client that stops reading gets no more deliveries', async ({ broker, ch }) => {
  await ch.assertQueue('q');
  const { call, socket } = await rawClient(broker);
  await call(
    'consume-ok',
    method('basic.consume', { queue: 'q', arguments: encodeObject({ 'x-priority': 1 }) }),
  );
  socket.pause();
  const other = await consume(ch, 'q');
  await send(ch, 'q', Array(32).fill(Buffer.alloc(500_000)));
  await other.take(1);
  socket.destroy();
  expect(await other.take(31)).toHaveLength(31);
});

test('AM11: a publish that fails while the client closes is reported', async ({
  api,
  broker,
  ch,
}) => {
  await ch.assertQueue('q');
  vi.spyOn(api.components.appends, 'submit').mockRejectedValue(new Error('down'));
  const { call, received } = await rawClient(broker);
  await call('close-ok', publish('a'), method('connection.close', { channel: 0 }));
  expect(received[0].replyCode).toBe(541);
  expect(api.errors.splice(0)).toHaveLength(1);
});

test('AM16, MG5: a slow store pauses reading without ending the connection', async ({
  api,
  ch,
}) => {
  const directory = new Set();
  const broker = await startBroker(api, { directory });
  const states = () => [...directory].map((describe) => connectionJson(describe(), {}).state);
  await ch.assertQueue('q');
  const { appends } = api.components;
  const [submit, gate] = [appends.submit.bind(appends), Promise.withResolvers()];
  vi.spyOn(appends, 'submit').mockImplementation((append) =>
    gate.promise.then(() => submit(append)),
  );
  const { call, socket } = await rawClient(broker, 4);
  const declared = call(
    'declare-ok',
    ...Array(10).fill(publish(Buffer.alloc(1_000_000))),
    method('queue.declare', { queue: 'q', passive: true }),
  );
  await until(() => expect(states()).toEqual(['flow']))
    .then(() => passSeconds(api, 12))
    .finally(gate.resolve);
  expect((await declared).messageCount).toBe(10);
  expect(states()).toEqual(['running']);
  socket.destroy();
});
