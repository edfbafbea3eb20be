/** Warns that a single-active queue has stopped at a message that keeps failing (SPEC Q15). */
import type { GroupPlace } from '../resources/group-request.ts';
import { warnOnConsole } from '../shared/options.ts';
import { rejectionOf } from './nack.ts';
import type { DeliveredMessage } from './received.ts';

/** From this attempt on, redelivery looks like a loop. */
const LOOP_ATTEMPTS = 3;

export function isRepeatedFailure(error: unknown, { attempt }: DeliveredMessage): boolean {
  if (attempt < LOOP_ATTEMPTS) return false;
  const { delay, terminal } = rejectionOf(error);
  return !delay && !terminal;
}

/** Reports each message once, although it fails without end. */
export class BlockedQueue {
  readonly #place: Pick<GroupPlace, 'warn' | 'path'>;
  #reportedOffset: number | undefined;

  constructor(place: Pick<GroupPlace, 'warn' | 'path'>) {
    this.#place = place;
  }

  /** For a worker, which knows that the queue has no backoff. */
  reportToWorker(error: unknown, message: DeliveredMessage): void {
    this.#report('has a single active consumer and no backoff, so', error, message);
  }

  /** A push call does not state the backoff. */
  reportToTarget(error: unknown, message: DeliveredMessage): void {
    this.#report('has a single active consumer, so unless it has a backoff,', error, message);
  }

  #report(cause: string, error: unknown, { offset, attempt }: DeliveredMessage): void {
    if (offset === this.#reportedOffset) return;
    this.#reportedOffset = offset;
    const { warn = warnOnConsole, path } = this.#place;
    const { errorType, reason } = rejectionOf(error);
    const failure = [errorType, reason].filter(Boolean).join(': ');
    warn(
      `${path()} ${cause} later messages wait behind offset ${offset}, whose attempt ${attempt} failed (${failure}); set its backoff to let them pass, as in queue.update({ backoff: { base: '5s' } }), or its delivery_limit to give the message up`,
    );
  }
}
