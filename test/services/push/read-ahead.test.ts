import { expect, test } from 'vitest';
import { CLAIM_BYTES_MAX } from '../../../lib/services/push/held-claim.ts';
import { READS_AHEAD_MAX, ReadAhead } from '../../../lib/services/push/read-ahead.ts';
import { DONE, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

function open() {
  const ranges: { from: number; end: number; bytesMax: number }[] = [];
  const readChunks = (range) => {
    ranges.push(range);
    return Promise.reject(new Error('down'));
  };
  const ahead = new ReadAhead({ readChunks }, 'id');
  return async (cursor: number, next: number) => {
    await Promise.all(ahead.advance(cursor, next));
    return ranges.splice(0);
  };
}

test('a backlog is read ahead once, and again after a seek', async () => {
  const advance = open();

  expect(await advance(10, 20)).toEqual([]);
  expect(await advance(10, 40)).toMatchObject([{ from: 10, end: 40, isBackground: true }]);
  expect(await advance(15, 50)).toMatchObject([{ from: 40, end: 50 }]);
  expect(await advance(15, 50)).toEqual([]);
  expect(await advance(0, 50)).toMatchObject([{ from: 0, end: 50 }]);
});

test('the bytes beyond the cursor are bounded', async () => {
  const advance = open();

  const ranges = await advance(0, 1_000_000);

  expect(ranges.map(({ bytesMax }) => bytesMax)).toEqual(
    Array(READS_AHEAD_MAX).fill(CLAIM_BYTES_MAX),
  );
  expect(await advance(1, 2_000_000)).toEqual([]);
  expect(await advance(ranges[0].end, 2_000_000)).toHaveLength(1);
});

test.each([
  [true, GROUP, {}],
  [true, QUEUE, {}],
  [false, GROUP, { rate: { calls: 1, per: '1s' } }],
])(
  'PU7: the next message is read during a call: %s for %s with %j',
  async (isRead, owner, fields) => {
    const starts: number[] = [];
    const push = pushing({
      store: 'aws',
      wrapLog: (log) => ({
        ...log,
        readChunks(range) {
          starts.push(range.from);
          return log.readChunks(range);
        },
      }),
    });
    push.handler = () => push.after(5_000, DONE);
    await push.declare(owner);
    await push.publish(owner, 'a', ...Array(20).fill('b'));
    await push.request(`PUT ${owner}/push`, { ...HOOK, batch_size: 1, concurrency: 1, ...fields });
    await push.pass(2_000);

    expect(push.texts()).toEqual(['a']);
    expect(starts.includes(1)).toBe(isRead);
  },
);

test('a shutdown aborts the reads ahead', async () => {
  const signals: (AbortSignal | undefined)[] = [];
  const push = pushing({
    store: 'aws',
    wrapLog: (log) => ({
      ...log,
      readChunks(range) {
        if (range.isBackground) signals.push(range.signal);
        return log.readChunks(range);
      },
    }),
  });
  push.handler = () => push.after(5_000, DONE);
  await push.declare(GROUP);
  await push.publish(GROUP, ...Array(20).fill('a'));
  await push.request(`PUT ${GROUP}/push`, { ...HOOK, batch_size: 1, concurrency: 1 });
  await push.pass(2_000);

  expect(signals.map((signal) => signal?.aborted)).toEqual([false]);
  await push.shutDown();
  expect(signals.map((signal) => signal?.aborted)).toEqual([true]);
});
