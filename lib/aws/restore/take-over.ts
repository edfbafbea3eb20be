/** Makes a restored table the owner of the objects that it shares with its original (SPEC FD13, PROTOCOL R42). */
import type { AuditFinding } from '../../ports/audit.ts';
import { ReplacedTable, StoreError } from '../../ports/store-error.ts';
import { loadUptimeRecord } from '../maintenance/uptime-item.ts';
import type { Objects } from '../shared/objects.ts';
import type { Table } from '../shared/table.ts';
import { markIfReplaced, type NamedTable } from './guard-replaced.ts';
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
  isUnrepairedCopy,
  loadStanding,
  type Standing,
  storeName,
  unreplacedOriginals,
} from './table-standing.ts';

/** A table whose maintenance ran this recently is in use. */
const IDLE_MS_MIN = 10 * 60_000;
/** Builds that can use an earlier layout do not record when their maintenance runs. */
const UPTIME_LAYOUT = 11;

export interface TakeOverContext extends NamedTable {
  /** Another table of the same account and region, without the layout guard. */
  tableNamed(name: string): Table;
  /** By DynamoDB's clock, if that is known. */
  nowMs(): number;
}

export interface TakeOverRequest {
  /** The operator's word that these tables no longer serve. It is needed where that cannot be verified. */
  readonly replaces: readonly string[];
  readonly isRepair: boolean;
}

export interface TakeOver {
  readonly reports: readonly string[];
  /** The tables that a repeated repair should try to replace. Undefined if the original is unknown. */
  readonly pending: readonly string[] | undefined;
}

/** It can be interrupted and repeated. Throws a refusal that leaves nothing else to do. */
export async function takeOver(
  context: TakeOverContext,
  request: TakeOverRequest,
): Promise<TakeOver> {
  const { name, table, objects } = context;
  const standing = await loadStanding(table);
  const self = { name, lineage: standing.lineage };
  const isCopy = isUnrepairedCopy(standing, name);
  const successor = await loadSuccessor(objects, self);
  if (!request.isRepair && (isCopy || successor))
    throw new Error(`table ${name} must be repaired before it replaces another; add --repair`);
  // A wrong --table must not hand the objects back.
  const isReturn = successor !== undefined && !isCopy;
  if (isReturn && request.replaces.length === 0) throw new ReplacedTable(successor);

  const known = [...new Set(unreplacedOriginals(standing, name))].filter((one) => one !== name);
  const originals = [...new Set([...known, ...request.replaces])].filter((one) => one !== name);
  const { owners, refusal } = await findOwners(context, { self, originals }, request);
  if (refusal && (isReturn || !request.isRepair)) throw new Error(`took nothing over: ${refusal}`);
  if (refusal === undefined) await recordTakeOver(objects, self, owners);
  // A copy can also have inherited the mark.
  await changeStanding(context, (read) => clearMark(table, read));
  // A name that was refused may be a mistake, so it is kept only if the table knows no original.
  const pending = known.length > 0 ? known : originals;
  if (refusal) return { reports: [`took nothing over: ${refusal}`], pending };
  if (standing.storedName === undefined && originals.length === 0)
    return { reports: [UNKNOWN_ORIGINAL], pending: undefined };
  return {
    reports: await stopReplaced(context, self, [
      ...originals,
      ...owners.map((owner) => owner.name),
    ]),
    pending: [],
  };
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

const UNKNOWN_ORIGINAL =
  'took nothing over: the table does not name its original; unless this is a drill, repeat the command with --replaces TABLE';

/** Ends the table's life as an unrepaired copy. One that does not know its name stays so, and every repair says it. */
export async function adoptName(context: TakeOverContext, { pending }: TakeOver): Promise<void> {
  if (pending === undefined) return;
  const { name, table } = context;
  await changeStanding(context, (read) => storeName(table, read, { name, originals: pending }));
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
    const what = `table ${name} is a copy of ${standing.storedName} that was never repaired; stop all writers, and run varve audit --repair`;
    return { kind, what };
  }
  const successor =
    (await loadSuccessor(objects, { name, lineage: standing.lineage })) ?? standing.successor;
  return successor === undefined ? undefined : { kind, what: new ReplacedTable(successor).message };
}

interface Family {
  readonly self: TableIdentity;
  readonly originals: readonly string[];
}

type Verdict =
  | { readonly kind: 'idle'; readonly lineage: number | undefined }
  | { readonly kind: 'refused'; readonly reason: string };

/** An original may itself have been replaced, as by an earlier attempt to restore it. */
async function findOwners(
  context: TakeOverContext,
  { self, originals }: Family,
  { replaces }: TakeOverRequest,
): Promise<{ readonly owners: readonly TableIdentity[]; readonly refusal?: string }> {
  const owners = new Map<string, TableIdentity>();
  for (const name of [self.name, ...originals]) {
    const { owner, cycle } = await loadSuccession(context.objects, { ...self, name });
    if (owner === self.name || cycle.includes(self.name)) continue;
    if (owner === undefined) {
      const refusal = `a return to one of the tables ${cycle.join(', ')} was interrupted; repeat it first`;
      return { owners: [], refusal };
    }
    const verdict = await judgeOwner(context, owner, replaces.includes(owner));
    if (verdict.kind === 'refused') return { owners: [], refusal: verdict.reason };
    owners.set(owner, { name: owner, lineage: verdict.lineage });
  }
  return { owners: [...owners.values()] };
}

/** A doubt counts as use unless the operator names the table, because a drill must not stop production. */
async function judgeOwner(
  { tableNamed, nowMs }: TakeOverContext,
  name: string,
  isNamed: boolean,
): Promise<Verdict> {
  const doubt = (cause: string, lineage?: number): Verdict => {
    const reason = `${cause}; if it no longer serves, add --replaces ${name} and repeat the command`;
    return isNamed ? { kind: 'idle', lineage } : { kind: 'refused', reason };
  };
  const table = tableNamed(name);
  try {
    const { layout, lineage } = await loadStanding(table);
    const uptime = await loadUptimeRecord(table);
    if (uptime && nowMs() - uptime.seenMs < IDLE_MS_MIN) {
      const reason = `the maintenance of table ${name} ran in the last ten minutes; unless this is a drill, stop its functions and servers, wait ten minutes, and repeat the command`;
      return { kind: 'refused', reason };
    }
    if (uptime && layout >= UPTIME_LAYOUT) return { kind: 'idle', lineage };
    return doubt(`a version before 0.6.0 may be maintaining table ${name}`, lineage);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    // A table that is missing here may be serving in another account or region.
    return doubt(`cannot read table ${name} (${error.message})`);
  }
}

/** Marks the replaced tables now, because their maintenance may be off, or of a version that reads no record. */
async function stopReplaced(
  context: TakeOverContext,
  self: TableIdentity,
  originals: readonly string[],
): Promise<readonly string[]> {
  const { objects, tableNamed } = context;
  const names = new Set<string>();
  for (const name of originals) {
    const { replaced, owner } = await loadSuccession(objects, { ...self, name });
    if (owner !== self.name)
      throw new Error(`another repair has replaced table ${name} meanwhile; repeat the command`);
    for (const one of replaced) names.add(one);
  }
  const reports: string[] = [];
  for (const name of names) {
    const outcome = await markIfReplaced({ name, table: tableNamed(name), objects }).then(
      () => 'which now refuses requests',
      (error: unknown) => {
        if (!(error instanceof StoreError)) throw error;
        return `but could not mark it (${error.message}); if it exists, its maintenance will, unless that is older than 0.6.0`;
      },
    );
    reports.push(`took over from table ${name}, ${outcome}`);
  }
  return reports;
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
