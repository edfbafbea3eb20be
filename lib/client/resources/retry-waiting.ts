/** Makes the waiting messages of a group or queue due now, one bounded request after another (SPEC S29, S30). */
import { requireObject } from '../shared/options.ts';
import type { Resource } from './resource.ts';
import { type Continued, checkedSelection, type KeySelector, responsesOf } from './selection.ts';

/** With a `key`, the retry also ends that key's pause. */
export interface RetryNowOptions extends KeySelector {
  readonly reason?: string;
  /** An `error_type` of `errors({ waiting: true })`. */
  readonly errorType?: string;
  /** Not on a super stream. */
  readonly offsets?: readonly number[];
  /** Only counts the messages. */
  readonly dryRun?: boolean;
  /** Gets the totals after each request. */
  readonly onProgress?: (total: Retried) => void;
  /** Ends the run after its current request, and rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

export interface Retried {
  readonly retried: number;
  /** Those of them that are dead if they fail again. */
  readonly last_attempt: number;
  /** Nothing is pushed until the target is resumed. */
  readonly target_paused?: true;
  /** The push target's wait for a probe has ended. */
  readonly target_wait_ended?: true;
  /** The pause of `key` has ended. */
  readonly pause_ended?: true;
  /** Without `key`: the keys whose messages still wait for a pause. A retry with the key ends it. */
  readonly still_paused?: {
    readonly count: number;
    /** Those that `top_keys` names, each with the end of its pause. Empty for a caller without `read`. */
    readonly keys: readonly { readonly key: string; readonly ready_at: number }[];
  };
}

/** A request that may have had an effect is not resent, because its messages may have failed again since. */
export async function retryWaiting(owner: Resource, options: RetryNowOptions): Promise<Retried> {
  const { onProgress, signal, ...fields } = checkedSelection(
    requireObject(options, 'options', '{ offsets: [17] }'),
  );
  const send = (cursor: string | undefined) =>
    owner.at('retry').call<Retried & Continued>('POST', {
      body: { ...fields, cursor },
      once: !fields.dryRun,
    });
  let total: Retried = { retried: 0, last_attempt: 0 };
  for await (const part of responsesOf(send, signal)) {
    total = sumOf(total, part);
    onProgress?.(total);
  }
  return total;
}

function sumOf(total: Retried, part: Retried): Retried {
  const paused = [total, part].flatMap(({ still_paused: some }) => some ?? []);
  return {
    retried: total.retried + part.retried,
    last_attempt: total.last_attempt + part.last_attempt,
    ...((total.target_paused || part.target_paused) && { target_paused: true }),
    ...((total.target_wait_ended || part.target_wait_ended) && { target_wait_ended: true }),
    ...((total.pause_ended || part.pause_ended) && { pause_ended: true }),
    ...(paused.length > 0 && {
      still_paused: {
        count: paused.reduce((sum, { count }) => sum + count, 0),
        keys: paused.flatMap(({ keys }) => keys),
      },
    }),
  };
}
