/** The last release and this build, each behind its own API, on in-memory tables and buckets. */

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { type ApiOptions, createApi, type LocalApi } from '../support/api.ts';
import { fileInProcess } from '../support/api-test.ts';
import { clientOf } from '../support/client/client-api.ts';
import {
  deadTo,
  elapse,
  newQueue,
  ok,
  textsIn,
  withBackOff,
} from '../support/queues/queue-steps.ts';
import { isUnavailable, LAST_RELEASE, unpackRelease } from './released-build.ts';

type Build = (options: ApiOptions) => LocalApi;
type Storage = NonNullable<ApiOptions['aws']>;

const HOUR_MS = 3_600_000;
/** Too large to be stored in the table. */
const BODY = 'x'.repeat(6_000);
const KEEPING_QUEUES = ['varve.dead.jobs', 'varve.dead.orders', 'varve.unrouted.later'];

fileInProcess('a server of its own');

function open(build: Build, aws: Storage): LocalApi {
  const api = build({ store: 'aws', aws });
  onTestFinished(() => api.close());
  return api;
}

function newStorage(): Required<Pick<Storage, 'table' | 'objects'>> {
  return { table: createMemoryTable(), objects: createMemoryObjects() };
}

async function runSchedule(api: LocalApi, ms: number): Promise<void> {
  await elapse(api, ms);
  await api.release();
  await api.maintain();
}

/** Leaves one message in each of {@link KEEPING_QUEUES}. */
async function keepMessages(api: LocalApi): Promise<void> {
  const jobs = await newQueue(api, 'jobs');
  await jobs.publish(BODY);
  await jobs.nack(false);

  const group = '/v1/streams/orders/groups/billing';
  await ok(api, 'PUT /v1/streams/orders');
  await ok(api, `PUT ${group}`, deadTo('missing'));
  await ok(api, 'POST /v1/streams/orders/messages', { messages: [{ text: BODY }] });
  const { claim } = await ok(api, `POST ${group}/receive`, {});
  await ok(api, `POST ${group}/nack`, { claim, terminal: true });

  await ok(api, 'PUT /v1/exchanges/later', { type: 'fanout', delayed: true });
  await ok(api, 'POST /v1/exchanges/later/messages', { messages: [{ text: BODY, delay_ms: 1 }] });
  await runSchedule(api, 1_000);
}

async function expectKept(api: LocalApi): Promise<void> {
  for (const name of KEEPING_QUEUES)
    expect(textsIn(await ok(api, `POST /v1/queues/${name}/get`, { max: 10 })), name).toEqual([
      BODY,
    ]);
}

/** Adds the name of each call to `calls`. */
function recording<Port extends object>(port: Port, label: string, calls: string[]): Port {
  return new Proxy(port, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== 'function') return member;
      return (...given: unknown[]): unknown => {
        calls.push(`${label}.${String(name)}`);
        return member.apply(target, given);
      };
    },
  });
}

/** The calls to the table and the bucket in each step of a queue in which nothing dies. */
async function callsOfQueue(build: Build, settings: object): Promise<Map<string, string[]>> {
  const calls: string[] = [];
  const { table, objects } = newStorage();
  const api = open(build, {
    table: recording(table, 'table', calls),
    objects: recording(objects, 'bucket', calls),
  });
  const steps = new Map<string, string[]>();
  const endStep = (name: string): unknown => steps.set(name, calls.splice(0));

  const queue = await newQueue(api, 'jobs', settings);
  endStep('declaration');
  await queue.publish(BODY, BODY, BODY);
  endStep('publish');
  const first = await queue.receive({ max: 1 });
  endStep('receive');
  await queue.post('ack', { claim: first.claim });
  endStep('ack');
  await queue.nack(true);
  endStep('requeue');
  await queue.receive({ max: 1 });
  await runSchedule(api, 60_000);
  endStep('end of a lease');
  await queue.post('ack', { claim: (await queue.receive({ max: 10 })).claim });
  await queue.receive();
  endStep('last jobs');
  await newQueue(api, 'jobs', settings);
  endStep('repeated declaration');
  await ok(api, 'GET /v1/queues');
  endStep('list');
  for (let hour = 0; hour < 3; hour++) await runSchedule(api, HOUR_MS);
  endStep('idle hours');
  await queue.describe();
  endStep('description');
  expect(api.errors).toEqual([]);
  return steps;
}

describe.skipIf(isUnavailable(LAST_RELEASE))('beside the last release', () => {
  let folder: ReturnType<typeof unpackRelease>;
  let createOlderApi: Build;

  beforeAll(async () => {
    folder = unpackRelease(LAST_RELEASE, [
      'lib',
      'package.json',
      'test/support',
      'test/simulation',
    ]);
    const entry = pathToFileURL(join(folder.path, 'test/support/api.ts'));
    createOlderApi = (await import(entry.href)).createApi;
  }, 120_000);

  afterAll(() => folder[Symbol.dispose]());

  async function withKeptMessages(
    prepare?: (older: LocalApi) => Promise<unknown>,
  ): Promise<{ older: LocalApi; newer: LocalApi }> {
    const storage = newStorage();
    const [older, newer] = [open(createOlderApi, storage), open(createApi, storage)];
    await prepare?.(older);
    await keepMessages(newer);
    await older.clock.advance(1_000);
    return { older, newer };
  }

  test.for(['older', 'newer'])(
    'U1 K31: with many paused keys and retries waiting, the %s build delivers all of them on time',
    async (last) => {
      const storage = newStorage();
      const builds = { older: open(createOlderApi, storage), newer: open(createApi, storage) };
      const { older, newer } = builds;
      const keys = Array.from({ length: 150 }, (_, index) => `k${index}`);
      const post = (api, action, body) =>
        withBackOff(api, ok(api, `POST /v1/queues/q/${action}`, body));
      const publish = (some, text) =>
        post(older, 'messages', { messages: some.map((key) => ({ key, text })) });
      async function drain(api, action, body = {}) {
        const seen = [];
        const receive = () => post(api, 'receive', { max: 100 });
        for (let got = await receive(); got.claim; got = await receive()) {
          seen.push(...got.messages.map(({ text, attempt = 1 }) => `${text} ${attempt}`));
          await post(api, action, { claim: got.claim, ...body });
        }
        return Object.fromEntries(
          [...Map.groupBy(seen, (one) => one)].map(([one, all]) => [one, all.length]),
        );
      }
      const pass = (ms) => Promise.all([older, newer].map((api) => api.clock.advance(ms)));
      await newQueue(older, 'q', {
        rate_per_key: { messages: 100, burst: 100 },
        backoff: { base: '30m', cap: '30m' },
      });
      await publish(keys, 'failed');
      await drain(older, 'nack', { reason: 'down' });
      await publish(keys, 'limited');
      await drain(older, 'nack', { delay: '1h', pause_key: true });
      await publish(keys, 'later');
      await pass(HOUR_MS * 0.75);

      for (const api of [newer, older]) {
        await publish(['shop'], 'healthy');
        expect(await drain(api, 'ack')).toEqual({ 'healthy 1': 1 });
        await pass(1_000);
      }
      expect((await ok(older, 'GET /v1/queues/q')).retrying).toBeGreaterThan(2 * keys.length);
      await pass(HOUR_MS * 0.26);

      expect(await drain(builds[last], 'ack')).toEqual({
        'failed 2': 150,
        'limited 1': 150,
        'later 1': 150,
      });
    },
  );

  test.for(['queues', 'streams', 'exchanges', 'overview', 'definitions'])(
    'U1 DL20: it serves GET %s while messages are kept',
    async (path) => {
      const { older, newer } = await withKeptMessages();

      await ok(older, `GET /v1/${path}`);

      expect(older.errors).toEqual([]);
      await expectKept(newer);
    },
  );

  test('U1 DL20: it lists, exports and maintains a keeping queue whose name exceeds its limit', async () => {
    const { older, newer } = await withKeptMessages();
    const name = 'n'.repeat(255);
    const queue = await newQueue(newer, name);
    await queue.publish(BODY);
    await queue.nack(false);

    for (const path of ['queues', 'streams', 'overview', 'definitions'])
      await ok(older, `GET /v1/${path}`);
    for (let round = 0; round < 6; round++) await runSchedule(older, 12 * HOUR_MS);

    expect(older.errors).toEqual([]);
    expect(await queue.describe()).toMatchObject({ kept: [{ messages: 1 }] });
  });

  test('U1 DL21: its maintenance leaves kept messages alone, also under a policy for all names', async () => {
    const policy = { pattern: '.*', apply_to: 'queues', definition: { 'message-ttl': HOUR_MS } };
    const { older, newer } = await withKeptMessages((api) =>
      ok(api, 'PUT /v1/policies/all', policy),
    );

    for (let round = 0; round < 30; round++) await runSchedule(older, 12 * HOUR_MS);

    expect([...older.errors, ...older.warnings]).toEqual([]);
    await newer.clock.advance(older.clock.nowMs() - newer.clock.nowMs());
    await expectKept(newer);
    await ok(newer, 'POST /v1/queues/varve.dead.jobs/redrive', {});
    expect(textsIn(await ok(older, 'POST /v1/queues/jobs/receive', {}))).toEqual([BODY]);
  });

  test('U1 T60: acceptLoss works on its service, and its client is refused by this one', async () => {
    const storage = newStorage();
    const [older, newer] = [open(createOlderApi, storage), open(createApi, storage)];
    await (await newQueue(newer, 'jobs')).publish('a', 'b', 'c');
    const entry = pathToFileURL(join(folder.path, 'test/support/client/client-api.ts'));
    const olderClient = (await import(entry.href)).clientOf(newer);

    await expect(olderClient.queue('jobs').update({ maxLength: 1 })).rejects.toMatchObject({
      code: 'would_remove',
      message: expect.stringContaining('"jobs" would lose about 2'),
    });
    const updated = clientOf(older).queue('jobs').update({ maxLength: 1 }, { acceptLoss: true });
    expect(await updated).toMatchObject({ depth: 1 });
  });

  test('U1 POL20: a policy that it stored with underscores is the same policy', async () => {
    const storage = newStorage();
    const [older, newer] = [open(createOlderApi, storage), open(createApi, storage)];
    const policy = { name: 'p', pattern: '^jobs', definition: { max_length: 5 } };
    await ok(older, 'POST /v1/definitions', { policies: [policy] });

    expect((await ok(newer, 'GET /v1/policies/p')).definition).toEqual({ 'max-length': 5 });
    expect((await ok(newer, 'POST /v1/definitions', { policies: [policy] })).changes).toEqual([]);
    await ok(newer, 'PUT /v1/policies/p', { pattern: '^jobs', definition: { max_length: 6 } });
    expect((await ok(older, 'PUT /v1/queues/jobs')).effective_settings.max_length.value).toBe(6);
  });

  test('U1 DL22: a source that it deletes and creates again has no kept messages', async () => {
    const { older, newer } = await withKeptMessages();

    await ok(older, 'DELETE /v1/queues/jobs');
    await newQueue(older, 'jobs');
    await elapse(newer, 60_000);

    expect(await ok(newer, 'GET /v1/queues/jobs')).not.toHaveProperty('kept');
    expect((await newer.call('POST /v1/queues/varve.dead.jobs/get')).status).toBe(404);
  });

  test.for([
    {},
    { max_attempts: 5 },
    { max_length: 100, message_ttl: '1D', expires: '7D' },
    { fairness: 'key' },
  ])('DL20: a queue with %j in which nothing dies makes no further call', async (settings) => {
    const before = await callsOfQueue(createOlderApi, settings);
    const now = await callsOfQueue(createApi, settings);

    for (const [step, calls] of now) {
      // A declaration also reads the policies, to check its numbers against their limits.
      const allowed = before.get(step).length + (step.endsWith('declaration') ? 1 : 0);
      // Maintenance also deletes the objects of the finished messages, which is free.
      const billed = calls.filter((call) => call !== 'bucket.deleteMany');
      expect.soft(billed.length, `${step}: ${calls}`).toBeLessThanOrEqual(allowed);
    }
  });
});
