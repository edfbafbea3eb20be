import { test as base, expect } from 'vitest';
import { MEMBERS_MAX } from '../../lib/core/consumers/election.ts';
import { StoreError } from '../../lib/ports/store-error.ts';
import { Elections } from '../../lib/services/consumers/elections.ts';
import { passSeconds, runningApi, until } from '../amqp/broker.ts';
import { startListener, test, withStream } from './client.ts';

const SINGLE = { 'single-active-consumer': 'true', name: 'g' };
const records = async ({ components }) => (await components.smallItems.list('election', {})).items;

async function expectUpdate(client, isActive) {
  const update = await client.update();
  expect(update.isActive).toBe(isActive);
  return update;
}

test('RS13: only the first member gets messages, and the next takes over at its own position', async ({
  api,
  listener,
  client,
}) => {
  const [first, second, third] = [
    await listener.open(),
    await listener.open(),
    await listener.open(),
  ];
  expect(await first.subscribe(0, 's', { 'single-active-consumer': 'true' })).toBe(17);
  for (const member of [first, second, third])
    await member.subscribe(0, 's', { ...SINGLE, from: 'next' });
  await client.publish('abc');
  const update = await expectUpdate(first, true);
  expect(first.chunks).toEqual([]);
  update.reply('none');
  expect(await first.text(3)).toBe('abc');
  await second.roundTrip();
  expect([second.chunks, second.inbox.consumerUpdate]).toEqual([[], []]);

  await first.unsubscribe(0);
  (await expectUpdate(second, true)).reply(2);
  expect(await second.text(1)).toBe('c');
  second.socket.destroy();
  await expectUpdate(third, true);
  await third.unsubscribe(0);
  expect(await records(api)).toEqual([]);
});

/** Two servers on one simulated table. `link.isCut` makes the first lose it. */
async function twoServers() {
  const api = runningApi({ store: 'aws' });
  const link = { isCut: false };
  const fail = async () => {
    throw new StoreError('unreachable', { kind: 'unavailable', sideEffects: 'none' });
  };
  const components = { ...api.components };
  for (const name of ['consumers', 'smallItems'])
    components[name] = new Proxy(components[name], {
      get: (port, key) => (link.isCut ? fail : port[key]),
    });
  const first = await (await startListener(api, { components, ownsStore: false })).open();
  const second = await (await startListener(api, { ownsStore: false })).open();
  await first.createSuper('x', ['x-0', 'x-1'], ['0', '1']);
  await second.declare(0, 'x-1');
  const join = (member) => member.subscribe(1, 'x-1', { ...SINGLE, 'super-stream': 'x' });
  await join(first);
  (await expectUpdate(first, true)).reply('first');
  return { api, link, first, second, join };
}

base(
  'RS13: a partition moves to another server only after the reply and the last offset',
  async () => {
    const { api, first, second, join } = await twoServers();
    await second.publish('abc');
    expect(await first.text(3)).toBe('abc');
    await join(second);
    await passSeconds(api, 2);
    const update = await expectUpdate(first, false);
    await second.publish('d');
    await passSeconds(api, 5);
    expect([first.chunks, second.inbox.consumerUpdate]).toEqual([[], []]);

    for (const offset of [0, 1, 2]) first.store('g', 'x-1', offset);
    update.reply();
    await until(async () =>
      expect(JSON.parse(Buffer.from((await records(api))[0].value)).holder).toBeUndefined(),
    );
    expect(await second.query('queryOffset', 'g', 'x-1')).toEqual([1, 2]);
    await passSeconds(api, 2);
    (await expectUpdate(second, true)).reply(3);
    expect(await second.text(1)).toBe('d');
    expect(api.errors).toEqual([]);
  },
);

base('RS13: a member that never answers loses its connection after 60 s', async () => {
  const { api, first, second, join } = await twoServers();
  await join(second);
  await passSeconds(api, 50);
  await expectUpdate(first, false);
  expect([first.inbox.close, second.inbox.consumerUpdate]).toEqual([[], []]);
  await passSeconds(api, 15);
  await first.dropped();
  await expectUpdate(second, true);
});

base('RS13: a server that loses its store stops before another replaces its member', async () => {
  const { api, link, first, second, join } = await twoServers();
  link.isCut = true;
  await join(second);
  await passSeconds(api, 21);
  await first.dropped();
  expect(second.inbox.consumerUpdate).toEqual([]);
  await passSeconds(api, 12);
  await expectUpdate(second, true);
});

base(
  'RS13: members restore a damaged record, and a sweep deletes one of an ended run',
  async () => {
    const { api, first } = await twoServers();
    const { smallItems: small } = api.components;
    const [{ key, tag, value }] = await records(api);
    const write = (name, expected, text) =>
      small.swap({
        kind: 'election',
        key: name,
        expected,
        next: { tag: 'new', value: Buffer.from(text) },
      });
    await write(key, tag, '{');
    await write('left', undefined, '{"members":[{"id":"a","run":"ended"}],"holder":"a"}');
    await passSeconds(api, 2);
    await until(async () => expect(await records(api)).toMatchObject([{ key, value }]));
    expect(first.inbox.consumerUpdate).toEqual([]);
  },
);

base('RS13: a full group refuses another member', async () => {
  const api = runningApi();
  const presence = { run: 'own', isValid: true, isAlive: async () => true };
  const members = Array.from({ length: MEMBERS_MAX }, (_, id) => ({ id: `${id}`, run: 'other' }));
  const next = { tag: 't', value: Buffer.from(JSON.stringify({ members })) };
  await api.components.smallItems.swap({ kind: 'election', key: 's/g', next });
  const joining = new Elections({ ...api.http, presence }).join({ streamId: 's', name: 'g' });
  await expect(joining).rejects.toThrow('at most 1000 consumers');
});

base('RS13: a run stops being current at its deadline, before its timers have run', async () => {
  const api = runningApi({ store: 'aws' });
  let suspendedMs = 0;
  const clock = { ...api.clock, elapsedMs: () => api.clock.elapsedMs() + suspendedMs };
  const options = { components: { ...api.components, clock }, ownsStore: false };
  const client = await withStream(await startListener(api, options));
  await client.subscribe(0, 's', SINGLE);
  (await expectUpdate(client, true)).reply();
  await client.publish('a');
  expect(await client.text(1)).toBe('a');
  suspendedMs = 25_000;
  await client.publish('b');
  await passSeconds(api, 21);
  await client.dropped();
  expect(client.chunks).toEqual([]);
});

base('RS13: a departure that could not be stored is repeated', async () => {
  const { api, link, first } = await twoServers();
  link.isCut = true;
  expect(await first.unsubscribe(1)).toBe(1);
  expect(await records(api)).toHaveLength(1);
  link.isCut = false;
  await passSeconds(api, 2);
  expect(await records(api)).toEqual([]);
});
