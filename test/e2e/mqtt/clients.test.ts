/** Unmodified clients against Varve, with mosquitto as the oracle. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import amqp from 'amqplib';
import { connect, connectAsync } from 'mqtt';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '../../amqp/broker.ts';
import { startMosquitto } from '../../bench/contenders/mosquitto-process.ts';
import { Chance } from '../../fuzz/chance.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { PASSWORD, usersText } from '../../support/users.ts';

const run = promisify(execFile);
const folder = temporaryFolder();
const path = (name) => join(folder.path, name);
const portOf = ({ mqttUrl }) => new URL(mqttUrl).port;
const start = (name, ...flags) =>
  startServerProcess({ data: path(name), flags: ['--mqtt-port=0', ...flags] });
const servers = {};

beforeAll(async () => {
  const requirements = join(import.meta.dirname, 'requirements.txt');
  [servers.varve, servers.mosquitto] = await Promise.all([
    start('varve', '--amqp-port=0', '--push-allow=127.0.0.1/32'),
    startMosquitto({ folder: path('mosquitto') }),
    run('python3', ['-m', 'venv', path('venv')]).then(() =>
      run(path('venv/bin/pip'), ['install', '--no-deps', '-r', requirements]),
    ),
  ]);
}, 180_000);
afterAll(async () => {
  await Promise.all(Object.values(servers).map((server) => server.end()));
  folder[Symbol.dispose]();
  expect(servers.varve.errors()).toBe('');
});

async function compare(play) {
  const [actual, expected] = await Promise.all([play(servers.varve), play(servers.mosquitto)]);
  expect(actual).toEqual(expected);
  return actual;
}

test('MT6 MT12: mosquitto_pub and mosquitto_sub print the same as with mosquitto', async () => {
  const output = await compare(async (server) => {
    const call = async (program, flags) =>
      (await run(program, `-h 127.0.0.1 -p ${portOf(server)} ${flags}`.split(' '))).stdout;
    const session = '-c -i shell -q 1 -t shell/# -W 20 -F %t,%q,%r,%p';
    await call('mosquitto_sub', `${session} -E`);
    for (const flags of [
      '-t shell/a.b -q 1 -m one',
      '-t shell -q 2 -m two -V 31',
      '-t kept -q 1 -r -m three',
    ])
      await call('mosquitto_pub', flags);
    return (
      (await call('mosquitto_sub', `${session} -C 2`)) +
      (await call('mosquitto_sub', '-V 31 -t kept -C 1 -W 20 -F %r,%p'))
    );
  });
  expect(output).toBe('shell/a.b,1,0,one\nshell,1,0,two\n1,three\n');
});

test('MT6 MT16: paho resumes a session as with mosquitto, also over WebSocket', async () => {
  const play = async (server, transport = 'tcp') =>
    JSON.parse(
      (
        await run(path('venv/bin/python'), [
          join(import.meta.dirname, 'device.py'),
          portOf(server),
          transport,
        ])
      ).stdout,
    );
  const seen = await compare(play);
  expect(seen).toHaveLength(6);
  expect(await play(servers.varve, 'websockets')).toEqual(seen);
});

async function request(server, topic) {
  const properties =
    '-D publish correlation-data 7 -D publish user-property a b -D publish content-type text/x';
  const flags = `-h 127.0.0.1 -p ${portOf(server)} -t ${topic} -e rr/reply -m ping -W 20 -F %p,%D,%P,%C ${properties}`;
  return (await run('mosquitto_rr', flags.split(' '))).stdout;
}

test('MT25: paho answers mosquitto_rr in version 5, as with mosquitto', async () => {
  const output = await compare(async (server) => {
    const responder = run(
      path('venv/bin/python'),
      [join(import.meta.dirname, 'responder.py'), portOf(server)],
      { timeout: 30_000 },
    );
    await once(responder.child.stdout, 'data');
    return (await Promise.all([request(server, 'rr/request'), responder]))[0];
  });
  expect(output).toBe('PING,7,a:b,text/x\n');
});

test('MT25: an AMQP worker answers mosquitto_rr, and a webhook gets the properties', async () => {
  const pushed = Promise.withResolvers();
  const webhook = createServer((incoming, response) =>
    pushed.resolve(text(incoming).finally(() => response.end())),
  );
  await once(webhook.listen(0, '127.0.0.1'), 'listening');
  const connection = await amqp.connect(servers.varve.amqpUrl);
  onTestFinished(() => connection.close().finally(() => webhook.close()));
  const channel = await connection.createChannel();
  for (const queue of ['work', 'hook']) {
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, 'mqtt.default', 'rr.work');
  }
  const body = JSON.stringify({
    format: 'batch',
    url: `http://127.0.0.1:${webhook.address().port}/`,
  });
  const target = await fetch(`${servers.varve.url}/v1/queues/hook/push`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body,
  });
  expect(target.ok, await target.text()).toBe(true);
  await channel.consume('work', ({ properties }) =>
    channel.publish('mqtt.default', properties.replyTo, Buffer.from('pong'), properties),
  );
  expect(await request(servers.varve, 'rr/work')).toBe('pong,7,a:b,text/x\n');
  expect(JSON.parse(await pushed.promise).messages).toMatchObject([
    {
      content_type: 'text/x',
      headers: { a: 'b' },
      properties: { reply_to: 'rr.reply', correlation_id: '7' },
    },
  ]);
});

test.each(['mqttv311', 'mqttv50'])(
  'MT21: a two-way bridge in %s has no echo, and keeps retained messages',
  async (site) => {
    const events = await compare(async (server) => {
      const remote = await connectAsync(server.mqttUrl);
      await remote.publishAsync(`${site}/ready`, 'ready', { qos: 1, retain: true });
      const more = [
        `connection ${site}`,
        `address 127.0.0.1:${portOf(server)}`,
        `bridge_protocol_version ${site}`,
        `topic ${site}/# both 1`,
      ];
      const edge = await startMosquitto({ folder: path(site + portOf(server)), more });
      const local = await connectAsync(edge.mqttUrl);
      onTestFinished(() =>
        Promise.all([local.endAsync(), remote.endAsync()]).finally(() => edge.end()),
      );
      await once(local.subscribe(`${site}/#`), 'message');
      const seen = [];
      local.on('message', (_, payload, { retain }) => seen.push(`${payload} ${retain}`));
      await remote.subscribeAsync(`${site}/up`);
      local.publish(`${site}/up`, 'toggle', { qos: 1 });
      await once(remote, 'message');
      remote.publish(`${site}/down`, 'state', { qos: 1, retain: true });
      await until(() => expect(seen).toContain('state false'));
      await once(local.subscribe(`${site}/down`), 'message');
      return seen;
    });
    expect(events).toEqual(['toggle false', 'state false', 'state true']);
  },
);

const TOPICS = ['a', 'a/b', 'a/', 'a//b', 'a/b/c', 'a.b', 'é/*'];
/** Each client has one filter at a time, because mosquitto sends a copy per matching filter. */
const FILTERS = [...TOPICS, '#', '+', 'a/#', 'a/+', '+/+', 'a/+/b', '+/b/#'];

/** Random steps of three clients. After each, a marker passes through every connected one. */
class Play {
  events = [];
  #clients = new Map();
  #filters = new Map();
  #steps = 0;

  constructor(url, seed, protocolVersion) {
    Object.assign(this, {
      url,
      options: { protocolVersion, reconnectPeriod: 0 },
      root: `seed${seed}`,
      chance: new Chance(seed),
    });
  }

  async run() {
    this.publisher = await connectAsync(this.url, this.options);
    this.publisher.stream.setNoDelay(true);
    while (this.#steps++ < 60) {
      const id = this.chance.pick(['x', 'y', 'z']);
      const client = this.#clients.get(id);
      if (this.chance.oneIn(2)) await this.#publish();
      else if (!client) await this.#connect(id);
      else await (this.chance.oneIn(3) ? this.#leave(id, client) : this.#subscribe(id, client));
      await this.#settle();
    }
    for (const client of [this.publisher, ...this.#clients.values()]) await client.endAsync();
    return this.events.sort();
  }

  #note(...parts) {
    this.events.push([this.#steps, ...parts].join(' '));
  }

  /** A QoS 0 publish is followed by one that is acknowledged. */
  async #publish() {
    const { chance, publisher, root } = this;
    const options = {
      qos: chance.below(3),
      retain: chance.oneIn(3),
      properties: { userProperties: { step: `${this.#steps}` } },
    };
    await publisher.publishAsync(
      `${root}/${chance.pick(TOPICS)}`,
      chance.oneIn(6) ? '' : `m${this.#steps}`,
      options,
    );
    await publisher.publishAsync('flush', '', { qos: 1 });
  }

  async #connect(id) {
    const clean = this.chance.oneIn(4);
    const client = connect(this.url, {
      clientId: `${this.root}${id}`,
      clean,
      ...this.options,
      properties: { sessionExpiryInterval: 600 },
    });
    client.stream.setNoDelay(true);
    client.on('message', (topic, payload, { qos, retain, properties }) => {
      if (topic.startsWith('marker')) client.emit('marker');
      else
        this.#note(
          id,
          topic,
          payload,
          qos,
          retain,
          properties?.userProperties.step,
          properties?.subscriptionIdentifier,
        );
    });
    const { sessionPresent } = await new Promise((resolve) => client.once('connect', resolve));
    this.#note(id, 'connected', sessionPresent);
    await client.subscribeAsync(`marker/${this.root}`, { qos: 0 });
    this.#clients.set(id, client);
  }

  async #leave(id, client) {
    this.#clients.delete(id);
    await client.endAsync();
  }

  async #subscribe(id, client) {
    const filter = `${this.root}/${this.chance.pick(FILTERS)}`;
    if (this.#filters.has(id)) await client.unsubscribeAsync(this.#filters.get(id));
    this.#filters.set(id, filter);
    const [{ qos }] = await client.subscribeAsync(filter, {
      qos: this.chance.below(2),
      rap: this.chance.oneIn(2),
      rh: this.chance.below(3),
      properties: { subscriptionIdentifier: this.#steps },
    });
    this.#note(id, 'subscribed', filter, qos);
  }

  async #settle() {
    const marked = [...this.#clients.values()].map(
      (client) => new Promise((resolve) => client.once('marker', resolve)),
    );
    await Promise.all([
      ...marked,
      this.publisher.publishAsync(`marker/${this.root}`, '', { qos: 1 }),
    ]);
  }
}

test.each([
  [1, 4],
  [2, 4],
  [3, 5],
  [4, 5],
])(
  'MT5 MT6 MT12: MQTT.js sees the same as with mosquitto, in scenario %i at protocol level %i',
  async (seed, level) => {
    const events = await compare(({ mqttUrl }) => new Play(mqttUrl, seed, level).run());
    expect(events.filter((event) => / m\d+ /.test(event))).not.toEqual([]);
  },
);

test('MT14 MT16: users log in over TLS and secure WebSocket', async () => {
  const [cert, key, users] = ['cert.pem', 'key.pem', 'users.json'].map(path);
  const subject =
    'req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1';
  await run('openssl', [...subject.split(' '), '-out', cert, '-keyout', key]);
  writeFileSync(users, usersText({ device: 'read:*/mqtt.default write:*/mqtt.default' }));
  const server = await start('tls', '--tls-cert', cert, '--tls-key', key, '--users', users);
  onTestFinished(() => server.end());
  const options = {
    ca: readFileSync(cert),
    username: 'device',
    password: PASSWORD,
    reconnectPeriod: 0,
  };
  await expect(
    connectAsync(server.mqttUrl, { ...options, password: 'wrong' }),
  ).rejects.toMatchObject({ code: 4 });
  const plain = await connectAsync(server.mqttUrl, options);
  const browser = await connectAsync(`${server.mqttUrl.replace('mqtts', 'wss')}/mqtt`, options);
  const lengths = [];
  await browser
    .on('message', (_, { length }) => lengths.push(length))
    .subscribeAsync('t', { qos: 1 });
  for (const client of [plain, browser, plain])
    await client.publishAsync('t', Buffer.alloc(900_000), { qos: 1 });
  await until(() => expect(lengths).toEqual([900_000, 900_000, 900_000]));
  await Promise.all([plain.endAsync(), browser.endAsync()]);
});

test('MT16: without authentication, a page from another origin is refused', async () => {
  const url = `${servers.varve.mqttUrl.replace('mqtt', 'ws')}/mqtt`;
  const open = (wsOptions) => connectAsync(url, { reconnectPeriod: 0, wsOptions }, false);
  await expect(open({ origin: 'https://elsewhere.example' })).rejects.toThrow();
  await (await open({})).endAsync();
});
