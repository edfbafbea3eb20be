/**
 * Binds a table to its bucket, and moves it to another (SPEC FD22-FD25, PROTOCOL R42). A process with another bucket
 * must not even read, because a release or a receive that misses an object gives up its messages.
 */
import type { Random } from '../../../ports/random.ts';
import { UnusableTable, unavailableError } from '../../../ports/store-error.ts';
import { type Activity, loadActivity, loadUptimeRecord } from '../maintenance/uptime-item.ts';
import type { Item } from '../shared/table.ts';
import { describeClaim, isEmptyBucket, loadHolder } from './bucket-claim.ts';
import { IDLE_MS_MIN, type TakeOverContext } from './plan-take-over.ts';
import { type Search, searchBucket } from './search-bucket.ts';
import {
  auditFlags,
  bindingUpdate,
  boundBucket,
  expectedBucket,
  loadStanding,
  originalInBucket,
  ownBucket,
  type Standing,
  servedBucket,
  standingOf,
} from './table-standing.ts';

const ATTEMPTS_MAX = 8;

/** The table and the bucket that a process was given. */
export interface Pair extends Omit<TakeOverContext, 'tableNamed'>, Pick<Search, 'requireTime'> {
  readonly random: Pick<Random, 'hex128'>;
}

/** Returns why the table cannot move to the pair's bucket, with the fix. */
export type MoveCheck = (pair: Pair, standing: Standing) => Promise<string | undefined>;

/** Sends no request if `item` binds the table to this bucket. Returns the bucket that the table has left, if any. */
export async function bindBucket(
  pair: Pair,
  item: Item | undefined,
  checks: readonly MoveCheck[],
): Promise<string | undefined> {
  const { name, bucket, table, random } = pair;
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const standing = attempts === 0 ? standingOf(item) : await loadStanding(table);
    if (boundBucket(standing, name) === bucket) return undefined;
    const update = bindingUpdate(standing, pair);
    const own = expectedBucket(standing, name) ?? bucket;
    if (own === bucket) {
      if ((await table.update(update, 'versioned')).kind === 'done') return undefined;
      continue;
    }
    // A process that has started meanwhile has recorded its uptime, and may have added objects.
    const { unchanged } = await requireMovable(pair, standing, checks);
    const moved = await table.transact([{ kind: 'update', ...update }, unchanged], random.hex128());
    if (moved.kind === 'done') return own;
  }
  throw unavailableError(`the layout item of table ${name} conflicted ${ATTEMPTS_MAX} times`);
}

/** It only reads. Returns the table's activity from before the checks. */
export async function requireMovable(
  pair: Pair,
  standing: Standing,
  checks: readonly MoveCheck[],
): Promise<Activity> {
  const activity = await loadActivity(pair.table);
  let obstacle = checkFunctions(pair, activity);
  for (const check of checks) obstacle ??= await check(pair, standing);
  if (obstacle === undefined) return activity;
  throw new UnusableTable(
    `${describeMismatch(pair, standing)}. The table cannot move, because ${obstacle}`,
  );
}

export function describeMismatch({ name, bucket }: Pair, standing: Standing): string {
  return `table ${name} belongs to the bucket ${expectedBucket(standing, name)}, not ${bucket}; check --bucket and --table (VARVE_BUCKET and VARVE_TABLE)`;
}

export function repairCommand(pair: Pair): string {
  return `varve audit --repair ${auditFlags(pair)}`;
}

function checkFunctions(
  { name, bucket, nowMs }: Pair,
  { functionRun }: Activity,
): string | undefined {
  // A copy has inherited the run of its original.
  if (functionRun?.table !== name || functionRun.bucket === bucket) return undefined;
  if (nowMs() - functionRun.seenMs >= IDLE_MS_MIN) return undefined;
  return "a stage's functions maintained it in the last ten minutes. To move it, stop them, copy the bucket, and wait ten minutes";
}

export async function checkRelatives(pair: Pair, standing: Standing): Promise<string | undefined> {
  const holder = await loadHolder(pair, standing);
  if (holder === pair.name) return undefined;
  // An original that runs a version before 0.8.0 has no claim.
  if (originalInBucket(standing, pair))
    return `its original uses ${pair.bucket}. If the table has not served yet, and its repair named the wrong bucket, run ${repairCommand(pair)}`;
  // A clone that 0.7.0 maintained has recorded no bucket, and its own drill can hold the claim.
  if (holder === undefined || ownBucket(standing, pair.name) === undefined) return undefined;
  return describeClaim(pair, standing, holder);
}

export async function checkObjects(pair: Pair): Promise<string | undefined> {
  const { missing } = await searchBucket(pair, { until: 'missing', requireTime: pair.requireTime });
  if (missing === undefined) return undefined;
  return `${pair.bucket} lacks the object ${missing}. If ${pair.bucket} is the right bucket, stop all servers, and copy the table's objects into it. If some are lost, then run ${repairCommand(pair)}`;
}

/** Servers may have stopped just now for a move, so only a bucket that is evidently no copy must wait. */
export async function checkRecentUse(pair: Pair, standing: Standing): Promise<string | undefined> {
  const { name, bucket, table, nowMs } = pair;
  const served = servedBucket(standing, name);
  // A copy has inherited the uptime of its original.
  if (served === undefined) return undefined;
  const uptime = await loadUptimeRecord(table);
  if (uptime === undefined || nowMs() - uptime.seenMs >= IDLE_MS_MIN) return undefined;
  if (await resemblesCopy(pair, standing, served)) return undefined;
  return `it was maintained in the last ten minutes, and ${bucket} has none of its objects. If ${bucket} is the right bucket, stop all servers, wait ten minutes, and try again`;
}

async function resemblesCopy(pair: Pair, standing: Standing, served: string): Promise<boolean> {
  // A copied claim keeps the name of the bucket that it was written for.
  for (const bucket of [served, pair.bucket])
    if ((await loadHolder({ ...pair, bucket }, standing)) === pair.name) return true;
  const { found, missing } = await searchBucket(pair, { until: 'found' });
  return found !== undefined || (missing === undefined && (await isEmptyBucket(pair.objects)));
}
