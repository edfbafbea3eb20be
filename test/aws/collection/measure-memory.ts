/** Runs a job on generated streams, and prints its result and the peak memory of the process: `node measure-memory.ts JOB`. */
import process from 'node:process';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { repairTable } from '../../../lib/stores/aws/restore/repair-table.ts';
import { searchBucket } from '../../../lib/stores/aws/restore/search-bucket.ts';
import type { TableSurvey } from '../../../lib/stores/aws/restore/survey-table.ts';
import { undeleteReferenced } from '../../../lib/stores/aws/restore/undelete-referenced.ts';
// The SDK is part of every real process.
import '../../../lib/stores/aws/sdk/create-aws.ts';
import type { GeneratedStream } from './generated-stream.ts';
import { HistoryRig, HOUR_MS, removalStep } from './history-rig.ts';

const UNPACKED = { inSegment: 16, unpacked: 3_000_000 };
const rig = new HistoryRig();

async function audit(): Promise<object> {
  const stream = await rig.add(UNPACKED);
  stream.lateCommits.set(2_000_000, 0);
  rig.nowMs += 5 * HOUR_MS;
  const result = { messages: 0, findings: [] };
  const watcher = {
    found: ({ kind }) => result.findings.push(kind),
    progress({ messages = 0 }) {
      result.messages += messages;
    },
  };
  await createAwsAudit(rig.open()).run(watcher, new AbortController().signal);
  return result;
}

async function repair(): Promise<object> {
  await rig.add(UNPACKED);
  const context = rig.open();
  /** Slower than the table, so that all listings are in use. */
  async function undelete(_: string, stems: readonly string[]): Promise<number> {
    await new Promise(setImmediate);
    return stems.filter((stem) => stem.includes('/c/')).length;
  }
  async function* prepare(survey: TableSurvey): AsyncGenerator<string> {
    yield `undeleted ${await undeleteReferenced({ ...context, undelete, progress() {} }, survey)}`;
  }
  return { reports: await Array.fromAsync(repairTable(context, { prepare })) };
}

async function collect(): Promise<object> {
  const streams: GeneratedStream[] = [];
  for (let count = 0; count < 32; count++)
    streams.push(await rig.add({ inSegment: 8_000, packed: 1, unpacked: 96_000, perSecond: 25 }));
  const context = rig.open();
  async function remove({ id }: GeneratedStream): Promise<void> {
    let hasMore = true;
    while (hasMore) hasMore = await removalStep(context, await context.streams.loadById(id));
  }
  await Promise.all(streams.map(remove));
  return { chunks: streams.reduce((sum, { chunks }) => sum + chunks.count(), 0) };
}

/** As many streams as the check takes at once, of which one is far longer. */
async function move(): Promise<object> {
  const { chunks } = await rig.add(UNPACKED);
  for (let count = 1; count < 32; count++) await rig.add({ ...UNPACKED, unpacked: 16_000 });
  const last = UNPACKED.unpacked - 1;
  chunks.present[last] = 0;
  const { missing } = await searchBucket(rig.open(), { until: 'missing' });
  return { missesLast: missing === chunks.keyAt(last) };
}

const result = await { audit, repair, collect, move }[process.argv[2]]();
process.stdout.write(JSON.stringify({ result, peakMib: process.resourceUsage().maxRSS / 1024 }));
