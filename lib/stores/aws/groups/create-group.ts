/**
 * Creates, removes and reconfigures groups (PROTOCOL R15). Each operation writes the hot item and
 * the list item in one transaction to keep them consistent.
 */

import type { GroupSettings } from '../../../core/groups/group.ts';
import { newGroupState } from '../../../core/groups/group-state.ts';
import { encodeGroup } from '../../../core/groups/parse-group.ts';
import type { CreateGroupOutcome, GroupKey, NewGroup } from '../../../ports/groups.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexValue, numberValue, textValue } from '../shared/attribute.ts';
import type { Item, TransactionStep } from '../shared/table.ts';
import { groupKey, groupTombstoneKey, hotKey } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { deleteWithTombstone } from '../streams/create-stream.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { encodeGroupItem } from './group-item.ts';
import { bumpGroupsVersion, isStreamGone, underGroupGeneration } from './group-step.ts';
import { encodeNewHot } from './hot-item.ts';

const FIRST_REVISION = 1;

export async function createGroup(
  context: AwsContext,
  stream: CachedStream,
  group: NewGroup,
): Promise<CreateGroupOutcome> {
  const { claimed, first, ...named } = group;
  const state = newGroupState(claimed, group.createdMs);
  const fenced = underGroupGeneration(context, stream, group);
  const result = await transactTracked(fenced, bumpGroupsVersion(stream, first), [
    putNew(encodeGroupItem({ ...named, revision: FIRST_REVISION })),
    putNew(encodeNewHot(hotKey(group.groupId), state, FIRST_REVISION)),
  ]);
  if (result.kind === 'done') return 'created';
  const [tail, item] = result.steps;
  if (isStreamGone(tail, stream)) return 'stream_gone';
  return item?.conditionFailed ? 'taken' : 'moved';
}

/**
 * The tombstone schedules the removal of rows and member names (PROTOCOL R10). Returns false if
 * this incarnation is already gone.
 */
export async function removeGroup(
  context: AwsContext,
  stream: CachedStream,
  group: GroupKey,
): Promise<boolean> {
  const fenced = underGroupGeneration(context, stream, group);
  const result = await deleteWithTombstone(fenced, groupTombstoneKey(group.groupId), [
    { kind: 'delete', key: groupKey(group.streamId, group.name), ...sameIncarnation(group) },
    { kind: 'delete', key: hotKey(group.groupId), condition: 'attribute_exists(#k)' },
  ]);
  return result.kind === 'done';
}

/** Also bumps the tail's group version, because settings affect retention (PROTOCOL T8). */
export async function saveGroupSettings(
  context: AwsContext,
  stream: CachedStream,
  change: {
    readonly group: GroupKey;
    readonly settings: GroupSettings;
    readonly expected: number;
  },
): Promise<boolean> {
  const { group, settings, expected } = change;
  const next = numberValue(expected + 1);
  const fenced = underGroupGeneration(context, stream, group);
  const result = await transactTracked(fenced, bumpGroupsVersion(stream), [
    {
      kind: 'update',
      key: groupKey(group.streamId, group.name),
      update: 'SET #d = :settings, #r = :next',
      condition: '#i = :id AND #r = :expected',
      values: {
        ':settings': textValue(encodeGroup(settings)),
        ':next': next,
        ':id': hexValue(group.groupId),
        ':expected': numberValue(expected),
      },
    },
    {
      kind: 'update',
      key: hotKey(group.groupId),
      // The new version invalidates changes planned under the old settings.
      update: 'SET #r = :next, #x = #x + :one',
      condition: 'attribute_exists(#k)',
      values: { ':next': next, ':one': numberValue(1) },
    },
  ]);
  return result.kind === 'done';
}

function sameIncarnation({ groupId }: GroupKey) {
  return { condition: '#i = :id', values: { ':id': hexValue(groupId) } };
}

function putNew(item: Item): TransactionStep {
  return { kind: 'put', item, condition: 'attribute_not_exists(#k)' };
}
