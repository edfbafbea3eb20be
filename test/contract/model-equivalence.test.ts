/** After any command sequence, each store's results and observable state equal those of the reference store. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { IS_FULL } from '../support/full-run.ts';
import { openAwsInMemoryUnderTest, openAwsPairUnderTest } from './aws-under-test.ts';
import {
  beginExchangeRun,
  exchangeCommand,
  observeExchanges,
  performExchange,
} from './exchanges/exchange-commands.ts';
import {
  beginGroupRun,
  groupCommand,
  observeGroups,
  performGroup,
} from './groups/group-commands.ts';
import { createReferenceStore } from './reference-store.ts';
import { beginRun, command, commandOfMany, perform } from './store-commands.ts';
import { observe } from './store-observation.ts';
import { type OpenStore, openFolderUnderTest, openMemoryUnderTest } from './store-under-test.ts';
import {
  beginSuperStreamRun,
  observeSuperStreams,
  performSuperStream,
  superStreamCommand,
} from './super-streams/super-stream-commands.ts';

/** Each run compares the whole observable state after every command, which is slow. */
const runs = (full: number) => (IS_FULL ? full : Math.ceil(full / 6));

const STORES: readonly (readonly [name: string, open: OpenStore, numRuns: number])[] = [
  ['a database in memory', openMemoryUnderTest, 100],
  ['a folder, written inline', () => openFolderUnderTest('inline'), 30],
  ['a folder, written by a thread', () => openFolderUnderTest('worker'), 10],
  ['objects and a table in memory', openAwsInMemoryUnderTest, 100],
];

test.each(STORES)('P1: %s is equal to the reference', async (_name, open, numRuns) => {
  await fc.assert(equivalence(open, command), { numRuns: runs(numRuns) });
});

test('P1 P8: two processes on one table and bucket match the reference', async () => {
  await fc.assert(equivalence(openAwsPairUnderTest, commandOfMany), { numRuns: runs(100) });
});

test.each([...STORES, ['a pair of processes', openAwsPairUnderTest, 100] as const])(
  'X2 X7 X9 T13: exchanges of %s are equal to those of the reference',
  async (_name, open, numRuns) => {
    const histories = fc.array(exchangeCommand, { maxLength: 60, size: 'max' });
    const property = fc.asyncProperty(histories, async (history) => {
      const reference = beginExchangeRun(createReferenceStore());
      const subject = beginExchangeRun(await open());
      try {
        for (const step of history) {
          const expected = await performExchange(reference, step);
          expect(await performExchange(subject, step)).toEqual(expected);
          expect(await observeExchanges(subject)).toEqual(await observeExchanges(reference));
        }
      } finally {
        await subject.store.close();
      }
    });
    await fc.assert(property, { numRuns: runs(numRuns) });
  },
);

test.each([...STORES, ['a pair of processes', openAwsPairUnderTest, 100] as const])(
  'S1 S3 S4 S12 T8 T13: groups of %s are equal to those of the reference',
  async (_name, open, numRuns) => {
    const histories = fc.array(groupCommand, { maxLength: 60, size: 'max' });
    const property = fc.asyncProperty(histories, async (history) => {
      const reference = await beginGroupRun(createReferenceStore());
      const subject = await beginGroupRun(await open());
      try {
        for (const step of history) {
          const expected = await performGroup(reference, step);
          expect(await performGroup(subject, step)).toEqual(expected);
          expect(await observeGroups(subject)).toEqual(await observeGroups(reference));
        }
      } finally {
        await subject.store.close();
      }
    });
    await fc.assert(property, { numRuns: runs(numRuns) });
  },
);

test.each([...STORES, ['a pair of processes', openAwsPairUnderTest, 100] as const])(
  'SS1 T13: super streams of %s are equal to those of the reference',
  async (_name, open, numRuns) => {
    const histories = fc.array(superStreamCommand, { maxLength: 30, size: 'max' });
    const property = fc.asyncProperty(histories, async (history) => {
      const reference = beginSuperStreamRun(createReferenceStore());
      const subject = beginSuperStreamRun(await open());
      try {
        for (const step of history) {
          const expected = await performSuperStream(reference, step);
          expect(await performSuperStream(subject, step)).toEqual(expected);
          expect(await observeSuperStreams(subject)).toEqual(await observeSuperStreams(reference));
        }
      } finally {
        await subject.store.close();
      }
    });
    await fc.assert(property, { numRuns: runs(numRuns) });
  },
);

function equivalence(open: OpenStore, steps: typeof command) {
  const histories = fc.array(steps, { minLength: 1, maxLength: 40 });
  return fc.asyncProperty(histories, async (history) => {
    const reference = beginRun(createReferenceStore());
    const subject = beginRun(await open());
    try {
      for (const step of history) {
        expect(await perform(subject, step)).toEqual(await perform(reference, step));
        expect(await observe(subject.store)).toEqual(await observe(reference.store));
      }
    } finally {
      await subject.store.close();
    }
  });
}
