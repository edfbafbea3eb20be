/** Checks that the bodies of delayed messages exist. A release deletes them, so a restored table can refer to deleted ones. */

import { streamId } from '../../core/log/ids.ts';
import { delayedObjectName } from '../../format/object-key.ts';
import type { AuditWatcher } from '../../ports/audit.ts';
import type { AwsContext } from '../aws-context.ts';
import { listBulks, pendingTimers } from '../delayed/bulk-item.ts';
import { holderKey } from '../delayed/delayed-bodies.ts';
import { hasTarget } from '../delayed/list-delayed.ts';
import { decodeTimer, type StoredTimer } from '../delayed/timer-item.ts';
import type { Table } from '../shared/table.ts';
import { TIMER_SHARDS, timerPartition } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';

export async function auditDelayed(
  { table, objects }: AwsContext,
  watcher: AuditWatcher,
  signal: AbortSignal,
): Promise<void> {
  for await (const timer of timersInObjects(table)) {
    if (signal.aborted) return;
    const { message, body } = timer;
    if (body.kind === 'inline') continue;
    const name = delayedObjectName(streamId(message.target.id), body.ulid);
    if (await objects.getRange(name, { start: 0, end: 1 })) continue;
    const [holder] = await table.transactGet([holderKey(timer)]);
    if (holder === undefined || !(await hasTarget(table, message))) continue;
    const subject = `delayed message ${message.id}${timer.bulk ? ' and the rest of its request' : ''}`;
    const what = `${subject} for ${JSON.stringify(message.target.name)}: object ${name} is missing`;
    // A release passes over such a message by itself.
    (watcher.skipped ?? watcher.found)({ kind: 'dangling', what });
  }
}

/** One message stands for its bulk. */
export async function* timersInObjects(table: Table): AsyncGenerator<StoredTimer> {
  for (let shard = 0; shard < TIMER_SHARDS; shard++)
    for await (const item of queryAll(table, { k: timerPartition(shard) }))
      if (item['o']) yield decodeTimer(item);
  for (const bulk of await listBulks(table)) yield* (await pendingTimers(table, bulk)).slice(0, 1);
}
