/** The process that function-process.ts starts: it maintains or scans, with a copy of the table in memory. */
import { once } from 'node:events';
import process from 'node:process';
import { createAws } from '../../../lib/stores/aws/sdk/create-aws.ts';
import { loadKeyIndexes } from '../../../lib/stores/aws/segments/key-index-list.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { memoryOf } from '../memory.ts';
import { createFleet } from './fleet.ts';
import { FILTERS, readHistory, requirePacked } from './histories.ts';

/** The compiler has optimized most of the code by then. A busy function uses as much in under 20 seconds. */
const WARM_UP_MICROSECONDS = 10_000_000;
const WARM_UP_PASSES_MAX = 10;

/** More than the steps of the largest index. */
const INDEX_RUNS = 12;

const [task] = await once(process, 'message');
const { work, filter, streams, memoryMb, endpoint, items } = task;
const clock = { ...createSystemClock(), nowMs: () => task.nowMs };
const { objects, close } = createAws({
  region: 'us-east-1',
  endpoint,
  credentials: { accessKeyId: 'bench', secretAccessKey: 'bench' },
  bucket: 'bucket',
  table: 'unused',
  clock,
  random: createSystemRandom(),
  meter: createPrometheusMeter(),
});

/** Starts with empty caches, and returns the CPU microseconds of all threads. */
async function runPass(): Promise<number> {
  const { table, open } = createFleet(1);
  for (const item of items) await table.put({ item }, 'orphan');
  const { store, components } = open({ table, objects, clock, memoryMb });
  const before = process.cpuUsage();
  const scan = (stream: string) => readHistory(components, { stream, filter: FILTERS[filter] });
  const maintain = () => store.maintenance.run(new AbortController().signal);
  if (work === 'scan') await Promise.all(streams.map(scan));
  else await maintain();
  for (let run = 1; work === 'index' && run < INDEX_RUNS; run++) {
    task.nowMs += 60_000;
    await maintain();
  }
  const { user, system } = process.cpuUsage(before);
  if (work === 'pack') requirePacked(table.items());
  if (work === 'index')
    for (const stream of streams) await requireIndexed(table, await components.log.tail(stream));
  return user + system;
}

async function requireIndexed(table, { streamId, next }): Promise<void> {
  const { indexes } = await loadKeyIndexes(table, streamId);
  // The last event is not packed.
  if (indexes.at(-1)?.end !== next - 1) throw new Error('a stream was not indexed');
}

async function runWarm(usedBefore: number): Promise<number> {
  let used = usedBefore;
  for (let passes = 1; used < WARM_UP_MICROSECONDS && passes < WARM_UP_PASSES_MAX; passes++)
    used += await runPass();
  return await runPass();
}

// Creates the SDK's client, which belongs to a cold start.
await objects.get('absent');
const cold = await runPass();
const { peakMib } = await memoryOf(process.pid);
const warm = task.warmsUp ? await runWarm(cold) : undefined;
close();
process.send({ cold, warm, peakMib }, () => process.disconnect());
