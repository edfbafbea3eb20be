/** Publishes and changes of groups share a transaction, but not their failures. */
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { diskFullError, StoreError } from '../../../lib/ports/store-error.ts';
import { createSharedSync } from '../../../lib/stores/embedded/writer/shared-sync.ts';
import { batchOf } from '../../support/batches.ts';

const RESULTS = {
  commit: ['stored'],
  changeGroups: ['done'],
  commitWithChanges: { outcomes: ['stored'], changes: ['done'] },
};

/** The change arrives first, and the append queue defers the publish to the end of the turn. */
async function writeBoth(commitError?) {
  const calls = [];
  const call = async (method) => {
    calls.push(method);
    if (commitError && method !== 'changeGroups') throw commitError;
    return RESULTS[method];
  };
  const sync = createSharedSync({ call }, { write: (work) => work() });
  const publish = () => sync.commit([{ batch: batchOf('a') }]).catch(() => 'failed');
  await publish();
  const results = await Promise.all([
    sync.change({}).catch(() => 'failed'),
    setImmediate().then(publish),
  ]);
  return { results: results.flat(), calls: calls.slice(1) };
}

test('a publish and a change of one turn take one write', async () => {
  expect(await writeBoth()).toEqual({ results: ['done', 'stored'], calls: ['commitWithChanges'] });
});

test('an acknowledgement succeeds beside a publish that finds the disk full', async () => {
  expect((await writeBoth(diskFullError('full'))).results).toEqual(['done', 'failed']);
});

test.for([
  new StoreError('sync failed', { kind: 'unavailable', sideEffects: 'possible' }),
  new Error('unknown'),
])('a write that may have applied is not repeated: %s', async (error) => {
  expect(await writeBoth(error)).toEqual({
    results: ['failed', 'failed'],
    calls: ['commitWithChanges'],
  });
});
