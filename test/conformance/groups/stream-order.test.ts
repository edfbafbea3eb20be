/** Groups with `ordering: stream`. */
import { describe, expect } from 'vitest';
import {
  ack,
  attemptsIn,
  declareGroup,
  GROUP,
  LOST,
  nack,
  offsetsIn,
  publishMany,
  receive,
  redrive,
  seek,
  shown,
  statuses,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { SUPER_GROUP } from '../../support/groups/super-group-steps.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

const batch = (api, max = 4, member = 'a') => receive(api, { max, member, keeps_order: true });

async function start(api, settings = {}, count = 10) {
  await publishMany(api, count, (at) => ['K', 'L', undefined][at % 3]);
  await declareGroup(api, { ordering: 'stream', ...settings });
}

describe.each(STORES)('stream order, in %s', (store) => {
  const test = groupTest(store);

  test('S24: only a receive that keeps the order gets a batch, and one claim is open', async ({
    api,
  }) => {
    await start(api);
    const single = await receive(api, { max: 4 });
    expect(single).toMatchObject({ ordering: 'stream', messages: [{ offset: 0 }] });
    expect(offsetsIn(await batch(api))).toEqual([]);
    expect(offsetsIn(await receive(api))).toEqual([]);

    const next = await receive(api, { max: 4, keeps_order: true, settle: { claim: single.claim } });
    expect(offsetsIn(next)).toEqual([1, 2, 3, 4]);
  });

  test.for([
    ['backoff', {}, 2],
    ['delay', { delay: '5s' }, 1],
  ])('S24: nothing passes a message during its %s', async ([, fields, attempt], { api }) => {
    await start(api);
    const claim = await batch(api);
    await nack(api, claim, { offsets: [1], ...fields });
    expect(await ack(api, claim, { offsets: [2] })).toEqual(LOST);
    await ack(api, claim);

    await api.clock.advance(4_999);
    expect(offsetsIn(await batch(api))).toEqual([]);
    expect(await statuses(api)).toEqual({ 1: 'ready', 2: 'deferred', 3: 'deferred' });
    await api.clock.advance(1);
    expect(attemptsIn(await batch(api))).toEqual({ 1: attempt, 2: 1, 3: 1 });
  });

  test('S24: an expired batch goes singly to a receive that does not keep the order', async ({
    api,
  }) => {
    await start(api);
    await batch(api);
    await api.clock.advance(30_000);
    const first = await receive(api);
    expect(offsetsIn(first)).toEqual([0]);
    await ack(api, first);
    expect(offsetsIn(await batch(api))).toEqual([1, 2, 3]);
  });

  test('S24: a group that had no ordering continues at its earliest message, parked or not', async ({
    api,
  }) => {
    await start(api, { ordering: 'none' }, 41);
    const claim = await receive(api, { max: 40 });
    for (const offset of range(0, 40).toReversed())
      await nack(api, claim, { offsets: [offset], delay: (40 - offset) * 1_000 });
    await ok(api, `PATCH ${GROUP}`, { ordering: 'stream' });

    await api.clock.advance(39_000);
    expect(offsetsIn(await batch(api))).toEqual([]);
    await api.clock.advance(1_000);
    expect(offsetsIn(await batch(api))).toEqual([0, 1, 2, 3]);
  });

  test('S24: each partition has its own order', async ({ api }) => {
    await ok(api, 'PUT /v1/super-streams/o', { partitions: 2 });
    for (const name of ['o-0', 'o-1'])
      await ok(api, `POST /v1/streams/${name}/messages`, { messages: Array(3).fill({ text: '' }) });
    await ok(api, `PUT ${SUPER_GROUP}`, { ordering: 'stream' });
    const next = () => receive(api, { max: 2, keeps_order: true }, SUPER_GROUP);

    const claims = [await next(), await next(), await next()];

    expect(claims.map(offsetsIn)).toEqual([[0, 1], [0, 1], []]);
    expect(claims[0].ordering).toBe('stream');
  });

  test('S24: retention keeps a message that awaits its retry', async ({ api }) => {
    await createStream(api, { max_age: '2s', segment_max_age: '1s' });
    expect(await ok(api, `PUT ${GROUP}`, { ordering: 'stream' })).not.toHaveProperty('warnings');
    await publishEach(api, 1);
    await nack(api, await receive(api), { delay: '1h' });
    await api.clock.advance(4_000);
    await publishEach(api, 1);
    await api.clock.advance(60_000);
    await api.maintain();
    expect(await ok(api, `GET ${STREAM}`)).toMatchObject({ first: 0 });
  });

  test('S25: without hold, a dead message is passed, and its redrive warns', async ({ api }) => {
    await start(api);
    expect(await redrive(api)).not.toHaveProperty('warnings');
    await nack(api, await batch(api), { offsets: [0], terminal: true });
    expect(offsetsIn(await batch(api))).toEqual([1, 2, 3]);
    expect(await redrive(api)).toMatchObject({ warnings: [{ code: 'redriven_out_of_order' }] });
  });

  test.for([
    ['key', ['redriven_out_of_order']],
    ['none', undefined],
  ])(
    'S25: returning dead letters to a group with ordering %s',
    async ([ordering, codes], { api }) => {
      await ok(api, 'PUT /v1/queues/failed');
      await start(api, { ordering, dead_letter_queue: 'failed' });
      await nack(api, await batch(api, 1), { terminal: true });

      const { redriven, warnings } = await ok(api, 'POST /v1/queues/failed/redrive', {
        groups: true,
      });

      expect([redriven, warnings?.map(({ code }) => code)]).toEqual([1, codes]);
    },
  );

  test('S26: a seek past a retry continues at its target', async ({ api }) => {
    await start(api);
    await nack(api, await batch(api), { offsets: [0] });
    expect(await seek(api, 6)).toMatchObject({ warnings: [{ code: 'failed_messages_skipped' }] });
    expect(await shown(api)).toMatchObject({ ready: 0, deferred: 0 });
    expect(offsetsIn(await batch(api))).toEqual([6, 7, 8, 9]);
  });
});
