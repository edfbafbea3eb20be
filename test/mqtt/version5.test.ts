import { generate } from 'mqtt-packet';
import { describe, expect, test } from 'vitest';
import { connectionJson } from '../../lib/protocols/http/management/management-json.ts';
import { passSeconds, runningApi, until } from '../amqp/broker.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { requireTokens, sign } from '../support/tokens.ts';
import { depthOf, drops, STORES, startServer } from './broker.ts';

const LASTING = { sessionExpiryInterval: 600 };
const PROPERTIES = {
  contentType: 'application/json',
  responseTopic: 'replies/v1.2',
  correlationData: Buffer.from('7'),
  payloadFormatIndicator: true,
  userProperties: { unit: '°C', tag: ['a', 'b'] },
};
const publish = (fields) => ({
  cmd: 'publish',
  topic: 't',
  payload: '',
  qos: 1,
  messageId: 1,
  ...fields,
});
const answer = (client, packet) => client.send(packet) ?? client.next();

async function bindQueue(api, settings) {
  await api.call('PUT /v1/queues/q', { body: settings });
  const body = { destination_type: 'queue', destination: 'q', routing_key: 't' };
  await api.call('POST /v1/exchanges/mqtt.default/bindings', { body });
}

test('MT23: the CONNACK declares the limits, and a DISCONNECT gives the reason', async () => {
  const api = runningApi();
  const server = await startServer(api, { expiryMs: 60_000 });
  const first = await server.connect5('', LASTING);
  expect(first.properties).toEqual({
    assignedClientIdentifier: expect.stringMatching(/^auto-/),
    maximumPacketSize: 1024 * 1024 - 32,
    sessionExpiryInterval: 60,
    sharedSubscriptionAvailable: true,
    topicAliasMaximum: 0,
  });
  expect(await first.subscribe(['t', '$share/g/t', 'a#'], 2)).toEqual([1, 1, 0x8f]);
  expect(
    await answer(first, { cmd: 'unsubscribe', messageId: 1, unsubscriptions: ['t', 'u'] }),
  ).toMatchObject({ granted: [0, 0x11] });
  const second = await server.connect5(first.properties.assignedClientIdentifier);
  const silent = await server.connect5('silent', {}, { keepalive: 1 });
  await passSeconds(api, 2);
  await server.close();
  for (const [client, reasonCode] of [
    [first, 0x8e],
    [silent, 0x8d],
    [second, 0x8b],
  ])
    expect(await client.next()).toMatchObject({ cmd: 'disconnect', reasonCode });
});

test('MT17 MT23: an invalid property costs only its connection', async () => {
  const api = runningApi();
  const server = await startServer(api);
  const bystander = await server.connect5('bystander');
  await bystander.subscribe('#');
  expect((await server.connect5('bad', { receiveMaximum: 0 })).reasonCode).toBe(0x82);
  expect((await server.connect5('bad', { authenticationMethod: 'x' })).reasonCode).toBe(0x8c);
  for (const [packet, reasonCode] of [
    [publish({ properties: { topicAlias: 1 } }), 0x94],
    [publish({ qos: 0, properties: { responseTopic: 'a/#' } }), 0x90],
    [publish({ properties: { contentType: ['a', 'b'] } }), 0x82],
    [publish({ properties: { subscriptionIdentifier: 1 } }), 0x82],
    [publish({ properties: { userProperties: { a: '\0' } } }), 0x81],
    [{ cmd: 'disconnect', properties: LASTING }, 0x82],
    ['300400017405', 0x81],
    ['30ffffff7f', 0x95],
  ]) {
    const client = await server.connect5('bad');
    client.socket.write(packet.cmd ? generate(packet, client.options) : Buffer.from(packet, 'hex'));
    expect(await client.next()).toMatchObject({ cmd: 'disconnect', reasonCode });
  }
  await bystander.publish('t', 'z');
  expect([await bystander.text(1), api.errors]).toEqual(['z', []]);
});

test('MT23 MT25: user properties pass the checks of headers, and a refused publish keeps its connection', async () => {
  const api = runningApi();
  await requireTokens(api);
  const server = await startServer(api);
  expect((await server.connect5('d')).reasonCode).toBe(0x86);
  const login = {
    username: 'u',
    password: await sign({ scope: 'read:*/mqtt.default write:*/mqtt.default/t' }),
  };
  const device = await server.connect5('d', {}, login);
  await device.subscribe('#');
  for (const [userProperties, reasonCode, reason] of [
    [{ CC: ['t', 'other'] }, 0x87, '"other"'],
    [{ 'x-dead-letter-exchange': 'other' }, 0x87, 'write'],
    [{ a: 'x'.repeat(40_000), b: 'x'.repeat(40_000) }, 0x83, 'headers limit'],
  ])
    expect(await answer(device, publish({ qos: 2, properties: { userProperties } }))).toMatchObject(
      {
        cmd: 'pubrec',
        reasonCode,
        properties: { reasonString: expect.stringContaining(reason) },
      },
    );
  await device.publish('t', 'z', {
    properties: { userProperties: { 'x-death': 'x', BCC: ['t', 't'], a: 'b' } },
  });
  expect((await device.take(1))[0].properties).toEqual({
    userProperties: { 'x-death': 'x', a: 'b' },
  });
  expect(await answer(device, publish({ topic: 'u', qos: 0 }))).toMatchObject({
    cmd: 'disconnect',
    reasonCode: 0x87,
  });
  const will = { topic: 't', payload: '', properties: { userProperties: { CC: ['t', 'u'] } } };
  expect((await server.connect5('d', {}, { ...login, will })).reasonCode).toBe(0x87);
});

test('MT23: a full queue refuses a publish in its response, which frees the packet id', async () => {
  const api = runningApi();
  const device = await (await startServer(api)).connect5('d', { requestProblemInformation: false });
  await bindQueue(api, { max_length: 0, overflow: 'reject-publish' });
  const { reasonCode, properties } = await answer(device, publish({ qos: 2 }));
  expect([reasonCode, properties]).toEqual([0x97, undefined]);
  await ok(api, 'PATCH /v1/queues/q', { max_length: 9 });
  expect((await answer(device, publish({ qos: 2 }))).reasonCode).toBe(0);
  expect((await ok(api, 'GET /v1/queues/q')).depth).toBe(1);
});

test('MT25: a header that routing refuses fails no other publish', async () => {
  const api = runningApi();
  const server = await startServer(api);
  await api.call('PUT /v1/exchanges/later', { body: { type: 'fanout', delayed: true } });
  const body = { destination_type: 'exchange', destination: 'later', routing_key: 't' };
  await api.call('POST /v1/exchanges/mqtt.default/bindings', { body });
  const [bad, good] = [await server.connect5('bad'), await server.connect5('good')];
  bad.send(publish({ properties: { userProperties: { 'x-delay': '9'.repeat(15) } } }), publish());
  expect(await answer(good, publish())).toMatchObject({ cmd: 'puback', reasonCode: 0 });
  for (const reasonCode of [0x83, 0])
    expect(await bad.next()).toMatchObject({ cmd: 'puback', reasonCode });
});

test('MT25: the user properties of a publish and of a will keep their order', async () => {
  const server = await startServer(runningApi());
  const app = await server.connect5('app');
  await app.subscribe('t');
  const chunks = [];
  app.socket.on('data', (chunk) => chunks.push(chunk));
  const userProperties = [{ b: '1' }, { 2: 'é' }, { ['__proto__']: '' }, { b: '3' }];
  const will = publish({ qos: 0, payload: 'x', properties: { userProperties } });
  const device = await server.connect5('d', { userProperties: { 2: 'login' } }, { will });
  device.send(will);
  await device.leave({ reasonCode: 4 });
  await app.take(2);
  const sent = generate(will, app.options);
  expect(Buffer.concat(chunks)).toEqual(Buffer.concat([sent, sent]));
});

test('MT21: No Local passes a reply that copies the headers of its request', async () => {
  const api = runningApi();
  const bridge = await (await startServer(api)).connect5('bridge');
  await bindQueue(api, {});
  await bridge.subscribe('#', 1, { nl: true });
  await bridge.publish('t', 'q');
  const [{ headers }] = (await ok(api, 'POST /v1/queues/q/get', {})).messages;
  const messages = [
    { routing_key: 'reply', text: 'a', headers },
    { routing_key: 'end', text: '.' },
  ];
  await ok(api, 'POST /v1/exchanges/mqtt.default/messages', { messages });
  expect(await bridge.text(1)).toBe('a');
});

test('the management API names the version of each connection', async () => {
  const directory = new Set();
  const server = await startServer(runningApi(), { directory });
  await server.connect('a', { protocolId: 'MQIsdp', protocolVersion: 3 });
  await server.connect('b');
  await server.connect5('c');
  const names = [...directory].map((view) => connectionJson(view(), {}).protocol);
  expect(names).toEqual(['MQTT 3.1', 'MQTT 3.1.1', 'MQTT 5.0']);
});

describe.each(STORES)('%s', (store) => {
  async function start(options) {
    const api = runningApi({ store });
    const server = await startServer(api, options);
    return { api, server, app: await server.connect5('app') };
  }

  test.each([
    PROPERTIES,
    { contentType: 'json', correlationData: Buffer.of(0xff, 0) },
    { contentType: 'application/octet-stream', correlationData: Buffer.of() },
  ])(
    'MT25: a will has its properties when it is live, queued and retained: $contentType',
    async (properties) => {
      const { server, app } = await start();
      const [away, old] = [await server.connect5('away', LASTING), await server.connect('old')];
      for (const client of [away, old, app]) await client.subscribe('t');
      await away.leave();
      const will = { topic: 't', payload: 'x', qos: 1, retain: true, properties };
      await (await server.connect5('d', {}, { will })).leave({ reasonCode: 4 });
      expect(await old.text(1)).toBe('x');
      await app.subscribe('t');
      const seen = [...(await app.take(2)), ...(await (await server.connect5('away')).take(1))];
      expect(seen.map((one) => one.properties)).toEqual([properties, properties, properties]);
    },
  );

  test('MT25: properties cross to HTTP and back', async () => {
    const { api, app } = await start();
    await bindQueue(api, {});
    await app.subscribe('replies/#');
    await app.publish('t', ['{"a":1}', '{"'], {
      properties: { ...PROPERTIES, messageExpiryInterval: 9 },
    });
    const [first, broken] = (await ok(api, 'POST /v1/queues/q/get', { max: 2 })).messages;
    const properties = { reply_to: 'replies.v1/2', correlation_id: '7', expiration: '9000' };
    expect(first).toMatchObject({ json: { a: 1 }, headers: PROPERTIES.userProperties, properties });
    expect(broken).not.toHaveProperty('json');
    const reply = {
      routing_key: properties.reply_to,
      json: 1,
      properties,
      headers: { n: 1, o: { a: [] }, line: 'a\0\n' },
    };
    const long = { ...reply, properties: { correlation_id: 'x'.repeat(70_000) } };
    await ok(api, 'POST /v1/exchanges/mqtt.default/messages', { messages: [long, reply] });
    expect((await app.take(1))[0].properties).toEqual({
      ...PROPERTIES,
      payloadFormatIndicator: undefined,
      messageExpiryInterval: 9,
      userProperties: { n: '1', o: '{"a":[]}', line: 'a\\u0000\\n' },
    });
    expect(drops(api)).toMatchObject([{ reason: 'packet_too_large' }]);
  });

  test('MT24: messages expire while they wait, are queued or are retained', async () => {
    const { api, server, app } = await start();
    const [away, slow] = [
      await server.connect5('away', LASTING),
      await server.connect5('slow', { receiveMaximum: 1 }),
    ];
    slow.acknowledges = false;
    await slow.subscribe('#');
    await app.publish('first', 'x');
    await away.subscribe('#');
    await away.leave();
    for (const seconds of [3, 60])
      await app.publish(`${seconds}`, 'x', {
        retain: true,
        properties: { messageExpiryInterval: seconds },
      });
    await passSeconds(api, 4);
    slow.acknowledge((await slow.take(1))[0]);
    await app.subscribe('#');
    for (const client of [slow, app, await server.connect5('away')])
      expect(await client.take(1)).toMatchObject([
        { topic: '60', properties: { messageExpiryInterval: 56 } },
      ]);
    await until(async () =>
      expect(await api.components.smallItems.load('retained', '3')).toBeUndefined(),
    );
  });

  test('MT24: a session lasts as long as its CONNECT or DISCONNECT says, up to the limit of the server', async () => {
    const { api, server } = await start({ expiryMs: 5_000 });
    const visit = async (seconds, { left, clean = false } = {}) => {
      const client = await server.connect5('d', { sessionExpiryInterval: seconds }, { clean });
      await client.subscribe('t');
      await client.leave({ properties: { sessionExpiryInterval: left } });
      return client.sessionPresent;
    };
    expect([
      await visit(9, { clean: true }),
      await visit(0),
      await visit(9, { left: 0 }),
      await visit(2),
    ]).toEqual([false, true, false, false]);
    await passSeconds(api, 3);
    expect(await visit(1, { left: 9 })).toBe(false);
    await passSeconds(api, 3);
    expect(await visit(0xffff_ffff)).toBe(true);
    await passSeconds(api, 7);
    await until(async () => expect(await depthOf(api, 'd')).toBeUndefined());
  });

  test('MT24: a delayed will survives a restart, and is published unless the session resumes', async () => {
    const { api, server } = await start();
    for (const [id, sessionExpiryInterval, willDelayInterval] of [
      ['r', 99, 3],
      ['c', 99, 99],
      ['e', 2, 99],
      ['d', 99, 5],
    ]) {
      const will = { topic: 't', payload: id, properties: { willDelayInterval } };
      await server.connect5(id, { sessionExpiryInterval }, { will });
    }
    await server.close();
    const next = await startServer(api);
    const app = await next.connect5('app');
    await app.subscribe('t');
    await next.connect5('r');
    await next.connect('c');
    for (const expected of ['c', 'e', 'd', '']) {
      const wills = await app.text(expected.length);
      await app.publish('t', '.');
      expect(wills + (await app.text(1))).toBe(`${expected}.`);
      await passSeconds(api, 3);
    }
  });

  test('MT23: a message beyond the maximum packet size is dropped, counted and not repeated', async () => {
    const { api, server, app } = await start();
    const connect = () =>
      server.connect5('d', { ...LASTING, maximumPacketSize: 64, receiveMaximum: 1 });
    const device = await connect();
    await device.subscribe('t');
    await app.publish('t', ['x'.repeat(64), 'a']);
    expect(await device.text(1)).toBe('a');
    await device.leave();
    await app.publish('t', ['x'.repeat(64), 'b']);
    expect(await (await connect()).text(1)).toBe('b');
    await until(async () => expect(await depthOf(api, 'd')).toBe(0));
    expect(drops(api).map(({ reason }) => reason)).toEqual([
      'packet_too_large',
      'packet_too_large',
    ]);
  });

  test('MT21: options and identifiers apply to retained, live and queued messages', async () => {
    const { api, server, app } = await start();
    const seen = async (client, count) =>
      (await client.take(count)).map(
        ({ text, retain, properties }) =>
          `${text} ${retain} ${[properties?.subscriptionIdentifier].flat().sort()}`,
      );
    await app.publish('t', 'a', { retain: true });
    const device = await server.connect5('d', LASTING);
    await device.subscribe('+', 1, { rh: 2, id: 1 });
    await device.subscribe('t', 1, { rh: 1, id: 2 });
    expect(await seen(device, 1)).toEqual(['a true 2']);
    await device.subscribe(['t', 'own/x'], 1, { rh: 1, id: 3, nl: true, rap: true });
    for (const topic of ['own/x', 't']) await device.publish(topic, 'b', { retain: true });
    expect(await seen(device, 1)).toEqual(['b false 1']);
    await device.leave();
    await app.publish('t', 'c', { retain: true });
    await server.close();
    expect(await seen(await (await startServer(api)).connect5('d'), 1)).toEqual(['c true 1,3']);
  });
});
