/** Makes a restored table the owner of the objects that it shares with its original (SPEC FD13, PROTOCOL R42). */
import type { AuditFinding } from '../../../ports/audit.ts';
import { ReplacedTable, StoreError } from '../../../ports/store-error.ts';
import { loadUptimeRecord } from '../maintenance/uptime-item.ts';
import type { Objects } from '../shared/objects.ts';
import type { Table } from '../shared/table.ts';
import { describeHolder, ensureClaim, loadHolder, moveClaim } from './bucket-claim.ts';
import { markIfReplaced, type NamedTable } from './guard-replaced.ts';
import {
  IDLE_MS_MIN,
  judgeHolder,
  planTakeOver,
  type TakeOverContext,
  type TakeOverRequest,
} from './plan-take-over.ts';
import {
  loadRecord,
  loadSuccession,
  loadSuccessor,
  removeRecord,
  saveRecord,
  type TableIdentity,
} from './replacement-record.ts';
import {
  clearMark,
  describePending,
  isUnrepairedCopy,
  loadStanding,
  mayUse,
  originalInBucket,
  type Placement,
  pendingTakeOver,
  recordedBucket,
  type Standing,
  servedBucket,
  storeName,
  unreplacedOriginals,
} from './table-standing.ts';

export interface TakeOver {
  readonly reports: readonly string[];
  /** The originals that remain, in any bucket. Undefined if the original is unknown. */
  readonly pending: readonly Placement[] | undefined;
  readonly ownBucket: string | undefined;
  readonly isOwner: boolean;
}

/** It can be interrupted and repeated. Throws a refusal that leaves nothing else to do. */
export async function takeOver(
  context: TakeOverContext,
  request: TakeOverRequest,
): Promise<TakeOver> {
  const { table, objects } = context;
  const plan = await planTakeOver(context, request);
  const { self, originals, decision, isReturn, pending, ownBucket } = plan;
  const mayBeDrill = request.isRepair && !request.isRequired && !isReturn;
  if (decision.kind === 'replace') await recordTakeOver(objects, self, decision.owners);
  else if (!mayBeDrill) throw new Error(`took nothing over: ${decision.reason}`);
  // A copy can also have inherited the mark.
  await changeStanding(context, (read) => clearMark(table, read));
  if (decision.kind === 'refused')
    return {
      reports: [`took nothing over: ${decision.reason}`, ...(await claimAsClone(context))],
      pending,
      ownBucket,
      isOwner: false,
    };
  const names = [...originals, ...decision.owners.map((owner) => owner.name)];
  const replaced = await confirmReplaced(objects, self, names);
  const reports: string[] = [];
  for (const name of replaced) reports.push(await stopReplaced(context, name, request));
  reports.push(...(await claimAsOwner(context)));
  const remaining = pending?.filter(({ name }) => !replaced.has(name));
  return { reports, pending: remaining, ownBucket: context.bucket, isOwner: true };
}

async function recordTakeOver(
  objects: Objects,
  self: TableIdentity,
  owners: readonly TableIdentity[],
): Promise<void> {
  for (const owner of owners) {
    const lineages = [...new Set([self.lineage, owner.lineage])].filter((one) => one !== undefined);
    await saveRecord(objects, { ...self, name: owner.name }, { by: self.name, lineages });
  }
  // Last, so that an interruption leaves no owner instead of two.
  if (await loadRecord(objects, self)) await removeRecord(objects, self.name);
}

async function claimAsOwner(context: TakeOverContext): Promise<readonly string[]> {
  const standing = await loadStanding(context.table);
  if (standing.item === undefined) return [];
  const holder = await ensureClaim(context, standing);
  return holder === context.name ? [] : [await claimFrom(context, standing, holder)];
}

/** A clone claims its new bucket. A refreshed one follows the earlier clone there, and must not replace their common original. */
async function claimAsClone(context: TakeOverContext): Promise<readonly string[]> {
  const { name, bucket, table, objects } = context;
  const standing = await loadStanding(table);
  const originals = unreplacedOriginals(standing, name);
  const isClone = originals.length > 0 && !originalInBucket(standing, context);
  if (!isClone || !mayUse({ bucket: servedBucket(standing, name) }, bucket)) return [];
  const holder = await ensureClaim(context, standing);
  if (holder === name || (await judgeHolder(context, holder))) return [];
  for (const original of originals) {
    const { owner } = await loadSuccession(objects, { ...original, lineage: standing.lineage });
    if (owner === holder) return [];
  }
  return [await claimFrom(context, standing, holder)];
}

async function claimFrom(
  context: TakeOverContext,
  standing: Standing,
  earlier: string,
): Promise<string> {
  const holder = await moveClaim(context, standing);
  if (holder !== context.name)
    throw new Error(
      `table ${holder} has claimed the bucket meanwhile; stop it, and repeat the command`,
    );
  return `claimed the bucket from table ${earlier}, which no longer deletes objects in it`;
}

/** Ends the table's life as an unrepaired copy. One that does not know its name stays so, and every repair says it. */
export async function adoptName(
  context: TakeOverContext,
  { pending, ownBucket, isOwner }: TakeOver,
): Promise<void> {
  if (pending === undefined) return;
  const { name, bucket, table } = context;
  const self = { name, bucket: ownBucket };
  // Apart from the recorded bucket, so that a repair with a wrong --bucket can simply be repeated (SPEC FD15).
  const elsewhere = !mayUse(self, bucket) && { repaired: { name, bucket } };
  await changeStanding(context, (read) =>
    storeName(table, read, { self, originals: pending, isOwner, ...elsewhere }),
  );
}

/** A finding if the table must not serve. */
export async function auditStanding({
  name,
  table,
  objects,
}: NamedTable): Promise<AuditFinding | undefined> {
  const standing = await loadStanding(table);
  const kind = 'corrupt';
  if (isUnrepairedCopy(standing, name)) {
    const what = `table ${name} is a copy of ${standing.storedName} that was never repaired; stop all writers, and run varve audit --repair --take-over`;
    return { kind, what };
  }
  const successor =
    (await loadSuccessor(objects, { name, lineage: standing.lineage })) ?? standing.successor;
  return successor === undefined ? undefined : { kind, what: new ReplacedTable(successor).message };
}

/** Undefined unless the table deletes no objects in this bucket (SPEC FD18, FD21). */
export async function deletionWarning(context: TakeOverContext): Promise<string | undefined> {
  const standing = await loadStanding(context.table);
  const pending = pendingTakeOver(standing, context);
  if (pending) return describePending(pending);
  const holder = (await loadHolder(context, standing)) ?? context.name;
  return holder === context.name ? undefined : describeHolder(context, standing, holder);
}

/** Only a warning, because the stage may have been stopped just now (SPEC FD17). */
export async function servingWarning({
  name,
  table,
  nowMs,
}: TakeOverContext): Promise<string | undefined> {
  const standing = await loadStanding(table);
  const bucket = recordedBucket(standing) ?? '';
  // A copy has inherited its record of maintenance.
  if (standing.storedName !== name || originalInBucket(standing, { name, bucket }))
    return undefined;
  const uptime = await loadUptimeRecord(table);
  if (uptime === undefined || nowMs() - uptime.seenMs >= IDLE_MS_MIN) return undefined;
  return `table ${name} may be serving, because its maintenance ran in the last ten minutes; a repair ends its claims and changes its source ids, so check that --table names the restored table`;
}

/** Returns the tables whose records lead from the originals to this table. */
async function confirmReplaced(
  objects: Objects,
  self: TableIdentity,
  originals: readonly string[],
): Promise<ReadonlySet<string>> {
  const names = new Set<string>();
  for (const name of originals) {
    const { replaced, owner } = await loadSuccession(objects, { ...self, name });
    if (owner !== self.name)
      throw new Error(`another repair has replaced table ${name} meanwhile; repeat the command`);
    for (const one of replaced) names.add(one);
  }
  return names;
}

/** Marks a replaced table now, because its maintenance may be off, or of a version that reads no record. */
async function stopReplaced(
  { objects, tableNamed }: TakeOverContext,
  name: string,
  { isRequired, replaces }: TakeOverRequest,
): Promise<string> {
  const table = tableNamed(name);
  try {
    await markIfReplaced({ name, table, objects });
    return `took over from table ${name}, which now refuses requests`;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    // Without the mark, a later restore of that table would not be refused.
    if (isRequired && (!replaces.includes(name) || (await isReadable(table))))
      throw new Error(
        `cannot mark table ${name} as replaced (${error.message}); allow dynamodb:UpdateItem on it, or add --replaces ${name} if it was deleted, and repeat the command`,
        { cause: error },
      );
    return `took over from table ${name}, but could not mark it (${error.message}); if it exists, its maintenance will, unless that is older than 0.6.0`;
  }
}

async function isReadable(table: Table): Promise<boolean> {
  try {
    await loadStanding(table);
    return true;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    return false;
  }
}

/** Only the table's own maintenance competes, and it writes once. */
async function changeStanding(
  { table }: NamedTable,
  write: (read: Standing) => Promise<boolean>,
): Promise<void> {
  for (;;) {
    const read = await loadStanding(table);
    if (read.item === undefined || (await write(read))) return;
  }
}
