/**
 * MQTT.js against Varve, mosquitto and RabbitMQ's plugin. Varve syncs every publish before its PUBACK, RabbitMQ
 * those that reach a persistent subscriber, and mosquitto none.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { connect as connectAmqp } from 'amqplib';
import { connect, connectAsync } from 'mqtt';
import { generate } from 'mqtt-packet';
import { generateSecret } from '../../../lib/system/password-hash.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { Missing } from '../contender.ts';
import { startMosquitto } from '../contenders/mosquitto-process.ts';
import { freePort } from '../contenders/peer-process.ts';
import { startRabbitmq } from '../contenders/rabbitmq-process.ts';
import { timeOf } from '../cpu-time.ts';
import { median } from '../load.ts';
import { memoryOf } from '../memory.ts';

const BODY = randomBytes(256);
const FULL = {
  runs: 3,
  messages: 50_000,
  broadcasts: 500,
  idle: 10_000,
  filters: 10_000,
  offline: 600,
  flooders: 800,
  floodMs: 20_000,
};
const QUICK = {
  runs: 1,
  messages: 10_000,
  broadcasts: 100,
  idle: 1_000,
  filters: 1_000,
  offline: 60,
  flooders: 200,
  floodMs: 3_000,
};

export async function* measureMqtt({ folder, under, baseline }, { quick, peers, only }) {
  const starts = {
    varve: async (at, measure) => {
      const logins = measure === measureStorm && writeUsers(`${at}.json`, size.idle + 1);
      const flags = ['--mqtt-port=0', ...(logins ? [`--users=${at}.json`] : [])];
      if (measure === measureSharing) flags.push('--amqp-port=0');
      return { ...(await startServerProcess({ data: at, under, flags })), logins };
    },
    ...(baseline && {
      baseline: (data) =>
        startServerProcess({ data, under, flags: ['--mqtt-port=0'], entry: baseline }),
    }),
    ...(peers && {
      mosquitto: (at) => startMosquitto({ folder: at, under }),
      rabbitmq: async (at) => {
        const mqttPort = await freePort();
        const server = await startRabbitmq({ folder: at, under, mqttPort });
        return { ...server, mqttUrl: `mqtt://127.0.0.1:${mqttPort}` };
      },
    }),
  };
  const size = quick ? QUICK : FULL;
  const rows = {
    [`mqtt ${size.idle.toLocaleString('en')} idle connections`]: measureIdle,
    'mqtt QoS 1, 100 publishers to 1 session': measureFanIn,
    'mqtt QoS 0, 1 publisher to 1,000 clients': (server) => measureFanOut(server, size, 0),
    'mqtt QoS 1, 1 publisher to 1,000 clients': (server) => measureFanOut(server, size, 1),
    'mqtt shared subscription, 10 members beside 1 AMQP consumer': measureSharing,
    'mqtt ten times the other filters': measureMatching,
    [`mqtt fleet, ${size.idle.toLocaleString('en')} devices log in at once`]: measureStorm,
    [`mqtt fleet, 1.2 MB to ${size.offline} offline sessions`]: measureBroadcast,
    [`mqtt fleet, ${size.flooders} publishers flood at QoS 0`]: measureFlood,
  };
  for (const [contender, start] of Object.entries(starts)) {
    for (const [index, [row, measure]] of Object.entries(rows)
      .filter(([name]) => name.includes(only))
      .filter(([name]) => contender === 'varve' || !name.includes('fleet'))
      .filter(([, measure]) => contender === 'varve' || measure !== measureSharing)
      // RabbitMQ is here as the peer that syncs, which it does only for a persistent subscriber.
      .filter(([, measure]) => contender !== 'rabbitmq' || measure === measureFanIn)
      .entries()) {
      try {
        const server = await start(`${folder}/mqtt-${contender}-${index}`, measure);
        yield {
          row,
          contender,
          figures: await measureRow({ ...server, clients: [] }, measure, size),
        };
      } catch (error) {
        if (contender === 'varve' && !(error instanceof Missing)) throw error;
        yield { row, contender, figures: {}, missing: error.message };
      }
    }
  }
}

async function measureRow(server, measure, size) {
  const finished = new AbortController();
  const late = setTimeout(300_000, undefined, finished).then(() =>
    Promise.reject(new Error('no result in 5 minutes')),
  );
  try {
    return await Promise.race([measure(server, size), late]);
  } finally {
    finished.abort();
    for (const client of server.clients) client.end(true);
    await server.end();
  }
}

async function open(server, count, { subscribe, qos = 1, clean = true } = {}) {
  const start = server.clients.length;
  const openOne = async (number) => {
    const options = { clientId: `c${number}`, clean, keepalive: 600, reconnectPeriod: 0 };
    const client = await connectAsync(server.mqttUrl, options);
    client.on('error', () => {}).stream.setNoDelay(true);
    if (subscribe) await client.subscribeAsync(subscribe(number), { qos });
    return client;
  };
  while (server.clients.length < start + count) {
    const at = server.clients.length;
    const length = Math.min(50, start + count - at);
    server.clients.push(...(await Promise.all(Array.from({ length }, (_, n) => openOne(at + n)))));
  }
  return server.clients.slice(start);
}

/** The time until the subscribers have `deliveries` messages, after one run that warms up. */
async function timeRuns(server, { subscribers, deliveries, runs }, publish) {
  let [left, finish] = [0, () => {}];
  for (const subscriber of subscribers)
    subscriber.removeAllListeners('message').on('message', () => --left === 0 && finish());
  const times = [];
  while (times.length <= runs) {
    const delivered = Promise.withResolvers();
    [left, finish] = [deliveries, delivered.resolve];
    times.push(await timeOf(server.pid, () => Promise.all([publish(), delivered.promise])));
  }
  return {
    'deliveries/s': deliveries / median(times.slice(1).map(({ seconds }) => seconds)),
    'server CPU µs a delivery':
      median(times.slice(1).map(({ cpuMicroseconds }) => cpuMicroseconds)) / deliveries,
  };
}

/** Each lane has one publish in flight. */
async function publishAll(lanes, count, { qos = 1, level = 'in' } = {}) {
  let sent = 0;
  await Promise.all(
    lanes.map(async (client, lane) => {
      while (sent++ < count) await client.publishAsync(`${level}/${lane}`, BODY, { qos });
    }),
  );
}

async function measureFanIn(server, { messages, runs }) {
  const subscribers = await open(server, 1, { subscribe: () => 'in/+', clean: false });
  const publishers = await open(server, 100);
  return await timeRuns(server, { subscribers, deliveries: messages, runs }, () =>
    publishAll(publishers, messages),
  );
}

async function measureFanOut(server, { broadcasts, runs }, qos) {
  const subscribers = await open(server, 1_000, { subscribe: () => 'in/+', qos });
  const lanes = new Array(20).fill((await open(server, 1))[0]);
  return await timeRuns(server, { subscribers, deliveries: broadcasts * 1_000, runs }, () =>
    publishAll(lanes, broadcasts, { qos }),
  );
}

/** Each drains a backlog, and then keeps up with 100 publishers. They take turns, acknowledge each message and have a window of 256. */
async function measureSharing(server, { messages, runs }) {
  const amqp = await connectAmqp(server.amqpUrl, { noDelay: true });
  const channel = await amqp.on('error', () => {}).createConfirmChannel();
  await channel.assertQueue('work');
  await channel.bindQueue('work', 'mqtt.default', 'queue.*');
  await channel.prefetch(256);
  const members = await open(server, 10, { subscribe: () => '$share/g/group/+', clean: false });
  await Promise.all(members.map((member) => member.endAsync()));
  const publishers = await open(server, 100);
  const consumers = {
    async queue(count) {
      const { consumerTag } = await channel.consume('work', (message) =>
        count(channel.ack(message)),
      );
      return () => channel.cancel(consumerTag);
    },
    async group(count) {
      const resumed = members.map(({ options: { clientId } }) =>
        connect(server.mqttUrl, { clientId, clean: false }),
      );
      for (const member of resumed) member.on('message', count).stream.setNoDelay(true);
      return () => Promise.all(resumed.map((member) => member.endAsync()));
    },
  };
  const rateOf = async (kind, isLive) => {
    if (!isLive)
      for (let n = 0; n < messages; n++) channel.publish('mqtt.default', `${kind}.0`, BODY);
    await channel.waitForConfirms();
    const delivered = Promise.withResolvers();
    let left = messages;
    const startMs = performance.now();
    const stop = await consumers[kind](() => --left === 0 && delivered.resolve());
    await Promise.all([
      delivered.promise,
      isLive && publishAll(publishers, messages, { level: kind }),
    ]);
    const seconds = (performance.now() - startMs) / 1_000;
    await setTimeout(200);
    await stop();
    return messages / seconds;
  };
  const figures = {};
  for (const load of ['backlog', 'live']) {
    const rounds = [];
    while (rounds.length <= runs)
      rounds.push({
        queue: await rateOf('queue', load === 'live'),
        group: await rateOf('group', load === 'live'),
      });
    const warm = rounds.slice(1);
    figures[`${load}, AMQP/s`] = median(warm.map(({ queue }) => queue));
    figures[`${load}, group/s`] = median(warm.map(({ group }) => group));
    figures[`${load}, ratio`] = median(warm.map(({ queue, group }) => group / queue));
  }
  await amqp.close();
  return figures;
}

async function measureIdle(server, { idle }) {
  const clients = await open(server, idle, { subscribe: (number) => `device/${number}/#` });
  await setTimeout(2_000);
  if (!clients.every(({ connected }) => connected)) throw new Error('it dropped connections');
  const { residentMib, peakMib } = await memoryOf(server.pid);
  return { 'resident MiB': residentMib, 'peak MiB': peakMib };
}

/** The filters share their first level with the topics, and half of them have a wildcard there. */
async function measureMatching(server, { messages, runs, filters }) {
  const subscribers = await open(server, 1, { subscribe: () => 'in/+' });
  const publishers = await open(server, 100);
  const subscribe = (number) =>
    Array.from({ length: 100 }, (_, n) => `${n % 2 ? 'in' : '+'}/other-${number}-${n}/#`);
  const costWith = async (added) => {
    await open(server, added / 100, { subscribe, qos: 0 });
    const figures = await timeRuns(server, { subscribers, deliveries: messages, runs }, () =>
      publishAll(publishers, messages),
    );
    return figures['server CPU µs a delivery'];
  };
  const [few, many] = [await costWith(filters), await costWith(9 * filters)];
  return {
    [`CPU µs with ${filters}`]: few,
    [`CPU µs with ${10 * filters}`]: many,
    times: many / few,
  };
}

function writeUsers(path, length) {
  const secrets = Array.from({ length }, generateSecret);
  const scopes = ['read:*/mqtt.default', 'write:*/mqtt.default'];
  const users = secrets.map(({ hash }, n) => ({ name: `d${n}`, password_hash: hash, scopes }));
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, JSON.stringify({ users }));
  return secrets.map(({ secret }, n) => ({
    clientId: `d${n}`,
    username: `d${n}`,
    password: secret,
  }));
}

/** Each device has a persistent session and a will, and retries as MQTT.js does by default. */
async function measureStorm({ mqttUrl, clients, logins: [own, ...logins] }) {
  const watcher = await connectAsync(mqttUrl, own);
  clients.push(watcher);
  let wills = 0;
  await watcher.on('message', () => wills++).subscribeAsync('will');
  const startMs = performance.now();
  await Promise.all(
    logins.map((login) => {
      const client = connect(mqttUrl, {
        ...login,
        clean: false,
        will: { topic: 'will', payload: 'gone' },
      });
      clients.push(client.on('error', () => {}));
      return new Promise((resolve) => client.once('connect', resolve));
    }),
  );
  const seconds = (performance.now() - startMs) / 1_000;
  await setTimeout(2_000);
  return { seconds, 'false wills': wills };
}

/** The longest that `probe` takes while `work` runs. */
async function slowestMs(probe, work) {
  let slowest = 0;
  do {
    const startMs = performance.now();
    await probe();
    slowest = Math.max(slowest, performance.now() - startMs);
  } while (await Promise.race([work.then(() => false), setTimeout(20, true)]));
  return slowest;
}

async function measureBroadcast(server, { offline }) {
  const devices = await open(server, offline, { subscribe: () => 'all/#', clean: false });
  await Promise.all(devices.map((device) => device.endAsync()));
  const [live] = await open(server, 1, { subscribe: () => 'live' });
  const [sender] = await open(server, 1);
  const depthOf = async (n) =>
    (await (await fetch(`${server.url}/v1/queues/mqtt.c${n}`)).json()).depth;
  const broadcast = async () => {
    for (let n = 0; n < 6; n++)
      await sender.publishAsync('all/x', randomBytes(200_000), { qos: 1 });
    for (let n = 0; n < offline; n++) while ((await depthOf(n)) !== 6) await setTimeout(100);
  };
  const probe = () => once(live.publish('live', 'x', { qos: 1 }), 'message');
  await Promise.all([probe(), depthOf(0)]);
  const startMs = performance.now();
  return {
    'slowest live delivery ms': await slowestMs(probe, broadcast()),
    'seconds until queued': (performance.now() - startMs) / 1_000,
  };
}

async function measureFlood(server, { flooders, floodMs }) {
  const packet = generate({ cmd: 'publish', topic: 'flood', payload: randomBytes(200) });
  const burst = Buffer.concat(new Array(500).fill(packet));
  const url = `${server.url}/v1/streams/other`;
  await fetch(url, { method: 'PUT' });
  const clients = await open(server, flooders);
  for (const { stream } of clients) {
    const write = (error) => error || setImmediate(() => stream.write(burst, write));
    write();
  }
  const probe = async () => {
    const [headers, body] = [{ 'content-type': 'application/json' }, '{"messages":[{"text":"x"}]}'];
    const response = await fetch(`${url}/messages`, { method: 'POST', headers, body });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
  };
  const slowest = await slowestMs(probe, setTimeout(floodMs));
  if (!clients.every(({ connected }) => connected)) throw new Error('it dropped connections');
  return { 'peak MiB': (await memoryOf(server.pid)).peakMib, 'slowest HTTP publish ms': slowest };
}
