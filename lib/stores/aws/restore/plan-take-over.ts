/** Decides which tables a restored one replaces, or why it replaces none (SPEC FD13-FD16). It only reads. */
import type { UptimeRecord } from '../../../core/uptime.ts';
import { ReplacedTable, StoreError } from '../../../ports/store-error.ts';
import { loadUptimeRecord } from '../maintenance/uptime-item.ts';
import { isMissingTable, type Table } from '../shared/table.ts';
import { loadHolder } from './bucket-claim.ts';
import type { NamedTable } from './guard-replaced.ts';
import {
  hasPredecessor,
  loadSuccession,
  loadSuccessor,
  type TableIdentity,
} from './replacement-record.ts';
import {
  isUnrepairedCopy,
  loadStanding,
  mayUse,
  type Placement,
  recordedBucket,
  type Standing,
  unreplacedOriginals,
} from './table-standing.ts';

/** A table whose maintenance ran this recently is in use. */
export const IDLE_MS_MIN = 10 * 60_000;
/** Builds that can use an earlier layout do not record when their maintenance runs. */
const UPTIME_LAYOUT = 11;

export interface TakeOverContext extends NamedTable {
  readonly bucket: string;
  readonly region: string;
  /** Another table of the same account and region, without the layout guard. */
  tableNamed(name: string): Table;
  /** By DynamoDB's clock, if that is known. */
  nowMs(): number;
}

export interface TakeOverRequest {
  /** The operator's word that these tables no longer serve. It is needed where that cannot be verified. */
  readonly replaces: readonly string[];
  readonly isRepair: boolean;
  /** The operator has not asked for a takeover, so no table is replaced, however long it has been idle. */
  readonly isDrill: boolean;
  /** Taking nothing over is a failure. */
  readonly isRequired: boolean;
}

export interface MaintenanceRun {
  readonly table: string;
  readonly seenMs: number;
}

interface Refusal {
  readonly kind: 'refused';
  readonly reason: string;
  /** Present if the refusal ends once this run is old enough. */
  readonly recentRun?: MaintenanceRun;
}

type Decision = Refusal | { readonly kind: 'replace'; readonly owners: readonly TableIdentity[] };

interface Family {
  readonly self: TableIdentity;
  readonly originals: readonly string[];
}

export interface TakeOverPlan extends Family {
  readonly decision: Decision;
  /** The table itself was replaced, and is to serve again. */
  readonly isReturn: boolean;
  /** The table's originals in all buckets, before the takeover. Undefined if the original is unknown. */
  readonly pending: readonly Placement[] | undefined;
  /** The bucket that the table records. */
  readonly ownBucket: string | undefined;
}

/** Throws if the table must not even be repaired. */
export async function planTakeOver(
  context: TakeOverContext,
  request: TakeOverRequest,
): Promise<TakeOverPlan> {
  const { name, bucket, table, objects } = context;
  const standing = await loadStanding(table);
  const self = { name, lineage: standing.lineage };
  const isCopy = isUnrepairedCopy(standing, name);
  const successor = await loadSuccessor(objects, self);
  if (!request.isRepair && (isCopy || successor))
    throw new Error(`table ${name} must be repaired before it replaces another; add --repair`);
  // A wrong --table must not hand the objects back.
  const isReturn = successor !== undefined && !isCopy;
  if (isReturn && request.replaces.length === 0) throw new ReplacedTable(successor);
  if (!isReturn) await refuseIfMarked(context, standing, request);

  const known = unreplacedOriginals(standing, name);
  // A clone has a bucket of its own, and its originals still serve from theirs.
  const sharing = known.filter((one) => mayUse(one, bucket)).map((one) => one.name);
  const originals = [...new Set([...sharing, ...request.replaces])].filter((one) => one !== name);
  const ownBucket = recordedBucket(standing);
  const plan = { self, originals, isReturn, ownBucket };
  if (standing.storedName === undefined && originals.length === 0)
    return { ...plan, decision: UNKNOWN_ORIGINAL, pending: undefined };
  const nearest = [sharing[0], known[0]?.name].filter((one) => one !== undefined);
  // The record of a returning table shows that this is its bucket.
  const wrongBucket = isReturn ? undefined : judgeBucket(context, { ownBucket, nearest }, request);
  const decision =
    wrongBucket ??
    (await judgeWithoutOriginals(context, { ...plan, known }, request)) ??
    (await findOwners(context, plan, request));
  const holder = decision.kind === 'replace' ? await loadHolder(context, standing) : undefined;
  const inUse = await judgeHolder(context, holder, request.replaces);
  // A name that was refused may be a mistake, so it is kept only if the table knows no original.
  const named = originals.map((one) => ({ name: one, bucket: ownBucket }));
  return { ...plan, decision: inUse ?? decision, pending: known.length > 0 ? known : named };
}

function refused(reason: string): Refusal {
  return { kind: 'refused', reason };
}

const UNKNOWN_ORIGINAL = refused(
  'the table does not name its original; unless this is a drill, repeat the command with --replaces TABLE',
);

/** A copy that has inherited the mark lacks all that the successors have accepted, and would delete it. */
async function refuseIfMarked(
  { name, objects }: TakeOverContext,
  { successor, storedName, lineage }: Standing,
  { replaces }: TakeOverRequest,
): Promise<void> {
  if (successor === undefined) return;
  const { owner, replaced } = await loadSuccession(objects, { name: successor, lineage });
  // After an interrupted attempt, the records already lead to this table.
  const succession = [storedName, ...replaced, owner];
  const last = succession.findLast((one) => one !== undefined && one !== name) ?? successor;
  if (replaces.includes(last)) return;
  if (storedName === name) throw new ReplacedTable(last);
  throw new Error(
    `table ${name} is a copy of ${storedName ?? 'a table'}, which ${successor} had already replaced, so it lacks the messages since then; restore the table that served at the restore point, which is ${successor} or a table that replaced it. To give up those messages instead, add --replaces ${last}`,
  );
}

/** `nearest` has the nearest original in this bucket, and the nearest of all. */
function judgeBucket(
  { name, bucket }: TakeOverContext,
  { ownBucket, nearest }: Pick<TakeOverPlan, 'ownBucket'> & { readonly nearest: readonly string[] },
  { replaces }: TakeOverRequest,
): Refusal | undefined {
  const [original] = nearest;
  const isConfirmed = replaces.some((one) => original === undefined || nearest.includes(one));
  if (isConfirmed || mayUse({ bucket: ownBucket }, bucket)) return undefined;
  const mismatch = `table ${name} belongs to the bucket ${ownBucket}, not ${bucket}; check --bucket and --table`;
  if (original === undefined) return refused(mismatch);
  return refused(
    `${mismatch}. If ${bucket} is a copy of that bucket, and table ${original} must never serve again, add --replaces ${original}, and another --replaces for any other table that has served from ${bucket}`,
  );
}

/** A table that has taken over has no original in its bucket either, and its command can be repeated. */
async function judgeWithoutOriginals(
  { objects, bucket }: TakeOverContext,
  { self, originals, known: [elsewhere] }: Family & { readonly known: readonly Placement[] },
  { isRequired }: TakeOverRequest,
): Promise<Refusal | undefined> {
  const isExpected = isRequired || elsewhere !== undefined;
  if (originals.length > 0 || !isExpected || (await hasPredecessor(objects, self)))
    return undefined;
  if (elsewhere === undefined)
    return refused(
      `table ${self.name} is no copy of another table; set --table to the restored table, or omit --take-over if that has its original's name`,
    );
  return refused(
    `the original of table ${self.name} belongs to the bucket ${elsewhere.bucket}, not ${bucket}; if table ${elsewhere.name} must never serve again, add --replaces ${elsewhere.name}`,
  );
}

/** Refuses if the holder of the bucket's claim may serve from it. A missing table counts as deleted, since it loses only the claim. */
export async function judgeHolder(
  { name, bucket, tableNamed, nowMs }: TakeOverContext,
  holder: string | undefined,
  replaces: readonly string[] = [],
): Promise<Refusal | undefined> {
  if (holder === undefined || holder === name) return undefined;
  const table = tableNamed(holder);
  try {
    if (recordedBucket(await loadStanding(table)) !== bucket) return undefined;
    return judgeUptime(holder, await loadUptimeRecord(table), nowMs());
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    if (isMissingTable(error) || replaces.includes(holder)) return undefined;
    return refused(
      `cannot read table ${holder} (${error.message}), which has claimed the bucket; if it no longer serves, add --replaces ${holder} and repeat the command`,
    );
  }
}

function judgeUptime(
  table: string,
  uptime: UptimeRecord | undefined,
  nowMs: number,
): Refusal | undefined {
  if (uptime === undefined || nowMs - uptime.seenMs >= IDLE_MS_MIN) return undefined;
  const reason = `the maintenance of table ${table} ran in the last ten minutes; unless this is a drill, stop its functions and servers, wait ten minutes, and repeat the command`;
  return { ...refused(reason), recentRun: { table, seenMs: uptime.seenMs } };
}

/** An original may itself have been replaced, as by an earlier attempt to restore it. */
async function findOwners(
  context: TakeOverContext,
  { self, originals }: Family,
  request: TakeOverRequest,
): Promise<Decision> {
  const { objects } = context;
  const owners = new Map<string, TableIdentity>();
  for (const name of [self.name, ...originals]) {
    const { owner, cycle } = await loadSuccession(objects, { ...self, name });
    if (owner === self.name || cycle.includes(self.name)) continue;
    if (owner === undefined)
      return refused(
        `a return to one of the tables ${cycle.join(', ')} was interrupted; repeat it first`,
      );
    const verdict = await judgeOwner(context, owner, request);
    if (verdict.kind === 'refused') return verdict;
    owners.set(owner, { name: owner, lineage: verdict.lineage });
  }
  const [replaced] = owners.keys();
  if (request.isDrill && replaced !== undefined)
    return refused(`unless this is a drill, add --take-over to replace table ${replaced}`);
  return { kind: 'replace', owners: [...owners.values()] };
}

type Verdict = Refusal | { readonly kind: 'idle'; readonly lineage: number | undefined };

/** A doubt counts as use unless the operator names the table, because a drill must not stop production. */
async function judgeOwner(
  { tableNamed, nowMs }: TakeOverContext,
  name: string,
  { replaces, isRequired }: TakeOverRequest,
): Promise<Verdict> {
  const isNamed = replaces.includes(name);
  const doubt = (cause: string, lineage?: number): Verdict => {
    const reason = `${cause}; if it no longer serves, add --replaces ${name} and repeat the command`;
    return isNamed ? { kind: 'idle', lineage } : refused(reason);
  };
  const table = tableNamed(name);
  try {
    const { layout, lineage } = await loadStanding(table);
    const uptime = await loadUptimeRecord(table);
    const onceIdle: Verdict =
      uptime && layout >= UPTIME_LAYOUT
        ? { kind: 'idle', lineage }
        : doubt(`a version before 0.6.0 may be maintaining table ${name}`, lineage);
    // Waiting would only delay this failure.
    if (isRequired && onceIdle.kind === 'refused') return onceIdle;
    return judgeUptime(name, uptime, nowMs()) ?? onceIdle;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    // A table that is missing here may be serving in another account or region.
    return doubt(`cannot read table ${name} (${error.message})`);
  }
}
