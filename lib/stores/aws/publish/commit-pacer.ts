/**
 * Paces the attempts of one commit. After a conflict it backs off for the other writer. Under
 * overload it waits without writing, because DynamoDB bills a failed write too (PROTOCOL R35).
 */
import type { AwsContext } from '../aws-context.ts';
import { jittered } from '../shared/jitter.ts';
import { isCongested, type Overload, waitOutOverload } from './overload.ts';
import type { PlannedCommit } from './planned-commit.ts';

/** The longest wait after a conflict, which spreads the attempts over several seconds. */
const BACKOFF_MS_MAX = 400;
/** An attempt this slow has already backed off inside its requests. */
const SLOW_ATTEMPT_MS = 1_000;

export class Pacer {
  readonly #context: AwsContext;
  #attemptStartMs = 0;
  #conflicts = 0;
  #overloads = 0;

  constructor(context: AwsContext) {
    this.#context = context;
  }

  /** How often the commit has waited for an overloaded tail. */
  get overloads(): number {
    return this.#overloads;
  }

  beginAttempt(): void {
    this.#attemptStartMs = this.#context.clock.elapsedMs();
  }

  /** The overload that this commit could add to, if any. */
  possibleOverload({ stream, plan, values }: PlannedCommit): Overload | undefined {
    if (values.needsRecentTail(plan)) return 'values';
    const appendsMessages = plan.parts.length > 0;
    return appendsMessages && isCongested(this.#context, stream.tail) ? 'congestion' : undefined;
  }

  /** Waits for an overloaded tail. Throws once the commit has waited too often. */
  async waitOut(overload: Overload): Promise<void> {
    await waitOutOverload(this.#context, this.#overloads++, overload);
  }

  /**
   * Waits after a conflict, and returns whether it did. Writers collide for the duration of an
   * attempt, so that is the unit.
   */
  async backOff(): Promise<boolean> {
    const { clock, random } = this.#context;
    this.#conflicts++;
    const tookMs = clock.elapsedMs() - this.#attemptStartMs;
    if (tookMs === 0 || tookMs >= SLOW_ATTEMPT_MS) return false;
    const backoffMs = Math.min(tookMs * 2 ** this.#conflicts, BACKOFF_MS_MAX);
    await clock.wait(jittered(backoffMs, random), new AbortController().signal);
    return true;
  }
}
