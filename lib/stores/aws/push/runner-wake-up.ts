/**
 * Wakes a stream's sleeping push runner for one commit (PROTOCOL R28). The commit raises the wake item during its
 * upload. The writer that raises it first also invokes the runner then, so that the runner is ready with the commit.
 */
import type { StreamName } from '../../../core/log/ids.ts';
import type { AwsContext } from '../aws-context.ts';
import type { PlannedCommit } from '../publish/planned-commit.ts';
import { newestTimeMs } from '../streams/placed-refs.ts';
import type { Tail } from '../streams/tail-item.ts';
import { raiseWakeItem, startRunner } from './wake-runner.ts';

/** A runner stays awake for at least this long after an append. */
const AWAKE_MS_MIN = 250;

/** Whether the stream's runner may be asleep. A commit then reads the tail first, which costs less than a rejected update. */
export function expectsSleep({ streams, clock }: AwsContext, name: StreamName): boolean {
  const tail = streams.cached(name)?.tail;
  if (tail === undefined || tail.isAsleep) return true;
  const hasHadRunner = tail.generation > 0;
  return hasHadRunner && clock.nowMs() - newestTimeMs(tail) > AWAKE_MS_MIN;
}

export class RunnerWakeUp {
  readonly #context: AwsContext;
  /** The sleep for which this commit has written the wake item. */
  #raisedFor: Tail | undefined;
  /** Whether this commit has also invoked the runner for that sleep. */
  #hasInvoked = false;

  constructor(context: AwsContext) {
    this.#context = context;
  }

  /** Must end before the commit's update is sent. */
  async duringUpload({ stream: { tail }, plan }: PlannedCommit): Promise<void> {
    if (!tail.isAsleep || plan.parts.length === 0 || this.#hasRaised(tail)) return;
    const isFirst = await raiseWakeItem(this.#context, tail, 'if lower');
    // A runner that has gone back to sleep before this commit's update could do so before every further one.
    const invokes = isFirst && this.#raisedFor === undefined;
    if (invokes) await startRunner(this.#context, tail.streamId);
    this.#raisedFor = tail;
    this.#hasInvoked = invokes;
  }

  /** The commit that ends the sleep invokes the runner too, because the first writer may have failed before its invoke. */
  async afterCommit({ stream: { tail } }: PlannedCommit): Promise<void> {
    if (tail.isAsleep && !this.#hasInvoked) await startRunner(this.#context, tail.streamId);
  }

  /** A stream that was deleted and created again counts its generations anew. */
  #hasRaised({ streamId, generation }: Tail): boolean {
    return this.#raisedFor?.streamId === streamId && this.#raisedFor.generation === generation;
  }
}
