/**
 * The peak memory of the largest work, on eight streams at once. A row fails above half of a function's default memory,
 * or above three quarters of 512 MB.
 */
import { putDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { BACKLOG_MEMORY_ROWS } from '../functions/backlog-memory-rows.ts';
import { createFleet } from './fleet.ts';
import { MEMORY_MB, runFunction, type Task } from './function-process.ts';
import { createHistory } from './histories.ts';
import { filterFor, SHAPES, STREAMS } from './replay-cpu-rows.ts';
import { modelPacking } from './replay-rows.ts';
import { INDEXED_SHAPE, writeHistory } from './written-history.ts';

const SMALL_MB = 512;

async function peaksOf(fleet, name: string, task: Task): Promise<Record<string, number>> {
  const usual = await runFunction(fleet, task);
  const small = await runFunction(fleet, { ...task, memoryMb: SMALL_MB });
  const peaks = { [`${name} MiB`]: usual.peakMib, [`${name} at ${SMALL_MB} MB`]: small.peakMib };
  if (usual.peakMib > MEMORY_MB[task.work] / 2 || small.peakMib > 0.75 * SMALL_MB)
    throw new Error(`too much memory: ${JSON.stringify(peaks)}`);
  return peaks;
}

async function measureReplay({ seed, bytes, count, autoExpress = true }) {
  const history = createHistory({ seed, bytes, noise: 1, streams: STREAMS });
  const { fleet } = history;
  const task = { streams: STREAMS, filter: filterFor(bytes) };
  await fleet.run(history.publishUnflushed(count, autoExpress));
  const drafts = await peaksOf(fleet, 'flushes and drafts', { ...task, work: 'draft' });
  await fleet.run(history.flush());
  await fleet.run(history.seal());
  const unpacked = await peaksOf(fleet, 'unpacked scans', { ...task, work: 'scan' });
  const packers = await peaksOf(fleet, 'packers', { ...task, work: 'pack' });
  await modelPacking(history);
  const packed = await peaksOf(fleet, 'packed scans', { ...task, work: 'scan' });
  return { ...drafts, ...unpacked, ...packers, ...packed };
}

async function measureIndexes({ seed }) {
  const fleet = createFleet(seed);
  const streams = STREAMS.slice(0, 3);
  for (const stream of streams) {
    await fleet.run(writeHistory(fleet, INDEXED_SHAPE, stream));
    const { streamId } = await fleet.setUp.log.tail(stream);
    const context = { ...fleet.setUp, table: fleet.table };
    await putDue(context, { kind: 'keys', streamId, dueMs: fleet.clock.nowMs() });
  }
  return await peaksOf(fleet, 'indexers', { streams, work: 'index' });
}

export const MEMORY_ROWS = {
  ...Object.fromEntries(
    Object.entries(SHAPES).map(([name, shape]) => [
      `function memory: ${name}`,
      ({ seed }) => measureReplay({ seed, ...shape }),
    ]),
  ),
  'function memory: key indexes of three streams': measureIndexes,
  ...BACKLOG_MEMORY_ROWS,
};
