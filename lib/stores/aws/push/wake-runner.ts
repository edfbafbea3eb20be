/**
 * The writers' half of waking a push runner (PROTOCOL R28). A write that adds work either requires that the runner is
 * awake, or follows the wake item and requires that the runner has not tried to sleep since. The invoke is only a hint.
 *
 * The tail has `o`, the generation, and `q` while the runner sleeps. The wake item has `g` a generation, `d` the due
 * time, `r` and `l` the id and lease of its runner, and `z` a due time that can wait for the schedule.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { bumpGroupsVersion } from '../groups/group-step.ts';
import { numberValue } from '../shared/attribute.ts';
import type { Expression, Item, UpdateRequest } from '../shared/table.ts';
import { wakeKey } from '../shared/table-key.ts';
import { type CachedStream, streamIdOf } from '../streams/stream-loader.ts';
import { decodeTail, TAIL, type Tail } from '../streams/tail-item.ts';
import { placeRunner } from './slot-item.ts';

/** Best effort: the schedule finds the wake item anyway. */
export async function startRunner(context: AwsContext, id: StreamId): Promise<void> {
  const { runners, telemetry } = context;
  if (runners.invoke === undefined) return runners.listener?.(id);
  await placeRunner(context, id).catch((error: unknown) =>
    telemetry.error('waking_failed', { error }),
  );
}

/**
 * Makes the wake item due, and returns whether it was written. A copy that arrives late must not lower the generation,
 * or a runner would delete the item of a later writer. An item at the tail's generation is due already, except in a
 * restored table, so a commit writes it only `if lower`.
 */
export async function raiseWakeItem(
  { table, clock }: Pick<AwsContext, 'table' | 'clock'>,
  { streamId, generation }: Pick<Tail, 'streamId' | 'generation'>,
  when: 'if lower' | 'unless higher' = 'unless higher',
): Promise<boolean> {
  const comparison = when === 'if lower' ? '<' : '<=';
  const { kind } = await table.update(
    {
      key: wakeKey(streamId),
      update: 'SET #g = :generation, #d = :now, #t = :now',
      condition: `attribute_not_exists(#g) OR #g ${comparison} :generation`,
      values: { ':generation': numberValue(generation), ':now': numberValue(clock.nowMs()) },
    },
    'hint',
  );
  return kind === 'done';
}

export function sameGeneration({
  generation,
}: Pick<Tail, 'generation'>): Required<Pick<Expression, 'condition' | 'values'>> {
  return generation === 0
    ? { condition: `attribute_not_exists(${TAIL.generation})`, values: {} }
    : {
        condition: `${TAIL.generation} = :generation`,
        values: { ':generation': numberValue(generation) },
      };
}

const ATTEMPTS_MAX = 16;

export interface WakingWrite<Result> {
  /** The update of the tail. It must advance the groups counter, which stops a runner that is about to sleep. */
  readonly tailStep: UpdateRequest;
  /** Whether the runner needs a wake item even if the tail does not say that it sleeps. */
  readonly isForced: boolean;
  /** Returns `tail` if the condition of `tailStep` failed. */
  write(
    tailStep: UpdateRequest,
  ): Promise<{ readonly result: Result; readonly tail?: Item | undefined }>;
}

/** Runs a write, other than a commit, that may give the stream's targets work. */
export async function writeAndWakeRunner<Result>(
  context: AwsContext,
  stream: CachedStream,
  { tailStep, isForced, write }: WakingWrite<Result>,
): Promise<Result> {
  let { tail } = stream;
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const wakes = isForced || tail.isAsleep;
    if (wakes) await raiseWakeItem(context, tail);
    const written = await write(wakes ? waking(tailStep, tail) : whileAwake(tailStep));
    const now = currentTail(tail, written.tail);
    const isFinal = wakes ? now.generation === tail.generation : !now.isAsleep;
    if (isFinal && wakes) await startRunner(context, tail.streamId);
    if (isFinal) return written.result;
    tail = now;
  }
  throw unavailableError(
    `the write conflicted with the push runner ${ATTEMPTS_MAX} times; retry the request`,
  );
}

function currentTail(planned: Tail, item: Item | undefined): Tail {
  return item && streamIdOf(item) === planned.streamId ? decodeTail(item) : planned;
}

function whileAwake(tailStep: UpdateRequest): UpdateRequest {
  return {
    ...tailStep,
    condition: `${tailStep.condition} AND attribute_not_exists(${TAIL.sleepingGeneration})`,
  };
}

function waking(tailStep: UpdateRequest, tail: Tail): UpdateRequest {
  const { condition, values } = sameGeneration(tail);
  return {
    ...tailStep,
    update: `${tailStep.update} REMOVE ${TAIL.sleepingGeneration}`,
    condition: `${tailStep.condition} AND ${condition}`,
    values: { ...tailStep.values, ...values },
  };
}

export async function wakeRunner(context: AwsContext, stream: CachedStream): Promise<void> {
  await writeAndWakeRunner(context, stream, {
    tailStep: bumpGroupsVersion(stream),
    isForced: true,
    async write(tailStep) {
      const { kind, item } = await context.table.update(tailStep, 'hint');
      return { result: undefined, tail: kind === 'conflict' ? item : undefined };
    },
  });
}
