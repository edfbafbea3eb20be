/** The process that replay-cpu-rows.ts measures: it packs or scans once, with a copy of the table in memory. */
import { once } from 'node:events';
import process from 'node:process';
import { createAws } from '../../../lib/aws/sdk/create-aws.ts';
import { createPrometheusMeter } from '../../../lib/http/system/prometheus-meter.ts';
import { createSystemClock } from '../../../lib/process/system-clock.ts';
import { createSystemRandom } from '../../../lib/process/system-random.ts';
import { memoryOf } from '../memory.ts';
import { createFleet } from './fleet.ts';
import { FILTERS, readHistory, requirePacked } from './histories.ts';

const [{ work, filter, streams, endpoint, items, nowMs }] = await once(process, 'message');
const clock = { ...createSystemClock(), nowMs: () => nowMs };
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
const { table, open } = createFleet(1);
for (const item of items.splice(0)) await table.put({ item }, 'orphan');
const { store, components } = open({ table, objects, clock });
// Creates the SDK's client, which belongs to a cold start.
await objects.get('absent');

const before = process.cpuUsage();
const scan = (stream: string) => readHistory(components, { stream, filter: FILTERS[filter] });
if (work === 'pack') await store.maintenance.run(new AbortController().signal);
else await Promise.all(streams.map(scan));
const { user, system } = process.cpuUsage(before);
const { peakMib } = await memoryOf(process.pid);
if (work === 'pack') requirePacked(table.items());
close();
process.send({ cpuMicroseconds: user + system, peakMib }, () => process.disconnect());
