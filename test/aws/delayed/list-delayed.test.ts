/** The lists of a shard with single messages and bulks, and what they read. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { range } from '../../support/read/read-steps.ts';
import { openShard, TARGETS } from './shard-steps.ts';

const dueMs = fc.integer({ min: 1, max: 20 });
const request = fc.record({
  stream: fc.constantFrom('a', 'b'),
  delays: fc.oneof(
    fc.array(dueMs, { minLength: 1, maxLength: 3 }),
    dueMs.map((ms) => Array(10).fill(ms)),
    fc.array(dueMs, { minLength: 100, maxLength: 100 }),
  ),
});
const listing = fc.record({
  requests: fc.array(request, { minLength: 3, maxLength: 8 }),
  limit: fc.integer({ min: 3, max: 40 }),
  target: fc.constantFrom(undefined, TARGETS.a),
  hasOlderPointers: fc.boolean(),
});

test('L10: the pages of a list have each pending message once, in order', async () => {
  const property = fc.asyncProperty(
    listing,
    async ({ requests, limit, target, hasOlderPointers }) => {
      const shard = await openShard();
      const pending = [];
      for (const { stream, delays } of requests) {
        const [cancelled, ...ids] = await shard.delay(stream, delays);
        await shard.timers.cancel(cancelled);
        if (stream === (target?.name ?? stream)) pending.push(...ids);
      }
      if (hasOlderPointers) await shard.forgetPointerTargets();
      pending.sort();
      for (let at = 0; at <= pending.length; at += limit) {
        const page = await shard.timers.list({ target, limit, startAfter: pending[at - 1] ?? '' });
        expect(page.map(({ id }) => id)).toEqual(pending.slice(at, at + limit));
      }
      expect(await shard.timers.count(target)).toBe(pending.length);
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 15 });
});

test("L10: a short list passes another target's messages in growing pages", async () => {
  const shard = await openShard();
  for (const _ of range(0, 11)) await shard.delay('a', range(0, 99));
  const [id] = await shard.delay('b', [100]);

  const calls = await shard.callsOf(async () =>
    expect(await shard.timers.list({ target: TARGETS.b, startAfter: '', limit: 2 })).toMatchObject([
      { id },
    ]),
  );

  expect(calls.length).toBeLessThan(Math.log2(11 * 99));
});

test('L10: the first page reads no more for further bulks, and still finds the latest', async () => {
  const shard = await openShard();
  const readUnits = [];
  for (const [bulks, firstMs] of [
    [1_000, 2],
    [200, 1],
  ]) {
    for (const _ of range(0, bulks)) await shard.delay('a', Array(10).fill(9));
    await shard.clock.advance(1);
    const [id] = await shard.delay('a', Array(10).fill(firstMs));
    const calls = await shard.callsOf(async () =>
      expect(await shard.timers.list({ startAfter: '', limit: 1 })).toMatchObject([{ id }]),
    );
    readUnits.push(calls.reduce((sum, call) => sum + call.readUnits, 0));
  }
  expect(readUnits[1]).toBe(readUnits[0]);
});

test.for([
  {
    bound: 'items of a shard',
    requests: 51,
    delays: range(0, 99),
    target: TARGETS.b,
    counts: [0, 1],
  },
  {
    bound: 'states',
    requests: 1_001,
    delays: Array(10).fill(1),
    target: TARGETS.a,
    counts: [10_000, 10],
  },
  {
    bound: 'indexes',
    requests: 101,
    delays: Array(10).fill(1),
    target: TARGETS.a,
    after: '00',
    counts: [1_000, 10],
  },
])(
  'L22: one part reads a bounded number of $bound',
  async ({ requests, delays, target, after, counts }) => {
    const shard = await openShard();
    for (const _ of range(0, requests)) await shard.delay('a', delays);
    await shard.delay('b', [100]);
    const selection = { targets: [target], accepted: {}, after };

    const first = await shard.timers.scan({ selection });
    const second = await shard.timers.scan({ selection, positions: first.next });

    expect(
      [first, second].map(({ matches }) => matches.reduce((sum, { count }) => sum + count, 0)),
    ).toEqual(counts);
    expect(second.next).toBeUndefined();
  },
);
