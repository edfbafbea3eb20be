/** Decides whether a server or a function may use its table with its bucket (SPEC FD22, FD24). */
import type { Clock } from '../../ports/clock.ts';
import { UnusableTable } from '../../ports/store-error.ts';
import type { Item } from '../shared/table.ts';
import type { Admit } from '../shared/table-layout.ts';
import {
  bindBucket,
  checkObjects,
  checkRecentUse,
  checkRelatives,
  describeMismatch,
  type Pair,
  repairCommand,
} from './bind-bucket.ts';
import { sampleObjects } from './sample-objects.ts';
import { belongsElsewhere, boundBucket, type Standing, standingOf } from './table-standing.ts';

/** A sample can take hundreds of reads, so a refused function does not repeat it for every request. */
const REFUSAL_MS = 10_000;

export interface ProcessPair extends Pair {
  /** Its bucket comes from its stack, and no operator restarts it. */
  readonly isFunction: boolean;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export function createAdmission(pair: ProcessPair): Admit {
  const { name, bucket, clock, isFunction } = pair;
  const checks = [checkRelatives, checkObjects];
  // Functions take their table back from a server at once.
  if (!isFunction) checks.push(checkRecentUse);
  let wasAdmitted = false;
  let refusal: { readonly error: UnusableTable; readonly atMs: number } | undefined;

  async function checkServer(standing: Standing): Promise<void> {
    // An earlier version of this server may have recorded its wrong bucket. A move has its own sample.
    if (!belongsElsewhere(standing, pair)) await requireAnyObject(pair);
    // If a running server took the table back, servers with two buckets would both go on writing.
    if (wasAdmitted && boundBucket(standing, name) !== undefined)
      throw new UnusableTable(
        `${describeMismatch(pair, standing)}. The table has moved since this server started, so restart the server with the right bucket`,
      );
  }

  async function bind(standing: Standing): Promise<void> {
    if (refusal && Math.abs(clock.nowMs() - refusal.atMs) < REFUSAL_MS) throw refusal.error;
    try {
      if (!isFunction) await checkServer(standing);
      await bindBucket(pair, standing.item, checks);
    } catch (error) {
      if (error instanceof UnusableTable) refusal = { error, atMs: clock.nowMs() };
      throw error;
    }
  }

  return async (item: Item | undefined): Promise<void> => {
    const standing = standingOf(item);
    if (boundBucket(standing, name) !== bucket) await bind(standing);
    wasAdmitted = true;
  };
}

/** One object suffices, so that an upgrade does not stop a store that has lost another. */
async function requireAnyObject(pair: Pair): Promise<void> {
  const { name, bucket } = pair;
  const { found, missing } = await sampleObjects(pair);
  if (found > 0 || missing.length === 0) return;
  throw new UnusableTable(
    `table ${name} is not bound to a bucket yet, and ${bucket} lacks its objects, such as ${missing[0]}; check --bucket and --table. If both are right, run ${repairCommand(pair)}`,
  );
}
