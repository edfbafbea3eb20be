/** What Varve gives up on goes to a keeping queue, on both stores. */
import { describe, expect, vi } from 'vitest';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { metricValue } from '../../support/http/metric-values.ts';
import { deadTo, elapse, newQueue, ok, textsIn } from '../../support/queues/queue-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

const [HOUR, GIB] = [3_600_000, 2 ** 30];
const KEPT = '/v1/queues/varve.dead.q';

/** Undefined if the queue does not exist. */
async function keptTexts(api, name = 'varve.dead.q') {
  const response = await api.call(`POST /v1/queues/${name}/get`, { body: { max: 100 } });
  return response.status === 404 ? undefined : textsIn(response.json());
}

async function queueNames(api, headers?) {
  return (await api.call('GET /v1/queues', { headers })).json().items.map(({ name }) => name);
}

async function withRejected(api, name = 'q', settings = {}) {
  const queue = await newQueue(api, name, settings);
  await queue.publish('a');
  await queue.nack(false);
  return queue;
}

async function withDeadInGroup(api, settings = {}) {
  await ok(api, 'PUT /v1/streams/s', settings);
  await ok(api, 'POST /v1/streams/s/messages', { messages: [{ text: 'a' }] });
  await ok(api, 'PUT /v1/streams/s/groups/g', deadTo('missing'));
  const { claim } = await ok(api, 'POST /v1/streams/s/groups/g/receive', {});
  await ok(api, 'POST /v1/streams/s/groups/g/nack', { claim, terminal: true });
}

describe.each(STORES)('%s', (store) => {
  const test = groupTest(store);

  test('DL2 DL20: a rejected job is kept, counted and sent back', async ({ api }) => {
    const queue = await withRejected(api);
    expect(await keptTexts(api)).toEqual(['a']);
    expect(await queue.describe()).toMatchObject({ depth: 0, dropped: 0 });
    expect(await metricValue(api, 'varve_kept_messages_total')).toBe(1);
    expect(api.warnings).toContainEqual({ event: 'messages_kept', queue: 'q', count: 1 });

    expect((await ok(api, `POST ${KEPT}/redrive`, {})).redriven).toBe(1);
    expect([await queue.texts(), await keptTexts(api)]).toEqual([['a'], []]);
  });

  const deaths = {
    attempts: [{ max_attempts: 1 }, (queue) => queue.nack(true)],
    ttl: [{ message_ttl: '1m' }, (_, api) => elapse(api, 61_000)],
    overflow: [{ max_length: 1 }, (queue) => queue.publish('b')],
  };
  const routes = { none: {}, nowhere: deadTo('missing'), cycle: deadTo('q') };

  test.for([
    ['attempts', 'none', true],
    ['attempts', 'nowhere', true],
    ['attempts', 'cycle', true],
    ['ttl', 'none', false],
    ['ttl', 'nowhere', true],
    ['ttl', 'cycle', false],
    ['overflow', 'none', false],
    ['overflow', 'nowhere', true],
    ['overflow', 'cycle', false],
  ])(
    'DL2: a death by %s with the route %s is kept: %s',
    async ([death, route, isKept], { api }) => {
      const [settings, kill] = deaths[death];
      const queue = await newQueue(api, 'q', { ...settings, ...routes[route] });
      await queue.publish('a');
      await kill(queue, api);
      expect((await queue.describe()).dropped).toBe(isKept ? 0 : 1);
      expect(await keptTexts(api)).toEqual(isKept ? ['a'] : undefined);
    },
  );

  test('DL2: a message whose destination is deleted after its plan was stored is kept', async ({
    api,
  }) => {
    await ok(api, 'PUT /v1/exchanges/x', { type: 'direct' });
    await newQueue(api, 'dead');
    const binding = { destination_type: 'queue', destination: 'dead', routing_key: 'bound' };
    await ok(api, 'POST /v1/exchanges/x/bindings', binding);
    const queue = await newQueue(api, 'q', { dead_letter_exchange: 'x' });
    // The second one is in the keeping queue first, with a higher publishing id.
    await queue.publish({ text: 'a', routing_key: 'bound' }, { text: 'b', routing_key: 'other' });
    const { appends } = api.components;
    const submit = appends.submit.bind(appends);
    vi.spyOn(appends, 'submit').mockImplementation(async (append) => {
      if (append.stream === 'dead') await api.call('DELETE /v1/queues/dead');
      return await submit(append);
    });
    await queue.nack(false, 2);

    expect((await keptTexts(api)).sort()).toEqual(['a', 'b']);
    expect(await queue.describe()).toMatchObject({ dropped: 0, dead_lettering: 0 });
  });

  test('DL2: a full keeping queue that rejects publishes holds the messages in their source', async ({
    api,
  }) => {
    const queue = await withRejected(api);
    await ok(api, `PATCH ${KEPT}`, { max_length: 1, overflow: 'reject-publish' });
    await queue.publish('b');
    await queue.nack(false);
    expect(await queue.describe()).toMatchObject({ dropped: 0, dead_lettering: 1 });
    await ok(api, `POST ${KEPT}/purge`);
    await elapse(api, 10_000);
    expect(await keptTexts(api)).toEqual(['b']);
  });

  test('DL2: a keeping queue keeps what its own worker rejects, but not what expires', async ({
    api,
  }) => {
    const queue = await withRejected(api);
    const { claim } = await ok(api, `POST ${KEPT}/receive`, {});
    await ok(api, `POST ${KEPT}/nack`, { claim, requeue: false });
    await ok(api, `PATCH ${KEPT}`, { message_ttl: '1m', ...deadTo('missing') });
    await queue.publish('b');
    await queue.nack(false);
    await elapse(api, 61_000);
    expect(await keptTexts(api)).toEqual([]);
    expect(await keptTexts(api, 'varve.dead.varve.dead.q')).toEqual(['a']);

    await ok(api, 'DELETE /v1/queues/q');
    expect(await queueNames(api)).toEqual([]);
  });

  test('DL9: a dead letter of a group whose route leads nowhere is kept, and returns to it alone', async ({
    api,
  }) => {
    await withDeadInGroup(api);
    expect(await keptTexts(api, 'varve.dead.s')).toEqual(['a']);
    await ok(api, 'POST /v1/queues/varve.dead.s/redrive', { groups: true });
    expect(textsIn(await ok(api, 'POST /v1/streams/s/groups/g/receive', {}))).toEqual(['a']);
    expect((await ok(api, 'GET /v1/streams/s')).next).toBe(1);
  });

  test('L7: a delayed message that matches no binding when it is due is kept', async ({ api }) => {
    await ok(api, 'PUT /v1/exchanges/x', { type: 'fanout', delayed: true });
    await newQueue(api, 'gone');
    await ok(api, 'POST /v1/exchanges/x/bindings', {
      destination_type: 'queue',
      destination: 'gone',
    });
    await ok(api, 'POST /v1/exchanges/x/messages', { messages: [{ text: 'a', delay_ms: 1_000 }] });
    await ok(api, 'DELETE /v1/queues/gone');
    await api.clock.advance(2_000);
    await api.release();
    expect(await keptTexts(api, 'varve.unrouted.x')).toEqual(['a']);

    await ok(api, 'DELETE /v1/exchanges/x');
    expect(await queueNames(api)).toEqual([]);
  });

  test('DL20: the name of a source may have all 255 bytes', async ({ api }) => {
    const name = 'n'.repeat(255);
    await withRejected(api, name);
    expect(await keptTexts(api, `varve.dead.${name}`)).toEqual(['a']);
    expect(await queueNames(api)).toEqual([name, `varve.dead.${name}`]);
  });

  test('DL20: only Varve creates and fills a keeping queue, and an export omits it', async ({
    api,
  }) => {
    expect((await api.call(`PUT ${KEPT}`)).status).toBe(400);
    await withRejected(api);
    const binding = { destination_type: 'queue', destination: 'varve.dead.q' };
    const statuses = [
      await api.call(`PUT ${KEPT}`),
      await api.call(`POST ${KEPT}/messages`, { body: 'b' }),
      await api.call('POST /v1/exchanges/amq.fanout/bindings', { body: binding }),
    ].map(({ status }) => status);
    expect(statuses).toEqual([200, 400, 400]);
    expect((await ok(api, 'GET /v1/definitions')).queues).toMatchObject([{ name: 'q' }]);
  });

  test("DL20: its bound follows the source's limit, until its owner sets another", async ({
    api,
  }) => {
    const queue = await withRejected(api);
    const boundAfter = async (settings) => {
      await queue.change(settings);
      await queue.publish('b');
      await queue.nack(false);
      return (await ok(api, `GET ${KEPT}`)).settings.max_length_bytes;
    };
    expect(await boundAfter({ max_length: 5 })).toBe(GIB);
    expect(await boundAfter({ max_length_bytes: 2 * GIB })).toBe(2 * GIB);
    expect(await boundAfter({ max_length: null, max_length_bytes: null })).toBeUndefined();
    await ok(api, `PATCH ${KEPT}`, { max_length_bytes: 5_000 });
    expect(await boundAfter({ max_length: 5 })).toBe(5_000);
  });

  test('DL21: a caller sees kept messages exactly when it may read their source', async ({
    api,
  }) => {
    for (const name of ['a.jobs', 'b.jobs']) await withRejected(api, name);
    await requireTokens(api);
    const statusFor = async (scope) =>
      (await api.call('GET /v1/queues/varve.dead.a.jobs', { headers: await bearer(scope) })).status;
    expect(await statusFor('read:*/a.jobs')).toBe(200);
    expect(await statusFor('read:*/b.* read:*/varve.* write:*/a.jobs')).toBe(403);
    expect(await queueNames(api, await bearer('read:*/a.* read:*/v*'))).toEqual([
      'a.jobs',
      'varve.dead.a.jobs',
    ]);
  });

  test.for([1, 244, 245, 255])(
    'DL21: a scope for a name of %i bytes covers its keeping queue and no other, also in lists',
    async (bytes, { api }) => {
      const [own, other] = ['a', 'b'].map((last) => last.padStart(bytes, 'n'));
      for (const name of [own, other]) await withRejected(api, name);
      await requireTokens(api);
      const headers = await bearer(`read:*/${own}`);
      const get = (name: string) => api.call(`POST /v1/queues/varve.dead.${name}/get`, { headers });

      expect(textsIn((await get(own)).json())).toEqual(['a']);
      expect((await get(other)).status).toBe(403);
      expect((await get('missing')).status).toBe(403);
      expect(await queueNames(api, headers)).toEqual([own, `varve.dead.${own}`]);
    },
  );

  test('DL20: a list pages through keeping queues with long names, and finds one by its name', async ({
    api,
  }) => {
    const sources = ['a', 'b'].map((last) => last.padStart(255, 'n'));
    const [first, second] = sources.map((name) => `varve.dead.${name}`);
    for (const name of sources) await withRejected(api, name);

    for (const query of [`start_after=${first}`, `prefix=${second}`])
      expect(await ok(api, `GET /v1/queues?${query}`)).toMatchObject({ items: [{ name: second }] });
  });

  test('DL22: deleting a queue or an exchange erases its kept messages', async ({ api }) => {
    await withRejected(api, 'n'.repeat(255));
    await ok(api, 'PUT /v1/exchanges/later', { type: 'fanout', delayed: true });
    await ok(api, 'POST /v1/exchanges/later/messages', { messages: [{ text: 'a', delay_ms: 1 }] });
    await api.clock.advance(1_000);
    await api.release();
    expect(await queueNames(api)).toHaveLength(3);

    await ok(api, `DELETE /v1/queues/${'n'.repeat(255)}`);
    await ok(api, 'DELETE /v1/exchanges/later');
    expect(await queueNames(api)).toEqual([]);
  });

  test('DL21: only a policy that starts with the prefix applies to it', async ({ api }) => {
    const definition = { 'message-ttl': 60_000 };
    await ok(api, 'PUT /v1/policies/all', { pattern: '.*', definition });
    await withRejected(api);
    await ok(api, 'PUT /v1/policies/all', { pattern: 'q$', definition });
    await elapse(api, HOUR);
    expect(await keptTexts(api)).toEqual(['a']);
    await ok(api, 'PUT /v1/policies/kept', { pattern: String.raw`^varve\.dead\.`, definition });
    expect(await keptTexts(api)).toEqual([]);
  });

  test('DL22: deleting a stream or a super stream erases its kept messages', async ({ api }) => {
    await withDeadInGroup(api);
    const group = '/v1/super-streams/p/groups/g';
    await ok(api, 'PUT /v1/super-streams/p', { partitions: 1 });
    await ok(api, `PUT ${group}`, deadTo('missing'));
    await ok(api, 'POST /v1/super-streams/p/messages', { messages: [{ text: 'a', key: 'k' }] });
    const { claim } = await ok(api, `POST ${group}/receive`, {});
    await ok(api, `POST ${group}/nack`, { claim, terminal: true });
    expect(await queueNames(api)).toEqual(['varve.dead.p-0', 'varve.dead.s']);

    await ok(api, 'DELETE /v1/streams/s');
    await ok(api, 'DELETE /v1/super-streams/p');
    expect(await queueNames(api)).toEqual([]);
  });

  test.for(['a request', 'a death', 'a repeated deletion'])(
    'DL22: after an interrupted deletion, %s removes what the earlier queue kept',
    async (next, { api }) => {
      await withRejected(api);
      const { catalog } = api.components;
      await catalog.remove('q', (await catalog.load('q')).streamId);
      if (next === 'a repeated deletion') {
        await api.call('DELETE /v1/queues/q');
        return expect(await queueNames(api)).toEqual([]);
      }
      const queue = await newQueue(api, 'q');
      if (next === 'a request') return expect(await keptTexts(api)).toBeUndefined();
      await queue.publish('b');
      await queue.nack(false);
      expect(await keptTexts(api)).toEqual(['b']);
    },
  );

  test('Q7 DL22: expires deletes a queue with its kept messages, and counts them', async ({
    api,
  }) => {
    await withRejected(api, 'q', { expires: '1m' });
    await ok(api, 'POST /v1/queues/q/messages', { messages: [{ text: 'b' }] });
    expect(await keptTexts(api)).toEqual(['a']);

    await elapse(api, 2 * 60_000);
    expect(await queueNames(api)).toEqual([]);
    expect(api.warnings).toContainEqual(
      expect.objectContaining({ reason: 'queue_expired', queue: 'q', count: 2 }),
    );
  });

  test('T34: the preview of expires counts kept messages', async ({ api }) => {
    await withRejected(api, 'q', {});
    const { removals } = await ok(api, 'POST /v1/queues/q/preview', { expires: '1h' });
    expect(removals.resources).toMatchObject([{ name: 'q', messages: 1, deleted_after: '1h' }]);
  });

  test('DL22: delete_after waits for kept messages', async ({ api }) => {
    await withDeadInGroup(api, { delete_after: '2h' });
    async function afterHours(hours) {
      for (let hour = 0; hour < hours; hour++) {
        await elapse(api, HOUR);
        await api.maintain();
      }
      return (await api.call('GET /v1/streams/s')).json();
    }
    expect((await afterHours(8)).deletion.waits_for).toBe('kept_messages');
    await ok(api, 'POST /v1/queues/varve.dead.s/purge');
    expect((await afterHours(3)).code).toBe('stream_not_found');
    expect(await queueNames(api)).toEqual([]);
  });
});
