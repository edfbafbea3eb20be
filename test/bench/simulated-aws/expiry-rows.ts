/** Streams with one message each reach their `delete_after` together, beside streams with ordinary retention. */

import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { REGISTRY, TOMBSTONES } from '../../../lib/stores/aws/shared/table-key.ts';
import { batchOf } from '../../support/batches.ts';
import { BENCH_SIZE } from './bench-size.ts';
import { createStage, type Stage } from './stage.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const AFTER_MS = 20 * HOUR_MS;
const STREAMS = Math.round(20_000 * BENCH_SIZE);
const LOGS = Array.from({ length: 10 }, (_, at) => `log${at}`);

export const EXPIRY_ROWS = {
  [`delete_after: ${STREAMS} streams at once`]: ({ seed }) => measureExpiry(seed, STREAMS),
};

export function measureExpiry(seed: number, streams: number): Promise<object> {
  const stage = createStage(seed);
  return stage.run(measure(stage, streams));
}

async function measure(stage: Stage, streams: number): Promise<object> {
  const { fastApi, clock, totals } = stage;
  const batch = batchOf('event');
  const seen = watchTable(stage);
  for (const stream of LOGS) await declareStream(fastApi, stream, { max_age: 10 * MINUTE_MS });
  for (let at = 0; at < streams; at++) {
    const entry = {
      name: `chat${at}`,
      streamId: fastApi.random.hex128(),
      createdMs: clock.nowMs(),
    };
    await fastApi.catalog.create({ ...entry, settings: { delete_after: AFTER_MS } });
    await publishMessages(fastApi, { stream: entry.name, batch });
  }
  await stage.sleep(AFTER_MS - HOUR_MS);
  for (let minutes = 0; seen.swept < streams; minutes += 2) {
    if (minutes > 600)
      throw new Error(
        `only ${seen.deletedMs.length} streams were deleted, and ${seen.swept} swept`,
      );
    for (const stream of LOGS) await publishMessages(fastApi, { stream, batch });
    await stage.sleep(2 * MINUTE_MS);
  }
  const lateMs = Math.max(
    seen.lateMs,
    ...seen.tasks.values().map((dueMs) => clock.nowMs() - dueMs),
  );
  if (lateMs > HOUR_MS) throw new Error(`other retention was ${lateMs} ms late`);
  return {
    'deleted in min': (seen.deletedMs.at(-1) - seen.deletedMs[0]) / MINUTE_MS,
    'swept in min': (clock.nowMs() - seen.deletedMs[0]) / MINUTE_MS,
    'other retention late max min': lateMs / MINUTE_MS,
    'write units each': totals.write / streams,
    'read units each': totals.read / streams,
    ...stage.figures(),
  };
}

/** Follows the deletions, the sweeps that find nothing left, and the tasks that drop and remove segments. */
function watchTable({ table, clock }: Stage) {
  const seen = { deletedMs: [], swept: 0, lateMs: 0, tasks: new Map<string, number>() };
  table.watch(({ key: { k, s }, before, after }) => {
    const nowMs = clock.nowMs();
    if (k === REGISTRY && !after) seen.deletedMs.push(nowMs);
    if (k === TOMBSTONES && Number(after?.n?.N) > nowMs + HOUR_MS) seen.swept++;
    if (!/^D\d$/.test(k) || !/^.{12}[sd]/.test(s)) return;
    if (after && !before) seen.tasks.set(s, Math.max(Number.parseInt(s.slice(0, 12), 16), nowMs));
    if (after || !before) return;
    seen.lateMs = Math.max(seen.lateMs, nowMs - seen.tasks.get(s));
    seen.tasks.delete(s);
  });
  return seen;
}
