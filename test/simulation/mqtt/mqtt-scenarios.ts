/** MQTT sessions that move between servers which crash and stall (PROTOCOL R29). */
import { createHash } from 'node:crypto';
import { listShares } from '../../../lib/services/mqtt/group-queue.ts';
import { readRetained } from '../../../lib/services/mqtt/messages.ts';
import { recordsOf } from '../../../lib/services/subscriptions/consumer.ts';
import { demand } from '../oracle/violation.ts';
import { runOut } from '../scenarios/run-out.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { CALMLY, ROUGH, replaceServer, story } from '../scenarios/server-stage.ts';
import { MqttStage } from './mqtt-stage.ts';

const TOPICS = ['a', 'b'];
const LONG_MS = 120_000;
const ADOPTION_ROUNDS_MAX = 12;

/** What one persistent client was promised, and what it has acknowledged. */
class Device {
  readonly id: string;
  /** Precedes each of its filters. */
  readonly prefix: string;
  readonly topics = new Set<string>();
  readonly owed = new Set<string>();
  readonly handled = new Set<string>();

  constructor(id: string, prefix = '') {
    this.prefix = prefix;
    this.id = id;
  }

  /** A connection takes a share of its messages, until it falls silent. */
  async connect(stage: MqttStage, server, { percent, patienceMs = undefined }) {
    const hadSession = this.topics.size > 0;
    const receive = ({ payload }, link) => {
      const isTaken = !link.isSilent && stage.chance.percent(percent);
      if (isTaken) this.handled.add(`${payload}`);
      return isTaken;
    };
    const link = await stage.connect(server, { clientId: this.id, receive }, patienceMs);
    demand(!link || link.isResumed || !hadSession, 'SESSION_LOST', () => this.id);
    return link;
  }

  get missing(): string[] {
    return [...this.owed.difference(this.handled)];
  }
}

async function visit(stage: MqttStage, device: Device): Promise<void> {
  const { chance } = stage;
  const server = stage.anyServer();
  const link =
    server && (await device.connect(stage, server, { percent: [0, 60, 100][chance.below(3)] }));
  if (!link) return;
  for (let count = chance.below(3); count > 0; count--) {
    const topic = TOPICS[chance.below(TOPICS.length)];
    if (await stage.subscribe(link, device.prefix + topic)) device.topics.add(topic);
    await stage.pause(chance.below(4_000));
  }
  link.isSilent = true;
  // Otherwise the server does not notice that the client is gone.
  if (chance.percent(60)) link[chance.percent(50) ? 'leave' : 'close']();
}

/** A clean member joins the device's group and leaves, which ends the group unless the device has joined. */
async function helpOut(stage: MqttStage): Promise<void> {
  const {
    chance,
    devices: [device],
  } = stage;
  const server = stage.anyServer();
  const receive = ({ payload }) => chance.percent(50) && device.handled.add(`${payload}`);
  const clientId = `helper ${stage.newNumber()}`;
  const link = server && (await stage.connect(server, { clientId, isClean: true, receive }));
  if (!link) return;
  await stage.subscribe(link, device.prefix + TOPICS[chance.below(TOPICS.length)]);
  await stage.pause(chance.below(500));
  link.leave();
}

async function publish(stage: MqttStage): Promise<void> {
  const topic = TOPICS[stage.chance.below(TOPICS.length)];
  const text = `${topic} ${stage.newNumber()}`;
  const subscribers = stage.devices.filter(({ topics }) => topics.has(topic));
  if (await stage.publish(topic, text)) for (const { owed } of subscribers) owed.add(text);
}

/** A subscription that races a retained publish gets the message, as retained or live. */
async function raceRetained(stage: MqttStage): Promise<void> {
  const topic = `r/${stage.newNumber()}`;
  const server = stage.anyServer();
  let isSeen = false;
  const receive = () => {
    isSeen = true;
    return true;
  };
  const link = server && (await stage.connect(server, { clientId: topic, isClean: true, receive }));
  if (!link) return;
  const [isStored, isGranted] = await Promise.all([
    stage.publish(topic, 'x', true),
    stage.pause(stage.chance.below(600)).then(() => stage.subscribe(link, topic)),
  ]);
  if (isStored) stage.retained.add(topic);
  const end = await stage.on(server, () => server.log.end());
  await stage.pause(2_000);
  const { outbox } = link.session;
  const isUpToDate =
    outbox.link === link &&
    link.canSend &&
    outbox.owed.size === 0 &&
    link.sessions.follower.cursor >= end;
  demand(isSeen || !(isStored && isGranted && isUpToDate), 'RETAINED_MISSED', () => topic);
  link.leave();
}

/** Up to four parts that do not deflate, and that follow from the tag. */
function bytesFor(tag: string): Buffer {
  return createHash('shake128', { outputLength: 1 + (Number(tag) % 5) * 1_200 })
    .update(tag)
    .digest();
}

/** An item is read whole, and each version of it is replaced at most once. */
async function replaceLarge(stage: MqttStage): Promise<void> {
  const server = stage.anyServer();
  if (!server) return;
  const { smallItems } = server.components;
  const read = await stage.on(server, () =>
    smallItems.load('retained', 'large').then((item) => ({ ...item })),
  );
  if (!read) return;
  const [expected, tag] = [read.tag, `${stage.newNumber()}`];
  demand(
    !expected || bytesFor(expected).equals(read.value),
    'RETAINED_LOST',
    () => `${expected} is torn`,
  );
  const swap = { kind: 'retained', key: 'large', expected, next: { tag, value: bytesFor(tag) } };
  if (!(await stage.on(server, () => smallItems.swap(swap)))) return;
  demand(!stage.replaced.has(expected), 'RETAINED_LOST', () => `${expected} was replaced twice`);
  stage.replaced.add(expected);
}

async function begin(world, { seed }): Promise<MqttStage> {
  const stage = Object.assign(new MqttStage(world, seed), {
    replaced: new Set(),
    devices: ['x', 'y'].map((id) => new Device(id)),
  });
  stage.client(() => stage.startServer(CALMLY).then(() => stage.crashAll()));
  await runOut(stage);
  return stage;
}

async function loggedTexts({ log }): Promise<Set<string>> {
  const texts = new Set<string>();
  for (let at = 0, end = await log.end(); at < end;) {
    const { chunks, next } = await log.read(at, { limit: 1_000, bytesMax: 100_000 });
    for (const [, { body }] of recordsOf(chunks)) texts.add(`${Buffer.from(body)}`);
    at = next;
  }
  return texts;
}

/** If a leap in time ends the server's presence while it starts, it adopts sessions in a later round. */
async function awaitWills(stage: MqttStage, server): Promise<void> {
  for (let round = 0; ; round++) {
    const missing = stage.wills.difference(
      await stage.on(server, () => loggedTexts(server), LONG_MS),
    );
    if (missing.size === 0) return;
    const mayWait = server.hasLostPresence && round < ADOPTION_ROUNDS_MAX;
    demand(mayWait, 'WILL_LOST', () => `${[...missing]}`);
    await stage.pause(5_000);
  }
}

/** With its last session, a group must end, whichever runs have held it. */
async function endGroups(stage: MqttStage, server, { id: clientId }: Device): Promise<void> {
  await stage.connect(server, { clientId, isClean: true }, LONG_MS);
  for (let round = 0; ; round++) {
    const left = await stage.on(server, () => listShares(server.components), LONG_MS);
    if (left.length === 0) return;
    demand(round < 30, 'GROUP_LEAKED', () => JSON.stringify(left));
    await stage.pause(5_000);
  }
}

/** A new server must publish every will without any client's help, and then deliver everything. */
async function finish(stage: MqttStage): Promise<void> {
  stage.client(async () => {
    await stage.pause(40_000);
    const server = await stage.startServer(CALMLY);
    await awaitWills(stage, server);
    const pages = await stage.on(
      server,
      () => Array.fromAsync(readRetained(server.components, 'r/+')),
      LONG_MS,
    );
    const topics = new Set(pages.flat().map(({ topic }) => topic));
    demand(stage.retained.isSubsetOf(topics), 'RETAINED_LOST', () => `${[...topics]}`);
    for (const device of stage.devices) {
      await device.connect(stage, server, { percent: 100, patienceMs: LONG_MS });
      for (let round = 0; round < 60 && device.missing.length > 0; round++) await stage.pause(500);
      demand(device.missing.length === 0, 'MESSAGE_LOST', () => `${device.id}: ${device.missing}`);
      if (device.prefix) await endGroups(stage, server, device);
    }
    stage.crashAll();
  });
  await runOut(stage);
}

const visits = (at: number) => (stage: MqttStage) => visit(stage, stage.devices[at]);

export const MQTT_SCENARIOS: readonly Scenario<MqttStage>[] = [
  {
    name: 'mqtt-sessions',
    begin,
    finish,
    faults: ROUGH,
    // Two clients with one id take it over from each other.
    cast: story([
      [visits(0), 4, 3_000],
      [visits(0), 3, 6_000],
      [visits(1), 2, 6_000],
      [publish, 30, 1_500],
      [replaceServer, 2, 20_000],
    ]),
  },
  {
    name: 'mqtt-sharing',
    begin: async (...given) =>
      Object.assign(await begin(...given), { devices: [new Device('x', '$share/g/')] }),
    finish,
    faults: ROUGH,
    cast: story([
      [visits(0), 5, 3_000],
      [helpOut, 6, 500],
      [publish, 20, 1_500],
      [replaceServer, 1, 20_000],
    ]),
  },
  {
    name: 'mqtt-parts',
    begin,
    finish,
    faults: ROUGH,
    cast: story(new Array(3).fill([replaceLarge, 10, 100])),
  },
  {
    name: 'mqtt-retained',
    begin,
    finish,
    faults: ROUGH,
    cast: story([
      [raceRetained, 3, 500],
      [raceRetained, 3, 500],
    ]),
  },
];
