/** Decides what `varve audit` may do with a bucket that is not its table's own (SPEC FD25, FD52). */
import { UnusableTable } from '../../../ports/store-error.ts';
import {
  bindBucket,
  checkObjects,
  checkRecentUse,
  checkRelatives,
  describeMismatch,
  type MoveCheck,
  type Pair,
  requireMovable,
} from './bind-bucket.ts';
import { planTakeOver, type TakeOverContext, type TakeOverRequest } from './plan-take-over.ts';
import { belongsElsewhere, loadStanding, servedBucket } from './table-standing.ts';
import { deletionWarning } from './take-over.ts';

/** Throws if a repair or a takeover must not move the table to its bucket. It only reads. */
export async function admitChange(
  context: Pair & TakeOverContext,
  request: TakeOverRequest,
  skipsDamage: boolean,
): Promise<void> {
  const standing = await loadStanding(context.table);
  if (!belongsElsewhere(standing, context)) return;
  const { decision } = await planTakeOver(context, request);
  const isRefused = decision.kind === 'refused';
  // The takeover is about to fail, with its own fix.
  if (isRefused && (request.isRequired || !request.isRepair)) return;
  const hasServed = servedBucket(standing, context.name) !== undefined;
  const checks: MoveCheck[] = [];
  // A takeover replaces the relatives, and a copy that has not served may be a drill or a refreshed clone.
  if (isRefused && hasServed) checks.push(checkRelatives);
  // A repair does not look for the objects, so that a damaged store can move, unless it would then give up a stage's messages.
  if (!request.isRepair || (skipsDamage && hasServed)) checks.push(checkObjects);
  checks.push(checkRecentUse);
  await requireMovable(context, standing, checks);
}

/** Follows {@link admitChange}. Reports a move. */
export async function adoptBucket(pair: Pair): Promise<readonly string[]> {
  const { item } = await loadStanding(pair.table);
  const left = item && (await bindBucket(pair, item, []));
  return left ? [`moved table ${pair.name} from the bucket ${left} to ${pair.bucket}`] : [];
}

/** Returns a warning for another bucket. Throws if the audit would accept that bucket's missing objects as lost. */
export async function admitReading(pair: Pair, skipsDamage: boolean): Promise<string | undefined> {
  const standing = await loadStanding(pair.table);
  if (!belongsElsewhere(standing, pair)) return undefined;
  const mismatch = describeMismatch(pair, standing);
  if (!skipsDamage) return `${mismatch}, unless you are checking a copy before a move`;
  throw new UnusableTable(`${mismatch}. To check a copy of the bucket, omit --skip-damaged`);
}

/** Only the table that may delete in a bucket may bring objects back there, or accept their loss. */
export async function requireOwnBucket(context: TakeOverContext, flag: string): Promise<void> {
  const reason = await deletionWarning(context);
  if (reason === undefined) return;
  throw new UnusableTable(
    `${flag} would change the bucket of another table, so a drill must omit it: ${reason}`,
  );
}
