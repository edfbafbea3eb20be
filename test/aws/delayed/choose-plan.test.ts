/** The messages that successive plans of a shard take (PROTOCOL R12, R12e). */
import { expect, test } from 'vitest';
import { requestOrphanScan } from '../../../lib/aws/delayed/request-orphan-scan.ts';
import { bodiesIn } from '../../contract/delayed/timer-steps.ts';
import { range } from '../../support/read/read-steps.ts';
import { layoutOf, openShard, TARGETS } from './shard-steps.ts';

const sizesOf = ({ plans }) =>
  plans.map(({ sendings }) =>
    sendings.map(({ destination, indexes }) => destination.name + indexes.length).join('+'),
  );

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
  { layout: 12, memoryMb: 1_024, counts: [6_000], named: 2 },
  { layout: 12, memoryMb: 512, counts: [5_000, 1_000], named: 2 },
  { layout: 11, memoryMb: 1_024, counts: Array(6).fill(1_000), named: 1_000 },
])(
  'L4: 60 interleaved bulks are merged in layout $layout with $memoryMb MB',
  async ({ layout, memoryMb, counts, named }) => {
    const shard = await openShard({ layout: layoutOf(layout), memoryMb });
    for (const request of range(0, 60))
      await shard.delay(
        'a',
        range(0, 100).map((at) => at * 60 + request),
      );

    await shard.releaseAfter(6_000);

    expect(shard.plans.map(({ count, ids }) => [count, ids.length])).toEqual(
      counts.map((count) => [count, named]),
    );
    expect(await bodiesIn(shard, 'a')).toEqual(range(0, 6_000).map(String));
  },
);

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
  { pointers: 'name their target', sizes: ['a1000', 'b1', 'a1000', 'a1000', 'a1'] },
  { pointers: 'are from an older build', sizes: ['a1000', 'a1000', 'a1000', 'b1', 'a1'] },
])(
  'L4 L18: a burst whose pointers $pointers is released as $sizes',
  async ({ pointers, sizes }) => {
    const shard = await openShard({ layout: layoutOf(11) });
    for (const ms of [1, 2, 3]) await shard.delay('a', Array(1_000).fill(ms));
    await shard.delay('a', [4]);
    await shard.delay('b', [5]);
    if (pointers.includes('older')) await shard.forgetPointerTargets();

    await shard.releaseAfter(5);

    expect(sizesOf(shard)).toEqual(sizes);
  },
);

test('L4 L18: a target that is skipped gets none of its older pointers out of order', async () => {
  const shard = await openShard({ layout: layoutOf(11) });
  await shard.delay('a', Array(10).fill(2));
  await shard.forgetPointerTargets();
  await shard.delay('a', Array(1_010).fill(1));

  await shard.releaseAfter(5);

  expect(await bodiesIn(shard, 'a')).toEqual([...Array(1_010).fill('1'), ...Array(10).fill('2')]);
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

test.for([
  [11, 200],
  [12, 2],
])(
  'L12: in layout %i, a plan for interleaved orphans names %i of them',
  async ([layout, named]) => {
    const shard = await openShard({ layout: layoutOf(layout) });
    await shard.delay(
      'a',
      range(0, 100).map((at) => 3 * at),
    );
    await shard.clock.advance(1);
    await shard.delay('a', range(1, 101));
    await shard.catalog.remove('a', TARGETS.a.id);
    await requestOrphanScan(shard.table, TARGETS.a.id);

    await shard.timers.dropOrphans({ dropped() {}, signal: new AbortController().signal });

    expect(shard.plans.map(({ count, ids }) => [count, ids.length])).toEqual([[200, named]]);
  },
);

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

test.for([
  [11, '!'],
  [12, '#'],
])('L11: in layout %i the wake flag is in item %s, and is cleared there', async ([layout, key]) => {
  const shard = await openShard({ layout: layoutOf(layout), wakeDeliverer: async () => {} });
  const flagged = () =>
    shard.table
      .items()
      .filter(({ k, w }) => k.S === 'M0' && w?.N === '1')
      .map(({ s }) => s.S);
  await shard.delay('a', [1]);
  expect(flagged()).toEqual([key]);

  expect(await shard.releaseAfter(1)).toMatchObject({ released: 1 });
  await shard.wakeFlags.clear();

  expect(flagged()).toEqual([]);
});
