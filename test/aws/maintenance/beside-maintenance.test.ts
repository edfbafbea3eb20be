/** The work that shares a run with the tasks of the store. */

import process from 'node:process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { writeBacklogMetrics } from '../../../functions/backlog-metrics.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { runOf } from '../../../lib/core/groups/offset-runs.ts';
import type { Maintenance } from '../../../lib/ports/maintenance.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { withOrphanRemoval } from '../../../lib/services/delayed/drop-orphans.ts';
import { measureBacklog } from '../../../lib/services/groups/backlog.ts';
import { CountingBudget } from '../../../lib/services/groups/counting-budget.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { describeGroup } from '../../../lib/services/groups/describe-group.ts';
import {
  changePolicies,
  progressOf,
  withPolicyRollout,
} from '../../../lib/services/policies/change-policies.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { setTarget } from '../../../lib/services/push/manage-target.ts';
import { reportTargets } from '../../../lib/services/push/report-targets.ts';
import { batchOf, idOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { createSlowRuns, HOUR_MS, MINUTE_MS, RUN_MS, type SlowRuns } from './slow-runs.ts';

const NEVER = new AbortController().signal;

/** Lasts until the run's deadline. */
function busyMaintenance({ open, clock }: SlowRuns): Maintenance {
  return {
    async run(signal) {
      const report = await open().store.maintenance.run(signal);
      await clock.wait(HOUR_MS, signal);
      return report;
    },
  };
}

test('L12: orphans are dropped although maintenance uses the whole run', async () => {
  const runs = createSlowRuns();
  await runs.create('s', idOf(16));
  const delayed = [{ index: 0, field: 'delay_ms', delay: { kind: 'after', ms: HOUR_MS } }];
  await publishMessages(runs.setUp, { stream: 's', batch: batchOf('m'), delayed });
  await runs.setUp.catalog.remove('s', idOf(16));

  await runs.maintain({ maintenance: withOrphanRemoval(busyMaintenance(runs), runs.setUp) });
  expect(runs.keysOf('M0')).toEqual(['!']);
});

test('POL6: a rollout beside busy maintenance stops within a page at the deadline, and skips nothing', async () => {
  const runs = createSlowRuns();
  const { setUp } = runs;
  for (const at of range(1, 201)) await runs.create(`s${at}`, idOf(at));
  const policy = {
    kind: 'policy',
    name: 'p',
    pattern: '.*',
    apply_to: 'all',
    priority: 0,
    definition: { 'max-age': '1D' },
  };
  await changePolicies(setUp, () => [policy], 0);
  const saveSettings = async (...given) => {
    await runs.sleep(15_000);
    return await setUp.catalog.saveSettings(...given);
  };
  const slow = { ...setUp, catalog: { ...setUp.catalog, saveSettings } };
  const maintenance = withPolicyRollout(busyMaintenance(runs), slow);

  expect((await runs.maintain({ maintenance })).tookMs).toBeLessThan(RUN_MS + 5_000);
  await runs.maintain({ maintenance });
  expect(progressOf(await setUp.policies.load())).toEqual({
    complete: true,
    checked: 200,
    changed: 200,
  });
});

const ROWS = 5_000;

/** A pushed group with one waiting message, and a row for each of the dead or parked ones before it, after a trim. */
async function withRemovedRows({ isParked = false, first = ROWS } = {}): Promise<SlowRuns> {
  const runs = createSlowRuns();
  const { setUp } = runs;
  const reference = { stream: 's', group: 'g' };
  await runs.create('s', idOf(1));
  await declareGroup(setUp, reference, {
    principal: ANYONE,
    start: { position: { kind: 'first' } },
  });
  await publishMessages(setUp, { stream: 's', batch: batchOf(...Array(ROWS + 1).fill('m')) });
  for (const at of range(0, ROWS / 25)) {
    const { entry, state } = await setUp.groups.load(idOf(1), 'g');
    const { epoch, version } = state;
    const row = {
      state: 'dead',
      dueMs: 1,
      ...(isParked && { state: 'ready', isParked, dueMs: runs.clock.nowMs() + HOUR_MS }),
      epoch,
      failures: 1,
      expiries: 0,
      delays: 0,
      reason: '',
      history: [],
    };
    const claimed = 25 * (at + 1);
    const rows = range(25 * at, claimed).map((offset) => ({
      after: { ...row, runs: runOf(offset, offset + 1) },
    }));
    await setUp.groups.change(entry, {
      rows,
      structure: { epoch, version, nextVersion: version + 1, claimed },
    });
  }
  const { components } = runs.open({ pushCaller: { refusal: async () => undefined } });
  await setTarget(components, reference, { principal: ANYONE, fields: { function: 'f' } });
  await setUp.log.trim(idOf(1), first);
  await runs.run(runs.sleep(MINUTE_MS));
  return runs;
}

test('MO2: the report of a target does not read all rows that retention has removed', async () => {
  const runs = await withRemovedRows();
  const { components, telemetry } = runs.openSlow({ partitions: /^H/ });
  const warn = vi.spyOn(telemetry, 'warn');
  await components.push.wakeUps(0);
  await runs.run(reportTargets({ components, telemetry }, NEVER));

  expect(warn).toHaveBeenCalledWith('push_backlog', expect.objectContaining({ depth: 1 }));
  expect(runs.seen.itemsRead).toBeLessThan(ROWS / 2);
});

test('MO3: backlog metrics do not read all rows that retention has removed', async () => {
  const runs = await withRemovedRows();
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const settings = { backlogMetrics: { namespace: 'n', patterns: ['s'] } };
  await runs.run(writeBacklogMetrics({ ...runs.openSlow({ partitions: /^H/ }), settings }, NEVER));

  expect(write).toHaveBeenCalledWith(expect.stringContaining('"Depth":1,'));
  expect(runs.seen.itemsRead).toBeLessThan(ROWS / 2);
});

const estimate = (components) =>
  measureBacklog(
    components,
    { stream: 's', group: 'g' },
    { budget: new CountingBudget(components.clock) },
  );

test.for([ROWS, 3_000])('MO2 MO3: the depth omits %i removed retries', async (first) => {
  const runs = await withRemovedRows({ isParked: true, first });

  expect(await runs.run(estimate(runs.open().components))).toMatchObject({
    depth: ROWS + 1 - first,
  });
});

test('MO3: a count that takes too long ends, and the depth is not too low', async () => {
  const runs = await withRemovedRows({ isParked: true, first: 2_000 });
  const { components } = runs.open();
  const starts = [];
  async function rows(entry, query) {
    starts.push(query.from);
    await runs.sleep(1_100);
    return await components.groups.rows(entry, query);
  }

  const { depth } = await runs.run(
    estimate({ ...components, groups: { ...components.groups, rows } }),
  );
  expect(depth).toBeGreaterThan(ROWS - 2_000);
  expect(Math.max(...starts)).toBeLessThan(3_000);
});

/** Calls `onPage` before each page of rows that is read after the first 1,600 rows. */
function watchCounting(components, onPage) {
  async function rows(entry, query) {
    if (query.from > 1_600 && query.limit > 1) await onPage();
    return await components.groups.rows(entry, query);
  }
  return { ...components, groups: { ...components.groups, rows } };
}

test('MO3: retained rows are not counted if all removed ones were read', async () => {
  const runs = await withRemovedRows({ isParked: true, first: 600 });
  const onPage = vi.fn();

  const { depth } = await runs.run(estimate(watchCounting(runs.open().components, onPage)));

  expect(depth).toBe(ROWS + 1 - 600);
  expect(onPage).not.toHaveBeenCalled();
});

test('MO3: a count that fails leaves the estimate', async () => {
  const runs = await withRemovedRows({ isParked: true, first: 2_000 });
  const fail = () => Promise.reject(unavailableError('throttled'));

  const { depth } = await runs.run(estimate(watchCounting(runs.open().components, fail)));

  expect(depth).toBeGreaterThan(ROWS + 1 - 2_000);
});

test.for([2_000, 0])(
  'MO3: the oldest retained retry is found with %i ms for counting',
  async (remainingMs) => {
    const runs = await withRemovedRows({ isParked: true, first: 3_000 });
    const options = { budget: new CountingBudget(runs.clock) };
    await runs.run(options.budget.charge(() => runs.sleep(2_000 - remainingMs)));

    const described = describeGroup(runs.open().components, { stream: 's', group: 'g' }, options);

    expect(await runs.run(described)).toMatchObject({ oldest: 3_000 });
  },
);

test.for([
  { name: 'share the time for counting', isInterrupted: false, reported: 3 },
  { name: 'are not measured after the deadline', isInterrupted: true, reported: 1 },
])('MO2: the targets of a stream $name', async ({ isInterrupted, reported }) => {
  const runs = await withRemovedRows({ isParked: true, first: 3_000 });
  const { components, telemetry } = runs.open();
  const warn = vi.spyOn(telemetry, 'warn');
  const deadline = new AbortController();
  const onPage = vi.fn(async () => {
    await runs.sleep(2_100);
    if (isInterrupted) deadline.abort();
  });
  async function survey(id) {
    const found = await components.push.survey(id);
    return { ...found, targets: Array(3).fill(found.targets[0]) };
  }
  const push = { ...components.push, unfinished: () => [idOf(1)], survey };
  const watched = watchCounting({ ...components, push }, onPage);

  const report = reportTargets({ components: watched, telemetry }, deadline.signal);

  expect(await runs.run(report)).toBe(!isInterrupted);
  expect(warn.mock.calls.filter(([event]) => event === 'push_backlog')).toHaveLength(reported);
  expect(onPage).toHaveBeenCalledOnce();
});

/** Reports one group as if each of many streams had it. Returns the depths. */
async function reportStreams(runs, { count, onPage }) {
  const { components, telemetry } = runs.open();
  const warn = vi.spyOn(telemetry, 'warn');
  const push = { ...components.push, unfinished: () => Array(count).fill(idOf(1)) };
  // The cleanup for one stream would remove the rows of all.
  const change = () => Promise.reject(unavailableError('throttled'));
  const groups = { ...components.groups, change };
  const watched = watchCounting({ ...components, groups, push }, onPage);
  await runs.run(reportTargets({ components: watched, telemetry }, NEVER));
  return warn.mock.calls
    .filter(([event]) => event === 'push_backlog')
    .map(([, { depth }]) => depth);
}

test('MO2: concurrent counts are charged once for the same time', async () => {
  const runs = await withRemovedRows({ isParked: true, first: 4_000 });

  const depths = await reportStreams(runs, { count: 8, onPage: () => runs.sleep(300) });

  expect(depths).toEqual(Array(8).fill(ROWS + 1 - 4_000));
});

test('MO2: a later wave of streams gets no new time for counting', async () => {
  const runs = await withRemovedRows({ isParked: true, first: ROWS });
  const onPage = vi.fn(() => runs.sleep(2_100));

  expect(await reportStreams(runs, { count: 33, onPage })).toHaveLength(33);
  expect(onPage).toHaveBeenCalledTimes(32);
});

test('MO3: all patterns share the time for counting', async () => {
  const runs = await withRemovedRows({ isParked: true, first: 3_000 });
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const { components, telemetry } = runs.open();
  const onPage = vi.fn(() => runs.sleep(2_100));
  const watched = watchCounting(components, onPage);
  const settings = { backlogMetrics: { namespace: 'n', patterns: ['s', 's*'] } };

  await runs.run(writeBacklogMetrics({ components: watched, telemetry, settings }, NEVER));

  expect(onPage).toHaveBeenCalledOnce();
});

test('MO2: a report is complete if its deadline passes during the last target', async () => {
  const runs = await withRemovedRows({ isParked: true, first: 3_000 });
  const { components, telemetry } = runs.open();
  const deadline = new AbortController();
  const watched = watchCounting(components, () => deadline.abort());
  await components.push.wakeUps(0);

  const report = reportTargets({ components: watched, telemetry }, deadline.signal);

  expect(await runs.run(report)).toBe(true);
  expect(deadline.signal.aborted).toBe(true);
});
