/** Makes a restored group deliver again from a safe offset if its root, rows and lanes disagree (PROTOCOL R36). */

import { LANES } from '../../../core/groups/group-state.ts';
import { planRewind, type RestoredGroup, rewindOffset } from '../../../core/groups/plan-rewind.ts';
import { type Offset, offset } from '../../../core/log/ids.ts';
import { plural } from '../../../core/plural.ts';
import { QUEUE_GROUP } from '../../../core/queues/queue.ts';
import { groupSettingsOf } from '../../../core/queues/queue-settings.ts';
import type { AuditWatcher } from '../../../ports/audit.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { putLease } from '../groups/due-lease.ts';
import { decodeGroupItem } from '../groups/group-item.ts';
import { encodeHot } from '../groups/group-update.ts';
import { decodeHot } from '../groups/hot-item.ts';
import { decodeRowItem, rowSteps } from '../groups/row-item.ts';
import { numberOf, numberValue, textOf } from '../shared/attribute.ts';
import type { Item, Table } from '../shared/table.ts';
import {
  DUE_INDEX,
  groupListPartition,
  groupPartition,
  hotKey,
  isRowKey,
  laneKey,
} from '../shared/table-key.ts';
import { getAll, queryAll } from '../shared/table-reads.ts';
import { keyOf, trackedKeys } from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { noteProblem } from './repair-notes.ts';

interface GroupUnderRepair extends RestoredGroup {
  readonly stream: CachedStream;
  readonly entry: GroupEntry;
  readonly root: Item;
  readonly laneItems: readonly Item[];
  readonly copies: readonly Item[];
}

/** Yields a description of each repair. */
export async function* repairGroups(
  context: AwsContext,
  stream: CachedStream,
): AsyncGenerator<string> {
  const { table } = context;
  for await (const item of queryAll(table, { k: groupListPartition(stream.tail.streamId) })) {
    // The audit reports damaged records.
    const group = await readGroup(table, stream, item).catch(ignoreCorrupt);
    if (group === undefined) continue;
    const { entry, root, next } = group;
    const label = labelOf(entry);
    const from = root['rw'] ? offset(numberOf(root, 'rw')) : rewindOffset(group);
    if (from !== undefined) {
      // Before the writes, so that an interruption cannot lose the report.
      yield `${label} delivers again from offset ${from} (up to ${plural(next - from, 'message')}), because its records may disagree`;
      await rewind(context, group, from);
      continue;
    }
    if (await rebuildIndex(table, group)) yield `rebuilt the index of waiting messages of ${label}`;
    if (numberOf(root, 'r') === entry.revision) continue;
    await table.put({ item: { ...root, r: numberValue(entry.revision) } }, 'repair');
    yield `${label} was being changed; check its settings and its push target`;
  }
}

/** Reports the groups that are certainly torn, also on a table that is in use. */
export async function auditTornGroups(
  context: AwsContext,
  stream: CachedStream,
  { found }: AuditWatcher,
): Promise<void> {
  const { table } = context;
  for await (const item of queryAll(table, { k: groupListPartition(stream.tail.streamId) })) {
    const group = await readGroup(table, stream, item).catch(ignoreCorrupt);
    if (!group || !isTorn(group) || !(await staysTorn(context, group, item))) continue;
    const what = `stream ${JSON.stringify(stream.name)}: the records of ${labelOf(group.entry)} disagree, as after a restore; stop all writers, and run varve audit --repair`;
    found({ kind: 'corrupt', what });
  }
}

/** Rows match a root whose versions were the same before and after they were read (PROTOCOL R20). */
async function staysTorn(
  { table, streams }: AwsContext,
  { stream, root, state }: GroupUnderRepair,
  item: Item,
): Promise<boolean> {
  await getAll(table, trackedKeys(root), 'transactGet');
  const current = await streams.loadById(stream.tail.streamId);
  const group = current && (await readGroup(table, current, item));
  const [after] = await table.transactGet([keyOf(root)]);
  if (!group || !after) return false;
  const { version, rowsVersion } = decodeHot(after).state;
  return (
    version === state.version && rowsVersion === state.rowsVersion && isTorn({ ...group, state })
  );
}

/** Leaves out what a sound group can have too: lanes, an unfinished seek and a listed transaction. */
function isTorn(group: RestoredGroup): boolean {
  const { lanes, seeking } = group.state;
  if (lanes !== undefined || seeking !== undefined) return false;
  return rewindOffset({ ...group, lanes: [], committing: [] }) !== undefined;
}

function labelOf({ name }: GroupEntry): string {
  return name === QUEUE_GROUP ? 'the queue' : `group ${JSON.stringify(name)}`;
}

async function readGroup(
  table: Table,
  stream: CachedStream,
  item: Item,
): Promise<GroupUnderRepair | undefined> {
  const { streamId, first, next } = stream.tail;
  const entry = decodeGroupItem(item, streamId);
  const id = entry.groupId;
  const all = await Array.fromAsync(queryAll(table, { k: groupPartition(id) }));
  const bySortKey = new Map(all.map((one) => [textOf(one, 's'), one]));
  const root = bySortKey.get(hotKey(id).s);
  if (root === undefined) return undefined;
  // The marker of lanes can be the missing part.
  const laneItems = await getAll(
    table,
    Array.from({ length: LANES }, (_, at) => laneKey(id, at + 1)),
  );
  const committing = trackedKeys(root)
    .filter(({ k, s }) => k === groupPartition(id) && isRowKey(s))
    .map(({ s }) => ({ offset: Number(/\d+$/.exec(s)), exists: bySortKey.has(s) }));
  return {
    stream,
    entry,
    root,
    laneItems,
    copies: all.filter((one) => textOf(one, 's').startsWith(DUE_INDEX)),
    state: decodeHot(root).state,
    rows: all.filter((one) => isRowKey(textOf(one, 's'))).map(decodeRowItem),
    lanes: laneItems.map((one) => decodeHot(one).state),
    committing,
    first,
    next,
  };
}

/** The root keeps the offset in `rw` until the last write, because the writes before it remove the evidence. */
async function rewind(context: AwsContext, group: GroupUnderRepair, from: Offset): Promise<void> {
  const { table, clock } = context;
  const { stream, entry, root, laneItems } = group;
  const id = entry.groupId;
  await table.put({ item: { ...root, rw: numberValue(from) } }, 'repair');
  await noteOverflow(table, group, from);
  await rebuildIndex(table, group);
  const { state, rows } = planRewind(group, from);
  for (const step of rows.flatMap((change) => rowSteps(id, change)))
    await (step.kind === 'put'
      ? table.put({ item: step.item }, 'repair')
      : table.delete({ key: step.key }, 'repair'));
  for (const lane of laneItems) await table.delete({ key: keyOf(lane) }, 'repair');
  const dueMs = clock.nowMs();
  await putLease(context, { ...entry, stream: stream.name, dueMs });
  await table.put(
    { item: encodeHot(hotKey(id), { ...state, leaseDueMs: dueMs }, entry.revision) },
    'repair',
  );
}

/** Finished messages that return count towards a queue's limits, and can push out older unfinished ones. */
async function noteOverflow(
  table: Table,
  { stream, entry, state, next }: GroupUnderRepair,
  from: Offset,
): Promise<void> {
  const rules = stream.settings.queue && groupSettingsOf(stream.settings.queue).queue;
  if (!rules?.dropsHead) return;
  const { maxLength, maxBytes } = rules;
  const depthMax = Math.min(
    next - from + state.totals.open + state.totals.parked,
    next - stream.tail.first,
  );
  const fits =
    depthMax <= (maxLength ?? depthMax) && (maxBytes === null || stream.tail.bytes <= maxBytes);
  if (fits) return;
  const what = `queue ${JSON.stringify(stream.name)} may exceed its length limit by delivering again, and then drops its oldest messages`;
  await noteProblem(table, entry.groupId, what);
}

/** Returns whether the copies of parked rows differed from the rows. */
async function rebuildIndex(
  table: Table,
  { entry, rows, copies }: GroupUnderRepair,
): Promise<boolean> {
  const wanted = rows
    .flatMap((after) => rowSteps(entry.groupId, { after }).slice(1))
    .flatMap((step) => (step.kind === 'put' ? [step.item] : []));
  const extra = missingFrom(wanted, copies);
  const missing = missingFrom(copies, wanted);
  for (const item of extra) await table.delete({ key: keyOf(item) }, 'repair');
  for (const item of missing) await table.put({ item }, 'repair');
  return extra.length + missing.length > 0;
}

function missingFrom(these: readonly Item[], items: readonly Item[]): readonly Item[] {
  // Decoded, because an earlier release may have encoded the same row differently.
  const textOfCopy = (item: Item) => `${textOf(item, 's')} ${JSON.stringify(decodeRowItem(item))}`;
  const present = new Set(these.map(textOfCopy));
  return items.filter((item) => !present.has(textOfCopy(item)));
}
