/**
 * Advances the ids of named publishers whose messages were all duplicates by value, and records their keys (SPEC P11).
 * This is one idempotent update without an object, so a lost response needs no recovery.
 */

import type { AwsContext } from '../aws-context.ts';
import { bytesValue, hexValue, numberValue } from '../shared/attribute.ts';
import type { TransactionStep, UpdateRequest } from '../shared/table.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { type Draft, finish, require, requireToken, storePublishers } from './commit-update.ts';
import { maintainAfterCommit } from './maintain-tail.ts';
import type { PlannedCommit } from './planned-commit.ts';

export type AdvanceResult =
  | { readonly kind: 'done' }
  | { readonly kind: 'again'; readonly stream: CachedStream | undefined };

export async function advancePublishers(
  context: AwsContext,
  planned: Omit<PlannedCommit, 'ulid'>,
): Promise<AdvanceResult> {
  const result = await context.table.update(
    { ...advanceUpdate(planned), lateEffect: 'concurrent' },
    'once',
  );
  const stream = await context.streams.adopt(planned.stream.name, result.item);
  if (result.kind === 'conflict') return { kind: 'again', stream };
  if (stream !== undefined) await maintainAfterCommit(context, stream);
  await planned.values.afterCommit(context, planned.plan, stream);
  return { kind: 'done' };
}

/**
 * The tail's step in a transaction that only delays messages. It checks the plan's assumptions and
 * that the id is not fenced, and writes only if something changes.
 */
export function delayStep(write: PlannedCommit): TransactionStep {
  const { ulid, ...fields } = write;
  const draft = advanceDraft(fields);
  require(draft, '#h < :ulid AND NOT contains(#c, :ulid)', { ':ulid': bytesValue(ulid) });
  const { key, condition, names, values, update } = finish(draft, write);
  return draft.set.length === 0
    ? { kind: 'check', key, condition, names, values }
    : { kind: 'update', key, update, condition, names, values };
}

function advanceUpdate(write: Omit<PlannedCommit, 'ulid'>): UpdateRequest {
  return finish(advanceDraft(write), write);
}

function advanceDraft(write: Omit<PlannedCommit, 'ulid'>): Draft {
  const { stream, plan } = write;
  const { streamId, epoch, next } = stream.tail;
  const draft: Draft = { set: [], conditions: [], names: {}, values: {} };
  require(draft, '#i = :id', { ':id': hexValue(streamId) });
  require(draft, '#e = :epoch', { ':epoch': numberValue(epoch) });
  if (plan.needsNext) require(draft, '#n[0] = :next', { ':next': numberValue(next) });
  requireToken(draft, plan);
  storePublishers(draft, write);
  return draft;
}
