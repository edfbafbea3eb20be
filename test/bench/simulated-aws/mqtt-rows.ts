/** Rows for two MQTT servers on one table. They run in virtual time, without sockets. */
import { createHash } from 'node:crypto';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { startHub } from '../../../lib/services/mqtt/hub.ts';
import { openLog } from '../../../lib/services/mqtt/shared-log.ts';
import { Presence } from '../../../lib/services/subscriptions/presence.ts';
import { median } from '../load.ts';
import { createFleet } from './fleet.ts';

const SESSIONS = 500;

export const MQTT_ROWS = Object.fromEntries(
  Object.entries({
    'idle servers': measureIdle,
    'a message to another server': measureLatency,
    [`a broadcast to ${SESSIONS} sessions`]: measureBroadcast,
    'a hub': measureHub,
    'a shared subscription': measureSharing,
  }).map(([row, measure]) => [
    `mqtt: ${row}`,
    ({ seed }) => {
      const fleet = createFleet(seed);
      const run = async () => measure(fleet, await startServer(fleet), await startServer(fleet));
      return fleet.run(run());
    },
  ]),
);

async function startServer(fleet) {
  const { components, telemetry } = fleet.open(fleet.slow);
  const presence = new Presence({ components, telemetry, ownsStore: false });
  const shared = {
    components,
    telemetry,
    presence,
    expiryMs: 86_400_000,
    takeTurn: async () => {},
  };
  await presence.start();
  const log = await openLog(shared, shared.expiryMs);
  const { sessions } = (await startHub({ ...shared, log })).current;
  const publish = (fields) =>
    log.publish([{ topic: 't', payload: Buffer.alloc(200), qos: 1, retain: false, ...fields }]);
  async function connect(clientId, receive = () => {}, topics = ['t']) {
    let session = null;
    const send = (message, packetId) => {
      receive(message);
      components.clock.alarm(20, () => session.outbox.acknowledge(packetId));
      return true;
    };
    const link = {
      principal: ANYONE,
      isGraceful: true,
      canSend: true,
      exceedsPacketSize: () => false,
      send,
      close() {},
    };
    const accept = (accepted) => {
      session = accepted;
    };
    await sessions.connect({ clientId, isClean: false, link, accept });
    await sessions.subscribe(session, {
      link,
      filters: topics.map((filter) => ({ filter, qos: 1 })),
      accept() {},
    });
    return () => sessions.disconnect(session, link);
  }
  return { publish, connect };
}

async function connectMany(server, { from = 0, count = SESSIONS, receive = undefined } = {}) {
  const leaves = [];
  while (leaves.length < count) {
    const ids = Array.from(
      { length: Math.min(25, count) },
      (_, at) => `c${from + leaves.length + at}`,
    );
    leaves.push(...(await Promise.all(ids.map((id) => server.connect(id, receive)))));
  }
  return leaves;
}

async function unitsOf({ totals }, work) {
  const before = { ...totals };
  await work();
  return { reads: totals.read - before.read, writes: totals.write - before.write };
}

async function measureIdle(fleet, first, second) {
  const figures = {};
  for (const count of [1, SESSIONS]) {
    await Promise.all(
      [first, second].map((server, at) => connectMany(server, { from: at * SESSIONS, count })),
    );
    await fleet.sleep(10_000);
    const { reads, writes } = await unitsOf(fleet, () => fleet.sleep(60_000));
    figures[`read units/s a server with ${count}`] = reads / 120;
    figures[`write units/s a server with ${count}`] = writes / 120;
  }
  return figures;
}

async function measureLatency(fleet, first, second) {
  const times = [];
  let startMs = 0;
  await second.connect('c', () => times.push(fleet.clock.elapsedMs() - startMs));
  for (let count = 0; count < 50; count++) {
    await fleet.sleep(10_000 + 7 * count);
    startMs = fleet.clock.elapsedMs();
    await first.publish();
  }
  await fleet.sleep(5_000);
  return { delivered: times.length, 'median ms': median(times), 'longest ms': Math.max(...times) };
}

/** Each server has five members, and the first takes all publishes. The units include the log's and the idle servers'. */
async function measureSharing(fleet, ...servers) {
  let deliveries = [];
  for (let member = 0; member < 10; member++) {
    const receive = ({ payload }) =>
      deliveries.push({
        isRemote: member % 2 === 1,
        ms: fleet.clock.elapsedMs() - Number(payload),
      });
    await servers[member % 2].connect(`c${member}`, receive, ['$share/g/t']);
  }
  await fleet.sleep(10_000);
  const idle = await unitsOf(fleet, () => fleet.sleep(60_000));
  const figures = {
    'idle read units/s a server': idle.reads / 120,
    'idle write units/s a server': idle.writes / 120,
  };
  for (const rate of [1, 10, 100, 1_000]) {
    deliveries = [];
    const count = Math.max(10 * rate, 60);
    const { writes } = await unitsOf(fleet, async () => {
      for (let sent = 0; sent < count; sent++) {
        void servers[0].publish({ payload: Buffer.from(`${fleet.clock.elapsedMs()}`.padEnd(200)) });
        await fleet.sleep(1_000 / rate);
      }
      await fleet.sleep(3_000);
    });
    if (deliveries.length !== count) throw new Error(`${deliveries.length} of ${count} arrived`);
    figures[`${rate}/s: median ms`] = median(deliveries.map(({ ms }) => ms));
    figures[`${rate}/s: longest ms`] = Math.max(...deliveries.map(({ ms }) => ms));
    figures[`${rate}/s: other server's share`] =
      deliveries.filter(({ isRemote }) => isRemote).length / count;
    figures[`${rate}/s: write units each`] = writes / count;
  }
  return figures;
}

/** The units include those of the idle servers. */
async function measureBroadcast(fleet, first, second) {
  let delivered = 0;
  const receive = () => delivered++;
  const leaves = await connectMany(second, { receive });
  const broadcast = () => first.publish().then(() => fleet.sleep(15_000));
  await fleet.sleep(10_000);
  const connected = await unitsOf(fleet, broadcast);
  await Promise.all(leaves.map((leave) => leave()));
  const offline = await unitsOf(fleet, broadcast);
  const resumed = await unitsOf(fleet, () =>
    connectMany(first, { receive }).then(() => fleet.sleep(5_000)),
  );
  return {
    delivered,
    'write units, all connected': connected.writes,
    'write units a session, offline': offline.writes / SESSIONS,
    'write units a session, resuming elsewhere': resumed.writes / SESSIONS,
    'read units a session, resuming elsewhere': resumed.reads / SESSIONS,
  };
}

async function measureHub(fleet, first, second) {
  const noise = (seed, outputLength) =>
    createHash('shake128', { outputLength }).update(`${seed}`).digest();
  const topics = Array.from(
    { length: 5_000 },
    (_, at) => `zigbee2mqtt/0x${noise(at, 8).toString('hex')}/state`,
  );
  const retained = await unitsOf(fleet, () =>
    first.publish({ topic: topics.at(-1), payload: noise(0, 1_000_000), retain: true }),
  );
  const [startMs, last] = [fleet.clock.elapsedMs(), Promise.withResolvers()];
  const subscribed = await unitsOf(fleet, () =>
    second.connect('hub', last.resolve, topics).then(() => last.promise),
  );
  return {
    'write units to retain 1 MB': retained.writes,
    'write units for 5,000 filters': subscribed.writes,
    'read units for 5,000 filters': subscribed.reads,
    'ms until the last retained message': fleet.clock.elapsedMs() - startMs,
  };
}
