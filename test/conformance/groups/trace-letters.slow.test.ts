/** A trace tells a dead letter from a finished message. */
import { describe, expect, vi } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { describeOutcome } from '../../../lib/reports/dead-letter-text.ts';
import { ack, declareGroup, nack, publishMany, receive } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { STREAM } from '../../support/publish/publish-steps.ts';
import { deadTo, newQueue, ok } from '../../support/queues/queue-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

const TODAY = 'finished, skipped or dead-lettered';

async function traced(api, offset, headers = {}) {
  const { items } = (await api.call(`GET ${STREAM}/trace?offsets=${offset}`, { headers })).json();
  return items.map(({ name, messages: [one] }) => ({ group: name, ...one }));
}

const detailOf = (trace) => describeOutcome(trace, String).detail;

/** Offset 0 is finished, and offset 1 dies. */
async function killSecond(api, settings = deadTo('dead'), group = 'g') {
  const path = `${STREAM}/groups/${group}`;
  await declareGroup(api, { max_attempts: 1, ...settings }, group);
  const claim = await receive(api, {}, path);
  await nack(api, claim, {
    path,
    offsets: [1],
    reason: `no total in ${group}`,
    error_type: 'TypeError',
  });
  await ack(api, claim, { path });
}

async function fill(queue, count) {
  for (let left = count; left > 0; left -= 1_000)
    await queue.publish(...Array(1_000).fill('other'));
}

describe.each(STORES)('%s', (store) => {
  const test = groupTest(store);

  test('S32: shows the dead letter of each group that shares a queue, until it is redriven', async ({
    api,
  }) => {
    const dead = await newQueue(api, 'dead');
    await publishMany(api, 2);
    await killSecond(api);
    await killSecond(api, deadTo('dead'), 'h');
    await declareGroup(api, { start: 'next', ...deadTo('dead') }, 'late');
    const absent = { state: 'passed', dead_letter_search: { result: 'absent', queue: 'dead' } };
    const letter = (group, offset) => ({
      group,
      offset: 1,
      state: 'passed',
      dead_letter: {
        queue: 'dead',
        offset,
        cause: 'delivery_limit',
        reason: `no total in ${group}`,
        error: { type: 'TypeError' },
        at: api.clock.nowMs(),
      },
    });

    expect(await traced(api, 1)).toEqual([
      letter('g', 0),
      letter('h', 1),
      { group: 'late', offset: 1, ...absent },
    ]);
    expect(await traced(api, 0)).toMatchObject([absent, absent, absent]);
    await dead.post('redrive', { groups: true, offsets: [1] });
    expect(await traced(api, 1)).toMatchObject([letter('g', 0), { state: 'waiting' }, absent]);
  });

  test('S32: finds a dead letter that is in flight or waits for a retry, and writes nothing', async ({
    api,
  }) => {
    const dead = await newQueue(api, 'dead', { expires: '1h' });
    await publishMany(api, 2);
    await killSecond(api);
    const { claim } = await dead.receive();
    const change = vi.spyOn(api.components.groups, 'change');

    expect(await traced(api, 1)).toMatchObject([{ dead_letter: { offset: 0 } }]);
    expect(change).not.toHaveBeenCalled();
    await dead.post('nack', { claim, delay: '1m' });
    expect(await traced(api, 1)).toMatchObject([{ dead_letter: { offset: 0 } }]);
  });

  test('S32: ignores the dead letter of an earlier stream with the same name', async ({ api }) => {
    await newQueue(api, 'dead');
    await publishMany(api, 2, () => 'old');
    await killSecond(api);
    await ok(api, `DELETE ${STREAM}`);
    await publishMany(api, 2, () => 'new');
    await declareGroup(api, { start: 'next', ...deadTo('dead') });

    expect(await traced(api, 1)).toMatchObject([{ dead_letter_search: { result: 'absent' } }]);
  });

  test('S32: starts after the older dead letters, and states its limit', async ({ api }) => {
    await fill(await newQueue(api, 'dead'), 21_000);
    await api.clock.advance(1_000);
    await publishMany(api, 2);
    await killSecond(api);

    expect(await traced(api, 1)).toMatchObject([{ dead_letter: { offset: 21_000 } }]);
    const [finished] = await traced(api, 0);
    expect(finished.dead_letter_search).toEqual({
      result: 'limit',
      queue: 'dead',
      searched: 20_001,
    });
    expect(detailOf(finished)).toBe(
      `${TODAY}; the search of dead stopped at its limit, after 20,001 messages`,
    );
  });

  test.for([
    [{ dead_letter_exchange: 'dlx' }, 'its dead letters go to the exchange dlx'],
    [{ dead_letter_exchange: '' }, 'its dead letters go to the default exchange'],
    [deadTo('missing'), 'its dead letters go to missing, which is not a queue'],
    [deadTo('s'), 'its dead letters go to s, which is not a queue'],
  ])('S32: with %j, says that %s', async ([settings, text], { api }) => {
    await publishMany(api, 1);
    await declareGroup(api, { start: 'next', ...settings });

    expect((await traced(api, 0)).map(detailOf)).toEqual([`${TODAY}; ${text}`]);
  });

  test('S32: answers although the queue cannot be read', async ({ api }) => {
    await newQueue(api, 'dead');
    await publishMany(api, 2);
    await killSecond(api);
    vi.spyOn(api.components.log, 'findTime').mockRejectedValue(unavailableError('throttled'));

    expect((await traced(api, 1)).map(detailOf)).toEqual([`${TODAY}; dead could not be read`]);
  });

  test('S32 A5: needs read on the queue, and names it only to a caller with a scope on it', async ({
    api,
  }) => {
    await newQueue(api, 'dead');
    await publishMany(api, 2);
    await killSecond(api);
    await requireTokens(api);
    const withScope = async (scope) => (await traced(api, 1, await bearer(`read:*/s ${scope}`)))[0];

    expect(await withScope('')).toEqual({
      group: 'g',
      offset: 1,
      state: 'passed',
      dead_letter_search: { result: 'forbidden', queue: 'varve.hidden' },
    });
    expect(detailOf(await withScope('write:*/dead'))).toBe(`${TODAY}; you may not read dead`);
    expect(await withScope('read:*/dead')).toMatchObject({ dead_letter: { queue: 'dead' } });
  });
});
