/** A clock that is wrong for a while, or on one instance, costs no message and no lease. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { queueReference, readGroup } from '../../../lib/services/groups/load-group.ts';
import { runGroupReviews } from '../../../lib/services/groups/review-groups.ts';
import document from '../../golden/openapi.json' with { type: 'json' };
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi, START_MS } from '../../support/api.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { elapse, newQueue, ok } from '../../support/queues/queue-steps.ts';

fileInProcess('its hand on the clock');

const HOUR_MS = 3_600_000;
const GROUP = '/v1/streams/s/groups/g';
const SOURCES = [GROUP, '/v1/super-streams/p/groups/g', '/v1/queues/q'];
const NAMES = { stream: 's', super_stream: 'p', group: 'g', queue: 'q' };
const READS = Object.entries(document.paths)
  .filter(([, operations]) => operations.get)
  .map(([path]) => path.replaceAll(/\{(\w+)\}/g, (_, name) => NAMES[name] ?? 'x'))
  .map((path) => (path.endsWith('/trace') ? `${path}?offsets=0` : path))
  .map((path) => (path.endsWith('/p/messages') ? `${path}?key=a` : path))
  .concat('/api/queues', '/api/queues/%2F/q', '/api/overview');

function start(options) {
  const api = createApi(options);
  onTestFinished(() => api.close());
  return api;
}

const step = ({ clock }, ms) => clock.set(clock.nowMs() + ms);

/** Gives each source a backlog, a retry and a lease of a minute. Returns the claims. */
async function startWork(api, groupSettings = {}) {
  await ok(api, 'PUT /v1/streams/s');
  await ok(api, 'PUT /v1/super-streams/p', { partitions: 2 });
  const claims = [];
  for (const path of SOURCES) {
    const own = path.includes('queues') ? { expires: '1h' } : groupSettings;
    await ok(api, `PUT ${path}`, { lease: '1m', backoff: { base: '50s' }, ...own });
    const messages = Array(3).fill({ text: 'm', key: 'k' });
    await ok(api, `POST ${path.split('/groups')[0]}/messages`, { messages });
    const receive = async () => (await ok(api, `POST ${path}/receive`, { max: 1 })).claim;
    await ok(api, `POST ${path}/nack`, { claim: await receive() });
    claims.push({ path, claim: await receive() });
  }
  return claims;
}

async function expectLeases(api, claims) {
  await api.expire();
  for (const { path, claim } of claims) {
    expect((await ok(api, `POST ${path}/receive`, {})).messages).not.toContainEqual(
      expect.objectContaining({ offset: 1 }),
    );
    await ok(api, `POST ${path}/ack`, { claim });
  }
}

describe.each(STORES)('%s', (store) => {
  test.for([45_000, -30_000, -90_000, -2 * HOUR_MS, -9_000 * HOUR_MS])(
    'CL5: no GET changes a group, queue or schedule while the clock is off by %i ms',
    async (ms) => {
      const api = start({ store });
      const claims = await startWork(api, { inactive_after: '1h' });
      await ok(api, 'PUT /v1/schedules/x', { every: '1h', stream: 's', message: { text: '' } });
      const schedule = await ok(api, 'GET /v1/schedules/x');
      const change = vi.spyOn(api.components.groups, 'change');

      step(api, ms);
      for (const path of READS) {
        const { status } = await api.call(`GET ${path}`);
        if (!/\/(x|push|route)\b/.test(path)) expect(status, path).toBe(200);
        // A refused request looks its resource up too.
        await api.call(`GET ${path}?limit=none`);
        expect(change, path).not.toHaveBeenCalled();
      }
      step(api, -ms);

      expect(await ok(api, 'GET /v1/schedules/x')).toEqual(schedule);
      await expectLeases(api, claims);
      expect(change).toHaveBeenCalled();
    },
  );

  test('CL5: a description leaves the work of a sweep while its clock is behind', async () => {
    const api = start({ store });
    const queue = await newQueue(api, 'q', { max_priority: 5 });
    await queue.publish('a');
    const change = vi.spyOn(api.components.groups, 'change');
    step(api, -HOUR_MS);
    expect((await queue.describe()).depth).toBe(1);
    expect(change).not.toHaveBeenCalled();
  });

  const USES = {
    'a publish': (queue) => queue.publish({ text: 'c', properties: { expiration: '99999999' } }),
    'a peek': (queue) => queue.peek(),
    'a change': (queue) => queue.change({ lease: '1m' }),
    'a long job': async (queue, api) => {
      const { claim } = await queue.receive({ max: 1, lease: '15m' });
      await api.clock.advance(HOUR_MS / 6);
      await queue.post('ack', { claim });
    },
  };

  test.for(Object.keys(USES))(
    'CL6: a queue survives %s under a step back that is undone',
    async (use) => {
      const api = start({ store });
      const queue = await newQueue(api, 'q', { expires: '1h' });
      await queue.publish('a', 'b');
      step(api, -2 * HOUR_MS);
      await USES[use](queue, api);
      await api.clock.advance(5_000);
      await queue.peek();
      step(api, 2 * HOUR_MS);
      await api.expire();
      expect(await queue.texts()).toContain('b');
    },
  );

  test('CL6: a queue keeps its messages when the clock is corrected in two steps', async () => {
    const api = start({ store });
    const queue = await newQueue(api, 'q', { expires: '1h' });
    await queue.publish('a');
    step(api, -2 * HOUR_MS);
    await queue.peek();
    for (const ms of [2 * HOUR_MS - 90_000, 90_000]) {
      step(api, ms);
      await api.expire();
      expect((await queue.describe()).depth).toBe(1);
    }
  });

  async function agingStream(api) {
    await ok(api, 'PUT /v1/streams/s', { max_age: '1h', segment_max_bytes: 1 });
    const publish = () => ok(api, 'POST /v1/streams/s/messages', { messages: [{ text: 'm' }] });
    await publish();
    await publish();
    await api.maintain();
    return { publish, describe: () => ok(api, 'GET /v1/streams/s') };
  }

  test('CL9: after a forward step, a description says that max_age waits, and a change applies it', async () => {
    const api = start({ store });
    const stream = await agingStream(api);
    step(api, 2 * HOUR_MS);
    await stream.publish();
    await api.maintain();
    const { first, retention } = await stream.describe();
    expect([first, retention.why]).toEqual([0, expect.stringContaining('waits because the clock')]);

    await ok(api, 'PATCH /v1/streams/s', { max_age: '90m' });
    expect((await stream.describe()).first).toBe(2);
  });

  test('CL9: a timestamp that a wrong clock has left in a stream ages no message', async () => {
    const api = start({ store });
    const stream = await agingStream(api);
    step(api, 100 * HOUR_MS);
    await stream.publish();
    step(api, -100 * HOUR_MS);
    await api.maintain();
    await api.clock.advance(HOUR_MS / 2);
    await stream.publish();
    expect((await stream.describe()).first).toBe(0);
  });

  test('CL8: the check of a queue that downtime has kept waits for its new end', async () => {
    const api = start({ store });
    await api.maintain();
    await newQueue(api, 'q', { expires: '1h' });
    step(api, 5 * HOUR_MS);
    await api.maintain();
    for (const _ of ['follow-up', 'idle']) await elapse(api, HOUR_MS / 6);
    const [{ dueMs }] = await api.components.groups.dueLeases(Number.MAX_SAFE_INTEGER, 1);
    expect(dueMs).toBeGreaterThanOrEqual(START_MS + 6 * HOUR_MS);
    await elapse(api, HOUR_MS * 0.7);
    expect((await ok(api, 'GET /v1/queues')).items).toEqual([]);
  });

  test('CL6: after a lasting step back, an empty queue lives while it is used, and then expires', async () => {
    const api = start({ store });
    const queue = await newQueue(api, 'q', { expires: '1h' });
    step(api, -100 * HOUR_MS);
    for (let round = 0; round < 4; round++) {
      await queue.receive();
      await elapse(api, HOUR_MS / 2);
    }
    for (const count of [1, 0]) {
      await elapse(api, HOUR_MS / 3);
      expect((await ok(api, 'GET /v1/queues')).items).toHaveLength(count);
    }
  });
});

describe('a server that starts with its clock behind', () => {
  async function startBoth(groupSettings) {
    const options = {
      store: 'aws',
      aws: { table: createMemoryTable(), objects: createMemoryObjects() },
    };
    const right = start(options);
    const claims = await startWork(right, groupSettings);
    const aws = { ...options.aws, tableTimeMs: right.clock.nowMs };
    const behind = start({ ...options, aws, startMs: START_MS - 2 * HOUR_MS });
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    void runGroupReviews(behind.components, stop.signal);
    const pass = async (seconds) => {
      for (let at = 0; at < seconds; at++)
        for (const { clock } of [right, behind]) await clock.advance(1_000);
    };
    return { right, behind, claims, pass };
  }

  test('CL5 CL7: ends no lease that a worker keeps at another server', async () => {
    const { right, behind, claims, pass } = await startBoth({});
    for (let round = 0; round < 5; round++) {
      await pass(40);
      for (const path of SOURCES) await ok(behind, `GET ${path}`);
      await right.expire();
      for (const { path, claim } of claims) await ok(right, `POST ${path}/extend`, { claim });
    }
    await expectLeases(right, claims);
  });

  test('CL6 CL7: makes no queue or group seem idle', async () => {
    const { right, pass } = await startBoth({ inactive_after: '1h' });
    await pass(200);
    for (const reference of [{ stream: 's', group: 'g' }, queueReference('q')])
      expect((await readGroup(right.components, reference)).state.usedMs).toBe(START_MS);
    await right.expire();
    expect((await ok(right, 'GET /v1/queues/q')).depth).toBe(3);
  });
});
