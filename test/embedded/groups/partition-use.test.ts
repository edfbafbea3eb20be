/** A connection reads the group of each partition once, and again only after it has changed. */
import { DatabaseSync, StatementSync } from 'node:sqlite';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { append } from '../../contract/contract-steps.ts';
import { createApi, START_MS } from '../../support/api.ts';
import {
  claimIn,
  firstOffsets,
  openHeldPartitions,
  passPeriod,
} from '../../support/groups/idle-partitions.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { range } from '../../support/read/read-steps.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

/** Counts the rows with a group's state that any statement returns. */
function openCounting() {
  const counter = { states: 0 };
  const { prepare } = DatabaseSync.prototype;
  // A spy could not be called by the statements that are compiled on first use.
  DatabaseSync.prototype.prepare = function (sql) {
    const statement = prepare.call(this, sql);
    for (const method of sql.includes('FROM consumer_group') ? ['get', 'all'] : []) {
      const read = statement[method].bind(statement);
      statement[method] = (...values) => {
        const result = read(...values);
        counter.states += [result].flat().filter((row) => row?.state).length;
        return result;
      };
    }
    return statement;
  };
  onTestFinished(() => {
    DatabaseSync.prototype.prepare = prepare;
  });
  const api = createApi({ store: 'embedded' });
  onTestFinished(() => api.close());
  return { api, counter };
}

test.for(
  [
    { state: 'the group is inactive', first: 1, prepare: async () => {} },
    { state: 'one worker keeps all partitions held', first: 0, prepare: (api) => claimIn(api, 2) },
  ].flatMap((row) => [4, 32].map((partitions) => ({ ...row, partitions }))),
)(
  'SS13: a run reads the group of each of $partitions partitions at most twice if $state',
  async ({ partitions, first, prepare }) => {
    const { api, counter } = openCounting();
    await openHeldPartitions(api, partitions);
    await prepare(api);
    await passPeriod(api);
    counter.states = 0;

    await api.maintain();

    expect(counter.states).toBeGreaterThanOrEqual(partitions);
    expect(counter.states).toBeLessThanOrEqual(2 * partitions);
    expect(await firstOffsets(api, partitions)).toEqual(range(0, partitions).map(() => first));
  },
);

test('T30: a connection sees a claim that another has written since its last read', async () => {
  using folder = temporaryFolder();
  const clock = createManualClock(START_MS);
  const store = await openFolder({ folder: folder.path, writer: 'worker', clock });
  const openStore = () => ({ ...store, waker: createLocalWaker(), lanes: 'one' });
  const api = createApi({ store: 'embedded', openStore });
  try {
    await openHeldPartitions(api, 3);
    const { streamId } = await store.log.tail('all-2');
    expect(await store.groups.useInPartitionsUntilMs(streamId, 'g')).toBe(START_MS);

    const { deadline } = await claimIn(api, 1);

    expect(await store.groups.useInPartitionsUntilMs(streamId, 'g')).toBe(deadline);
  } finally {
    await api.close();
  }
});

test('T30: retention forgets a change that it read before that was rolled back', async () => {
  const api = createApi({ store: 'embedded' });
  onTestFinished(() => api.close());
  const { groups, log } = api.components;
  await openHeldPartitions(api, 3);
  await passPeriod(api);
  const { entry, state } = await groups.load((await log.tail('all-1')).streamId, 'g');
  const recordUse = (version: number, usedMs: number) =>
    groups.change(entry, {
      structure: { epoch: state.epoch, version, nextVersion: version + 1, usedMs },
    });
  await recordUse(state.version, api.clock.nowMs());
  const { run } = StatementSync.prototype;
  using failing = vi.spyOn(StatementSync.prototype, 'run').mockImplementation(function (...values) {
    if (this.sourceSQL === 'COMMIT') throw new Error('the commit has failed');
    return run.apply(this, values);
  });

  const outcomes = await Promise.allSettled([
    recordUse(state.version + 1, START_MS),
    log.commit([append(['a'], { stream: 'all-0', timeMs: api.clock.nowMs() })]),
  ]);

  failing.mockRestore();
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  await api.maintain();
  expect(await firstOffsets(api, 3)).toEqual([0, 0, 0]);
});
