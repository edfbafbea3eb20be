/** Makes a group's totals and its index by due time agree with its rows again (PROTOCOL R15, R22). */
import type { GroupId } from '../../core/groups/group.ts';
import { totalsAfter } from '../../core/groups/group-change.ts';
import { NO_TOTALS } from '../../core/groups/group-state.ts';
import type { StreamId } from '../../core/log/ids.ts';
import { decodeGroupItem } from '../groups/group-item.ts';
import { decodeHot, TOTAL_ATTRIBUTES } from '../groups/hot-item.ts';
import { decodeRowItem, rowSteps } from '../groups/row-item.ts';
import { numberValue, textOf } from '../shared/attribute.ts';
import type { Item, Table } from '../shared/table.ts';
import { DUE_INDEX, groupListPartition, groupPartition, hotKey } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';

/** Yields a description of each repair. */
export async function* repairGroups(table: Table, streamId: StreamId): AsyncGenerator<string> {
  for await (const item of queryAll(table, { k: groupListPartition(streamId) })) {
    const { name, groupId } = decodeGroupItem(item, streamId);
    for await (const repair of repairGroup(table, groupId))
      yield `${repair} of group ${JSON.stringify(name)}`;
  }
}

async function* repairGroup(table: Table, id: GroupId): AsyncGenerator<string> {
  const hot = await table.get(hotKey(id));
  if (hot === undefined) return;
  const all = await Array.fromAsync(queryAll(table, { k: groupPartition(id) }));
  const { copies = [], rows = [] } = Object.groupBy(all, (item) => {
    if (textOf(item, 's').startsWith(DUE_INDEX)) return 'copies';
    return textOf(item, 's') !== hotKey(id).s && item['c'] ? 'rows' : 'others';
  });
  const changes = rows.map((item) => ({ after: decodeRowItem(item) }));
  const totals = totalsAfter(NO_TOTALS, changes);
  const { state } = decodeHot(hot);
  // A group that predates the totals is recounted when it is next used.
  const wrong = state.needsRecount
    ? []
    : TOTAL_ATTRIBUTES.filter(([, field]) => state.totals[field] !== totals[field]);
  if (wrong.length > 0) {
    const update = `SET ${wrong.map(([name]) => `#${name} = :${name}`).join(', ')}`;
    const values = Object.fromEntries(
      wrong.map(([name, field]) => [`:${name}`, numberValue(totals[field])]),
    );
    await table.update({ key: hotKey(id), update, values }, 'repair');
    yield 'recounted the rows';
  }
  const wanted = changes
    .flatMap((change) => rowSteps(id, change).slice(1))
    .flatMap((step) => (step.kind === 'put' ? [step.item] : []));
  if (await replaceCopies(table, copies, wanted)) yield 'rebuilt the index of waiting messages';
}

/** Returns whether anything differed. */
async function replaceCopies(
  table: Table,
  stored: readonly Item[],
  wanted: readonly Item[],
): Promise<boolean> {
  const extra = missingFrom(wanted, stored);
  const missing = missingFrom(stored, wanted);
  for (const item of extra)
    await table.delete({ key: { k: textOf(item, 'k'), s: textOf(item, 's') } }, 'repair');
  for (const item of missing) await table.put({ item }, 'repair');
  return extra.length + missing.length > 0;
}

function missingFrom(these: readonly Item[], items: readonly Item[]): readonly Item[] {
  // Decoded, because an earlier release may have encoded the same row differently.
  const textOfCopy = (item: Item) => `${textOf(item, 's')} ${JSON.stringify(decodeRowItem(item))}`;
  const present = new Set(these.map(textOfCopy));
  return items.filter((item) => !present.has(textOfCopy(item)));
}
