/** The order in which a worker sends the nacks of one claim. */
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { workOff } from '../../lib/client/work/work.ts';

const typed = (name: string) => Object.assign(new Error('failed'), { name });

/**
 * Each job fails with its text as the error's type, and has its letter as its key. All have failed before the first response.
 * Returns the jobs of each nack.
 */
async function nacksOf(jobs: readonly string[], errorOf = (job: string) => typed(job)) {
  const nacks: string[] = [];
  const claim = {
    messages: jobs.map((job, offset) => ({ job, offset, key: job.match(/^[a-z]/)?.[0] })),
    isOrdered: false,
    signal: new AbortController().signal,
    keep() {},
    async failEach(failures) {
      await setImmediate();
      nacks.push(failures.map(({ message }) => message.job).join('+'));
    },
  };
  const fail = ({ job }) => Promise.reject(errorOf(job));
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

test('K24: waiting failures with the same type share a request, whatever their keys', async () => {
  const nacks = await nacksOf(['a1', 'a2', 'a3', 'b3', 'c3', 'c2'], (job) => typed(job.slice(1)));

  expect(nacks).toEqual(['a1', 'a3+b3+c3', 'a2+c2']);
});

test('K24: up to twelve failures that differ only in their reasons share a request, and any number of identical ones', async () => {
  const jobs = Array.from({ length: 26 }, (_, index) => `a${index}`);
  const sizesOf = async (errorOf) =>
    (await nacksOf(jobs, errorOf)).map((nack) => nack.split('+').length);

  expect(await sizesOf((job) => new Error(job))).toEqual([1, 12, 12, 1]);
  expect(await sizesOf(() => new Error('failed'))).toEqual([1, 25]);
});
