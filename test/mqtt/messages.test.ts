import { describe, expect, test } from 'vitest';
import { consume, passSeconds, runningApi, send, startBroker, until } from '../amqp/broker.ts';
import { drops, STORES, startServer } from './broker.ts';

async function bind(api, destination, settings) {
  const type = settings ? 'queue' : 'stream';
  await api.call(`PUT /v1/${type}s/${destination}`, { body: settings });
  const body = { destination_type: type, destination, routing_key: '#' };
  expect((await api.call('POST /v1/exchanges/mqtt.default/bindings', { body })).status).toBe(201);
}

const read = async (api, stream) =>
  (await api.call(`GET /v1/streams/${stream}/messages?from=first`)).json().messages;

describe.each(STORES)('%s', (store) => {
  async function started() {
    const api = runningApi({ store });
    const server = await startServer(api);
    return { api, server, a: await server.connect('a'), b: await server.connect('b') };
  }

  test('MT1: messages cross between MQTT, HTTP and AMQP', async () => {
    const { api, a, b } = await started();
    const channel = await (await startBroker(api, { ownsStore: false })).open();
    await bind(api, 'kept');
    await bind(api, 'work', {});
    await a.subscribe('#');
    await b.publish('fw/v1.2', ['text'], { qos: 0 });
    await b.publish('raw', [Buffer.of(0xff)]);
    const messages = [
      { text: 'no topic' },
      { text: 'wild', routing_key: 'a.#' },
      { text: 'http', routing_key: 'cmd.v1/2' },
    ];
    await api.call('POST /v1/exchanges/mqtt.default/messages', { body: { messages } });
    await send(channel, { exchange: 'mqtt.default', key: 'cmd' }, ['amqp']);

    expect(await a.take(4)).toMatchObject([
      { topic: 'fw/v1.2', text: 'text', qos: 0 },
      { topic: 'raw', payload: Buffer.of(0xff), qos: 1 },
      { topic: 'cmd/v1.2', text: 'http', qos: 1 },
      { topic: 'cmd', text: 'amqp', qos: 1 },
    ]);
    expect((await read(api, 'kept')).slice(0, 2)).toMatchObject([
      { routing_key: 'fw.v1/2', text: 'text', headers: { 'x-mqtt-publish-qos': 0 } },
      { routing_key: 'raw', base64: '/w==' },
    ]);
    const [first] = await (await consume(channel, 'work')).take(1);
    expect(first.fields).toMatchObject({ exchange: 'mqtt.default', routingKey: 'fw.v1/2' });
  });

  test('MT1: bindings in both directions connect the exchange to amq.topic', async () => {
    const { api, a } = await started();
    const names = ['mqtt.default', 'amq.topic'];
    for (const [source, destination] of [names, names.toReversed()]) {
      const body = { destination_type: 'exchange', destination, routing_key: '#' };
      await api.call(`POST /v1/exchanges/${source}/bindings`, { body });
    }
    await a.subscribe('t');
    await a.publish('t', 'a');
    const messages = [{ text: 'b', routing_key: 't' }];
    await api.call('POST /v1/exchanges/amq.topic/messages', { body: { messages } });
    expect(await a.text(2)).toBe('ab');
  });

  test('MT2: the log stays hidden, and its exchange comes back after a deletion', async () => {
    const { api, server, a, b } = await started();
    await a.subscribe('t');
    await (await server.resume('c')).subscribe('t');
    expect((await api.call('GET /v1/streams')).json().items).toEqual([]);
    expect((await api.call('GET /v1/definitions')).text).not.toMatch(/varve\.mqtt|mqtt\.c/);

    await api.call('DELETE /v1/exchanges/mqtt.default');
    expect(await b.publish('t', ['unrouted'])).toBe(0);
    expect(await (await server.connect('b')).publish('t', ['x'])).toBe(1);
    expect(await a.text(1)).toBe('x');
  });

  test('MT3: a publish that a destination has not stored gets no PUBACK', async () => {
    const { api, server, a, b } = await started();
    server.cut(true);
    expect(await a.publish('t', ['failed'])).toBe(0);
    server.cut(false);
    await bind(api, 'small', { max_length: 1, overflow: 'reject-publish' });
    expect(await b.publish('t', ['fits'])).toBe(1);
    await b.publish('t', ['dropped'], { qos: 0 });
    await until(async () =>
      expect((await api.call('GET /metrics')).text).toContain('reason="queue_full"} 1'),
    );
    expect(await b.publish('t', ['full'])).toBe(0);
    expect(api.warnings).toMatchObject([
      { client: 'b', reason: 'a queue bound to mqtt.default is full' },
    ]);
  });

  test('MT4: a repeated QoS 2 publish is stored once, until its PUBREL', async () => {
    const { api, server } = await started();
    await bind(api, 'kept');
    const publish = (payload) => ({ cmd: 'publish', topic: 't', qos: 2, messageId: 7, payload });
    const first = await server.resume('c');
    first.send(publish('one'), publish('one'));
    expect([await first.next(), await first.next()]).toMatchObject([
      { cmd: 'pubrec' },
      { cmd: 'pubrec' },
    ]);
    const second = await server.resume('c');
    second.send(publish('one'), { cmd: 'pubrel', messageId: 7 }, publish('two'));
    for (const cmd of ['pubrec', 'pubcomp', 'pubrec'])
      expect(await second.next()).toMatchObject({ cmd, messageId: 7 });
    expect((await read(api, 'kept')).map(({ text }) => text)).toEqual(['one', 'two']);
  });

  test('MT5: overlapping filters deliver one copy, from the subscription until its end', async () => {
    const { a, b } = await started();
    await b.publish('s/1', ['early']);
    expect(await a.subscribe(['s/+', 's/#/x', ''], 0)).toEqual([0, 0x80, 0x80]);
    expect(await a.subscribe('s/#', 2)).toEqual([1]);
    await b.publish('s/1', ['both']);
    await b.publish('s', ['parent']);
    expect(await a.take(2)).toMatchObject([{ text: 'both', qos: 1 }, { text: 'parent' }]);
    a.send({ cmd: 'unsubscribe', messageId: 9, unsubscriptions: ['s/#'] });
    expect(await a.next()).toMatchObject({ cmd: 'unsuback', messageId: 9 });
    await b.publish('s', ['unheard']);
    await b.publish('s/1', ['one']);
    expect(await a.take(1)).toMatchObject([{ text: 'one', qos: 0 }]);
  });

  test('MT12: the last retained message of a topic goes to each new subscription', async () => {
    const { a, b } = await started();
    const retain = (topic, ...payloads) => b.publish(topic, payloads, { retain: true });
    await retain('r', 'parent');
    await retain('r/1', 'old', 'new');
    await retain('r/2', 'gone', '');
    await retain('r!', 'other');
    await b.publish('r/3', ['weak'], { retain: true, qos: 0 });
    await retain('$r/1', 'system');
    await a.subscribe('r/#');
    expect(await a.take(3)).toMatchObject([
      { text: 'parent', retain: true, qos: 1 },
      { text: 'new', retain: true, qos: 1 },
      { text: 'weak', retain: true, qos: 0 },
    ]);
    await retain('r/1', 'live');
    expect(await a.take(1)).toMatchObject([{ text: 'live', retain: false }]);
  });

  test('MT12: retained messages that exceed the window all arrive, also after an interruption', async () => {
    const { api, server, b } = await started();
    const count = 1_100;
    b.send(
      ...Array.from({ length: count }, (_, n) => ({
        cmd: 'publish',
        topic: `r/${n}`,
        payload: 'x',
        retain: true,
        qos: 1,
        messageId: n + 1,
      })),
    );
    await until(() => expect(b.packets).toHaveLength(count));
    const first = await server.resume('c');
    first.acknowledges = false;
    await first.subscribe('r/+');
    await first.take(256);
    await server.close();
    const second = await (await startServer(api)).resume('c');
    expect(new Set((await second.take(count)).map(({ topic }) => topic)).size).toBe(count);
  });

  test('MT11: a will is published when a connection ends without DISCONNECT', async () => {
    const { api, server, a } = await started();
    await a.subscribe('will');
    const connect = (id, fields) =>
      server.connect(id, { will: { topic: 'will', payload: id, qos: 1, retain: true }, ...fields });
    await (await connect('polite')).leave();
    (await connect('lost')).socket.destroy();
    expect(await a.text(1)).toBe('lost');
    (await connect('broken')).socket.write(Buffer.of(0xf0, 0));
    expect(await a.text(1)).toBe('broken');
    const replaced = await connect('replaced');
    await server.connect('replaced');
    await replaced.closed;
    expect(await a.text(1)).toBe('replaced');
    const silent = await connect('silent', { keepalive: 10 });
    await passSeconds(api, 12);
    silent.send({ cmd: 'pingreq' });
    expect(await silent.next()).toMatchObject({ cmd: 'pingresp' });
    await passSeconds(api, 12);
    expect(a.messages).toEqual([]);
    await passSeconds(api, 4);
    expect(await a.text(1)).toBe('silent');
    await a.subscribe('will');
    expect(await a.take(1)).toMatchObject([{ text: 'silent', retain: true }]);
    expect([api.errors, drops(api)]).toEqual([[], []]);
  });
});
