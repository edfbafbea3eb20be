/** A bucket that has lost all its objects since the restore point. */
import { expect, test } from 'vitest';
import { surveyTable } from '../../../lib/stores/aws/restore/survey-table.ts';
import { undeleteReferenced } from '../../../lib/stores/aws/restore/undelete-referenced.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { openService } from './restored-table.ts';

const HOUR_MS = 3_600_000;
const large = (delay_ms: number) => ({ text: 'x'.repeat(2_000), delay_ms });
const publish = (path: string, ...messages: object[]) => [`POST ${path}/messages`, { messages }];

async function emptiedStage() {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  const bodies = new Map<string, Uint8Array>();
  aws.objects.watch(({ name, bytes }) => bytes && bodies.set(name, bytes));
  const service = openService(aws);
  await service.run(
    ['PUT streams/packed', { storage_class: 'standard', segment_max_bytes: 65_536 }],
    ['PUT streams/express', { storage_class: 'express' }],
    ['PUT exchanges/e', { type: 'fanout', delayed: true }],
    ...Array(8).fill(publish('streams/packed', { text: 'x'.repeat(30_000) })),
    ...Array(3).fill(publish('streams/express', { text: 'bundled' })),
    publish('streams/packed', large(1_000)),
    ...Array(4).fill(HOUR_MS),
    publish('streams/packed', { text: 'loose' }),
    publish('streams/packed', large(HOUR_MS)),
    publish('streams/express', ...Array(150).fill({ text: 'bulk', delay_ms: HOUR_MS })),
    publish('exchanges/e', large(HOUR_MS)),
  );
  const needed = aws.objects.names();
  await aws.objects.deleteMany(needed);
  async function undelete(prefix: string, stems: readonly string[]): Promise<number> {
    expect(stems).toEqual(stems.filter((stem) => stem.startsWith(prefix)).sort());
    const found = [...bodies].filter(([name]) => stems.some((stem) => name.startsWith(stem)));
    for (const [name, bytes] of found) await aws.objects.put(name, bytes);
    return found.length;
  }
  const progress: string[] = [];
  const run = async () =>
    undeleteReferenced(
      { table: aws.table, undelete, progress: (text) => progress.push(text) },
      await surveyTable(aws.table, () => {}),
    );
  return { ...service, bodies, needed, progress, run };
}

test('FD11: chunks, bundles, pieces, delayed bodies and accepted losses come back, and nothing else', async () => {
  const { objects, bodies, needed, progress, run, audit } = await emptiedStage();
  const skipped = `${needed.find((name) => name.includes('/s/')).split('/s/')[0]}/x/0-0`;
  bodies.set(skipped, new Uint8Array());
  for (const kind of [/\/c\/\w+$/, /\/c\/\w+-3$/, /\/s\//, /\/h\//])
    expect(needed).toContainEqual(expect.stringMatching(kind));

  expect(await run()).toBe(needed.length + 1);
  expect(objects.names()).toEqual([...needed, skipped].sort());
  expect(bodies.size).toBeGreaterThan(needed.length + 1);
  expect(await audit()).toEqual([]);
  expect(progress.at(-1)).toContain(`undeleted ${needed.length + 1} objects`);
});

test('FD11: a stream with a damaged record gets all its objects back', async () => {
  const { table, objects, bodies, run } = await emptiedStage();
  const tail = table.items().find(({ k }) => k.S === 'T=packed');
  await table.put({ item: { ...tail, b: { S: 'damaged' } } }, 'repair');
  await run();
  const id = Buffer.from(tail.i.B).toString('hex');
  const own = [...bodies.keys()].filter((name) => name.includes(id));
  expect(objects.names().filter((name) => name.includes(id))).toEqual(own.sort());
});
