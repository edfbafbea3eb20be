/** Serializers shared by stream and super stream groups (SPEC S10). */

import { groupFields } from '../../core/groups/parse-group.ts';
import type { GroupEntry } from '../../ports/groups.ts';
import type { GroupDescription, GroupMember } from '../../services/groups/describe-group.ts';
import type { Delivery } from '../../services/groups/list-deliveries.ts';
import type { SeekResult } from '../../services/groups/seek-group.ts';
import { serializeGap } from '../read/page-response.ts';
import { RawJson } from '../shared/response.ts';

export function serializeProgress(description: Omit<GroupDescription, 'entry' | 'members'>) {
  const { committed, claimed, oldest, oldestTimeMs = null } = description;
  return {
    committed,
    claimed,
    ...serializeCounts(description),
    oldest: oldest === undefined ? null : { offset: oldest, timestamp: oldestTimeMs },
  };
}

type Counts = Pick<
  GroupDescription,
  'lag' | 'lagMs' | 'ready' | 'inflight' | 'deferred' | 'dead' | 'dropped'
>;

export function serializeCounts({ lag, lagMs, ready, inflight, deferred, dead, dropped }: Counts) {
  return { lag: { messages: lag, ms: lagMs }, ready, inflight, deferred, dead, dropped };
}

export function serializeSeek({ next, gap, clamped }: SeekResult) {
  return { next, ...(gap && { gap: serializeGap(gap) }), ...(clamped && { clamped }) };
}

export function serializeMember({ name, untilMs, isActive, inflight, claims }: GroupMember) {
  return { member: name ?? null, until: untilMs, active: isActive, inflight, claims };
}

export function serializeDelivery(delivery: Delivery) {
  const { offset, status, attempt, delays, dueMs, reason, history } = delivery;
  return {
    offset,
    status,
    attempt,
    ...(delays > 0 && { delays }),
    ...(dueMs !== undefined && { due: dueMs }),
    ...(reason !== '' && { reason }),
    history: history.map(({ atMs, reason: why }) => ({ at: atMs, reason: why })),
  };
}

export function serializeGroupEntry({ name, createdMs, settings }: GroupEntry) {
  const filter = new RawJson(settings.filter.text ?? 'null');
  return { name, created_at: createdMs, settings: { ...groupFields(settings), filter } };
}
