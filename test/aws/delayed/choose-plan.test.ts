/** The messages that successive plans of a shard take (PROTOCOL R12, R12e). */
import { expect, test } from 'vitest';
import { requestOrphanScan } from '../../../lib/stores/aws/delayed/request-orphan-scan.ts';
import { newShard } from '../../../lib/stores/aws/delayed/shard-item.ts';
import { bodiesIn } from '../../contract/delayed/timer-steps.ts';
import { range } from '../../support/read/read-steps.ts';
import { openShard, TARGETS } from './shard-steps.ts';

const sizesOf = ({ plans }) =>
  plans.map(({ sendings }) =>
    sendings.map(({ destination, indexes }) => destination.name + indexes.length).join('+'),
  );

/** A plan then takes 2,500 messages. */
const SMALL_MB = 256;

test.for([
  { delays: Array(9).fill(1), items: 9 },
  { delays: Array(10).fill(1), items: 1 },
  { delays: [...Array(98).fill(1), 2], items: 99 },
  { delays: range(0, 100), items: 1 },
])('L20: $delays.length messages take $items items of their shard', async ({ delays, items }) => {
  const shard = await openShard();
  await shard.delay('a', delays);
  expect((await shard.table.query({ k: 'M0', from: '0' })).items).toHaveLength(items);
});

test.for([
  { memoryMb: 1_024, counts: [6_000] },
  { memoryMb: 512, counts: [5_000, 1_000] },
])('L4: 60 interleaved bulks are merged with $memoryMb MB', async ({ memoryMb, counts }) => {
  const shard = await openShard({ memoryMb });
  for (const request of range(0, 60))
    await shard.delay(
      'a',
      range(0, 100).map((at) => at * 60 + request),
    );

  await shard.releaseAfter(6_000);

  expect(shard.plans.map(({ count, ids }) => [count, ids.length])).toEqual(
    counts.map((count) => [count, 2]),
  );
  expect(await bodiesIn(shard, 'a')).toEqual(range(0, 6_000).map(String));
});

test('L4: a plan ends before the first bulk that it has no room for', async () => {
  const shard = await openShard();
  await shard.delay('a', range(0, 210));
  for (const ms of range(0, 210)) await shard.delay('a', Array(10).fill(ms));

  await shard.releaseAfter(210);

  expect(shard.plans.map(({ bulks }) => bulks.length)).toEqual([200, 12]);
  expect(await bodiesIn(shard, 'a')).toEqual(
    range(0, 210).flatMap((ms) => Array(11).fill(`${ms}`)),
  );
});

test.for([
  { pointers: 'name their target', sizes: ['a2500', 'b1', 'a2500', 'a2500', 'a1'] },
  { pointers: 'are from an older build', sizes: ['a2500', 'a2500', 'a2500', 'b1', 'a1'] },
])(
  'L4 L18: a burst whose pointers $pointers is released as $sizes',
  async ({ pointers, sizes }) => {
    const shard = await openShard({ memoryMb: SMALL_MB });
    for (const ms of [1, 2, 3]) await shard.delay('a', Array(2_500).fill(ms));
    await shard.delay('a', [4]);
    await shard.delay('b', [5]);
    if (pointers.includes('older')) await shard.forgetPointerTargets();

    await shard.releaseAfter(5);

    expect(sizesOf(shard)).toEqual(sizes);
  },
);

test('L4 L18: a target that is skipped gets none of its older pointers out of order', async () => {
  const shard = await openShard({ memoryMb: SMALL_MB });
  await shard.delay('a', Array(10).fill(2));
  await shard.forgetPointerTargets();
  await shard.delay('a', Array(2_510).fill(1));

  await shard.releaseAfter(5);

  expect(await bodiesIn(shard, 'a')).toEqual([...Array(2_510).fill('1'), ...Array(10).fill('2')]);
});

test("L18: a process that takes over another's backlog begins with the other targets", async () => {
  const shard = await openShard();
  await shard.delay('a', range(0, 100));
  await shard.delay('b', [200]);

  await shard.releaseAfter(9, shard.another());
  await shard.releaseAfter(2_000);

  expect(sizesOf(shard)).toEqual(['a10', 'b1', 'a90']);
});

test('L5: a bulk whose pointer is seen in two places is planned once', async () => {
  const shard = await openShard();
  const ids = await shard.delay('a', range(0, 100));
  const pointer = await shard.table.get({ k: 'M0', s: ids[0] });
  await shard.table.put({ item: { ...pointer, s: { S: ids[5] } } }, 'repair');

  await shard.releaseAfter(99);

  expect(await bodiesIn(shard, 'a')).toEqual(range(0, 100).map(String));
});

test('L12: a plan for interleaved orphans names only its first and last', async () => {
  const shard = await openShard();
  await shard.delay(
    'a',
    range(0, 100).map((at) => 3 * at),
  );
  await shard.clock.advance(1);
  await shard.delay('a', range(1, 101));
  await shard.catalog.remove('a', TARGETS.a.id);
  await requestOrphanScan(shard.table, TARGETS.a.id);

  await shard.timers.dropOrphans({ dropped() {}, signal: new AbortController().signal });

  expect(shard.plans.map(({ count, ids }) => [count, ids.length])).toEqual([[200, 2]]);
});

test('reads the index of a bulk once for all its plans', async () => {
  const reads = [];
  const getMany = (table) => (keys) => {
    reads.push(...keys.filter(({ s }) => s === 'i'));
    return table.getMany(keys);
  };
  const shard = await openShard({ table: (table) => ({ ...table, getMany: getMany(table) }) });
  await shard.delay('a', range(0, 100));

  for (const ms of [9, 49, 99]) await shard.releaseAfter(ms);

  expect([sizesOf(shard), reads.length]).toEqual([['a10', 'a40', 'a50'], 1]);
});

test.for(['#', '!'])('L11: a wake flag that is stored in item %s is cleared there', async (key) => {
  const shard = await openShard({ wakeDeliverer: async () => {} });
  const flagged = () =>
    shard.table
      .items()
      .filter(({ k, w }) => k.S === 'M0' && w?.N === '1')
      .map(({ s }) => s.S);
  await shard.delay('a', [1]);
  expect(flagged()).toEqual(['#']);
  if (key === '!') {
    // As in a table of layout 11.
    await shard.table.put(newShard(0), 'versioned');
    const values = { ':one': { N: '1' } };
    await shard.table.update({ key: { k: 'M0', s: '!' }, update: 'SET #w = :one', values }, 'hint');
  }

  expect(await shard.releaseAfter(1)).toMatchObject({ released: 1 });
  await shard.wakeFlags.clear();

  expect(flagged()).toEqual([]);
});
