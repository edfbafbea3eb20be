/** Publishes that can never succeed, and user properties with the names of special headers. */
import { once } from 'node:events';
import { generate } from 'mqtt-packet';
import { describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { PacketReader } from '../../lib/protocols/mqtt/packets.ts';
import { runningApi, until } from '../amqp/broker.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { requireTokens, sign } from '../support/tokens.ts';
import { drops, STORES, startServer } from './broker.ts';

const LARGE = Buffer.alloc(1_200_000);
const LONG_TOPIC = 'é'.repeat(128);
const publish = (fields) => ({
  cmd: 'publish',
  topic: 't',
  payload: '',
  qos: 1,
  messageId: 99,
  ...fields,
});
const answer = (client, packet) => client.send(packet) ?? client.next();

async function start(options) {
  const api = runningApi(options);
  const server = await startServer(api);
  const app = await server.connect5('app');
  await app.subscribe('#');
  return { api, server, app };
}

async function kept(api) {
  const path = '/v1/queues/varve.unrouted.mqtt.default/get';
  return (await api.call(`POST ${path}`, { body: { max: 10 } })).json().messages ?? [];
}

async function bindQueue(api, routing_key, settings = {}) {
  await api.call('PUT /v1/queues/q', { body: settings });
  const body = { destination_type: 'queue', destination: 'q', routing_key };
  await api.call('POST /v1/exchanges/mqtt.default/bindings', { body });
}

describe.each([
  ['exceeds the limit', 0x83, { payload: LARGE }],
  ['255 bytes', 0x90, { topic: LONG_TOPIC }],
  ['no wildcard', 0x90, { topic: 'phones/+49' }],
])('a publish refused with "%s"', (reason, reasonCode, fields) => {
  test('MT26: MQTT 5 gets the reason and stays connected', async () => {
    const { api, app } = await start();
    expect(await answer(app, publish(fields))).toMatchObject({
      cmd: 'puback',
      reasonCode,
      properties: { reasonString: expect.stringContaining(reason) },
    });
    await app.publish('t', 'z');
    expect([await app.text(1), drops(api)]).toEqual(['z', []]);
  });
});

test.each([
  ['exceeds the limit', { payload: LARGE }, ''],
  ['no wildcard', { topic: 'phones/+49', payload: 'a' }, 'a'],
])(
  'MT26: for "%s" MQTT 3 is disconnected once, and its resend is kept',
  async (reason, fields, text) => {
    const { api, server, app } = await start();
    expect(await answer(await server.connect('d'), publish(fields))).toBeUndefined();
    expect(await answer(await server.connect('other'), publish(fields))).toBeUndefined();
    expect(await kept(api)).toEqual([]);
    const device = await server.connect('d');
    expect(await answer(device, publish(fields))).toMatchObject({ cmd: 'puback', messageId: 99 });
    const [message, ...others] = await kept(api);
    expect([message.text, others]).toEqual([text, []]);
    expect(message.headers).toMatchObject({
      'x-mqtt-client': 'd',
      'x-mqtt-topic': fields.topic ?? 't',
      'x-mqtt-error': expect.stringContaining(reason),
    });
    expect(message.headers['x-mqtt-size']).toBeGreaterThanOrEqual(fields.payload.length);
    await device.publish('t', 'z');
    expect([await app.text(1), drops(api)]).toEqual(['z', []]);
  },
);

test.each(STORES)('MT26: any other invalid publish is kept at once (%s)', async (store) => {
  const { api, server, app } = await start({ store });
  const device = await server.connect('d');
  await api.call('DELETE /v1/exchanges/mqtt.default');
  const invalid = publish({ topic: LONG_TOPIC, payload: 'a', qos: 2 });
  expect((await answer(device, invalid)).cmd).toBe('pubrec');
  expect((await answer(device, { cmd: 'pubrel', messageId: 99 })).cmd).toBe('pubcomp');
  const payload = Buffer.alloc(1024 * 1024 - 36, 'b');
  app.send(publish({ qos: 0, retain: true, payload }));
  expect(await app.publish('t', 'z')).toBe(1);

  expect((await kept(api)).map(({ text }) => text.length)).toEqual([1, payload.length]);
  expect((await api.call('GET /metrics')).text).toContain('varve_kept_messages_total 2');
});

test('MT26: a denial, a full queue and a store failure are never acknowledged', async () => {
  const api = runningApi();
  await (await startServer(api)).close();
  await bindQueue(api, 'full', { max_length: 0, overflow: 'reject-publish' });
  await requireTokens(api);
  const server = await startServer(api);
  const login = { username: 'u', password: await sign({ scope: 'write:*/mqtt.default/f*' }) };
  for (const fields of [
    { topic: 'denied', payload: LARGE },
    { topic: 'full' },
    { topic: 'failing' },
  ]) {
    const device = await server.connect('d', login);
    expect((await answer(device, publish({ topic: 'f+', dup: true }))).cmd).toBe('puback');
    server.cut(fields.topic === 'failing');
    expect(await answer(device, publish({ ...fields, dup: true }))).toBeUndefined();
  }
  server.cut(false);
});

test('MT25 MT26: a header that a destination refuses fails only its own publish', async () => {
  const { api, app } = await start();
  await bindQueue(api, 't', { deduplication: { header: 'id' } });
  const properties = { userProperties: { id: '1', 'x-cache-ttl': 'soon' } };
  app.send(
    publish({ payload: 'a' }),
    publish({ payload: 'b', properties }),
    publish({ payload: 'c' }),
  );
  for (const reasonCode of [0, 0x83, 0])
    expect(await app.next()).toMatchObject({ cmd: 'puback', reasonCode });
  await app.publish('u', 'z');
  expect([await app.text(4), (await ok(api, 'GET /v1/queues/q')).depth]).toEqual(['abcz', 2]);
});

test.each([0, 1])(
  'MT26: the reader keeps only the head of a large publish at QoS %i, wherever it is split',
  (qos) => {
    const topic = 'x'.repeat(200);
    const bytes = Buffer.concat(
      [publish({ topic, qos, payload: LARGE }), { cmd: 'pingreq' }].map((one) => generate(one)),
    );
    for (let split = 1; split < 220; split++) {
      const reader = new PacketReader();
      const seen = [];
      const read = (chunk) => reader.read(chunk, (packet) => seen.push(packet));
      read(generate({ cmd: 'connect', clientId: 'd' }));
      read(bytes.subarray(0, split));
      read(bytes.subarray(split, 300));
      read(bytes.subarray(300, -3));
      expect([seen.length, reader.incompleteBytes]).toEqual([1, 0]);
      read(bytes.subarray(-3));
      expect(seen.slice(1)).toMatchObject([
        { topic, qos, skippedBytes: bytes.length - 6 },
        { cmd: 'pingreq' },
      ]);
    }
  },
);

test('MT26: over WebSocket a large publish is skipped too, up to the limit of a WebSocket message', async () => {
  const { api, server, app } = await start();
  const socket = new WebSocket(`ws://127.0.0.1:${server.port}`, 'mqtt');
  await once(socket, 'open');
  for (const packet of [
    { cmd: 'connect', clientId: 'd' },
    publish({ payload: LARGE, dup: true }),
    publish({ payload: 'z' }),
  ])
    socket.send(generate(packet));
  expect(await app.text(1)).toBe('z');
  socket.send(Buffer.alloc(4 * 1024 * 1024 + 1));
  await until(() =>
    expect(api.warnings.at(-1)).toMatchObject({
      client: 'd',
      reason: expect.stringContaining('WebSocket message'),
    }),
  );
});

test('MT25: a user property that is no valid header reaches subscribers unchanged, and has no effect', async () => {
  const { api, app } = await start();
  await bindQueue(api, 'DE');
  await app.subscribe('#', 1, { rap: true });
  const chunks = [];
  app.socket.on('data', (chunk) => chunks.push(chunk));
  const userProperties = [
    ...['CC', 'x-death', 'a', 'BCC', 'x-first-death-queue', 'x-last-death-queue', 'x-death'],
    ...['x-stream-filter-value', 'x-stream-filter-value'],
    ...['publish-qos', 'retain', 'origin', 'utf8', 'user-properties'].map(
      (name) => `x-mqtt-${name}`,
    ),
  ].map((name, at) => ({ [name]: name.endsWith('CC') ? 'DE' : `${at}` }));
  const packet = publish({ qos: 0, properties: { userProperties } });
  app.send(packet);
  await app.take(1);
  expect(Buffer.concat(chunks)).toEqual(generate(packet, app.options));

  await app.publish('t', 'z', {
    properties: { userProperties: { CC: ['DE', 'FR'], 'x-death': 'x' } },
  });
  const { messages } = await ok(api, 'POST /v1/queues/q/get', { max: 9 });
  expect(messages.map(({ headers }) => headers)).toEqual([
    { CC: ['DE', 'FR'], 'x-mqtt-user-properties': ['CC', 'CC', ['x-death', 'x']] },
  ]);
});
