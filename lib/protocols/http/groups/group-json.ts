/** Serializers shared by stream and super stream groups (SPEC S10). */

import type { Principal } from '../../../core/access/permission.ts';
import { explanationOf } from '../../../core/groups/failure-reason.ts';
import { GROUP_FIELDS, groupFields } from '../../../core/groups/parse-group.ts';
import type { Start } from '../../../core/log/position.ts';
import { withoutUnset } from '../../../core/values/field-table.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import type { ErrorCounts, LetterCounts } from '../../../services/groups/count-errors.ts';
import type { GroupDescription, GroupMember } from '../../../services/groups/describe-group.ts';
import type { Delivery } from '../../../services/groups/list-deliveries.ts';
import { serializeError } from '../push/push.schemas.ts';
import { serializeGap } from '../read/page-response.ts';
import { RawJson } from '../shared/response.ts';

export function serializeProgress(description: Omit<GroupDescription, 'entry' | 'members'>) {
  const { committed, claimed, oldest, oldestTimeMs = null } = description;
  return {
    committed,
    claimed,
    ...serializeCounts(description),
    ...(description.isAtKeyLimit && { waiting_keys_full: true as const }),
    oldest: oldest === undefined ? null : { offset: oldest, timestamp: oldestTimeMs },
  };
}

type Counts = Pick<
  GroupDescription,
  'depth' | 'lag' | 'lagMs' | 'ready' | 'inflight' | 'deferred' | 'dead' | 'dropped'
>;

export function serializeCounts(counts: Counts) {
  const { depth, lag, lagMs, ready, inflight, deferred, dead, dropped } = counts;
  return { depth, lag: { messages: lag, ms: lagMs }, ready, inflight, deferred, dead, dropped };
}

export function serializeSeek({ offset: next, gap, clamped }: Start) {
  return { next, ...(gap && { gap: serializeGap(gap) }), ...(clamped && { clamped }) };
}

export function serializeMember({ name, untilMs, isActive, inflight, claims }: GroupMember) {
  return { member: name ?? null, until: untilMs, active: isActive, inflight, claims };
}

export function serializeReason(stored: string, reader?: Principal) {
  const { reason, error } = explanationOf(stored);
  return { reason, ...serializeError(error, reader) };
}

export function serializeDelivery(delivery: Delivery, reader?: Principal) {
  const { offset, status, attempt, delays, dueMs, reason, history } = delivery;
  return {
    offset,
    status,
    attempt,
    ...(delays > 0 && { delays }),
    ...(dueMs !== undefined && { due: dueMs }),
    ...(reason !== '' && serializeReason(reason, reader)),
    history: history.map(({ atMs, reason: why }) => ({
      at: atMs,
      ...serializeReason(why, reader),
    })),
  };
}

export function serializeErrorCounts(
  {
    items,
    hasMore,
    keys,
    groups = [],
    queues = [],
    cursor,
  }: ErrorCounts & Partial<LetterCounts> & { readonly cursor?: string | undefined },
  reader: Principal,
) {
  return {
    items: items.map(({ type, count, reason, dueMs }) => ({
      error_type: type,
      count,
      ...(dueMs !== undefined && { next_due_at: dueMs }),
      ...serializeReason(reason, reader),
    })),
    ...(groups.length > 0 && { groups: [...groups] }),
    ...(queues.length > 0 && { queues: [...queues] }),
    ...(keys && {
      keys: { items: [...keys.items], total: keys.total, incomplete: keys.isIncomplete },
    }),
    has_more: hasMore,
    ...(cursor !== undefined && { cursor }),
  };
}

export function serializeGroupEntry({ name, createdMs, settings }: GroupEntry) {
  return { name, created_at: createdMs, settings: serializeGroupSettings(settings) };
}

export function serializeGroupSettings(settings: GroupEntry['settings']) {
  const filter = new RawJson(settings.filter.text ?? 'null');
  const fields = withoutUnset(GROUP_FIELDS, groupFields(settings));
  return { ...fields, filter };
}
