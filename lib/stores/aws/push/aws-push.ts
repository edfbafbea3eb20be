/** The `Push` port on DynamoDB. A target and its status are attributes of the group's list item. */
import { encodeTarget } from '../../../core/push/parse-target.ts';
import type { PushStatus } from '../../../core/push/push-status.ts';
import type { GroupEntry, GroupKey } from '../../../ports/groups.ts';
import type { Push, TargetChange } from '../../../ports/push.ts';
import { encodePushStatus } from '../../format/push-status.ts';
import type { AwsContext } from '../aws-context.ts';
import { bumpGroupsVersion, failedTail, underGroupGeneration } from '../groups/group-step.ts';
import { hexValue, numberValue, textValue } from '../shared/attribute.ts';
import type { Table, TransactionStep } from '../shared/table.ts';
import { groupKey, hotKey } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { openInbox } from './slot-item.ts';
import { createSurvey, statusOf } from './survey-stream.ts';
import { createWakeUpList, leaseWakeItem, resignWakeItem, sleepRunner } from './wake-item.ts';
import { startRunner, wakeRunner, writeAndWakeRunner } from './wake-runner.ts';

export function createAwsPush(context: AwsContext): Push {
  const { table, streams, runners } = context;
  return {
    saveTarget: (group, change) => saveTarget(context, group, change),
    status: async ({ streamId, name }) => statusOf(await table.get(groupKey(streamId, name))),
    saveStatus: (group, status) => saveStatus(table, group, status),
    survey: createSurvey(context),
    async wake(id) {
      const stream = await streams.cachedById(id);
      if (stream !== undefined) await wakeRunner(context, stream);
    },
    lease: (id, lease) => leaseWakeItem(context, id, lease),
    sleep: (surveyed, sleep) => sleepRunner(context, surveyed, sleep),
    resign: (id, resignation) => resignWakeItem(context, id, resignation),
    ...createWakeUpList(context),
    start: (id) => startRunner(context, id),
    inbox: (slot) => openInbox(context, slot),
    onStart(listener) {
      runners.listener = listener;
    },
  };
}

async function saveTarget(
  context: AwsContext,
  group: GroupKey,
  change: TargetChange,
): Promise<boolean> {
  const stream = await context.streams.cachedById(group.streamId);
  if (stream === undefined) return false;
  const steps = targetSteps(group, change, context.clock.nowMs());
  const fenced = underGroupGeneration(context, stream, group);
  return await writeAndWakeRunner(context, stream, {
    tailStep: bumpGroupsVersion(stream),
    isForced: true,
    async write(tailStep) {
      const result = await transactTracked(fenced, tailStep, steps);
      return { result: result.kind === 'done', tail: failedTail(result, 0) };
    },
  });
}

/** The new version invalidates claims planned with the old target. The change also counts as a use (SPEC PU2). */
function targetSteps(
  { streamId, name, groupId }: GroupKey,
  { target, status, expected }: TargetChange,
  nowMs: number,
): readonly TransactionStep[] {
  const next = numberValue(expected + 1);
  return [
    {
      kind: 'update',
      key: groupKey(streamId, name),
      update: target
        ? 'SET #r = :next, #p = :target, #u = :status'
        : 'SET #r = :next REMOVE #p, #u',
      condition: '#i = :id AND #r = :expected',
      values: {
        ':next': next,
        ':id': hexValue(groupId),
        ':expected': numberValue(expected),
        ...(target && {
          ':target': textValue(encodeTarget(target)),
          ':status': textValue(encodePushStatus(status)),
        }),
      },
    },
    {
      kind: 'update',
      key: hotKey(groupId),
      update: 'SET #r = :next, #x = #x + :one, #u = :now',
      condition: 'attribute_exists(#k)',
      values: { ':next': next, ':one': numberValue(1), ':now': numberValue(nowMs) },
    },
  ];
}

async function saveStatus(table: Table, group: GroupEntry, status: PushStatus): Promise<void> {
  await table.update(
    {
      key: groupKey(group.streamId, group.name),
      lateEffect: 'hint',
      update: 'SET #u = :status',
      condition: '#i = :id AND #r = :revision',
      values: {
        ':status': textValue(encodePushStatus(status)),
        ':id': hexValue(group.groupId),
        ':revision': numberValue(group.revision),
      },
    },
    'once',
  );
}
