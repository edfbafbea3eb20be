/** Group start positions and the basics of receiving. */
import { describe, expect } from 'vitest';
import {
  ack,
  askFor,
  attemptsIn,
  committed,
  declareGroup,
  GROUP,
  LOST,
  offsetsIn,
  receive,
  shown,
  statuses,
  whileTimePasses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import {
  createStream,
  numbered,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

const LEASE_MS = 30_000;

describe.each(STORES)('a group starts, in %s', (store) => {
  const test = groupTest(store);

  test('S1: at start, or by default at the first message', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 3);
    await declareGroup(api, { start: 'next' });
    expect(await shown(api)).toMatchObject({ committed: 3, claimed: 3, lag: { messages: 0 } });
    await publishEach(api, 3);
    expect(offsetsIn(await receive(api))).toEqual([3, 4, 5]);
    await declareGroup(api, {}, 'other');
    expect(offsetsIn(await receive(api, { max: 1 }, `${STREAM}/groups/other`))).toEqual([0]);
  });

  test.for([
    ['first', 0],
    ['next', 10],
    ['last', 9],
    [-3, 7],
    [4, 4],
    ['99', 10],
    ['ago:1h', 0],
    ['ts:2026-11-29T10:00:01Z', 10],
  ] as const)('S1 O1: at the position %s', async ([start, claimed], { api }) => {
    await createStream(api);
    await publishEach(api, 9, 1);
    await declareGroup(api, { start });
    expect(await shown(api)).toMatchObject({ committed: claimed, claimed });
  });

  test.for(['nonsense', 'stored', 1.5, true, {}])(
    'S1 O12: only at a valid position, and rejects %j',
    async (start, { api }) => {
      await createStream(api);
      const response = await api.call(`PUT ${GROUP}`, { body: { start } });
      expect(told(response)).toMatchObject({ status: 400, code: 'invalid_offset', field: 'start' });
      expect((await api.call(`GET ${GROUP}`)).status).toBe(404);
    },
  );

  test('S1 T17: only once: redeclaring it does not move the cursor', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 20);
    await declareGroup(api);
    await ack(api, await receive(api, { max: 10 }));
    for (const start of ['next', 'first']) {
      expect((await api.call(`PUT ${GROUP}`, { body: { start } })).status).toBe(200);
      expect(await shown(api)).toMatchObject({ committed: 10, claimed: 10 });
    }
    expect(offsetsIn(await receive(api))).toEqual(range(10, 20));
  });

  test('T13: afresh when its stream is recreated', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 5);
    await declareGroup(api);
    const before = await receive(api, { max: 2 });
    await api.call(`DELETE ${STREAM}`);
    await createStream(api);
    expect((await api.call(`GET ${GROUP}`)).status).toBe(404);
    await publishEach(api, 3);
    await declareGroup(api, { start: 1 });

    expect(await ack(api, before)).toEqual(LOST);
    expect(await shown(api)).toMatchObject({ committed: 1, claimed: 1, inflight: 0, ready: 0 });
    expect(await statuses(api)).toEqual({});
    expect(offsetsIn(await receive(api))).toEqual([1, 2]);
  });

  test('T13: afresh when it is deleted and redeclared', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 5);
    await declareGroup(api);
    const before = await receive(api);
    expect((await api.call(`DELETE ${GROUP}`)).status).toBe(204);
    expect(told(await api.call(`DELETE ${GROUP}`))).toMatchObject({ code: 'group_not_found' });
    expect((await api.call(`DELETE ${GROUP}?if_exists=true`)).status).toBe(204);
    await declareGroup(api);

    expect(await ack(api, before)).toEqual(LOST);
    expect(attemptsIn(await receive(api, { max: 2 }))).toEqual({ 0: 1, 1: 1 });
  });
});

describe.each(STORES)('a receive, in %s', (store) => {
  const test = groupTest(store);

  test('S2: delivers different messages to each member', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    const first = await receive(api, { member: 'm1', max: 4 });
    expect(first).toEqual({
      status: 200,
      claim: expect.any(String),
      source_id: expect.any(String),
      deadline: api.clock.nowMs() + LEASE_MS,
      member: 'm1',
      messages: range(0, 4).map((offset) => ({
        offset,
        timestamp: api.clock.nowMs(),
        text: `${offset}`,
      })),
      committed: 0,
      poll_after_ms: 0,
    });
    expect(offsetsIn(await receive(api, { member: 'm2', max: 4 }))).toEqual([4, 5, 6, 7]);
    expect(offsetsIn(await receive(api, { member: 'm1', max: 4 }))).toEqual([8, 9]);
    expect(await receive(api, { member: 'm2' })).toEqual({
      status: 200,
      claim: null,
      deadline: null,
      member: 'm2',
      messages: [],
      committed: 0,
      poll_after_ms: 1_000,
    });
  });

  test('S2: returns the same claim for a repeated request_id', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    const request = { member: 'm1', max: 4, request_id: 'r1' };
    const first = await receive(api, request);
    expect(await receive(api, request)).toEqual(first);
    expect(await shown(api)).toMatchObject({ claimed: 4 });
    const other = await receive(api, { ...request, member: 'm2' });
    expect(offsetsIn(other)).toEqual([4, 5, 6, 7]);
    await api.clock.advance(LEASE_MS);
    const later = await receive(api, request);
    expect([offsetsIn(later), later.claim === first.claim]).toEqual([[0, 1, 2, 3], false]);
  });

  test("S2: respects the member's max_in_flight", async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api, { max_in_flight: 2 });
    const request = { member: 'm1', max: 10 };
    const first = await receive(api, request);
    expect(offsetsIn(first)).toEqual([0, 1]);
    expect(offsetsIn(await receive(api, request))).toEqual([]);
    await ack(api, first, { offsets: [1] });
    const second = await receive(api, request);
    expect(offsetsIn(second)).toEqual([2]);
    await ack(api, first);
    await ack(api, second);
    expect(offsetsIn(await receive(api, request))).toEqual([3, 4]);
    expect(offsetsIn(await receive(api, { ...request, member: 'm2' }))).toEqual([5, 6]);
  });

  test('S2 P1: delivers each message once to concurrent members', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 1_000);
    await declareGroup(api);
    const delivered: number[] = [];
    const members = Promise.all(
      range(0, 20).map(async (index) => {
        for (;;) {
          const received = await receive(api, { member: `m${index}`, max: 7 });
          if (received.claim === null) return;
          delivered.push(...offsetsIn(received));
          await ack(api, received);
        }
      }),
    );
    await whileTimePasses(api, members);
    expect(delivered.sort((a, b) => a - b)).toEqual(range(0, 1_000));
    expect(await committed(api)).toBe(1_000);
  });

  test('S2 S3: settles the previous claim in the same request', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 30);
    await declareGroup(api);
    const request = { member: 'm1', max: 4 };
    const a = await receive(api, request);
    const settling = { ...request, request_id: 'r2', settle: { claim: a.claim, all: true } };
    const b = await receive(api, settling);
    expect(b).toMatchObject({ messages: range(4, 8).map((offset) => ({ offset })), committed: 4 });
    expect(await receive(api, settling)).toEqual(b);
    expect(await shown(api)).toMatchObject({ committed: 4, claimed: 8 });

    const some = { ...request, settle: { claim: b.claim, offsets: [4, 6] } };
    const c = await receive(api, some);
    expect([offsetsIn(c), c.committed]).toEqual([[8, 9, 10, 11], 5]);
    expect(await statuses(api)).toMatchObject({ 5: 'inflight', 7: 'inflight' });
    expect(await statuses(api)).not.toHaveProperty('6');

    const stale = { ...request, settle: { claim: a.claim, offsets: [0] } };
    expect(told(await askFor(api, stale))).toEqual(LOST);
    const outside = { ...request, settle: { claim: b.claim, offsets: [9] } };
    expect(told(await askFor(api, outside))).toMatchObject({ status: 400, field: 'offsets' });
    expect(await shown(api)).toMatchObject({ committed: 5, claimed: 12, inflight: 6 });
  });

  test('S2: without a member name uses the shared default member', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    await declareGroup(api, { max_in_flight: 3 });
    expect(await receive(api, { max: 2 })).toMatchObject({ member: 'default' });
    expect(offsetsIn(await receive(api, { max: 2 }))).toEqual([2]);
    await declareGroup(api, { mode: 'single_active' }, 'one');
    expect(told(await askFor(api, {}, `${STREAM}/groups/one`))).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field: 'member',
    });
  });

  test("S2: uses the requested lease, or by default the group's", async ({ api }) => {
    await createStream(api);
    await publish(api, numbered(3));
    await declareGroup(api, { lease: '1m' });
    const now = api.clock.nowMs();
    expect(await receive(api, { max: 1 })).toMatchObject({ deadline: now + 60_000 });
    expect(await receive(api, { max: 1, lease: '2h' })).toMatchObject({
      deadline: now + 7_200_000,
    });
    expect(await receive(api, { max: 1, lease: 1_000 })).toMatchObject({ deadline: now + 1_000 });
  });
});
