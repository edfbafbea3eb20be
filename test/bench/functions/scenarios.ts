/** The requests whose CPU time is measured. Events have 256 B and a key. */
import { randomBytes, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { WINDOW_OBJECTS } from '../../../lib/stores/aws/read/read-window.ts';
import type { Instance } from './instance.ts';
import type { Call, Reply, StandIns } from './stand-ins.ts';

export interface Setting {
  readonly standIns: StandIns;
  /** An unmeasured instance of the API on the same table. */
  readonly admin: Instance;
  /** Starts an unmeasured instance of push. */
  startPush(): Promise<Instance>;
  /** Starts an unmeasured instance of the API, with these variables. */
  startApi(environment: Record<string, string>): Promise<Instance>;
}

export type Step = (instance: Instance, index: number) => Promise<unknown>;

export interface Scenario {
  /** Runs before each start. */
  prepare(setting: Setting): Promise<Step>;
  /** Of each instance. By default a few serve 300, and the others 50. */
  readonly requests?: number;
  readonly bundle?: 'push';
  readonly memoryMb?: number;
  readonly environment?: Record<string, string>;
  /** Divides the CPU time of later requests. */
  readonly units?: number;
  /** Each request finds its connections closed. */
  readonly reconnects?: boolean;
  readonly s3DelayMs?: number;
  /** The concurrent calls of the plain SDK. */
  readonly width?: number;
}

const HISTORY_EVENTS = 800;
const PAGE_EVENTS = 400;
const BACKLOG_EVENTS = 2_500;
const BACKLOGS = 3;
const BATCH_EVENTS = 100;
const EXPRESS = { storage_class: 'express' };

const unique = () => randomBytes(6).toString('hex');
const event = () => ({ json: { text: randomBytes(184).toString('base64') }, key: unique() });
const events = (length: number) => Array.from({ length }, event);

async function newStream(admin: Instance, settings: object = {}): Promise<string> {
  const name = unique();
  await admin.call(`PUT /streams/${name}`, settings);
  return name;
}

/** Single events in S3, one object each. */
async function history(admin: Instance): Promise<string> {
  if ((await admin.fetch('/v1/streams/history')).ok) return 'history';
  await admin.call('PUT /streams/history');
  // Too slowly for derived bundles.
  for (const one of events(HISTORY_EVENTS))
    await Promise.all([admin.client.stream('history').publish(one), sleep(25)]);
  return 'history';
}

/** Pushes a busy stream's single events, before it has drafts, to a new default target. */
const PUSH_OF_SINGLES: Scenario = {
  bundle: 'push',
  memoryMb: 512,
  requests: BACKLOGS,
  units: BACKLOG_EVENTS,
  s3DelayMs: 30,
  async prepare({ standIns, admin, startApi }) {
    // Each request has a stream of its own, so that no chunk is cached.
    const names = Array.from({ length: BACKLOGS }, (_, index) => `busy-${index}`);
    await using api = await startApi({ CLOCK_SPEED: '0.1' });
    for (const name of names) {
      if ((await api.fetch(`/v1/streams/${name}`)).ok) continue;
      await api.call(`PUT /streams/${name}`);
      for (const one of events(BACKLOG_EVENTS)) await api.client.stream(name).publish(one);
    }
    return async (push, index) => {
      const path = await newGroup(admin, names[index], {});
      await runPush(standIns, push, BACKLOG_EVENTS);
      await admin.call(`DELETE ${path}`);
    };
  },
};

async function newGroup(admin: Instance, stream: string, push?: object): Promise<string> {
  const path = `/streams/${stream}/groups/${unique()}`;
  await admin.call(`PUT ${path}`, { start: 'first' });
  if (push) await admin.call(`PUT ${path}/push`, { function: 'target', ...push });
  return path;
}

function publishing(settings: object, count = 1): Scenario['prepare'] {
  return async ({ admin }) => {
    const name = await newStream(admin, settings);
    return (api) =>
      api.client.stream(name).publish(events(count), { idempotencyKey: randomUUID() });
  };
}

/** Invokes push with the latest wake-up, and checks the number of messages that reach the target. */
async function runPush(standIns: StandIns, push: Instance, expected: number): Promise<void> {
  const wakeUp = standIns.calls.findLast(({ operation }) => operation === 'Event');
  let untilCallMs: number | undefined;
  let pushed = 0;
  standIns.intercept = async ({ operation, body }) => {
    if (operation !== 'RequestResponse') return;
    pushed += JSON.parse(String(body)).Records.length;
    untilCallMs ??= await push.peek();
  };
  await push.invoke(JSON.parse(String(wakeUp.body)));
  standIns.intercept = undefined;
  if (pushed !== expected) throw new Error(`pushed ${pushed} of ${expected} messages`);
  push.invocations.at(-1).untilCallMs = untilCallMs;
}

/** A stream with a push target whose runner has gone to sleep. */
async function quietStream({ standIns, admin, startPush }: Setting): Promise<string> {
  const name = await newStream(admin, EXPRESS);
  await newGroup(admin, name, {});
  await using push = await startPush();
  await runPush(standIns, push, 0);
  return name;
}

export const SCENARIOS: Record<string, Scenario> = {
  'publish, standard': { prepare: publishing({}) },
  'publish, express': { prepare: publishing(EXPRESS) },
  'publish after a pause': { requests: 17, reconnects: true, prepare: publishing({}) },
  'push after a quiet period': {
    bundle: 'push',
    memoryMb: 512,
    requests: 4,
    async prepare(setting) {
      const name = await quietStream(setting);
      return async (push) => {
        await setting.admin.client.stream(name).publish(event());
        await runPush(setting.standIns, push, 1);
      };
    },
  },
  'scoped publish that wakes push': {
    requests: 1,
    environment: { VARVE_ROLES_PATH: '/roles' },
    async prepare(setting) {
      const name = await quietStream(setting);
      return (api) => api.client.stream(name).publish(event(), { idempotencyKey: randomUUID() });
    },
  },
  'batch of 100 with one key': { requests: 50, prepare: publishing({}, BATCH_EVENTS) },
  'batch of 100 with 100 keys': {
    requests: 4,
    async prepare({ admin }) {
      const name = await newStream(admin);
      const keyed = () => events(BATCH_EVENTS).map((one) => ({ ...one, idempotencyKey: one.key }));
      return (api) => api.client.stream(name).publish(keyed());
    },
  },
  'read of one event': {
    requests: 50,
    async prepare({ admin }) {
      const name = await history(admin);
      return (api, index) => api.call(`GET /streams/${name}/messages?from=${index}&limit=1`);
    },
  },
  'empty poll': {
    requests: 50,
    async prepare({ admin }) {
      const name = unique();
      await admin.call(`PUT /queues/${name}`);
      return (api) => api.call(`POST /queues/${name}/receive`, { request_id: unique(), wait: 0 });
    },
  },
  'receive with an ack': {
    requests: 50,
    async prepare({ admin }) {
      const path = await newGroup(admin, await history(admin));
      let claim: string | undefined;
      return async (api) => {
        const body = { request_id: unique(), max: 1, wait: 0, ...(claim && { settle: { claim } }) };
        ({ claim } = await api.call(`POST ${path}/receive`, body));
        if (!claim) throw new Error('no message was received');
      };
    },
  },
  'scan of 400 objects, later per GET': {
    requests: HISTORY_EVENTS / PAGE_EVENTS,
    units: PAGE_EVENTS,
    // S3's latency keeps the whole window open.
    s3DelayMs: 30,
    width: WINDOW_OBJECTS,
    async prepare({ admin }) {
      const path = `/v1/streams/${await history(admin)}/messages?as=binary&limit=${PAGE_EVENTS}`;
      return async (api, index) => {
        const { headers } = await api.fetch(`${path}&from=${index * PAGE_EVENTS}`);
        if (Number(headers.get('varve-next')) !== (index + 1) * PAGE_EVENTS)
          throw new Error('the page is short');
      };
    },
  },
  'push of single events, later per event': PUSH_OF_SINGLES,
  'backlog of push, later per message': {
    bundle: 'push',
    memoryMb: 512,
    requests: 2,
    units: BATCH_EVENTS,
    prepare:
      async ({ standIns, admin }) =>
      async (push) => {
        const name = await newStream(admin);
        await admin.client.stream(name).publish(events(BATCH_EVENTS));
        await newGroup(admin, name, { batch_size: 1 });
        await runPush(standIns, push, BATCH_EVENTS);
      },
  },
};

/** A user's function publishes its event. The API's first response serves for all. */
export const USER_SCENARIO: Scenario = {
  requests: 50,
  async prepare({ standIns, admin }) {
    const stream = await newStream(admin);
    let reply: Promise<Reply> | undefined;
    const forward = async ({ request: { url, method, headers }, body }: Call) => {
      const response = await admin.fetch(url, { method, headers, body });
      const { status } = response;
      return {
        status,
        headers: Object.fromEntries(response.headers),
        body: await response.bytes(),
      };
    };
    return async (user) => {
      standIns.intercept = (call) => {
        if (call.service !== 'url') return undefined;
        reply ??= forward(call);
        return reply;
      };
      await user.invoke({ stream, json: event().json, key: randomUUID() });
      standIns.intercept = undefined;
    };
  },
};
