/** Shared subscriptions: delivery, and the life of a group. */
import { describe, expect, test } from 'vitest';
import { holdGroupQueue } from '../../lib/services/mqtt/group-queue.ts';
import { inWaves } from '../../lib/services/shared/in-waves.ts';
import { createPollingWaker } from '../../lib/stores/aws/read/polling-waker.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { numbers, passSeconds, runningApi, until } from '../amqp/broker.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { requireTokens, sign } from '../support/tokens.ts';
import { drops, STORES, startServer } from './broker.ts';

const SHARED = '$share/g/t';
const QUEUE = '/v1/queues/mqtt-share.g%2Ft';

async function start(store, options) {
  const api = runningApi({ store });
  const server = await startServer(api, options);
  return { api, server, app: await server.connect5('app') };
}

async function join(connecting, { filter = SHARED, qos = 1, acknowledges = true } = {}) {
  const member = Object.assign(await connecting, { acknowledges });
  expect(await member.subscribe(filter, qos)).toEqual([qos]);
  return member;
}

function unsubscribe(member) {
  member.send({ cmd: 'unsubscribe', messageId: 1, unsubscriptions: [SHARED] });
  return member.next();
}

/** Undefined once the group has ended. */
async function depthOf(api) {
  const response = await api.call(`GET ${QUEUE}`);
  expect([200, 404]).toContain(response.status);
  return response.json().depth;
}

const reaches = (api, depth) => until(async () => expect(await depthOf(api)).toBe(depth));

describe.each(STORES)('%s', (store) => {
  test('MT27: each message goes to one member of each group, in every version', async () => {
    const { api, server, app } = await start(store);
    await app.publish('t', 'r', { retain: true });
    const members = [
      await join(server.connect('a', { protocolId: 'MQIsdp', protocolVersion: 3 })),
      await join(server.connect('b'), { qos: 0 }),
      await join(server.connect5('c')),
    ];
    const other = await join(server.connect('other'), { filter: '$share/h/+' });
    await app.subscribe('t');
    await app.publish('t', 'abcdef');
    const shares = await Promise.all(members.map((member) => member.take(2)));
    expect(
      shares
        .flat()
        .map(({ text }) => text)
        .sort(),
    ).toEqual([...'abcdef']);
    expect(shares.map(([{ qos }]) => qos)).toEqual([1, 0, 1]);
    expect([await other.text(6), await app.text(7)]).toEqual(['abcdef', 'rabcdef']);
    await reaches(api, 0);
    expect([members.flatMap(({ messages }) => messages), api.errors]).toEqual([[], []]);
  });

  test.for(['connect', 'resume'])(
    'MT27: what a member leaves unacknowledged goes to another (%s)',
    async (kind) => {
      const { api, server, app } = await start(store);
      const first = await join(server[kind]('a'), { acknowledges: false });
      await app.publish('t', 'abc');
      first.acknowledge((await first.take(3))[1]);
      const second = await join(server.connect('b'));
      await first.leave();
      expect(await second.take(2)).toMatchObject([...'ac'].map((text) => ({ text, dup: true })));
      await reaches(api, 0);
    },
  );

  test('MT28: a group ends with its last member, and counts what is left', async () => {
    const { api, server, app } = await start(store);
    const away = await join(server.resume('away'));
    const last = await join(server.connect('last'), { acknowledges: false });
    await away.leave();
    await app.publish('t', 'ab');
    last.acknowledge((await last.take(2))[0]);
    await server.connect('away');
    await unsubscribe(last);
    expect(await depthOf(api)).toBeUndefined();
    expect(drops(api)).toMatchObject([
      { reason: 'queue_expired', count: 1, queue: 'mqtt-share.g/t' },
    ]);

    await app.publish('t', 'c');
    const next = await join(server.connect('next'));
    await app.publish('t', 'd');
    expect(await next.text(1)).toBe('d');
    await next.leave();
    await reaches(api, undefined);
    expect([drops(api).length, api.errors]).toEqual([1, []]);
  });

  test('MT28: an offline member keeps its group through a restart, until its session expires', async () => {
    const { api, server, app } = await start(store);
    await ok(api, 'PUT /v1/policies/p', {
      pattern: '.*',
      apply_to: 'queues',
      definition: { expires: 1_000 },
    });
    await (await join(server.resume('d'))).leave();
    await app.publish('t', 'a');
    await server.close();
    await ok(api, 'POST /v1/exchanges/mqtt.default/messages', {
      messages: [{ text: 'b', routing_key: 't' }],
    });
    const next = await startServer(api, { expiryMs: 80_000 });
    await passSeconds(api, 65);
    const resumed = await next.resume('d');
    expect(await resumed.text(2)).toBe('ab');
    await resumed.leave();
    await passSeconds(api, 85);
    await reaches(api, undefined);
    expect([drops(api), api.errors]).toEqual([[], []]);
  });

  test.for(['connection', 'server'])(
    'MT28: a group waits a minute for a clean member that has lost its %s',
    async (lost) => {
      let { api, server, app } = await start(store);
      const interrupt = async ({ socket }) => {
        if (lost === 'connection') return void socket.end();
        await server.close();
        server = await startServer(api);
      };
      const first = await join(server.connect('a'), { acknowledges: false });
      await app.publish('t', 'a');
      await interrupt(first);
      await passSeconds(api, 50);
      const second = await join(server.connect('b'));
      expect(await second.text(1)).toBe('a');
      await interrupt(second);
      await passSeconds(api, 65);
      await reaches(api, undefined);
      expect(api.errors).toEqual([]);
    },
  );

  test('MT27: a message that is too large for one member waits for another, and blocks nothing', async () => {
    const { api, server, app } = await start(store);
    const large = 'x'.repeat(99);
    const small = await join(server.connect5('small', { maximumPacketSize: 64 }));
    await app.publish('t', [large, 'a']);
    expect(await small.text(1)).toBe('a');
    await until(async () => {
      await passSeconds(api, 1);
      expect(api.warnings).toMatchObject([{ event: 'message_oversized', topic: 't' }]);
    });
    const other = await join(server.connect('other'));
    await app.publish('t', [large, large]);
    await other.take(2);
    await passSeconds(api, 61);
    expect(await other.text(1)).toBe(large);
    await reaches(api, 0);
    expect(drops(api)).toEqual([]);
  });

  test('MT28: topics with 100 groups get no further one until one ends', async () => {
    const { server, app } = await start(store);
    const member = await join(server.connect('many'));
    await member.subscribe(numbers(99).map((n) => `$share/${n}/+`));
    const filters = ['$share/new/t', '$share/1/+', '$share/new/a/b', 't'];
    expect(await app.subscribe(filters)).toEqual([0x97, 1, 1, 1]);
    await unsubscribe(member);
    expect(await app.subscribe('$share/new/t')).toEqual([1]);
  });

  test('MT28: a deleted queue or exchange is restored for the members', async () => {
    const { api, server, app } = await start(store);
    const member = await join(server.connect('a'));
    await api.call(`DELETE ${QUEUE}`);
    await passSeconds(api, 11);
    await reaches(api, 0);
    await until(async () => {
      await app.publish('t', 'a');
      expect(member.messages).not.toEqual([]);
    });
    await api.call('DELETE /v1/exchanges/mqtt.default');
    expect(await app.publish('t', 'b')).toBe(0);
    await (await server.connect('app')).publish('t', 'b');
    await until(() => expect(member.messages.at(-1).text).toBe('b'));
  });
});

describe('several servers', () => {
  test('MT27: the server that stores the messages leaves a share to the members of another', async () => {
    const api = runningApi({ store: 'aws' });
    // Like separate processes, they learn of each other's commits only by polling.
    const startPolling = () => {
      const versions = { cached() {}, current: async () => `${api.clock.nowMs()}` };
      const waker = createPollingWaker({ local: createLocalWaker(), clock: api.clock, versions });
      return startServer({ ...api, components: { ...api.components, waker } });
    };
    const server = await startPolling();
    const other = await startPolling();
    const app = await server.connect('app');
    const members = [await join(server.connect('a')), await join(other.connect('b'))];
    for (const number of numbers(40)) {
      await app.publish('t', [number]);
      await api.clock.advance(200);
    }
    await reaches(api, 0);
    const counts = members.map(({ messages }) => messages.length);
    expect(counts[0] + counts[1]).toBe(40);
    expect(Math.min(...counts)).toBeGreaterThanOrEqual(10);
  });

  test('MT28: a group that another server joins while its last member leaves is kept', async () => {
    const { api, server, app } = await start('aws');
    const before = async (call, _, change) => {
      if (call !== 'catalog.remove' && !change?.settings?.queue?.is_deleted) return;
      await (await join(server.resume('d'))).leave();
      await app.publish('t', 'a');
    };
    await unsubscribe(await join((await startServer(api, { before })).connect('last')));
    expect(await depthOf(api)).toBe(1);
  });

  test('MT28: a session takes its group to another server', async () => {
    const { api, server, app } = await start('aws');
    const first = await join(server.resume('d'), { acknowledges: false });
    await app.publish('t', 'a');
    await first.take(1);
    const other = await startServer(api);
    other.calls.length = 0;
    const second = await other.resume('d');
    const writes = other.calls.filter((call) => /saveSettings|smallItems.swap/.test(call));
    expect(writes.slice(0, 2)).toEqual(['catalog.saveSettings', 'smallItems.swap']);
    await first.closed;
    await server.close();
    await passSeconds(api, 11);
    expect(await second.text(1)).toBe('a');
    await unsubscribe(second);
    expect([await depthOf(api), drops(api), api.errors]).toEqual([undefined, [], []]);
  });

  test('MT27 MT28: the messages and the group of a failed server pass to another', async () => {
    const { api, server, app } = await start('aws');
    const failing = await startServer(api);
    const first = await join(failing.connect5('a', { receiveMaximum: 1 }), { acknowledges: false });
    await app.publish('t', 'ab');
    expect(await first.text(1)).toBe('a');
    const second = await join(server.connect('b'));
    expect(await second.text(1)).toBe('b');
    failing.cut(true);
    await passSeconds(api, 42);
    expect(await second.text(1)).toBe('a');
    await second.leave();
    await passSeconds(api, 65);
    await reaches(api, undefined);
    expect(drops(api)).toEqual([]);
    failing.cut(false);
  });
});

test('MT27: a member gets only the topics of its filter, with their properties and its options', async () => {
  const { server, app } = await start();
  const member = await server.connect5('d');
  await member.subscribe('$share/g/+/*', 1, { id: 7, rap: true });
  for (const topic of ['a/b', '$a/*', '$share/g/a/*']) await app.publish(topic, 'x');
  await app.publish('secret', 'x', { properties: { userProperties: { CC: ['a.*', 'b'] } } });
  const properties = { userProperties: { CC: 'DE' }, messageExpiryInterval: 600 };
  await app.publish('v1.2/*', 'z', { retain: true, qos: 0, properties });
  expect(await member.take(1)).toMatchObject([
    {
      topic: 'v1.2/*',
      qos: 0,
      retain: true,
      properties: {
        userProperties: { CC: 'DE' },
        messageExpiryInterval: expect.closeTo(600, -1),
        subscriptionIdentifier: 7,
      },
    },
  ]);
});

test("MT27: shared messages take turns with a client's own, within its receive maximum", async () => {
  const { api, server, app } = await start();
  const member = await join(server.connect5('d', { receiveMaximum: 1 }), { acknowledges: false });
  await member.subscribe('own');
  await app.publish('own', '123');
  await app.publish('t', 'ab');
  for (const [text, depth] of [
    ['1', 2],
    ['a', 2],
    ['2', 1],
    ['b', 1],
  ]) {
    await until(async () =>
      expect(await ok(api, `GET ${QUEUE}`)).toMatchObject({ depth, unacknowledged: 1 }),
    );
    const [message] = await member.take(1);
    expect([message.text, member.messages]).toEqual([text, []]);
    member.acknowledge(message);
  }
  expect(await member.text(1)).toBe('3');
});

test('MT27: a consumer timeout takes the messages from a stuck member', async () => {
  const { api, server, app } = await start();
  await ok(api, 'PUT /v1/policies/p', {
    pattern: '^mqtt-share',
    apply_to: 'queues',
    definition: { 'consumer-timeout': 2_000 },
  });
  const stuck = await join(server.connect('stuck'), { acknowledges: false });
  await app.publish('t', 'a');
  await stuck.take(1);
  const other = await join(server.connect('other'));
  await passSeconds(api, 3);
  expect(await other.text(1)).toBe('a');
});

test('MT15 MT27: scopes apply to the filter, and a narrower login leaves the messages to the others', async () => {
  const api = runningApi();
  await requireTokens(api);
  const server = await startServer(api);
  const as = async (id, scope) =>
    server.resume(id, { username: 'u', password: await sign({ scope }) });
  const reader = 'read:*/mqtt.default/t';
  for (const id of 'ab') await (await join(as(id, reader))).leave();
  await (await as('app', 'write:*/mqtt.default')).publish('t', 'xy');
  const narrowed = await as('a', 'read:*/mqtt.default/$share.*');
  expect(await narrowed.subscribe([SHARED, '$share/g/#'])).toEqual([0x80, 0x80]);
  expect(await api.components.catalog.load('mqtt-share.g/#')).toBeUndefined();
  expect([await (await as('b', reader)).text(2), narrowed.messages]).toEqual(['xy', []]);
});

test('MT27: invalid subscriptions and taken names are refused', async () => {
  const { api, app } = await start();
  await api.call(`PUT ${QUEUE}`);
  await api.call('PUT /v1/streams/mqtt-share.g%2Fs');
  const invalid = ['$share/g', '$share/g/', '$share//t', '$share/+/t', '$share/g/a#'];
  expect(await app.subscribe(invalid)).toEqual(invalid.map(() => 0x8f));
  const longest = 'x'.repeat(246);
  expect(await app.subscribe([SHARED, '$share/g/s', `$share/g/${longest}`])).toEqual([
    0x83, 0x83, 1,
  ]);
  await app.publish(longest, 'z');
  expect(await app.text(1)).toBe('z');
  app.send({
    cmd: 'subscribe',
    messageId: 1,
    subscriptions: [{ topic: '$share/h/t', qos: 1, nl: true }],
  });
  expect(await app.next()).toMatchObject({ cmd: 'disconnect', reasonCode: 0x82 });
  await passSeconds(api, 2);
  expect(await depthOf(api)).toBe(0);
});

test('MT27: a session has at most 100 shared subscriptions', async () => {
  const { app } = await start();
  const granted = await app.subscribe([...numbers(101), 0].map((n) => `$share/g/${n}`));
  expect(granted.slice(-3)).toEqual([1, 0x97, 1]);
});

test('X11: groups do not count towards the destinations of a publish', async () => {
  const api = runningApi({ store: 'embedded' });
  await startServer(api);
  await inWaves(numbers(1_000), (n) =>
    holdGroupQueue(
      api.components,
      { subscription: `$share/${n}/t`, run: 'r', replaces: [] },
      false,
    ),
  );
  const { destinations } = await ok(api, 'POST /v1/exchanges/mqtt.default/messages', {
    messages: [{ text: 'a', routing_key: 't' }],
  });
  expect(destinations).toHaveLength(1_001);
});

test("MT28: a group's queue names its subscription, and is neither exported nor pushed from", async () => {
  const { api, app } = await start();
  await join(app);
  expect((await ok(api, `GET ${QUEUE}`)).mqtt_subscription).toBe(SHARED);
  expect(await ok(api, 'GET /v1/definitions')).toMatchObject({ queues: [], bindings: [] });
  const refusal = await api.call(`PUT ${QUEUE}/push`, { body: { url: 'http://127.0.0.1:9/' } });
  expect(refusal.text).toContain('shared MQTT subscription');
});
