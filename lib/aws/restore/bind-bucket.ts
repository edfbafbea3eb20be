/**
 * Binds a table to its bucket, and moves it to another (SPEC FD22-FD25, PROTOCOL R42). A process with another bucket
 * must not even read, because a release or a receive that misses an object gives up its messages.
 */
import type { Random } from '../../ports/random.ts';
import { UnusableTable, unavailableError } from '../../ports/store-error.ts';
import { type Activity, loadActivity } from '../maintenance/uptime-item.ts';
import type { Item } from '../shared/table.ts';
import { describeClaim, loadHolder } from './bucket-claim.ts';
import { IDLE_MS_MIN, type TakeOverContext } from './plan-take-over.ts';
import { sampleObjects } from './sample-objects.ts';
import {
  bindingUpdate,
  boundBucket,
  expectedBucket,
  loadStanding,
  ownBucket,
  pendingTakeOver,
  type Standing,
  standingOf,
} from './table-standing.ts';

const ATTEMPTS_MAX = 8;

/** The table and the bucket that a process was given. */
export interface Pair extends Omit<TakeOverContext, 'tableNamed'> {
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

export function repairCommand({ name, bucket }: Pair): string {
  return `varve audit --repair --store aws --bucket ${bucket} --table ${name}`;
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
  if (pendingTakeOver(standing, pair))
    return `its original uses ${pair.bucket}. If the table has not served yet, and its repair named the wrong bucket, run ${repairCommand(pair)}`;
  // A clone that 0.7.0 maintained has recorded no bucket, and its own drill can hold the claim.
  if (holder === undefined || ownBucket(standing, pair.name) === undefined) return undefined;
  return describeClaim(pair, standing, holder);
}

export async function checkObjects(pair: Pair): Promise<string | undefined> {
  const [missing] = (await sampleObjects(pair)).missing;
  if (missing === undefined) return undefined;
  return `${pair.bucket} lacks the object ${missing}. If ${pair.bucket} is the right bucket, stop all servers, and copy the table's objects into it. If some are lost, then run ${repairCommand(pair)}`;
}
