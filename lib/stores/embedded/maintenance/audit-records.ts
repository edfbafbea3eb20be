/** Decodes the rows of a folder that hold definitions and state (SPEC FD6). */
import type { DatabaseSync } from 'node:sqlite';
import { isDamaged } from '../../../core/schedules/schedule.ts';
import { type AuditWatcher, damagedRecord, type RecordKind } from '../../../ports/audit.ts';
import { isIntact } from '../../../ports/mqtt-items.ts';
import { decodePolicies } from '../../../ports/policies.ts';
import { decodePushStatus } from '../../format/push-status.ts';
import { decodeExchange } from '../exchanges/exchange-table.ts';
import { decodeRow, decodeState } from '../groups/group-codec.ts';
import { decodeRowOf } from '../groups/group-table.ts';
import { decodeScheduleRow } from '../schedules/schedule-table.ts';
import { blobOf, type Row, textOf } from '../sqlite/row-values.ts';
import { decodeStream } from '../streams/stream-table.ts';
import { decodeSuperStream } from '../super-streams/super-stream-table.ts';

const GROUPS = 'consumer_group JOIN stream ON stream.no = consumer_group.stream';
const GROUP_LABEL = "stream.name || '/' || consumer_group.name AS label";

export function auditRecords(database: DatabaseSync, watcher: AuditWatcher): void {
  const audit = (kind: RecordKind, query: string, decode: (row: Row) => unknown) => {
    for (const row of database.prepare(query).iterate())
      if (!succeeds(() => decode(row)))
        watcher.found(damagedRecord(kind, String(row['label'] ?? row['name'])));
  };
  audit('stream', 'SELECT * FROM stream', decodeStream);
  audit('exchange', 'SELECT * FROM exchange', decodeExchange);
  audit('super stream', 'SELECT * FROM super_stream', decodeSuperStream);
  audit('document', "SELECT 'policies' AS name, document FROM policies", (row) =>
    decodePolicies(row['document']),
  );
  audit(
    'group',
    `SELECT ${GROUP_LABEL}, consumer_group.*, stream.id AS stream_id FROM ${GROUPS}`,
    decodeRowOf,
  );
  audit(
    'group',
    `SELECT ${GROUP_LABEL}, content FROM ${GROUPS} JOIN delivery ON delivery.consumer_group = consumer_group.no`,
    (row) => decodeRow(textOf(row, 'content')),
  );
  audit(
    'group',
    `SELECT ${GROUP_LABEL}, group_lane.state FROM ${GROUPS} JOIN group_lane ON group_lane.consumer_group = consumer_group.no`,
    (row) => decodeState(textOf(row, 'state')),
  );
  audit(
    'push status',
    `SELECT ${GROUP_LABEL}, push_status FROM ${GROUPS} WHERE push_status IS NOT NULL`,
    (row) => decodePushStatus(row['push_status']),
  );
  audit('schedule', 'SELECT * FROM schedule', (row) => {
    const stored = decodeScheduleRow(row);
    return !isDamaged(stored) && stored.message;
  });
  for (const kind of ['client', 'retained'] as const)
    audit(
      `MQTT ${kind}`,
      `SELECT key AS name, value FROM mqtt_item WHERE kind = '${kind}'`,
      (row) => isIntact(kind, blobOf(row, 'value')),
    );
}

function succeeds(decode: () => unknown): boolean {
  try {
    return Boolean(decode());
  } catch {
    return false;
  }
}
