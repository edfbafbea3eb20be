/** Groups with more rows, claims and members than fit in one write. */

import { describe, expect } from 'vitest';
import { CLAIMS_MAX } from '../../../lib/core/groups/group-state.ts';
import type { LocalApi } from '../../support/api.ts';
import { IS_SHORT } from '../../support/full-run.ts';
import {
  ack,
  declareGroup,
  leave,
  nack,
  offsetsIn,
  receive,
  shown,
  storedGroup,
} from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { createStream, publish } from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';

const ALL = { max: 1_000 };

/** Creates a key-ordered group with these keys, and fails each set of offsets so that it becomes one due row. */
async function failInRows(
  api: LocalApi,
  keys: readonly string[],
  rows: readonly (readonly number[])[],
): Promise<void> {
  await createStream(api);
  await publish(
    api,
    keys.map((key) => ({ text: key, key })),
  );
  await declareGroup(api, { ordering: 'key', backoff: { base: 0 } });
  const claim = await receive(api, ALL);
  for (const offsets of rows) {
    const failed = await nack(api, claim, { offsets, reason: `of ${offsets}` });
    expect(failed).toMatchObject({ status: 200 });
  }
}

/** Receives and acknowledges everything as one member, and returns the offsets in delivery order. */
async function drain(api: LocalApi): Promise<readonly number[]> {
  const claim = await receive(api, ALL);
  if (claim.claim === null) return [];
  await ack(api, claim);
  return [...offsetsIn(claim), ...(await drain(api))];
}

describe.each(STORES)('a large group, in %s', (store) => {
  const test = groupTest(store);

  test('S13: a message in an early row does not overtake an earlier one of its key in a later row', async ({
    api,
  }) => {
    const keys = [...range(0, 40).map(String), 'K', 'K'];
    await failInRows(api, keys, [[0, 41], ...range(1, 41).map((at) => [at])]);
    expect(await drain(api)).toEqual(range(0, 42));
  });

  for (const [limit, claims, max_in_flight] of [
    ['messages in flight', 2, 4],
    ...(store === 'embedded' && !IS_SHORT ? [['claims', CLAIMS_MAX, 10_000]] : []),
  ])
    test(`S16: expired claims at the limit of ${limit} do not block an earlier retry`, async ({
      api,
    }) => {
      await createStream(api);
      await publish(
        api,
        range(0, 2 * claims + 2).map(() => ({ text: 'x' })),
      );
      await declareGroup(api, { mode: 'single_active', max_in_flight, lease: 1_000 });
      const take = () => receive(api, { member: 'a', max: 2 });
      // The long lease keeps the member active.
      await nack(api, await receive(api, { member: 'a', max: 2, lease: 60_000 }), { delay: 500 });
      for (const at of range(1, claims + 1))
        expect(offsetsIn(await take())).toEqual([2 * at, 2 * at + 1]);
      await api.clock.advance(1_001);

      expect([offsetsIn(await take()), offsetsIn(await take())]).toEqual([
        [0, 1],
        [2, 3],
      ]);
    });

  test('S3 S13: a settlement may split each row of its claim in three', async ({ api }) => {
    const keys = range(0, 30).flatMap((row) => [`a${row}`, `a${row}`, `b${row}`]);
    await failInRows(
      api,
      keys,
      range(0, 30).map((row) => range(3 * row, 3 * row + 3)),
    );
    const claim = await receive(api, ALL);
    const offsets = offsetsIn(claim).filter((at) => at % 3 === 0);
    expect(await nack(api, claim, { offsets, terminal: true })).toMatchObject({ status: 200 });
    const each = offsets.length;
    expect(await shown(api)).toMatchObject({ dead: each, deferred: each, inflight: each });
  });

  test('S16: leaving with claims in the root and a lane fails none of them', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 150);
    await declareGroup(api, { max_attempts: 1 });
    for (const _ of range(0, 150)) await receive(api, { member: 'm', max: 1 });
    expect(await leave(api, 'm')).toBe(204);
    expect(await shown(api)).toMatchObject({ members: [] });
    expect(await drain(api)).toEqual(range(0, 150));
  });

  test('S16: members that vanish without leaving are evicted', async ({ api }) => {
    await createStream(api);
    await declareGroup(api);
    for (const n of range(0, 40)) await receive(api, { member: `killed-${n}` });
    await api.clock.advance(600_000);
    await publishEach(api, 10);
    for (const _ of range(0, 10)) await receive(api, { member: 'killed-0', max: 1 });
    const { streamId, name } = await storedGroup(api);
    const stored = await api.components.groups.load(streamId, name);
    expect(stored?.state.members).toHaveLength(1);
    expect(await shown(api)).toMatchObject({ members: [{ inflight: 10 }] });
  });
});
