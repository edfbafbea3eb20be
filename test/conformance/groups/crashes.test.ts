/** The rules of a single crash. crashes.slow.test.ts works off whole backlogs. */

import { describe, expect, test } from 'vitest';
import { STORES } from '../../support/groups/group-test.ts';
import { GROUP, pushing } from '../../support/push/pushing.ts';
import { LEASE_MS, open, receiveAll } from './crash-steps.ts';

describe.each(STORES)('in %s', (store) => {
  test.for(['group', 'queue'])(
    'S22: one crash does not reduce the concurrency of a %s',
    async (source) => {
      const size = { source, count: 6, concurrency: 3, max: 2 };
      const world = await open(store, size, 3);
      await receiveAll(world, size, 'old');
      await world.api.clock.advance(LEASE_MS);

      expect((await receiveAll(world, size, 'new')).map(({ messages }) => messages.length)).toEqual(
        [2, 2, 2],
      );
    },
  );

  test.for(['group', 'queue'])(
    'S22 Q4: a %s repeats a last attempt that shared a crash, but not one that was alone',
    async (source) => {
      const size = { source, count: 2, concurrency: 2, max: 1 };
      const world = await open(store, size, 2);
      for (const { claim } of await receiveAll(world, size)) await world.post('nack', { claim });
      await world.api.clock.advance(5_000);
      expect(await receiveAll(world, size)).toHaveLength(2);
      await world.api.clock.advance(20_000);

      const healthy = await world.post('receive', { member: 'a', max: 1 });
      expect(healthy.messages).toMatchObject([{ attempt: source === 'queue' ? 2 : 3 }]);
      if (source === 'queue')
        expect(healthy.messages[0].headers).toEqual({ 'x-delivery-count': 1 });
      expect(await receiveAll(world, size, 'b')).toHaveLength(1);
      await world.post('ack', { claim: healthy.claim });
      await world.api.clock.run(10_000);
      expect(await world.dead()).toMatchObject([{ text: '1' }]);
    },
  );

  const EXTENSIONS = {
    'without receiving': ({ post }, { claim }) => post('extend', { claim, lease: '20s' }),
    'in its partition alone': async ({ post, request }, { claim }) => {
      const [, partition, own] = claim.match(/^(\d+)\W(.*)/);
      await request(`POST /v1/streams/o-${partition}/groups/g/extend`, {
        claim: own,
        lease: '20s',
      });
      expect((await post('receive', { member: 'a' })).messages).toEqual([]);
    },
  };

  test.for(Object.keys(EXTENSIONS))(
    'S22: a member of a super stream gets no second message while it extends an isolated one %s',
    async (way) => {
      const world = await open(store, { source: 'super stream', count: 1 }, 2);
      await world.post('receive', { member: 'crashing' });
      await world.api.clock.run(10_000);
      const isolated = await world.post('receive', { member: 'a' });
      await world.publish(world.path, ...[...'abcdef'].map((key) => ({ text: key, key })));
      for (let round = 0; round < 6; round++) {
        await EXTENSIONS[way](world, isolated);
        await world.api.clock.run(15_000);
      }

      expect((await world.post('receive', { member: 'a' })).messages).toEqual([]);
      await world.post('ack', { claim: isolated.claim });
      expect((await world.post('receive', { member: 'a' })).messages).not.toEqual([]);
    },
  );

  test('S22 Q4: a queue with one attempt never delivers twice', async () => {
    const size = { source: 'queue', count: 4, concurrency: 2, max: 2 };
    const world = await open(store, size, 1);
    await receiveAll(world, size);
    await world.api.clock.run(10_000);

    expect(await receiveAll(world, size)).toEqual([]);
    expect(await world.dead()).toHaveLength(4);
  });

  test('S8: a lowered limit gives the reason delivery_limit', async () => {
    const world = await open(store, { source: 'group', count: 1 }, 4);
    await world.post('nack', { claim: (await world.post('receive', {})).claim });
    await world.request(`PATCH ${GROUP}`, { max_attempts: 1 });
    await world.post('receive', {});
    await world.api.clock.run(60_000);

    expect((await world.dead())[0].headers['x-death']).toMatchObject([
      { reason: 'delivery_limit' },
    ]);
  });

  test('S8: a lowered limit gives the error type delivery_limit at once', async () => {
    const { declare, publish, request } = pushing({ store });
    await declare(GROUP);
    await publish(GROUP, 'a');
    const { claim } = await request(`POST ${GROUP}/receive`, {});
    await request(`POST ${GROUP}/nack`, { claim });
    await request(`PATCH ${GROUP}`, { max_attempts: 1 });

    expect((await request(`GET ${GROUP}/errors`)).items).toMatchObject([
      { error_type: 'delivery_limit', count: 1 },
    ]);
  });
});
