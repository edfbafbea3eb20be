/** Clients that must not harm each other: abandoned logins, stuck queues, floods, loops and held ids. */
import { once } from 'node:events';
import { generate } from 'mqtt-packet';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { ANYONE } from '../../lib/core/access/permission.ts';
import { openLog } from '../../lib/services/mqtt/shared-log.ts';
import { numbers, passSeconds, runningApi, until } from '../amqp/broker.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { requireTokens, sign } from '../support/tokens.ts';
import { Client, depthOf, drops, STORES, startServer } from './broker.ts';

test.each(['abandoned', 'overtaken'])(
  'MT9 MT11: an %s CONNECT displaces nobody and has no will',
  async (kind) => {
    const api = runningApi();
    const slow = Promise.withResolvers();
    const logIn = vi.fn(async () => ANYONE).mockReturnValueOnce(slow.promise);
    const server = await startServer(api, { access: { authenticator: { logIn, watch() {} } } });
    const will = { topic: 't', payload: 'will' };
    const old = new Client(server.port);
    old.send({ cmd: 'connect', clientId: 'd', will }, { cmd: 'publish', topic: 't', payload: 'a' });
    await until(() => expect(logIn).toHaveBeenCalled());
    await api.clock.advance(10);
    if (kind === 'abandoned') old.socket.destroy();
    const device = await server.connect('d', { will });
    await device.subscribe('t');
    slow.resolve(ANYONE);
    await old.closed;
    if (kind === 'abandoned') expect(await device.text(1)).toBe('a');
    await device.publish('t', 'z');
    expect(await device.text(1)).toBe('z');
  },
);

test('MT14: no scope holds no id, and deleting the queue or an administrator frees one', async () => {
  const api = runningApi();
  await requireTokens(api);
  const server = await startServer(api);
  const as = async (sub, scope = 'read:*/mqtt.default', clean = false) =>
    server.connect('d', { clean, username: 'u', password: await sign({ sub, scope }) });
  await (await as('stranger', 'read:*/nothing')).leave();
  const first = await as('first');
  expect(first).toMatchObject({ returnCode: 0, sessionPresent: false });
  await first.subscribe('t');
  expect((await as('second')).returnCode).toBe(5);
  const headers = { authorization: `Bearer ${await sign({ scope: 'configure:*/*' })}` };
  await api.call('DELETE /v1/queues/mqtt.d', { headers });
  expect(await (await as('second')).subscribe('t')).toEqual([1]);
  expect((await as('root', 'tag:administrator')).returnCode).toBe(5);
  await (await as('root', 'tag:administrator', true)).leave();
  expect(await as('first')).toMatchObject({ returnCode: 0, sessionPresent: false });
});

test('MT17: connections share one budget for input, which small packets pass', async () => {
  let stall = {};
  const server = await startServer(runningApi(), {
    before: (call) => call === 'log.commit' && stall.promise,
  });
  const [quiet, late, ...flood] = await Promise.all(numbers(11).map((id) => server.connect(id)));
  stall = Promise.withResolvers();
  const ping = (client, bytes) =>
    client.send({ cmd: 'publish', topic: 't', payload: Buffer.alloc(bytes) }, { cmd: 'pingreq' });
  for (const client of flood) {
    ping(client, 1_000_000);
    await client.next();
  }
  ping(late, 10_000);
  for (const _ of 'abc') {
    ping(quiet, 1);
    await quiet.next();
  }
  const early = [...late.packets];
  stall.resolve();
  expect(early).toEqual([]);
  expect(await late.next()).toMatchObject({ cmd: 'pingresp' });
});

test.for(['tcp', 'ws'])(
  'MT17: large packets over %s share a pool and then take turns, which a stalled one loses',
  async (kind) => {
    const api = runningApi();
    const server = await startServer(api);
    const packet = generate({ cmd: 'publish', topic: 't', payload: Buffer.alloc(1_040_000) });
    const upload = async (clientId, end) => {
      const bytes = packet.subarray(0, end);
      if (kind === 'tcp') return (await server.connect(clientId)).socket.write(bytes);
      const socket = new WebSocket(`ws://127.0.0.1:${server.port}`, 'mqtt');
      onTestFinished(() => socket.terminate());
      await once(socket, 'open');
      socket.send(generate({ cmd: 'connect', clientId }));
      await once(socket, 'message');
      socket.send(bytes, { fin: !end });
    };
    const app = await server.connect('app');
    await app.subscribe('t');
    // However slow the machine, none counts as stalled before the small publishes.
    const stall = async (ids) => {
      const stopped = vi.spyOn(api.clock, 'advance').mockResolvedValue();
      for (const id of ids) await upload(id, 1_000_000);
      stopped.mockRestore();
    };
    await stall(numbers(40));
    await upload('early');
    expect((await app.text(1)).length).toBe(1_040_000);
    await stall(numbers(30).map((id) => `more-${id}`));
    await upload('late');
    for (const text of 'abc') await app.publish('t', text);
    expect((await app.text(3)).length).toBe(3);
    await passSeconds(api, 2);
    expect((await app.text(1)).length).toBe(1_040_000);
    expect(api.warnings[0].reason).toContain('stalled');
  },
);

describe.each(STORES)('%s', (store) => {
  test.for(['repair', 'restart'])(
    'MT18: a damaged queue delays nobody, and is complete after a %s',
    async (end) => {
      const api = runningApi({ store });
      let isDamaged = false;
      const before = (call, name) => {
        if (isDamaged && call === 'log.tail' && name === 'mqtt.d') throw new Error('damaged');
      };
      let server = await startServer(api, { before });
      const [device, app] = [await server.resume('d'), await server.connect('app')];
      await Promise.all([device.subscribe('t'), app.subscribe('t')]);
      await device.leave();
      isDamaged = true;
      for (const number of numbers(8)) {
        await app.publish('t', [number.padEnd(400_000)]);
        await app.take(1);
      }
      expect(api.errors[0]).toMatchObject({ client: 'd' });
      if (end === 'restart') {
        await server.close();
        await api.clock.advance(50 * 60_000);
        await openLog(api.http, 1_000);
        expect((await api.components.log.tail('varve.mqtt')).settings.max_age).toBe(2 * 3_600_000);
        server = await startServer(api);
      }
      isDamaged = false;
      const resumed = await server.resume('d');
      await resumed.publish('t', '8');
      expect((await resumed.take(9)).map(({ text }) => text.trim())).toEqual(numbers(9));
    },
  );

  test.for(['is repaired', 'expires'])(
    'MT18: the watermark passes a damaged queue, and the log keeps its messages until it %s',
    async (end) => {
      const api = runningApi({ store });
      const { log, consumers } = api.components;
      let isDamaged = false;
      const before = (call, name) => {
        if (isDamaged && call === 'log.tail' && name === 'mqtt.d') throw new Error('damaged');
      };
      const marks = async () => {
        const all = await consumers.list((await log.tail('varve.mqtt')).streamId, {
          prefix: '',
          startAfter: '',
          limit: 9,
        });
        return all.map(({ stored }) => stored.next);
      };
      const age = async (minutes) => {
        await api.clock.advance(minutes * 60_000);
        // Retention drops only sealed segments, and a publish seals one.
        await (await openLog({ ...api.http, takeTurn() {} }, 1_000)).publish([
          { topic: 'other', payload: Buffer.of() },
        ]);
        await api.maintain();
      };
      let server = await startServer(api, { before });
      const device = Object.assign(await server.resume('d'), { acknowledges: false });
      await device.subscribe('t');
      isDamaged = true;
      await device.publish('t', 'ab');
      await device.take(2);
      await server.close();
      expect(await marks()).toEqual([2, 0]);
      await (await startServer(api, { before })).close();
      expect(await marks()).toEqual([2, 0]);
      for (const _ of 'abc') await age(120);
      expect((await log.tail('varve.mqtt')).first).toBe(0);
      isDamaged = end === 'expires';
      server = await startServer(api, { before, expiryMs: isDamaged ? 1_000 : undefined });
      if (!isDamaged) expect(await (await server.resume('d')).text(2)).toBe('ab');
      await server.close();
      if (isDamaged) expect(drops(api)).toMatchObject([{ reason: 'queue_expired', count: 2 }]);
      for (const _ of 'abc') await age(120);
      expect((await log.tail('varve.mqtt')).first).toBeGreaterThan(1);
    },
  );

  test('MT19: dead letters of sessions stop circulating', async () => {
    const api = runningApi({ store });
    const server = await startServer(api);
    const definition = { 'max-length': 0, 'dead-letter-exchange': 'mqtt.default' };
    await ok(api, 'PUT /v1/policies/p', { pattern: '^mqtt', apply_to: 'queues', definition });
    for (const id of 'abc') {
      const device = await server.resume(id);
      await device.subscribe('t');
      await device.leave();
    }
    const app = await server.connect('app');
    await app.subscribe(['t', 'end']);
    await app.publish('t', 'x');
    for (const copies of [1, 3, 6, 0]) {
      await app.take(copies);
      await passSeconds(api, 2);
    }
    await app.publish('end', 'z');
    expect([await app.text(1), await depthOf(api, 'a')]).toEqual(['z', 0]);
  });

  test('MT3: the repeat of a refused publish goes only to the destinations that lack it', async () => {
    const api = runningApi({ store });
    const server = await startServer(api);
    await api.call('PUT /v1/queues/q', { body: { max_length: 1, overflow: 'reject-publish' } });
    const body = { destination_type: 'queue', destination: 'q', routing_key: 't' };
    await api.call('POST /v1/exchanges/mqtt.default/bindings', { body });
    const app = await server.connect('app');
    await app.subscribe('#');
    const attempt = async (payloads, dup = true) =>
      (await server.connect('d')).publish('t', payloads, { dup });
    expect([await attempt('ab'), await attempt('ab')]).toEqual([0, 0]);
    await api.call('PATCH /v1/queues/q', { body: { max_length: 3 } });
    expect([await attempt('ab'), await attempt('a')]).toEqual([2, 1]);
    expect([await attempt('c'), await attempt('d'), await attempt('d', false)]).toEqual([0, 0, 0]);
    expect(await app.text(6)).toBe('abacdd');
    const peeked = await ok(api, 'POST /v1/queues/q/get', { mode: 'peek', max: 9 });
    expect(peeked.messages.map(({ text }) => text)).toEqual([...'aba']);
  });
});
