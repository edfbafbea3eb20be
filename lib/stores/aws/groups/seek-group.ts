/**
 * Starts a seek (PROTOCOL R15, T8) in one transaction with the tail, conditional on the first
 * offset against which the target was resolved. It ends all claims and blocks new ones until some
 * process completes the seek.
 */
import type { GroupKey, SeekOutcome, SeekRequest } from '../../../ports/groups.ts';
import { StoreError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { writeAndWakeRunner } from '../push/wake-runner.ts';
import { mapValue, numberValue } from '../shared/attribute.ts';
import type { TransactionStep } from '../shared/table.ts';
import { hotKey } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { loadHot } from './group-cache.ts';
import {
  bumpGroupsVersion,
  failedTail,
  isAbsent,
  isStreamGone,
  underGroupGeneration,
} from './group-step.ts';
import { endSeek } from './seek-rows.ts';

export interface Seek {
  readonly stream: CachedStream;
  readonly group: GroupKey;
  readonly request: SeekRequest;
}

export async function seekGroup(context: AwsContext, seek: Seek): Promise<SeekOutcome> {
  const outcome = await beginSeek(context, seek);
  if (outcome === 'done') await endOwnSeek(context, seek);
  return outcome;
}

async function beginSeek(
  context: AwsContext,
  { stream, group, request }: Seek,
): Promise<SeekOutcome> {
  const fenced = underGroupGeneration(context, stream, group);
  const result = await writeAndWakeRunner(context, stream, {
    tailStep: bumpGroupsVersion(stream, request.first),
    isForced: false,
    async write(tailStep) {
      const written = await transactTracked(fenced, tailStep, [seekStep(group, request)]);
      return { result: written, tail: failedTail(written, 0) };
    },
  });
  if (result.kind === 'done') return 'done';
  const [tail, groupItem] = result.steps;
  if (isStreamGone(tail, stream) || isAbsent(groupItem)) return 'gone';
  return groupItem?.conditionFailed ? 'conflict' : 'moved';
}

/** The new version invalidates every change planned before the seek. */
function seekStep({ groupId }: GroupKey, { epoch, target }: SeekRequest): TransactionStep {
  return {
    kind: 'update',
    key: hotKey(groupId),
    update:
      'SET #e = :next, #x = #x + :one, #q = :target, #c = :none, #d = :none REMOVE #l, #b, #z, #f, #i',
    condition: '#e = :epoch AND attribute_not_exists(#y)',
    values: {
      ':next': numberValue(epoch + 1),
      ':one': numberValue(1),
      ':target': numberValue(target),
      ':none': mapValue({}),
      ':epoch': numberValue(epoch),
    },
  };
}

/** The seek is already durable. If this fails, the next load of the group completes it. */
async function endOwnSeek(context: AwsContext, { group, request }: Seek): Promise<void> {
  try {
    const groupItem = await loadHot(context.table, group);
    if (groupItem?.state.epoch === request.epoch + 1) await endSeek(context, groupItem);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    context.telemetry.error('seek_left', { stream_id: group.streamId, error });
  }
}
