/** The transaction of a commit that writes other items beside the tail (PROTOCOL R12a, R17, R18). */
import type { RecordClaim } from '../../../core/exchanges/routing-record.ts';
import type { AwsContext } from '../aws-context.ts';
import { timerPuts } from '../delayed/delayed-bodies.ts';
import { markDeliveredSteps } from '../exchanges/record-item.ts';
import type { TransactionStep } from '../shared/table.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { withTailWitness, witnessValue } from './commit-witness.ts';
import { transactionToken } from './mint-ulid.ts';
import type { UploadedCommit } from './planned-commit.ts';

export interface CommitConflict {
  readonly kind: 'conflict';
  /** The current stream, or undefined if it is gone. */
  readonly stream: CachedStream | undefined;
  /** Claims whose exchange records have changed. */
  readonly changed: readonly RecordClaim[];
}

interface LabelledStep {
  readonly step: TransactionStep;
  /** Set if the step marks an exchange's record. */
  readonly claim?: RecordClaim | undefined;
}

/** Empty if the tail's update is the whole commit. */
export function otherSteps(commit: UploadedCommit): readonly LabelledStep[] {
  const { stream, plan, values, ulid } = commit;
  const marks = markDeliveredSteps(stream.name, plan.exchangeRecords, witnessValue(commit));
  return [
    ...values.steps(plan, ulid).map((step) => ({ step })),
    ...marks.map((step, at) => ({ step, claim: plan.exchangeRecords[at] })),
    ...timerPuts(plan.delayed, ulid).map((step) => ({ step })),
  ];
}

/** Returns undefined on success. The caller recovers from a lost response. */
export async function transactCommit(
  context: AwsContext,
  commit: UploadedCommit,
  steps: { readonly tail: TransactionStep; readonly others: readonly LabelledStep[] },
): Promise<CommitConflict | undefined> {
  const result = await context.table.transact(
    [
      { ...withTailWitness(steps.tail, commit), lateEffect: 'concurrent' },
      ...steps.others.map(({ step }) => step),
    ],
    // Not the object's id: a replanned commit may reuse its object but needs a new token.
    transactionToken(context),
  );
  if (result.kind === 'done') return undefined;
  const [tail, ...others] = result.steps;
  const changed = steps.others.flatMap(({ claim }, at) =>
    claim && others[at]?.conditionFailed ? [claim] : [],
  );
  const { streams } = context;
  const { name } = commit.stream;
  const stream = await (tail?.conditionFailed
    ? streams.adopt(name, tail.item)
    : streams.load(name));
  return { kind: 'conflict', stream, changed };
}
