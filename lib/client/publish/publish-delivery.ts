/**
 * Sends one batch with retries. A batch is safe to retry if it is named or all its messages have idempotency keys. Any
 * other is retried only if nothing can have been stored (SPEC P7, D2, D7, M12).
 */

import type { RunningReaders } from '../read/running-readers.ts';
import { ClientError } from '../shared/client-error.ts';
import type { Warn } from '../shared/options.ts';
import { pauseBeforeRetry, type Retrying } from '../transport/retry.ts';
import { streamPath, superStreamPath, type Transport } from '../transport/transport.ts';
import type { PublishCombiner } from './combine-publishes.ts';
import { isKeyed } from './idempotency.ts';
import { keepingFirst } from './keep-first.ts';
import { type PartialFailure, partialFailureOf, type Share, sharesOf } from './partition-shares.ts';
import {
  type BatchEntry,
  type EncodedBatch,
  encodeBatch,
  parsePublishResponse,
  publishAnswerOf,
} from './publish-batch.ts';

export interface DeliveryTarget {
  readonly stream: string;
  readonly name?: string | undefined;
  readonly epoch?: number | undefined;
  readonly fencingToken?: string | undefined;
  readonly create?: boolean | undefined;
  readonly keepFirst?: boolean | undefined;
}

/** With `isSuperStream`, `stream` is the name of a super stream. */
export interface Destination extends DeliveryTarget {
  readonly isSuperStream?: boolean;
}

export function destinationPath(
  { stream, isSuperStream }: Destination,
  ...rest: readonly string[]
): string {
  return (isSuperStream ? superStreamPath : streamPath)(stream, ...rest);
}

export type Delivery =
  /** `isRepeat`: an earlier attempt may have succeeded, so duplicates are expected. */
  | { readonly kind: 'answered'; readonly shares: readonly Share[]; readonly isRepeat: boolean }
  /** Some partitions took their messages. */
  | ({
      readonly kind: 'partial';
      readonly error: ClientError;
      readonly isRepeat: boolean;
    } & PartialFailure)
  /** Nothing was stored. */
  | { readonly kind: 'refused'; readonly error: ClientError }
  | { readonly kind: 'unknown'; readonly error: ClientError };

export interface DeliveryTools {
  readonly warn?: Warn;
  readonly combiner?: PublishCombiner;
  readonly readers?: RunningReaders;
  readonly transport: Transport;
  readonly retrying: Retrying;
  readonly signal: AbortSignal;
}

export async function deliverBatch(
  tools: DeliveryTools,
  target: Destination & { readonly isRepeat?: boolean },
  entries: readonly BatchEntry[],
): Promise<Delivery> {
  const batch = encodeBatch(entries);
  let { isRepeat = false } = target;
  for (let failures = 1; ; failures++) {
    try {
      const shares = await sendBatch(tools, target, { ...batch, count: entries.length });
      return { kind: 'answered', shares, isRepeat };
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const partial = partialFailureOf(error);
      if (partial) return { kind: 'partial', error, isRepeat, ...partial };
      // A later rejection does not prove that an earlier attempt stored nothing.
      isRepeat ||= error.sideEffects === 'possible';
      const isSafe = target.name !== undefined || !isRepeat || entries.every(isKeyed);
      if (isSafe && error.retryable && failures < tools.retrying.policy.attempts) {
        await pauseBeforeRetry(tools.retrying, { error, failures }, tools.signal);
        continue;
      }
      return failure(error, entries, isRepeat);
    }
  }
}

function failure(error: ClientError, entries: readonly BatchEntry[], isRepeat: boolean): Delivery {
  return isRepeat
    ? { kind: 'unknown', error: unknownOutcome(error, entries) }
    : { kind: 'refused', error };
}

async function sendBatch(
  { transport, signal, warn }: DeliveryTools,
  target: Destination,
  { body, contentType, count }: EncodedBatch & { readonly count: number },
): Promise<readonly Share[]> {
  const { name, epoch, fencingToken, create, keepFirst, isSuperStream } = target;
  const query = {
    publisher: name,
    epoch,
    fencing_token: fencingToken,
    create: create || undefined,
  };
  const { bytes } = await keepingFirst(
    (kept) =>
      transport.exchange({
        method: 'POST',
        path: `${destinationPath(target)}/messages`,
        query: { ...query, ...kept },
        headers: { 'content-type': contentType },
        body,
        signal,
      }),
    { keepFirst, isRouted: isSuperStream },
  );
  try {
    const response = parsePublishResponse(bytes, warn);
    return isSuperStream
      ? sharesOf(response, count)
      : [{ answer: publishAnswerOf(response, count) }];
  } catch (cause) {
    // The status was 2xx, so the messages may have been stored.
    throw withPossibleEffects(cause);
  }
}

function withPossibleEffects(cause: unknown): unknown {
  if (!(cause instanceof ClientError)) return cause;
  const { code, message, retryable } = cause;
  return new ClientError(message, { code, retryable, sideEffects: 'possible', cause });
}

export function unknownOutcome(error: ClientError, entries: readonly BatchEntry[]): ClientError {
  const { code, status, retryable, details } = error;
  const first = entries[0]?.id;
  const ids =
    first === undefined
      ? {}
      : { first_publishing_id: first, last_publishing_id: entries.at(-1)?.id };
  return new ClientError(
    `${error.message}; these ${entries.length} messages may or may not have been stored`,
    {
      code,
      status,
      retryable,
      sideEffects: 'possible',
      details: { ...details, ...ids },
      cause: error,
    },
  );
}
