/** Every deadline that destroys data, through random stops, restores and wrong clocks, on each kind of host. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SERVER_PAUSE_MS_MAX } from '../../lib/core/uptime.ts';
import { runUptimeLoop } from '../../lib/services/maintenance/uptime-loop.ts';
import { createAwsContext } from '../../lib/stores/aws/create-context.ts';
import { repairTable } from '../../lib/stores/aws/restore/repair-table.ts';
import { openFolder } from '../../lib/stores/embedded/embedded-store.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { runningApi } from '../amqp/broker.ts';
import { startServer } from '../mqtt/broker.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { START_MS } from '../support/api.ts';
import { IS_FULL } from '../support/full-run.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { copyByHand } from '../support/restored-stores.ts';
import { seededRandom } from '../support/seeded-random.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const MINUTE_MS = 60_000;
/** All times are in minutes. */
const PERIOD = 10;
const AGE_WAIT = 15;
const STEP_MAX = 180;
const SEEDS = IS_FULL ? Array.from({ length: 25 }, (_, index) => index + 1) : [1];

const exists = async (api, path) => (await api.call(`GET /v1/${path}`)).status === 200;
const hasAll = async (api, name) => (await ok(api, `GET /v1/streams/${name}`)).first === 0;

async function fill(api, name, { group, ...settings }) {
  await ok(api, `PUT /v1/streams/${name}`, { segment_max_bytes: 1, ...settings });
  if (group) await ok(api, `PUT /v1/streams/${name}/groups/g`, group);
  for (const text of 'abc') await publish(api, `streams/${name}`, text);
}

function publish(api, path, text = 'm') {
  return ok(api, `POST /v1/${path}/messages`, { messages: [{ text }] });
}

async function visit({ mqtt }) {
  const device = await mqtt.resume('d');
  await device.subscribe('t');
  await device.leave();
}

const DISUSE = {
  expires: {
    async create({ api }) {
      await ok(api, 'PUT /v1/queues/q', { expires: `${PERIOD}m` });
      await publish(api, 'queues/q');
    },
    async use({ api }) {
      const { status } = await api.call('POST /v1/queues/q/get', { body: {} });
      expect(status).toBe((await exists(api, 'queues/q')) ? 200 : 404);
    },
    isKept: ({ api }) => exists(api, 'queues/q'),
  },
  inactive_after: {
    create: ({ api }) =>
      fill(api, 'held', { max_length: 1, group: { inactive_after: `${PERIOD}m` } }),
    async use({ api }) {
      const path = 'POST /v1/streams/held/groups/g';
      const { claim } = await ok(api, `${path}/receive`, { max: 1 });
      await ok(api, `${path}/release`, { claim });
      await publish(api, 'streams/held');
    },
    isKept: ({ api }) => hasAll(api, 'held'),
  },
  delete_after: {
    create: ({ api }) => fill(api, 'quiet', { delete_after: `${PERIOD}m` }),
    use: ({ api }) => publish(api, 'streams/quiet'),
    isKept: ({ api }) => exists(api, 'streams/quiet'),
  },
  'mqtt-session-expiry': {
    create: visit,
    use: visit,
    isKept: ({ api }) => exists(api, 'queues/mqtt.d'),
  },
};

const HOSTS = {
  folder: { events: ['forward', 'wrong'] },
  'server on a table': { hasTableClock: true, events: ['wrong'] },
  'server that shares the clock of its table': { events: ['forward', 'wrong'] },
  functions: { isFunction: true, events: [] },
};

/** A store, and the process that serves it at present. */
class Host {
  /** How far the process's clock is ahead of the true time. */
  offMs = 0;
  #restores = 0;
  #aws = { table: createMemoryTable(), objects: createMemoryObjects() };

  constructor(name, root) {
    Object.assign(this, HOSTS[name], { root, isFolder: name === 'folder' });
  }

  get #folder() {
    return join(this.root, String(this.#restores));
  }

  async start(startMs) {
    this.api = runningApi({ startMs, ...(await this.#storeOptions(startMs)) });
    if (this.isFunction) return await this.api.maintain();
    const { components, clock, http } = this.api;
    this.ending = new AbortController();
    const parts = { clock, meter: createPrometheusMeter(), telemetry: http.telemetry };
    this.recorded = runUptimeLoop(components.uptime, parts, this.ending.signal);
    this.mqtt = await startServer(this.api, { expiryMs: PERIOD * MINUTE_MS });
  }

  async #storeOptions(startMs) {
    const pauseMsMax = this.isFunction ? 0 : SERVER_PAUSE_MS_MAX;
    const tableTimeMs = () => (this.hasTableClock ? this.api.clock.nowMs() - this.offMs : 0);
    if (!this.isFolder) return { store: 'aws', aws: { ...this.#aws, pauseMsMax, tableTimeMs } };
    let current = createManualClock(startMs);
    const clock = { nowMs: () => current.nowMs(), elapsedMs: () => current.elapsedMs() };
    const store = await openFolder({ folder: this.#folder, clock, writer: 'inline', pauseMsMax });
    function openStore(_kind, parts) {
      current = parts.clock;
      return { ...store, waker: createLocalWaker(), lanes: 'one' };
    }
    return { store: 'embedded', openStore };
  }

  async close() {
    await this.mqtt?.close();
    this.ending?.abort();
    await this.recorded;
    await this.api.close();
    expect(this.api.errors).toEqual([]);
  }

  async stop(minutes, { isRestored = false } = {}) {
    const endMs = this.api.clock.nowMs() + minutes * MINUTE_MS;
    // A warm instance outlives a stop, and `deliver` may run before `maintain` does.
    if (this.isFunction && !isRestored) {
      await this.api.clock.advance(minutes * MINUTE_MS);
      await this.api.expire();
      return await this.api.maintain();
    }
    await this.close();
    if (isRestored) await this.#restore(createManualClock(endMs));
    await this.start(endMs);
  }

  async #restore(clock) {
    const original = this.#folder;
    this.#restores++;
    if (this.isFolder) return await copyByHand(original, this.#folder);
    const table = createMemoryTable();
    for (const item of this.#aws.table.items()) await table.put({ item }, 'repair');
    this.#aws = { ...this.#aws, table };
    const parts = { clock, random: createSystemRandom(), meter: createPrometheusMeter() };
    await Array.fromAsync(repairTable(createAwsContext({ ...this.#aws, ...parts })));
  }

  step(minutes) {
    this.offMs += minutes * MINUTE_MS;
    this.api.clock.set(this.api.clock.nowMs() + minutes * MINUTE_MS);
  }

  async runMinute() {
    for (let seconds = 0; seconds < 60; seconds += 5) await this.api.clock.advance(5_000);
    await this.api.expire();
    await this.api.maintain();
  }
}

/** Plays events on a host, and after each minute compares what is left with the time that has really passed. */
class History {
  told = [];
  /** The minutes of running since the last use, and the age of the oldest message. */
  idle = 0;
  age = 0;
  /** Forward steps that `max_age` must still ignore. */
  steps = [];
  /** These may end later than their period. */
  mayBeLate = new Set();
  gone = new Set();

  constructor(host) {
    this.host = host;
    this.deadlines = Object.entries(DISUSE).filter(([name]) => host.mqtt || !name.includes('mqtt'));
  }

  async run(minutes) {
    for (let minute = 0; minute < minutes; minute++) {
      await this.host.runMinute();
      this.idle++;
      this.#pass(1);
      await this.#check();
    }
  }

  async use() {
    for (const [name, { use, isKept }] of this.deadlines) {
      if (await isKept(this.host)) await use(this.host);
      // After a wrong clock, a description can still show an overdue queue, which the use then ends.
      if (this.idle >= PERIOD && !(await isKept(this.host))) this.gone.add(name);
    }
    this.idle = 0;
  }

  async stop(minutes) {
    if (!this.host.isFolder) this.mayBeLate.add('delete_after');
    await this.host.stop(minutes);
    this.#pass(minutes);
    await this.run(1);
  }

  async restore(minutes) {
    this.mayBeLate.add('delete_after');
    await this.host.stop(minutes, { isRestored: true });
    this.#pass(minutes);
    await this.run(1);
  }

  /** Corrects a clock that was behind from the start. */
  async forward(minutes) {
    if (!this.host.isFolder) this.mayBeLate.add('delete_after');
    this.host.step(minutes);
    this.steps.push({ minutes, left: AGE_WAIT - 1 });
    await this.run(1);
  }

  async wrong(minutes, { lasting, isUsed }) {
    this.mayBeLate = new Set(Object.keys(DISUSE));
    this.host.step(minutes);
    this.steps.push({ minutes: 0, left: lasting + AGE_WAIT });
    await this.run(1);
    if (isUsed && this.idle < PERIOD - 1) await this.use();
    await this.run(lasting - 1);
    this.host.step(-minutes);
    await this.run(1);
  }

  #pass(minutes) {
    this.age += minutes;
    for (const step of this.steps) {
      step.left -= minutes;
      if (step.left > 0) continue;
      this.age += step.minutes;
      step.minutes = 0;
    }
  }

  async #check() {
    const told = this.told.join(', ');
    for (const [name, { isKept }] of this.deadlines) {
      const kept = await isKept(this.host);
      if (this.idle < PERIOD && !this.gone.has(name)) expect(kept, `${name}: ${told}`).toBe(true);
      // Each downtime can swallow the minute before it, and a countdown starts at the next run.
      const isOverdue = this.idle > PERIOD + 2 + this.told.length;
      if (isOverdue && !this.mayBeLate.has(name)) expect(kept, `${name}: ${told}`).toBe(false);
    }
    const hasOldest = await hasAll(this.host.api, 'aging');
    const isSettled = this.steps.every(({ left }) => left < -2);
    if (this.age < PERIOD) expect(hasOldest, `max_age: ${told}`).toBe(true);
    if (this.age > PERIOD + 1 && isSettled) expect(hasOldest, `max_age: ${told}`).toBe(false);
  }
}

function drawEvent(random, kind) {
  const between = (low, high) => low + Math.floor(random() * (high - low + 1));
  if (kind === 'run') return [kind, between(1, 4)];
  if (kind !== 'wrong') return [kind, between(4, STEP_MAX)];
  const minutes = between(PERIOD, STEP_MAX) * (random() < 0.5 ? -1 : 1);
  return [kind, minutes, { lasting: between(1, 3), isUsed: random() < 0.5 }];
}

async function play(name, events) {
  using root = temporaryFolder();
  const host = new Host(name, root.path);
  await host.start(START_MS);
  await using _ = { [Symbol.asyncDispose]: () => host.close() };
  const history = new History(host);
  for (const [, { create }] of history.deadlines) await create(host);
  await fill(host.api, 'aging', { max_age: `${PERIOD}m` });
  await history.run(1);
  for (const [kind, ...values] of events) {
    history.told.push(`${kind} ${JSON.stringify(values)}`);
    await history[kind](...values);
  }
  // What a clock that was ahead has dated keeps its time.
  await history.stop(STEP_MAX);
  await history.run(PERIOD + 5);
  for (const [deadline, { isKept }] of history.deadlines)
    expect(await isKept(host), `${deadline}: ${history.told}`).toBe(false);
}

for (const [name, { events: own }] of Object.entries(HOSTS)) {
  test.for(SEEDS)(
    `CL8 CL9 CL10: ${name}: downtime deletes nothing, and disuse does (seed %i)`,
    async (seed) => {
      const random = seededRandom(seed);
      const kinds = [...own, ...own, 'stop', 'restore', 'use', 'run', 'run']
        .map((kind) => ({ kind, order: random() }))
        .sort((a, b) => a.order - b.order);
      await play(
        name,
        kinds.map(({ kind }) => drawEvent(random, kind)),
      );
    },
  );

  if (own.includes('wrong'))
    test.for([-STEP_MAX, STEP_MAX])(
      `CL8 CL9 CL10: ${name}: a clock that is off by %i minutes deletes nothing`,
      (minutes) =>
        play(name, [
          ['wrong', minutes, { lasting: 3, isUsed: true }],
          ['run', 3],
        ]),
    );
}
