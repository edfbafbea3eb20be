/** The order in which a worker sends the nacks of one claim. */
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { workOff } from '../../lib/client/work.ts';

/**
 * Each job fails with its text, and has its letter as its key. All have failed before the first response.
 * Returns the jobs of each nack.
 */
async function nacksOf(jobs: readonly string[], textOf = (job: string) => job) {
  const nacks: string[] = [];
  const claim = {
    messages: jobs.map((job, offset) => ({ job, offset, key: job.match(/^[a-z]/)?.[0] })),
    isOrdered: false,
    signal: new AbortController().signal,
    keep() {},
    async fail(messages) {
      await setImmediate();
      nacks.push(messages.map(({ job }) => job).join('+'));
    },
  };
  const fail = ({ job }) => Promise.reject(new Error(textOf(job)));
  await workOff(claim, fail, { concurrency: 10 });
  return nacks;
}

test("K24: a key's nack passes the waiting nacks of a key that has had its turn", async () => {
  const failing = Array.from({ length: 249 }, (_, index) => `a${index}`);

  expect(await nacksOf([...failing, 'b0'])).toEqual(['a0', 'b0', ...failing.slice(1)]);
});

test('K24: keys take turns in the order of their failures, and the messages without a key are one key', async () => {
  const nacks = await nacksOf(['a1', 'a2', 'a3', '1', '2', '3', 'b1', 'b2']);

  expect(nacks).toEqual(['a1', '1', 'b1', 'a2', '2', 'b2', 'a3', '3']);
});

test('K24: waiting failures with the same text share a request, whatever their keys', async () => {
  const nacks = await nacksOf(['a1', 'a2', 'a3', 'b3', 'c3', 'c2'], (job) => job.slice(1));

  expect(nacks).toEqual(['a1', 'a3+b3+c3', 'a2+c2']);
});
