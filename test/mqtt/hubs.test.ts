import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { numbers, runningApi } from '../amqp/broker.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { STORES, startServer } from './broker.ts';

describe.each(STORES)('%s', (store) => {
  test('MT5 MT12: 5,000 long filters and a retained message of 1 MiB survive a restart', async () => {
    const api = runningApi({ store });
    const server = await startServer(api);
    const filters = numbers(5_001).map(() => randomBytes(191).toString('base64url'));
    const payload = randomBytes(1024 * 1024 - 300);
    const hub = await server.resume('hub');
    await hub.publish(filters[4_999], [payload], { retain: true });
    hub.acknowledges = false;
    hub.send(
      ...filters.map((topic, at) => ({
        cmd: 'subscribe',
        messageId: at + 1,
        subscriptions: [{ topic, qos: 1 }],
      })),
    );
    await hub.subscribe('$share/g');
    await hub.take(1);
    await server.close();
    expect(hub.packets.slice(-3).flatMap(({ granted }) => granted)).toEqual([1, 0x80, 0x80]);
    expect(api.warnings).toMatchObject(
      ['5000 filters', '$share/GROUP/FILTER'].map((text) => ({
        event: 'mqtt_filter_refused',
        reason: expect.stringContaining(text),
      })),
    );
    expect(server.calls.filter((call) => call === 'smallItems.swap').length).toBeLessThan(50);
    const resumed = await (await startServer(api)).resume('hub');
    await resumed.publish(filters[0], 'x');
    const [retained, live] = await resumed.take(2);
    expect([retained.payload.equals(payload), live.text]).toEqual([true, 'x']);
  });

  test('MT21: a bridge gets the retain flag, and not its own messages', async () => {
    const server = await startServer(runningApi({ store }));
    const [bridge, app] = [
      await server.resume('b', { bridgeMode: true }),
      await server.connect('app'),
    ];
    for (const client of [bridge, app]) await client.subscribe('t');
    await bridge.publish('t', 'a');
    await app.publish('t', [''], { retain: true });
    expect(await bridge.take(1)).toMatchObject([{ text: '', retain: true }]);
    expect(await app.take(2)).toMatchObject([{ text: 'a' }, { retain: false }]);
  });
});

test('MT20: what an older server would misread waits for the upgrade', async () => {
  const state = { version: 7, writable: 7, supported: 8 };
  const layout = { writable: async (needed) => needed <= state.writable, state: async () => state };
  const api = runningApi({ store: 'aws', layout });
  const server = await startServer(api);
  const attempt = async () => {
    const hub = await server.resume('hub', { bridgeMode: true });
    return [
      (await server.connect5('new')).reasonCode,
      (await hub.subscribe(numbers(101))).at(-1),
      Buffer.from((await api.components.smallItems.load('client', 'hub')).value).includes(
        'no_local',
      ),
      await hub.publish('t', [Buffer.alloc(300_000)], { retain: true }),
    ];
  };
  expect(await attempt()).toEqual([1, 0x80, false, 0]);
  expect(api.warnings.filter(({ reason }) => reason.includes('varve upgrade'))).toHaveLength(3);
  state.writable = 8;
  expect(await attempt()).toEqual([0, 1, true, 1]);
});

test('MT22: a binding key that looks like a filter gets a warning with its spelling', async () => {
  const api = runningApi();
  await startServer(api);
  await api.call('PUT /v1/streams/s');
  for (const [routing_key, meant] of [
    ['devices/+/temp', 'devices.*.temp'],
    ['a/b', 'a.b'],
    ['v1.2/#', 'v1/2.#'],
    ['a.+', 'a.*'],
    ['firmware.v1/2'],
    ['a.*.#'],
  ]) {
    const body = { destination_type: 'stream', destination: 's', routing_key };
    const expected = meant && [
      expect.objectContaining({ message: expect.stringContaining(`use "${meant}"`) }),
    ];
    expect(
      (await api.call('POST /v1/exchanges/mqtt.default/bindings', { body })).json().warnings,
    ).toEqual(expected);
    expect(
      (await ok(api, 'POST /v1/definitions', { bindings: [{ source: 'mqtt.default', ...body }] }))
        .warnings,
    ).toEqual(expected);
  }
});
