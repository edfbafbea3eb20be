/** Settlements: the committed offset, retries and rejections. */
import { describe, expect } from 'vitest';
import {
  ack,
  attemptsIn,
  committed,
  declareGroup,
  deliveries,
  extend,
  LOST,
  nack,
  offsetsIn,
  receive,
  shown,
  statuses,
  storedGroup,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

const LEASE_MS = 30_000;

describe.each(STORES)('settling, in %s', (store) => {
  const test = groupTest(store);

  test('S4: advances committed only over contiguous settled messages', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 20);
    await declareGroup(api);
    const [a, b] = [await receive(api, { max: 10 }), await receive(api, { max: 10 })];
    expect(await ack(api, b)).toEqual({ status: 200, settled: 10, committed: 0 });
    expect(await ack(api, a)).toEqual({ status: 200, settled: 10, committed: 20 });
  });

  test('S3 S4 S6: individual messages leaves a delivery for each failure', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    const claim = await receive(api);
    expect(await ack(api, claim, { through: 3 })).toMatchObject({ settled: 4, committed: 4 });
    await ack(api, claim, { offsets: [5, 6, 8, 9] });
    expect(await nack(api, claim, { offsets: [4] })).toMatchObject({ settled: 1, committed: 7 });
    expect(await nack(api, claim, { offsets: [7] })).toMatchObject({ settled: 1, committed: 10 });
    expect(await statuses(api)).toEqual({ 4: 'ready', 7: 'ready' });
    await api.clock.advance(5_000);
    expect(attemptsIn(await receive(api))).toEqual({ 4: 2, 7: 2 });
  });

  test('S6: leaves no delivery for a message that succeeds on its first attempt', async ({
    api,
  }) => {
    await createStream(api);
    await publishEach(api, 1_000);
    await declareGroup(api);
    const claim = await receive(api, { max: 1_000 });
    await ack(api, claim, { through: 499 });
    expect(await shown(api)).toMatchObject({ ready: 0, deferred: 0, dead: 0, inflight: 500 });
    await ack(api, claim);
    expect(await deliveries(api)).toEqual([]);
  });

  test('S3: is rejected after another member has taken over the claim', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    await declareGroup(api);
    const v1 = await receive(api, { member: 'm1' });
    await api.clock.advance(LEASE_MS);
    const v2 = await receive(api, { member: 'm2' });
    expect(offsetsIn(v2)).toEqual(offsetsIn(v1));
    expect(await ack(api, v1)).toEqual(LOST);
    expect(await nack(api, v1, { offsets: [2] })).toEqual(LOST);
    expect(await shown(api)).toMatchObject({ committed: 0, inflight: 4, ready: 0 });
    expect(await ack(api, v2)).toMatchObject({ settled: 4, committed: 4 });
  });

  test('S3: succeeds after the deadline if no other member has the messages', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 4);
    await declareGroup(api);
    const late = await receive(api, { max: 2 });
    await api.clock.advance(LEASE_MS + 1);
    expect(await ack(api, late)).toMatchObject({ status: 200, settled: 2, committed: 2 });
  });

  test('S3: is idempotent for a retried partial settlement', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    const claim = await receive(api, { max: 5 });
    expect(await ack(api, claim, { offsets: [3] })).toEqual({
      status: 200,
      settled: 1,
      committed: 0,
    });
    expect(await ack(api, claim, { offsets: [3] })).toEqual({
      status: 200,
      settled: 0,
      committed: 0,
      already_settled: true,
    });
    expect(await ack(api, claim, { offsets: [0, 5] })).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field: 'offsets',
    });
    expect(await ack(api, claim, { through: 7 })).toMatchObject({ status: 400, field: 'through' });
    expect(await shown(api)).toMatchObject({ committed: 0, inflight: 4 });
    expect(await ack(api, claim, { offsets: [3, 4] })).toEqual(LOST);
    expect(await committed(api)).toBe(0);
  });

  test('S3: recognizes a retry after the claim has closed', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    await declareGroup(api);
    const a = await receive(api, { member: 'm1', max: 4 });
    await ack(api, a);
    expect(await ack(api, a)).toEqual({
      status: 200,
      settled: 0,
      committed: 4,
      already_settled: true,
    });
    const b = await receive(api, { member: 'm1', max: 4 });
    const late = { offsets: [5], delay: '60s' };
    await nack(api, b, late);
    const before = await deliveries(api, '?status=ready');
    await api.clock.advance(1_000);
    expect(await nack(api, b, late)).toMatchObject({ already_settled: true });
    expect(await deliveries(api, '?status=ready')).toEqual(before);
    expect(before).toMatchObject([{ offset: 5, due: api.clock.nowMs() + 59_000 }]);

    await api.clock.advance(LEASE_MS);
    expect(offsetsIn(await receive(api, { member: 'm2' }))).toEqual([4, 6, 7]);
    expect(await nack(api, b, late)).toEqual(LOST);
  });

  test('S3 S5: can be postponed by extending the lease before its deadline', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 8);
    await declareGroup(api);
    const claim = await receive(api, { max: 4 });
    await api.clock.advance(LEASE_MS - 1);
    const deadline = api.clock.nowMs() + LEASE_MS;
    expect(await extend(api, claim)).toEqual({ status: 200, deadline });
    await api.clock.advance(LEASE_MS - 1);
    expect(offsetsIn(await receive(api, { max: 4 }))).toEqual([4, 5, 6, 7]);
    expect(await extend(api, claim, { lease: '1s' })).toMatchObject({ deadline: deadline + 999 });
    await api.clock.advance(1_000);
    expect(await extend(api, claim)).toEqual(LOST);
    expect(attemptsIn(await receive(api, { max: 4 }))).toEqual({ 0: 2, 1: 2, 2: 2, 3: 2 });
  });

  test('S6 S7: stores a nacked batch compactly, but lists each delivery', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 2_000);
    await declareGroup(api, { max_in_flight: 5_000, backoff: { base: 0 } });
    const group = await storedGroup(api);
    const rows = () => api.components.groups.rows(group, { kind: 'open', from: 0, limit: 1_000 });
    const claim = await receive(api, { max: 1_000 });
    await nack(api, claim, { offsets: range(100, 200) });
    expect(await rows()).toHaveLength(1);
    expect(await statuses(api)).toMatchObject({ 100: 'ready', 199: 'ready', 200: 'inflight' });
    await ack(api, claim);
    const again = await receive(api, { max: 1_000 });
    expect(offsetsIn(again)).toEqual(range(100, 200));
    await ack(api, again, { offsets: [151] });
    await nack(api, again, { offsets: [150] });
    await nack(api, again, { delay: '1h' });
    expect((await deliveries(api, '?limit=1000')).map(({ offset }) => offset)).toEqual(
      range(100, 200).filter((at) => at !== 151),
    );
    expect(await deliveries(api, '?start_after=149&limit=2')).toMatchObject([
      { offset: 150, attempt: 3 },
      { offset: 152, attempt: 2, delays: 1 },
    ]);
    await api.call('POST /v1/streams/s/trim', { body: { before: 120 } });
    expect((await deliveries(api, '?limit=1'))[0]).toMatchObject({ offset: 120 });
    expect(await shown(api)).toMatchObject({ ready: 79 });
  });

  test('S6: stores alternating nacks in one row', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 1_000);
    await declareGroup(api);
    const group = await storedGroup(api);
    const claim = await receive(api, { max: 1_000 });
    const odd = range(0, claim.messages.length).filter((at) => at % 2 === 1);
    expect(await nack(api, claim, { offsets: odd })).toMatchObject({ settled: odd.length });
    await ack(api, claim);
    const { groups } = api.components;
    expect(await groups.rows(group, { kind: 'open', from: 0, limit: 1_000 })).toHaveLength(1);
    expect(Object.keys(await statuses(api))).toHaveLength(odd.length);
  });
});
