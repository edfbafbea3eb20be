/** Fails a publish to several destinations unless each of them has taken its messages (SPEC X8, SS5). */

import type { ReusedKey } from '../../../core/log/idempotency.ts';
import {
  isDiskFailure,
  isDiskFull,
  StoreError,
  tableRefusalOf,
} from '../../../ports/store-error.ts';
import type {
  ExchangeResult,
  RoutedOutcome,
} from '../../../services/exchanges/publish-to-exchange.ts';
import { keysReused } from '../../../services/publish/reused-keys.ts';
import { type ErrorDetails, LogError } from '../../../services/shared/log-error.ts';
import { ERROR_CODES, type ErrorCode, type SideEffects } from '../../../wire/error-codes.ts';
import { namesFields, type PublishQuery } from '../body/publish-options.ts';
import { CODE_OF_STORE, storeDetail } from '../shared/problem.ts';

type Outcome = RoutedOutcome['outcome'];
type FailedOutcome = Extract<Outcome, { kind: 'rejected' | 'failed' }>;

interface Failure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly side_effects: SideEffects;
}

export function serializeFailure(outcome: FailedOutcome): Failure {
  if (outcome.kind === 'failed') return failureOf(outcome.error);
  const { code, messageWithHint: message, sideEffects } = outcome.reason;
  return { code, message, side_effects: sideEffects };
}

function failureOf(error: unknown): Failure {
  const isStoreError = error instanceof StoreError;
  const sideEffects: SideEffects = isStoreError ? error.sideEffects : 'possible';
  return {
    code: isStoreError ? CODE_OF_STORE[error.kind] : 'internal',
    message:
      tableRefusalOf(error)?.message ??
      storeDetail({
        sideEffects,
        isDiskFull: isDiskFull(error),
        isDiskFailure: isDiskFailure(error),
      }),
    side_effects: sideEffects,
  };
}

const REUSED = 'idempotency_key_reused';
const REPEATED = { named: 'publisher and ids', keyed: 'idempotency keys', valued: 'values' };

interface Published {
  /** Each has the name that the caller may see. */
  readonly outcomes: readonly { readonly name: string; readonly outcome: Outcome }[];
  readonly repeatable: ExchangeResult['repeatable'];
  /** The outcome of each destination, as the problem lists it. */
  readonly details: ErrorDetails;
}

export function requireAllTaken(
  { outcomes, repeatable, details }: Published,
  query: PublishQuery,
): void {
  const failures = outcomes.flatMap(({ name, outcome }) =>
    outcome.kind === 'failed' || outcome.kind === 'rejected'
      ? { name, ...serializeFailure(outcome) }
      : [],
  );
  // A full queue may dead-letter the messages of each attempt (SPEC Q5).
  const full = failures.find(({ code }) => code === 'queue_full');
  // A reused key comes last, so that a retry first completes the other destinations.
  const failure = full ?? failures.find(({ code }) => code !== REUSED) ?? failures[0];
  if (failure === undefined) return;
  const mayBeStored =
    failures.length < outcomes.length || failures.some((one) => one.side_effects === 'possible');
  const transient = namesFields(query) && failures.find(isTransient);
  // Such a producer retries only after a server error, and a duplicate is better than a loss (SPEC IN76).
  if (transient && mayBeStored)
    throw new LogError(`${transient.name}: ${transient.message}; ${retryAdvice(repeatable)}`, {
      code: 'unavailable',
      details,
      sideEffects: 'possible',
    });
  if (failure.code === REUSED)
    throw keysReused(reusedKeysOf(outcomes), {
      refuser: failure.name,
      isPartial: mayBeStored,
      details,
    });
  const advice = mayBeStored ? `; ${repeatAdvice(repeatable)}` : '';
  throw new LogError(`${failure.name}: ${failure.message}${advice}`, {
    code: failure.code,
    details,
    sideEffects: mayBeStored ? 'possible' : 'none',
    isFinal: full !== undefined || (mayBeStored && repeatable === 'no'),
  });
}

function isTransient({ code }: Failure): boolean {
  const { retryable, status } = ERROR_CODES[code];
  return retryable || status >= 500;
}

/** Each message once, although several destinations may refuse it. */
function reusedKeysOf(outcomes: Published['outcomes']): readonly ReusedKey[] {
  const all = outcomes.flatMap(({ outcome }) =>
    outcome.kind === 'rejected' ? (outcome.reused ?? []) : [],
  );
  const byIndex = new Map(all.map((one) => [one.index ?? 0, one]));
  return [...byIndex].sort(([one], [other]) => one - other).map(([, reused]) => reused);
}

function retryAdvice(repeatable: Published['repeatable']): string {
  return repeatable === 'no'
    ? 'send the request again, which stores some of its messages twice'
    : repeatAdvice(repeatable);
}

function repeatAdvice(repeatable: Published['repeatable']): string {
  return repeatable === 'no'
    ? 'some messages may be stored, so a retry can store duplicates; set an idempotency_key on every message, or publish directly to the destination that failed'
    : `a retry with the same ${REPEATED[repeatable]} stores only the missing messages`;
}
