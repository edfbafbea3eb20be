/**
 * The tail update that accompanies any change that makes groups retain more (PROTOCOL T8). It bumps
 * a version on which retention conditions its trim.
 */

import type { Offset } from '../../../core/log/ids.ts';
import type { GroupKey } from '../../../ports/groups.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexValue, numberValue } from '../shared/attribute.ts';
import { underGeneration } from '../shared/generations.ts';
import type { Item, TransactionResult, UpdateRequest } from '../shared/table.ts';
import { groupKey, tailKey } from '../shared/table-key.ts';
import { type CachedStream, streamIdOf } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';

/** The condition fails if the stream is gone or no longer starts at `first`. */
export function bumpGroupsVersion({ name, tail }: CachedStream, first?: Offset): UpdateRequest {
  return {
    key: tailKey(name),
    update: `SET ${TAIL.groups} = ${TAIL.groups} + :one`,
    condition:
      first === undefined
        ? `${TAIL.streamId} = :id`
        : `${TAIL.streamId} = :id AND ${TAIL.first} = :first`,
    values: {
      ':one': numberValue(1),
      ':id': hexValue(tail.streamId),
      ...(first !== undefined && { ':first': numberValue(first) }),
    },
  };
}

/** A queue is one resource, so its group shares the generation of its stream (PROTOCOL R33). */
export function underGroupGeneration(
  context: AwsContext,
  stream: CachedStream,
  { streamId, name }: GroupKey,
): AwsContext {
  const resource = stream.settings.queue ? tailKey(stream.name) : groupKey(streamId, name);
  return underGeneration(context, resource);
}

type StepResult = Extract<TransactionResult, { kind: 'conflict' }>['steps'][number];

export function isStreamGone(step: StepResult | undefined, { tail }: CachedStream): boolean {
  if (!step?.conditionFailed) return false;
  return step.item === undefined || streamIdOf(step.item) !== tail.streamId;
}

export function isAbsent(step: StepResult | undefined): boolean {
  return step?.conditionFailed === true && step.item === undefined;
}

/** The current tail, if the condition of the transaction's step on it failed. */
export function failedTail(result: TransactionResult, index: number): Item | undefined {
  const step = result.kind === 'conflict' ? result.steps.at(index) : undefined;
  return step?.conditionFailed ? step.item : undefined;
}
