/**
 * Commits a plan that stores no message. If its messages were duplicates by value, it still advances the ids of their
 * publishers, and records their keys (SPEC P11). That is one idempotent update without an object, so a lost response
 * needs no recovery.
 */

import type { AwsContext } from '../aws-context.ts';
import { markDuplicatesDelivered } from '../exchanges/record-item.ts';
import { type Attempt, conflictWith } from './commit-attempt.ts';
import { advanceUpdate } from './commit-update.ts';
import { maintainAfterCommit } from './maintain-tail.ts';
import type { PlannedCommit } from './planned-commit.ts';
import { storeNewNames } from './publisher-list.ts';

export async function advancePublishers(
  context: AwsContext,
  commit: PlannedCommit,
): Promise<Attempt> {
  const { table, streams } = context;
  const { outcomes, publishers, recordedKeys, exchangeRecords } = commit.plan;
  await markDuplicatesDelivered(table, commit.stream.name, exchangeRecords);
  if (publishers.size + recordedKeys.length === 0) return { kind: 'done', outcomes };

  await storeNewNames(context, commit);
  const result = await table.update({ ...advanceUpdate(commit), lateEffect: 'concurrent' }, 'once');
  const stream = await streams.adopt(commit.stream.name, result.item);
  if (result.kind === 'conflict') return conflictWith(stream);
  if (stream !== undefined) await maintainAfterCommit(context, stream);
  await commit.values.afterCommit(context, commit.plan, stream);
  return { kind: 'done', outcomes };
}
