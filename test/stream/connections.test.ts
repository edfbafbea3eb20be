import { test as base, expect } from 'vitest';
import { encodeFrame } from '../../lib/protocols/stream/codec/frames.ts';
import { CODE } from '../../lib/protocols/stream/codec/protocol.ts';
import { passSeconds, runningApi, until } from '../amqp/broker.ts';
import { requireTokens, sign } from '../support/tokens.ts';
import { PASSWORD, requireUsers } from '../support/users.ts';
import { Client, publishFrame, startListener, test, withStream, writePosition } from './client.ts';
import { hex } from './sections.ts';

test('RS1: the server states the version and commands that clients look for', async ({
  listener,
  client,
}) => {
  const early = new Client(listener.port);
  const peer = await early.request('peerProperties', (fields) => fields.properties({}));
  expect(peer.uint(2)).toBe(1);
  const expected = { product: 'Varve', version: '4.2.0', product_version: '1.2.3' };
  expect(Object.fromEntries(peer.properties())).toMatchObject(expected);
  expect(await early.streams('saslHandshake')).toEqual(['PLAIN', 'ANONYMOUS']);
  expect(await early.logIn({ mechanism: 'ANONYMOUS', name: '' })).toBe(1);
  const tune = await early.next('tune');
  expect([tune.uint(4), tune.uint(4)]).toEqual([2 ** 20, 60]);

  const versions = await client.request('exchangeCommandVersions', (fields) => fields.uint(4, 0));
  versions.uint(2);
  const listed = versions.list(() => [versions.uint(2), versions.uint(2), versions.uint(2)]);
  expect(listed.slice(0, 2)).toEqual([
    [1, 1, 1],
    [2, 1, 2],
  ]);
});

base.each([
  [undefined, '127.0.0.1', undefined],
  [{ host: 'balancer' }, 'balancer', undefined],
  [{ host: 'balancer', port: 5552 }, 'balancer', 5552],
])('RS1: Open and Metadata name the same address (%j)', async (advertised, host, given) => {
  const listener = await startListener(runningApi(), { advertised });
  const client = await withStream(listener);
  const port = given ?? listener.port;
  expect(client.properties).toEqual({ advertised_host: host, advertised_port: String(port) });
  expect(await client.metadata('s', 'missing')).toEqual({
    brokers: [[0, host, port]],
    streams: [
      ['s', 1, 0, 0],
      ['missing', 2, 65_535, 0],
    ],
  });
});

test('RS2: a failed login or Open gets its code, and closes the connection', async ({
  listener,
}) => {
  for (const [code, act] of [
    [7, (client) => client.logIn({ mechanism: 'EXTERNAL' })],
    [8, (client) => client.logIn({ password: 'wrong' })],
    [9, (client) => client.logIn({ password: 'a\0b' })],
    [12, (client) => client.logIn().then(() => client.on('open', 'other'))],
    [16, (client) => client.on('open', '/')],
    [20, (client) => client.logIn().then(() => client.logIn({ mechanism: 'ANONYMOUS' }))],
  ]) {
    const client = new Client(listener.port);
    expect(await act(client)).toBe(code);
    await client.closed;
  }
});

async function secured() {
  const api = runningApi();
  const audit = await requireTokens(api);
  const listener = await startListener(api);
  const login = async (scope, claims) => ({ password: await sign({ scope, ...claims }) });
  const as = async (scope, claims) => listener.open(await login(scope, claims));
  return { api, audit, login, as, admin: await as('configure:*/* read:*/* write:*/*') };
}

const ACTS = [
  ['configure', (client, name) => client.create(name)],
  ['write', (client, name) => client.declare(0, name)],
  ['read', (client, name) => client.subscribe(0, name)],
  ['read', (client, name) => client.on('streamStats', name)],
  ['read', async (client, name) => (await client.query('queryOffset', 'c', name))[0]],
  [
    'read',
    (client, name) =>
      client.code('resolveOffsetSpec', (fields) => writePosition(fields.text(name), 'next')),
  ],
  [
    'read write',
    async (client, name) => (await client.query('queryPublisherSequence', 'p', name))[0],
  ],
  ['read write configure', async (client, name) => (await client.metadata(name)).streams[0][1]],
  ['read write configure', (client, name) => client.on('partitions', name)],
  [
    'read write configure',
    (client, name) => client.code('route', (fields) => fields.text('0').text(name)),
  ],
  ['configure', (client, name) => client.on('deleteSuperStream', name)],
  ['configure', (client, name) => client.on('delete', name)],
];

base(
  'RS2 A30: each command needs its scope, and a denial is the same for a missing stream',
  async () => {
    const { api, audit, as, admin } = await secured();
    await admin.create('s');
    for (const [needed, act] of ACTS) {
      const others = ['configure', 'read', 'write'].filter((grant) => !needed.includes(grant));
      const denied = await as(['view', ...others].map((grant) => `${grant}:*/*`).join(' '));
      expect([await act(denied, 's'), await act(denied, 'missing')], String(act)).toEqual([16, 16]);
      for (const grant of needed.split(' '))
        expect(await act(await as(`${grant}:*/s`), 's'), String(act)).not.toBe(16);
    }
    expect(audit.slice(-2)).toMatchObject([
      { event: 'access_denied', protocol: 'stream', subject: 'app', operation: 'delete' },
      { event: 'admin_request', protocol: 'stream', operation: 'delete', stream: 's' },
    ]);
    expect(api.notices).toMatchObject([{ action: 'delete', protocol: 'stream', subject: 'app' }]);
  },
);

base(
  'RS2: a super stream needs configure on each partition, and a denied offset is audited once',
  async () => {
    const { audit, as, admin } = await secured();
    const client = await as('configure:*/x configure:*/x-0 write:*/*');
    expect(await client.createSuper('x', ['x-0', 'other'], ['a', 'b'])).toBe(16);
    await admin.createSuper('x', ['x-0', 'other'], ['a', 'b']);
    expect(await client.on('deleteSuperStream', 'x')).toBe(16);
    expect(await admin.streams('partitions', 'x')).toEqual(['x-0', 'other']);
    await admin.declare(0, 'other');
    await admin.publish('ab');
    for (const offset of [0, 1]) client.store('c', 'other', offset);
    await client.metadata();
    expect(await admin.query('queryOffset', 'c', 'other')).toEqual([19, 0]);
    expect(audit.filter(({ operation }) => operation === 'storeOffset')).toHaveLength(1);
  },
);

test('RS2: hidden streams are unreachable', async ({ client }) => {
  const codes = [];
  for (const [, act] of ACTS) codes.push(await act(client, 'varve.presence'));
  expect(codes).toEqual([17, ...Array(ACTS.length - 1).fill(2)]);
});

base('RS2: a renewal ends what it no longer permits, and an expiry the connection', async () => {
  const { api, login, as, admin } = await secured();
  await Promise.all([admin.create('s'), admin.create('t')]);
  const expiry = (seconds) => ({ exp: Math.floor(api.clock.nowMs() / 1_000) + seconds });
  const client = await as('read:*/* write:*/*', expiry(100));
  await client.subscribe(0, 's');
  await client.declare(0, 't');
  expect(await client.logIn(await login('write:*/t', expiry(1_000)))).toBe(1);
  const update = await client.next('metadataUpdate');
  expect([update.uint(2), update.text()]).toEqual([6, 's']);
  expect(await client.unsubscribe(0)).toBe(4);
  await api.clock.advance(500_000);
  expect(await client.publish('a')).toEqual([1]);
  await api.clock.advance(600_000);
  await client.dropped();
  expect(await admin.logIn(await login('read:*/*', { sub: 'other' }))).toBe(21);
});

base('RS2: a user logs in with a password, and guest does not', async () => {
  const api = runningApi();
  const { audit } = await requireUsers(api, { ann: 'configure:*/*' });
  const listener = await startListener(api);
  expect(await (await listener.open({ name: 'ann', password: PASSWORD })).create('s')).toBe(1);
  expect(await new Client(listener.port).logIn({ mechanism: 'ANONYMOUS' })).toBe(7);
  expect(await new Client(listener.port).logIn({ name: 'ann' })).toBe(8);
  expect(audit.at(-1)).toMatchObject({ event: 'access_denied', subject: null, user: 'ann' });
});

test('RS3: a bad frame closes only its own connection', async ({ listener, client }) => {
  const cut = publishFrame(0, [
    { id: 1, message: 'a' },
    { id: 2, message: 'b' },
  ]).subarray(0, -1);
  cut.writeUInt32BE(cut.length - 4);
  for (const [code, bytes] of [
    [13, encodeFrame(99)],
    [13, hex('00000000')],
    [13, hex('00000004 0017 0009')],
    [13, cut],
    [13, encodeFrame(13, (fields) => fields.uint(4, 1).uint(2, 9))],
    [13, encodeFrame(15, (fields) => fields.uint(4, 1).uint(4, 2 ** 31))],
    [13, encodeFrame(15, (fields) => fields.uint(4, 1).texts(Array(10_001).fill('')))],
    [14, hex('00400001')],
  ]) {
    const sender = await withStream(listener);
    sender.socket.write(bytes);
    expect(await sender.closeCode(), bytes.toString('hex')).toBe(code);
  }
  for (const [code, bytes] of [
    [14, hex('00010001')],
    [16, publishFrame(0, [])],
  ]) {
    const early = new Client(listener.port);
    early.socket.write(bytes);
    expect(await early.closeCode()).toBe(code);
  }
  await client.publish('z');
  await client.subscribe(0, 's');
  expect(await client.text(1)).toBe('z');
});

test('RS4: a silent peer gets heartbeats and is then dropped, as is an idle handshake', async ({
  api,
  listener,
}) => {
  const idle = new Client(listener.port);
  const silent = await listener.open({ heartbeat: 10 });
  const beating = await listener.open({ heartbeat: 10 });
  for (let round = 0; round < 6; round++) {
    beating.send('heartbeat');
    await beating.roundTrip();
    await passSeconds(api, 5);
  }
  await Promise.all([idle.closed, silent.closed]);
  expect(silent.heartbeats).toBe(4);
  expect(await beating.create('t')).toBe(1);
});

test('RS4: a shutdown closes connections, also one that does not read', async ({
  api,
  listener,
  client,
}) => {
  const deaf = await listener.open();
  deaf.socket.pause();
  const closing = listener.close();
  await client.dropped();
  await passSeconds(api, 2);
  await closing;
});

test('RS14: Create takes retention arguments, and compares them', async ({ api, client }) => {
  const args = { 'max-age': '3600s', 'max-length-bytes': '1000', 'queue-leader-locator': 'x' };
  expect(await client.create('t', { ...args, 'stream-max-segment-size-bytes': '0' })).toBe(1);
  const { settings } = (await api.call('GET /v1/streams/t')).json();
  expect(settings).toMatchObject({ max_age: '1h', max_length_bytes: 1_000 });
  expect([await client.create('t', args), await client.create('t')]).toEqual([5, 17]);
  expect(await client.create('u', { 'max-length-bytes': 'many' })).toBe(17);
  expect(api.warnings.at(-1)).toMatchObject({
    operation: 'create',
    reason: expect.stringContaining('max_length_bytes'),
  });
  await api.call('PUT /v1/queues/q');
  expect([await client.create('q'), await client.on('delete', 'q')]).toEqual([17, 2]);
});

test('RS14: a deletion ends publishers and subscriptions with one update', async ({
  api,
  listener,
  client,
}) => {
  const idle = await withStream(listener);
  await client.subscribe(0, 's');
  expect([await client.on('delete', 's'), await client.on('delete', 's')]).toEqual([1, 2]);
  await idle.roundTrip();
  for (const one of [client, idle]) expect(one.inbox.metadataUpdate.splice(0)).toHaveLength(1);
  await client.create('s');
  expect([await idle.declare(0, 's'), await client.subscribe(0, 's')]).toEqual([1, 1]);

  // As on another server.
  await api.call('DELETE /v1/streams/s');
  await api.call('PUT /v1/streams/s');
  expect(await idle.publish('a')).toEqual([2]);
  for (const one of [client, idle])
    await until(() => expect(one.inbox.metadataUpdate).toHaveLength(1));
});

test('RS15: numbered partitions make a super stream', async ({ api, client }) => {
  const redeclare = async (name, body) =>
    (await api.call(`PUT /v1/super-streams/${name}`, { body })).status;
  expect(await client.createSuper('a', ['a-0', 'a-1'], ['0', '1'])).toBe(1);
  expect(await client.createSuper('b', ['b-0', 'b-1'], ['eu', 'us'])).toBe(1);
  expect(await redeclare('a', { partitions: 2 })).toBe(200);
  expect(await redeclare('b', { binding_keys: ['eu', 'us'] })).toBe(200);
  expect(await client.streams('partitions', 'a')).toEqual(['a-0', 'a-1']);
  expect(await client.streams('route', 'us', 'b')).toEqual(['b-1']);
  expect(await client.streams('route', 'asia', 'b')).toEqual([]);
  expect(await client.on('delete', 'a-0')).toBe(16);
  await client.declare(1, 'a-1');
  expect(await client.on('deleteSuperStream', 'a')).toBe(1);
  expect(await client.streams('partitions', 'a')).toBe(2);
  expect(client.inbox.metadataUpdate).toHaveLength(1);
});

test('RS15: other partitions make an exchange with ordered bindings', async ({ api, client }) => {
  const partitions = Array.from({ length: 12 }, (_, at) => `r-${(at * 5) % 12}x`);
  expect(
    await client.createSuper(
      'r',
      partitions,
      partitions.map((_, at) => `k${at % 11}`),
    ),
  ).toBe(1);
  expect(await client.streams('partitions', 'r')).toEqual(partitions);
  expect(await client.streams('route', 'k0', 'r')).toEqual([partitions[0], partitions[11]]);
  expect(await client.createSuper('r', ['new'], ['k'])).toBe(5);
  expect(await client.createSuper('n', ['new', 's'], ['a', 'b'])).toBe(5);
  for (const [streams, keys] of [
    [[], []],
    [['new'], []],
    [
      ['new', 'new'],
      ['a', 'b'],
    ],
  ])
    expect(await client.createSuper('n', streams, keys)).toBe(17);
  expect(await client.on('deleteSuperStream', 'r')).toBe(1);
  const { items } = (await api.call('GET /v1/streams')).json();
  expect(items.map(({ name }) => name)).toEqual(['s']);
  expect((await api.call('GET /v1/exchanges/r')).status).toBe(404);
});

test('POL16: a policy extends retention once the declared limit is removed', async ({
  api,
  client,
}) => {
  expect(await client.create('t', { 'max-age': '7 days' })).toBe(CODE.preconditionFailed);
  await client.create('t', { 'max-age': '7D' });
  const body = { pattern: '^t$', definition: { 'max-age': '90D' } };
  const { warnings } = (await api.call('PUT /v1/policies/keep', { body })).json();
  expect(warnings).toMatchObject([{ code: 'policy_overridden' }]);

  const updated = await api.call('PATCH /v1/streams/t', { body: { max_age: null } });

  expect(updated.json().effective_settings.max_age).toEqual({
    value: '3M',
    source: 'policy:keep',
  });
  expect([await client.create('t'), await client.create('t', { 'max-age': '7D' })]).toEqual([
    5, 17,
  ]);
});
