/** Decides whether a server or a function may use its table with its bucket (SPEC FD22, FD24). */
import type { Clock } from '../../../ports/clock.ts';
import { UnusableTable } from '../../../ports/store-error.ts';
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
import { searchBucket } from './search-bucket.ts';
import {
  belongsElsewhere,
  boundBucket,
  loadStanding,
  type Standing,
  standingOf,
} from './table-standing.ts';

/** A check can take thousands of reads, so a refused function does not repeat it for every request. */
const REFUSAL_MS = 10_000;
/** `api` and the scheduled functions time out after about a minute, and could then not say why. */
const FUNCTION_CHECK_MS_MAX = 45_000;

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
    // An earlier version of this server may have recorded its wrong bucket. A move has its own check.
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
      await bindBucket(isFunction ? withDeadline(pair, standing) : pair, standing.item, checks);
    } catch (error) {
      if (!(error instanceof UnusableTable)) throw error;
      // Another process may have moved the table here during the check, and then deleted objects.
      if (boundBucket(await loadStanding(pair.table), name) === bucket) return;
      refusal = { error, atMs: clock.nowMs() };
      throw error;
    }
  }

  return async (item: Item | undefined): Promise<void> => {
    const standing = standingOf(item);
    if (boundBucket(standing, name) !== bucket) await bind(standing);
    wasAdmitted = true;
  };
}

function withDeadline(pair: ProcessPair, standing: Standing): Pair {
  const { bucket, clock } = pair;
  const endMs = clock.nowMs() + FUNCTION_CHECK_MS_MAX;
  function requireTime(): void {
    if (clock.nowMs() < endMs) return;
    throw new UnusableTable(
      `${describeMismatch(pair, standing)}. The table cannot move, because a function could not check all of its objects in ${FUNCTION_CHECK_MS_MAX / 1_000} seconds. If ${bucket} is the right bucket, stop all servers, check it with varve audit, and then run ${repairCommand(pair)}`,
    );
  }
  return { ...pair, requireTime };
}

/** One object suffices, so that an upgrade does not stop a store that has lost another. */
async function requireAnyObject(pair: Pair): Promise<void> {
  const { name, bucket } = pair;
  const { found, missing } = await searchBucket(pair, { until: 'found' });
  if (found !== undefined || missing === undefined) return;
  throw new UnusableTable(
    `table ${name} is not bound to a bucket yet, and ${bucket} lacks its objects, such as ${missing}; check --bucket and --table. If both are right, run ${repairCommand(pair)}`,
  );
}
