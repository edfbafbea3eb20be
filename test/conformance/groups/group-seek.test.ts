/** A group's position under seeks, retention and data loss, and its independence from other groups. */
import { describe, expect } from 'vitest';
import { groupId, parseGroupName } from '../../../lib/core/groups/group.ts';
import { GROUP_DEFAULTS } from '../../../lib/core/groups/parse-group.ts';
import { at, streamName } from '../../support/batches.ts';
import {
  ack,
  attemptsIn,
  committed,
  declareGroup,
  deliveries,
  LOST,
  nack,
  offsetsIn,
  receive,
  redrive,
  seek,
  shown,
  statuses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import {
  createStream,
  numbered,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';
import { publishEach, range, trim } from '../../support/read/read-steps.ts';

const LEASE_MS = 30_000;
/** The longest interval before retention rechecks a segment that a group holds. */
const RECHECK_MS = 60_000;
const [A, B] = [`${STREAM}/groups/a`, `${STREAM}/groups/b`];

describe.each(STORES)('a seek, in %s', (store) => {
  const test = groupTest(store);

  test('S12: moves the group and revokes open claims', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 40);
    await declareGroup(api);
    await ack(api, await receive(api, { max: 20 }));
    const old = await receive(api, { max: 10 });
    expect(await seek(api, 5)).toEqual({ status: 200, next: 5 });
    expect(await shown(api)).toMatchObject({ committed: 5, claimed: 5, inflight: 0 });
    expect(await ack(api, old)).toEqual(LOST);
    const again = await receive(api, { max: 10 });
    expect(offsetsIn(again)).toEqual(range(5, 15));
    expect(await ack(api, again, { offsets: [5] })).toMatchObject({ committed: 6 });
  });

  test.for([
    ['first', 0],
    ['next', 10],
    [-3, 7],
    ['-3', 7],
    ['ts:2026-11-29T10:00:01Z', 5],
    ['ago:1h', 0],
    ['1s', 5],
    [99, 10],
  ] as const)('S12 O1 O3 O7 O8 O9: accepts the position %s', async ([from, next], { api }) => {
    await createStream(api);
    await publishEach(api, 5);
    await api.clock.advance(2_000);
    await publishEach(api, 5);
    await declareGroup(api, { start: 3 });
    expect(await seek(api, from)).toMatchObject({ status: 200, next });
    expect(await committed(api)).toBe(next);
  });

  test.for(['nonsense', 'stored', '', 2.5, null])(
    'S12 O12: rejects the invalid position %j',
    async (from, { api }) => {
      await createStream(api);
      await publishEach(api, 5);
      await declareGroup(api, { start: 3 });
      const code = expect.stringMatching(/^invalid_/);
      expect(await seek(api, from)).toMatchObject({ status: 400, code, field: 'from' });
      expect(await committed(api)).toBe(3);
    },
  );

  test('S12 O5: reports a gap when the target is trimmed', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api, { start: 'next' });
    await trim(api, 4);
    expect(await seek(api, 1)).toEqual({
      warnings: [expect.objectContaining({ code: 'offset_trimmed' })],
      status: 200,
      next: 4,
      gap: { requested: 1, first_available: 4, missing: 3 },
    });
  });

  test('S12 S6: deletes the deliveries from the target on, and keeps earlier ones', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 50);
    await declareGroup(api);
    const claim = await receive(api, { max: 20 });
    await nack(api, claim, { offsets: [3, 15], terminal: true });
    await nack(api, claim, { offsets: [8] });
    await ack(api, claim);
    const second = await receive(api, { max: 6 });
    await ack(api, second, { offsets: [21, 22, 23, 24] });
    expect(await statuses(api)).toEqual({
      3: 'dead',
      8: 'ready',
      15: 'dead',
      20: 'inflight',
      25: 'inflight',
    });

    await seek(api, 8);
    expect(await statuses(api)).toEqual({ 3: 'dead' });
    await api.clock.advance(LEASE_MS);
    const again = await receive(api, { max: 20 });
    expect(attemptsIn(again)).toEqual(Object.fromEntries(range(8, 28).map((one) => [one, 1])));

    await seek(api, 40);
    expect(await statuses(api)).toEqual({ 3: 'dead' });
    expect(await redrive(api)).toMatchObject({ redriven: 1 });
    expect(offsetsIn(await receive(api))).toEqual([3]);
    expect(offsetsIn(await receive(api))).toEqual(range(40, 50));
  });
});

describe.each(STORES)('two groups, in %s', (store) => {
  const test = groupTest(store);

  test('S11: do not affect each other', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 200);
    await declareGroup(api, {}, 'a');
    await declareGroup(api, {}, 'b');
    const [a, b] = [await receive(api, { max: 150 }, A), await receive(api, { max: 150 }, B)];
    await ack(api, a, { through: 101, path: A });
    await nack(api, b, { offsets: [101], terminal: true, path: B });
    const before = await shown(api, A);
    expect(before).toMatchObject({ dead: 0, committed: 102, inflight: 48 });
    expect(await ack(api, a, { path: B })).toEqual(LOST);

    await redrive(api, {}, B);
    expect(await shown(api, A)).toEqual(before);
    await seek(api, 'first', B);
    expect(await shown(api, A)).toEqual(before);
    await api.call(`DELETE ${B}`);
    expect(await shown(api, A)).toEqual(before);
    expect(await deliveries(api, '', A)).toHaveLength(48);
    expect(await ack(api, a, { path: A })).toMatchObject({ settled: 48, committed: 150 });
  });
});

describe.each(STORES)('a group outside the retained range, in %s', (store) => {
  const test = groupTest(store);

  test('S15: is clamped to the end when its cursor is past it', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 100);
    const { log, groups } = api.components;
    const state = await log.tail(streamName('s'));
    const parsed = parseGroupName('g');
    if (state === undefined || parsed.kind === 'reject') throw new Error('no stream');
    await groups.create({
      name: parsed.name,
      groupId: groupId('0'.repeat(32)),
      streamId: state.streamId,
      settings: GROUP_DEFAULTS,
      createdMs: 0,
      claimed: at(120),
      first: at(0),
    });
    expect(await receive(api)).toMatchObject({ messages: [], clamped: true, committed: 100 });
    await publish(api, numbered(1, 100));
    const received = await receive(api);
    expect([offsetsIn(received), received.clamped]).toEqual([[100], undefined]);
  });

  test('S15 T8: reports a gap once when its cursor is below first', async ({ api }) => {
    await createStream(api, { segment_max_bytes: 1, allow_drop_past_committed: true });
    await publishEach(api, 501, 400);
    await declareGroup(api);
    await api.call(`PATCH ${STREAM}`, { body: { max_length: 400 } });
    const received = await receive(api, { max: 2 });
    expect(received.gap).toEqual({ requested: 0, first_available: 501, missing: 501 });
    expect(offsetsIn(received)).toEqual([501, 502]);
    const next = await receive(api, { max: 2 });
    expect([offsetsIn(next), next.gap]).toEqual([[503, 504], undefined]);
  });

  test('S15 T10: still reports the gap after a lease expires', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 20);
    await declareGroup(api);
    await receive(api, { max: 1 });
    await trim(api, 10);
    await api.clock.advance(LEASE_MS);
    await api.expire();
    expect(await receive(api, { max: 1 })).toMatchObject({
      gap: { requested: 0, first_available: 10, missing: 10 },
      messages: [{ offset: 10 }],
    });
  });

  test('T10: loses the deliveries of dropped messages', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    const claim = await receive(api);
    await nack(api, claim, { offsets: [1, 8] });
    await nack(api, claim, { offsets: [2, 9], terminal: true });
    await trim(api, 5);
    expect(await statuses(api)).toEqual({
      5: 'inflight',
      6: 'inflight',
      7: 'inflight',
      8: 'ready',
      9: 'dead',
    });
    expect(await ack(api, claim)).toMatchObject({ status: 200, committed: 10 });
    expect(told(await api.call(`POST ${STREAM}/purge`))).toMatchObject({ purged: 5 });
    expect(await statuses(api)).toEqual({});
  });
});

describe.each(STORES)('retention, in %s', (store) => {
  const test = groupTest(store);
  const describeStream = async (api: Parameters<typeof shown>[0]) =>
    (await api.call(`GET ${STREAM}`)).json();

  test('T8: is blocked by the slowest group, which held_by names', async ({ api }) => {
    await createStream(api, { segment_max_bytes: 1 });
    await publishEach(api, 10, 10, 10);
    await declareGroup(api, {}, 'a');
    await declareGroup(api, { start: 20 }, 'b');
    await api.call(`PATCH ${STREAM}`, { body: { max_length: 5 } });
    expect(await describeStream(api)).toMatchObject({
      first: 0,
      groups: ['a', 'b'],
      held_by: [{ group: 'a', committed: 0 }],
      retention: { kept: 'held' },
    });
    await ack(api, await receive(api, { max: 10 }, A), { path: A });
    await api.clock.advance(RECHECK_MS);
    await api.maintain();
    expect(await describeStream(api)).toMatchObject({
      first: 10,
      held_by: [{ group: 'a', committed: 10 }],
    });
    await api.call(`DELETE ${A}`);
    await api.clock.advance(RECHECK_MS);
    await api.maintain();
    expect(await describeStream(api)).toMatchObject({ first: 20, groups: ['b'], held_by: [] });
  });

  test('T8: is not blocked by an inactive group', async ({ api }) => {
    await createStream(api, { segment_max_bytes: 1 });
    await publishEach(api, 10, 10);
    await declareGroup(api, { inactive_after: '1h' });
    await api.call(`PATCH ${STREAM}`, { body: { max_length: 5 } });
    await receive(api, { max: 1 });
    await api.clock.advance(3_500_000);
    await api.maintain();
    expect(await describeStream(api)).toMatchObject({ first: 0 });
    await api.clock.advance(200_000);
    await api.maintain();
    expect(await describeStream(api)).toMatchObject({ first: 10, held_by: [] });
  });

  test('T8 S4: is not blocked by dead messages', async ({ api }) => {
    await createStream(api, { segment_max_bytes: 1 });
    await publishEach(api, 10, 10);
    await declareGroup(api);
    await nack(api, await receive(api), { terminal: true });
    await api.call(`PATCH ${STREAM}`, { body: { max_length: 5 } });
    expect(await describeStream(api)).toMatchObject({ first: 10, held_by: [] });
    expect(await shown(api)).toMatchObject({ dead: 10 });
  });
});
