/**
 * Removes the markers that no request has written for about a day (PROTOCOL R33). A marker's age counts from `t`, the time
 * at which a sweep first saw its generation, so a writer's wrong clock cannot shorten its life.
 */
import type { AwsContext } from '../aws-context.ts';
import { numberValue, textOf } from '../shared/attribute.ts';
import { atGeneration } from '../shared/generations.ts';
import { keyAfter, loadPosition, savePosition } from '../shared/scan-position.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { Item, QueryRequest } from '../shared/table.ts';
import { MARKER_SHARDS, markerPartition } from '../shared/table-key.ts';

const INTERVAL_MS = 3_600_000;
/** One interval can pass before a sweep sees the marker, and one before a sweep finds it expired. */
const LIFETIME_MS = 86_400_000 - 2 * INTERVAL_MS;
/** Leaves most of a partition's write capacity to requests. */
const WRITES_PER_SHARD = 2;
/** All shards hold a page in memory at once. */
const MARKERS_PER_PAGE = 500;
/** Per shard. Leaves most of a run's CPU time to other tasks. */
const PAGES_PER_RUN = 16;

type SweepContext = Pick<AwsContext, 'table' | 'layout' | 'clock'>;

export class MarkerSweep {
  /** By shard, the start of the run in which this process last completed a sweep. */
  readonly #sweptMs = new Map<number, number>();

  async run(context: SweepContext): Promise<void> {
    const nowMs = context.clock.nowMs();
    const sweepIfDue = async (shard: number) => {
      const sweptMs = this.#sweptMs.get(shard);
      if (sweptMs !== undefined && Math.abs(nowMs - sweptMs) < INTERVAL_MS) return;
      if (await sweepShard(context, shard)) this.#sweptMs.set(shard, nowMs);
    };
    await allEnded(Array.from({ length: MARKER_SHARDS }, (_, shard) => sweepIfDue(shard)));
  }
}

/** Sweeps the first page, and continues where the last run stopped. Returns true at the end of the shard. */
async function sweepShard(context: SweepContext, shard: number): Promise<boolean> {
  const { table, clock } = context;
  const k = markerPartition(shard);
  const start = await sweepPage(context, { k });
  if (start === '') return true;
  let from = (await loadPosition(table, k)).next || start;
  for (let pages = 1; pages < PAGES_PER_RUN && from !== ''; pages++) {
    const next = await sweepPage(context, { k, from });
    await savePosition(table, k, { from, next, savedMs: clock.nowMs() });
    from = next;
  }
  return from === '';
}

async function sweepPage(context: SweepContext, range: QueryRequest): Promise<string> {
  const slots = new Slots(WRITES_PER_SHARD);
  const page = await context.table.query({ ...range, limit: MARKERS_PER_PAGE });
  await allEnded(page.items.map((marker) => slots.run(() => sweepMarker(context, marker))));
  return keyAfter(page);
}

async function sweepMarker({ table, clock }: SweepContext, marker: Item): Promise<void> {
  const key = { k: textOf(marker, 'k'), s: textOf(marker, 's') };
  const unchanged = { key, ...atGeneration(marker['g']) };
  const nowMs = clock.nowMs();
  const ageMs = nowMs - seenMs(marker);
  if (ageMs >= LIFETIME_MS) await table.delete(unchanged, 'versioned');
  // A time in the future is from a wrong clock, and would keep the marker until then.
  else if (Number.isNaN(ageMs) || ageMs < -INTERVAL_MS) {
    const values = { ...unchanged.values, ':now': numberValue(nowMs) };
    await table.update({ ...unchanged, update: 'SET #t = :now', values }, 'hint');
  }
}

/** NaN if no sweep has seen this generation, or the time is damaged. */
function seenMs({ t }: Item): number {
  return t !== undefined && 'N' in t ? Number(t.N) : Number.NaN;
}
