/** Decodes the items of a table that hold definitions and state (SPEC FD6). */

import { lanesInUse } from '../../../core/groups/plan-lanes.ts';
import { isDamaged } from '../../../core/schedules/schedule.ts';
import { type AuditWatcher, damagedRecord, type RecordKind } from '../../../ports/audit.ts';
import { isIntact } from '../../../ports/mqtt-items.ts';
import type { SmallItems } from '../../../ports/small-items.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { decodePushStatus } from '../../format/push-status.ts';
import type { AwsContext } from '../aws-context.ts';
import { decodeExchange, listedName } from '../exchanges/exchange-item.ts';
import { decodeGroupItem } from '../groups/group-item.ts';
import { decodeHot } from '../groups/hot-item.ts';
import { loadLaneStates } from '../groups/lane-item.ts';
import { decodeRowItem } from '../groups/row-item.ts';
import { createAwsPolicies } from '../policies/aws-policies.ts';
import { createAwsSchedules, STATES as SCHEDULES } from '../schedules/aws-schedules.ts';
import { textIn, textOf } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import {
  EXCHANGES,
  exchangeKey,
  groupListPartition,
  groupPartition,
  hotKey,
  laneMarkerKey,
  SUPER_STREAMS,
} from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { createAwsSmallItems } from '../small-items/aws-small-items.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { decodeSuperStream } from '../super-streams/super-stream-item.ts';

/** The records that belong to no stream. */
export async function auditRecords(
  context: AwsContext,
  watcher: AuditWatcher,
  signal: AbortSignal,
): Promise<void> {
  const { table } = context;
  const schedules = createAwsSchedules(context);
  const audit = async (
    kind: RecordKind,
    k: string,
    load: (name: string, item: Item) => Promise<unknown>,
  ) => {
    for await (const item of queryAll(table, { k })) {
      if (signal.aborted) return;
      const name = textOf(item, 's');
      const record = await load(name, item).catch(ignoreCorrupt);
      if (!record) watcher.found(damagedRecord(kind, name));
    }
  };
  await audit('exchange', EXCHANGES, async (_, listed) => {
    const item = await table.get(exchangeKey(listedName(listed)));
    return item === undefined || decodeExchange(item);
  });
  await audit('super stream', SUPER_STREAMS, async (_, item) => decodeSuperStream(item));
  await audit('schedule', SCHEDULES, async (name) => {
    const stored = await schedules.load(name);
    return stored === undefined || (!isDamaged(stored) && stored.message);
  });
  const policies = await createAwsPolicies(context).load().catch(ignoreCorrupt);
  if (!policies) watcher.found(damagedRecord('document', 'policies'));
  await auditMqtt(createAwsSmallItems(context), watcher, signal);
}

async function auditMqtt(
  smallItems: SmallItems,
  watcher: AuditWatcher,
  signal: AbortSignal,
): Promise<void> {
  for (const kind of ['client', 'retained'] as const) {
    let page: string | undefined;
    do {
      const { items, next } = await smallItems.list(kind, { page });
      for (const { key, value } of items)
        if (!isIntact(kind, value)) watcher.found(damagedRecord(`MQTT ${kind}`, key));
      page = next;
    } while (page !== undefined && !signal.aborted);
  }
}

export async function auditGroups(
  { table }: AwsContext,
  { name: stream, tail: { streamId } }: CachedStream,
  watcher: AuditWatcher,
): Promise<void> {
  const loadGroup = async (item: Item) => {
    const { groupId } = decodeGroupItem(item, streamId);
    for await (const part of queryAll(table, { k: groupPartition(groupId) })) {
      const sortKey = textOf(part, 's');
      if (sortKey === hotKey(groupId).s)
        await loadLaneStates(table, groupId, lanesInUse(decodeHot(part).state));
      else if (sortKey !== laneMarkerKey(groupId).s) decodeRowItem(part);
    }
    return true;
  };
  for await (const item of queryAll(table, { k: groupListPartition(streamId) })) {
    const name = `${stream}/${textOf(item, 's')}`;
    const group = await loadGroup(item).catch(ignoreCorrupt);
    if (!group) watcher.found(damagedRecord('group', name));
    if (item['u'] && !decodePushStatus(textIn(item, 'u')))
      watcher.found(damagedRecord('push status', name));
  }
}
