/** The partitions of a super stream share their reads of a group in a run of maintenance (PROTOCOL T8). */
import { expect, onTestFinished, test } from 'vitest';
import { groupKey, hotKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../../support/api.ts';
import {
  claimIn,
  firstOffsets,
  MINUTE_MS,
  openHeldPartitions,
  partitionGroup,
  passPeriod,
  SUPER_GROUP,
  SUPER_STREAM,
} from '../../support/groups/idle-partitions.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { range } from '../../support/read/read-steps.ts';

/** For a partition's own task, its joint trim and its task again; and to plan, to plan jointly and to confirm. */
const READS_MAX = 3 + 3;
/** The first partition is also read alone before each of the two plans. */
const FIRST_READS_MAX = READS_MAX + 2;

const textOf = ({ k, s }) => `${k} ${s}`;

async function open(partitions: number) {
  const table = createMemoryTable();
  /** `afterRead` gets the keys of each read by key, before its response arrives. */
  const hooks = { afterRead: async (_keys: string[]) => {} };
  const watched = (method: string) => async (request) => {
    const response = await table[method](request);
    await hooks.afterRead([request].flat().map(textOf));
    return response;
  };
  const reads = Object.fromEntries(
    ['get', 'getMany', 'transactGet'].map((method) => [method, watched(method)]),
  );
  const api = createApi({ store: 'aws', aws: { table: { ...table, ...reads } } });
  onTestFinished(() => api.close());
  await openHeldPartitions(api, partitions);
  const { groups, log } = api.components;
  const entries = [];
  for (const partition of range(0, partitions))
    entries.push((await groups.load((await log.tail(`all-${partition}`)).streamId, 'g')).entry);
  const hotKeys = entries.map(({ groupId }) => textOf(hotKey(groupId)));
  const listKeys = entries.map(({ streamId }) => textOf(groupKey(streamId, 'g')));

  async function countReads(work: () => Promise<unknown>) {
    const read: string[] = [];
    hooks.afterRead = async (keys) => void read.push(...keys);
    await work();
    const countOf = (key: string) => read.filter((one) => one === key).length;
    return hotKeys.map((key, at) => Math.max(countOf(key), countOf(listKeys[at])));
  }

  /** Runs `work` once, after that many reads of the group in all partitions. Their responses do not show it. */
  function afterJointRead(count: number, work: () => Promise<unknown>): void {
    let left = count;
    hooks.afterRead = async (keys) => {
      if (hotKeys.every((key) => keys.includes(key)) && --left === 0) await work();
    };
  }
  return { api, table, entries, countReads, afterJointRead };
}

const STATES = [
  { state: 'the group is inactive', first: 1, prepare: async () => {} },
  { state: 'one worker keeps all partitions held', first: 0, prepare: (api) => claimIn(api, 2) },
  {
    state: 'the group is inactive and another holds them',
    first: 0,
    prepare: (api) => ok(api, `PUT ${SUPER_STREAM}/groups/other`),
  },
];

test.for(STATES.flatMap((row) => [4, 32].map((partitions) => ({ ...row, partitions }))))(
  'SS13: a run reads the group of each of $partitions partitions a bounded number of times if $state',
  async ({ partitions, first, prepare }) => {
    const { api, countReads } = await open(partitions);
    await prepare(api);
    await passPeriod(api);

    const [inFirst, ...inOthers] = await countReads(api.maintain);

    expect(await firstOffsets(api, partitions)).toEqual(range(0, partitions).map(() => first));
    expect(inFirst).toBeLessThanOrEqual(FIRST_READS_MAX);
    expect(Math.min(...inOthers)).toBeGreaterThan(0);
    expect(Math.max(...inOthers)).toBeLessThanOrEqual(READS_MAX);
    expect(api.errors).toEqual([]);
  },
);

test.for([
  { read: 1, purpose: 'the tasks' },
  { read: 2, purpose: 'the joint trim' },
])(
  'SS13: a claim that follows the shared read of $purpose keeps every message',
  async ({ read }) => {
    const { api, afterJointRead } = await open(32);
    await passPeriod(api);
    afterJointRead(read, () => claimIn(api, 2));

    await api.maintain();

    expect(await firstOffsets(api, 32)).toEqual(range(0, 32).map(() => 0));
    expect(api.errors).toEqual([]);
  },
);

test('SS13: a scrape and the descriptions of all partitions share their reads', async () => {
  async function readsOfLast(partitions: number) {
    const { api, countReads } = await open(partitions);
    await claimIn(api, 2);
    await passPeriod(api);
    const reads = await countReads(async () => {
      await api.call('GET /metrics');
      for (const partition of range(0, partitions))
        await ok(api, `GET /v1/streams/all-${partition}`);
    });
    return reads.at(-1);
  }

  expect(await readsOfLast(32)).toBe(await readsOfLast(4));
});

test('SS13 T8: a joint trim spares a partition that gained a group after its last read', async () => {
  const { api, afterJointRead } = await open(4);
  await passPeriod(api);
  afterJointRead(3, () => ok(api, 'PUT /v1/streams/all-2/groups/other'));

  await api.maintain();

  expect(await firstOffsets(api, 4)).toEqual([1, 1, 0, 1]);
});

test('SS13: a use that one run has read does not hold the next run', async () => {
  const { api } = await open(4);
  await claimIn(api, 2);
  await passPeriod(api);
  await api.maintain();
  await ok(api, `DELETE ${partitionGroup(2)}`);

  await api.clock.advance(MINUTE_MS);
  await api.maintain();

  expect(await firstOffsets(api, 4)).toEqual([1, 1, 1, 1]);
});

test('SS13: a damaged group of another name holds only its own partition', async () => {
  const { api, table, entries } = await open(4);
  await ok(api, 'PUT /v1/streams/all-2/groups/other');
  const key = groupKey(entries[2].streamId, 'other');
  await table.put({ item: { ...(await table.get(key)), d: { S: '{' } } }, 'once');
  await passPeriod(api);

  await api.maintain();

  expect(await firstOffsets(api, 4)).toEqual([1, 1, 0, 1]);
  expect(api.errors).toMatchObject([{ event: 'maintenance_failed' }]);
});

test('SS13: a worker of the super stream saves reading the later partitions together', async () => {
  const { api, countReads } = await open(4);
  await ok(api, `POST ${SUPER_GROUP}/receive`, { member: 'ada', max: 1 });
  await passPeriod(api);

  const [, ...inOthers] = await countReads(api.maintain);

  expect(inOthers).toEqual([1, 1, 1]);
});
