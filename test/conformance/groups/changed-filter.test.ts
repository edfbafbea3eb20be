/** What a changed filter does to the messages that already wait in a group. */
import { describe, expect, vi } from 'vitest';
import type { Api } from '../../support/api.ts';
import {
  ack,
  declareGroup,
  GROUP,
  nack,
  offsetsIn,
  receive,
  redrive,
  shown,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { declareSuperGroup, SUPER_GROUP } from '../../support/groups/super-group-steps.ts';
import { STREAM } from '../../support/publish/publish-steps.ts';
import { DONE, failing, HOOK, pushing } from '../../support/push/pushing.ts';
import { ok, routeToQueues } from '../../support/queues/queue-steps.ts';

const ONLY_PAID = { filter: { type: ['Paid'] } };
const EMPTY = { ready: 0, inflight: 0, deferred: 0, dead: 0, dropped: 0 };

/** `A` is an event of the type `Audit`, and `P` one of the type `Paid`. */
function events(types: string, keyOf = (_at: number): string => 'k') {
  return [...types].map((letter, at) => {
    const type = letter === 'A' ? 'Audit' : 'Paid';
    return { text: `${letter}${at}`, key: keyOf(at), routing_key: type, headers: { type } };
  });
}

async function start(api: Api, messages: readonly object[], settings: object): Promise<void> {
  await ok(api, `POST ${STREAM}/messages?create=true`, { messages });
  await declareGroup(api, settings);
}

/** Acknowledges everything that the group delivers. */
async function drain(api: Api, path = GROUP, max = 100): Promise<readonly number[]> {
  const claim = await receive(api, { member: 'm', max, keeps_order: true }, path);
  if (claim.claim === null) return [];
  await ack(api, claim, { path });
  return [...offsetsIn(claim), ...(await drain(api, path, max))];
}

/** Kills the first message of a claim of `max`, and lets the group find the messages behind it. */
async function holdFirst(api: Api, max: number, path = GROUP): Promise<void> {
  const claim = await receive(api, { member: 'm', max, keeps_order: true }, path);
  await nack(api, claim, { path, offsets: [0], terminal: true });
  expect(await drain(api, path)).toEqual([]);
}

describe.each(STORES)('a narrowed filter, in %s', (store) => {
  const test = groupTest(store);

  test.for([
    ['key', 1, ONLY_PAID],
    ['key', 3, ONLY_PAID],
    ['key', 6, { routing_key_globs: ['P*'] }],
    ['stream', 4, ONLY_PAID],
  ] as const)(
    'F9 S14: applies behind a hold under %s order, after a claim of %i',
    async ([ordering, max, change], { api }) => {
      await start(api, events('AAPAPA'), { ordering, on_failure: 'hold' });
      await holdFirst(api, max);

      await ok(api, `PATCH ${GROUP}`, change);
      await ok(api, `POST ${GROUP}/discard`, {});

      expect(await drain(api)).toEqual([2, 4]);
      expect(await shown(api)).toMatchObject({ ...EMPTY, committed: 6 });
    },
  );

  test('F9: applies in the partitions of a super stream', async ({ api }) => {
    await declareSuperGroup(api, { ordering: 'key', on_failure: 'hold' });
    await ok(api, 'POST /v1/super-streams/o/messages', { messages: events('AAPAP') });
    await holdFirst(api, 2, SUPER_GROUP);

    await ok(api, `PATCH ${SUPER_GROUP}`, ONLY_PAID);
    await ok(api, `POST ${SUPER_GROUP}/discard`, {});

    expect(await drain(api, SUPER_GROUP)).toEqual([2, 4]);
    expect(await shown(api, SUPER_GROUP)).toMatchObject(EMPTY);
  });

  test.for([
    ['a retry', {}],
    ['a delay', { delay: 1_000 }],
    ['a redrive', { terminal: true }],
  ] as const)('F9: spares a message that awaits %s', async ([, rejection], { api }) => {
    await start(api, events('AAP'), { ordering: 'key', on_failure: 'hold' });
    await nack(api, await receive(api), { offsets: [0], ...rejection });

    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);
    await redrive(api);
    await api.clock.advance(5_000);

    expect(await drain(api)).toEqual([0, 2]);
  });

  test('F9: spares the messages of an expired lease, also once they are deferred', async ({
    api,
  }) => {
    await start(api, events('AAP'), { ordering: 'key' });
    await receive(api);
    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);
    await api.clock.advance(30_000);

    await nack(api, await receive(api), { offsets: [0] });
    await api.clock.advance(5_000);

    expect(await drain(api)).toEqual([0, 1, 2]);
  });

  test('F9: spares the messages of an expired lease, also once they are released', async ({
    api,
  }) => {
    await start(api, events('AAP'), {});
    await receive(api);
    await api.clock.advance(30_000);
    const { claim } = await receive(api);
    await ok(api, `POST ${GROUP}/release`, { claim });

    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);

    expect(await drain(api)).toEqual([0, 1, 2]);
  });

  test('F9: spares returned dead letters, also once they are deferred', async ({ api }) => {
    await ok(api, 'PUT /v1/queues/failed');
    await ok(api, 'PUT /v1/exchanges/dead', { type: 'fanout' });
    await routeToQueues(api, 'dead', { failed: '' });
    await start(api, events('AA'), { ordering: 'key', dead_letter_exchange: 'dead' });
    await nack(api, await receive(api), { terminal: true });
    await api.clock.advance(1_000);
    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);
    const returned = await ok(api, 'POST /v1/queues/failed/redrive', { groups: true });
    expect(returned).toMatchObject({ redriven: 2 });

    await nack(api, await receive(api), { offsets: [0] });
    await api.clock.advance(5_000);

    expect(await drain(api)).toEqual([0, 1]);
  });

  test.for([
    ['all', {}, {}],
    ['some', { offsets: [0, 1, 2] }, {}],
    ['some, under fair delivery,', { offsets: [0, 1, 2] }, { fairness: 'key' }],
  ] as const)('F9 S18: applies if %s of a claim were released', async (row, { api }) => {
    const [, selection, settings] = row;
    await start(api, events('APAP'), settings);
    const { claim } = await receive(api);
    await ok(api, `POST ${GROUP}/release`, { claim, ...selection });

    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);

    expect(await drain(api)).toEqual('offsets' in selection ? [1] : [1, 3]);
    expect(await shown(api)).toMatchObject({ ready: 0, dropped: 0 });
  });

  test('F9 K6: applies to the messages in lines, parked or not', async ({ api }) => {
    const types = 'AAPP'.repeat(200);
    const messages = events(types, (at) => `k${at % 2}`);
    await start(api, messages, { fairness: 'key' });
    const first = await receive(api, { max: 1 });
    await ack(api, first);

    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);

    const paid = [...types].flatMap((letter, at) => (letter === 'P' ? at : []));
    expect((await drain(api)).toSorted((a, b) => a - b)).toEqual(paid);
    expect(await shown(api)).toMatchObject({ ...EMPTY, committed: 800 });
  });

  test('F9: passes a long backlog in few writes, even for claims of one message', async ({
    api,
  }) => {
    await start(api, events(`${'A'.repeat(900)}P`), { ordering: 'key', on_failure: 'hold' });
    await holdFirst(api, 1);
    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);
    await ok(api, `POST ${GROUP}/discard`, {});
    const change = vi.spyOn(api.components.groups, 'change');

    expect(offsetsIn(await receive(api, { max: 1 }))).toEqual([900]);
    expect(change.mock.calls.length).toBeLessThan(5);
  });

  test('F9 S21: a trace shows which waiting messages the filter excludes', async ({ api }) => {
    await start(api, events('AAP'), { ordering: 'key', on_failure: 'hold' });
    await holdFirst(api, 3);
    await ok(api, `PATCH ${GROUP}`, ONLY_PAID);

    const { items } = await ok(api, `GET ${STREAM}/trace?offsets=0,1,2`);

    expect(items[0].messages.map(({ filtered }) => filtered)).toEqual([undefined, true, undefined]);
  });

  test.for(['key', 'stream'])('F9: applies to a push target under %s order', async (ordering) => {
    const push = pushing({ store });
    await push.declare(GROUP, { ordering });
    push.handler = (call) => (push.calls.length === 1 ? failing(call, ['A0']) : DONE);
    await push.publish(GROUP, ...events('AAPAP'));
    await push.request(`PUT ${GROUP}/push`, { ...HOOK, batch_size: 1 });
    await push.pass(500);

    await push.request(`PATCH ${GROUP}`, ONLY_PAID);
    await push.pass(10_000);

    expect(push.texts()).toEqual(['A0', 'A0', 'P2', 'P4']);
  });
});
