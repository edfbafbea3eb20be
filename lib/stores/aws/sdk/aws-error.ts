/**
 * Classifies SDK errors: whether the request may have taken effect, whether to retry, and which
 * {@link StoreError} to throw. Codes come from the AWS documentation. Unrecognized failures count
 * as possibly applied.
 */

import { TransactionCanceledException } from '@aws-sdk/client-dynamodb';
import { StoreError } from '../../../ports/store-error.ts';
import { asFields } from '../../../wire/fields.ts';
import type { AwsOutcome } from './aws-metrics.ts';

export interface Failure {
  readonly outcome: Exclude<AwsOutcome, 'done' | 'refused'>;
  /** `fault` is a bug: the request can never succeed. */
  readonly kind: 'unavailable' | 'timeout' | 'internal';
  /** The effect of this attempt only. */
  readonly effect: 'none' | 'unknown';
  /** `soon` after a conflict with another writer, `later` when the service needs less load. */
  readonly again: 'no' | 'soon' | 'later';
  /** The service or network error code. */
  readonly code: string;
}

export class AttemptTimeout extends Error {
  override readonly name = 'AttemptTimeout';
}

type Classification = Omit<Failure, 'code'>;

const THROTTLED: Classification = {
  outcome: 'throttled',
  kind: 'unavailable',
  effect: 'none',
  again: 'later',
};
const CONFLICT: Classification = {
  outcome: 'conflict',
  kind: 'unavailable',
  effect: 'none',
  again: 'soon',
};
const INTERNAL: Classification = {
  outcome: 'failed',
  kind: 'internal',
  effect: 'none',
  again: 'no',
};
const TIMEOUT: Classification = {
  outcome: 'timeout',
  kind: 'timeout',
  effect: 'unknown',
  again: 'later',
};
/** Rejected before execution: permissions, credentials, or a missing table or bucket. */
const DENIED: Classification = {
  outcome: 'failed',
  kind: 'unavailable',
  effect: 'none',
  again: 'no',
};
const NEVER_SENT: Classification = {
  outcome: 'failed',
  kind: 'unavailable',
  effect: 'none',
  again: 'later',
};
const BROKEN: Classification = {
  outcome: 'failed',
  kind: 'unavailable',
  effect: 'unknown',
  again: 'later',
};

const CLASSIFICATIONS: ReadonlyMap<string, Classification> = new Map<string, Classification>([
  ['ThrottlingException', THROTTLED],
  ['Throttling', THROTTLED],
  ['ThrottlingError', THROTTLED],
  ['ProvisionedThroughputExceededException', THROTTLED],
  ['ProvisionedThroughputExceeded', THROTTLED],
  ['RequestLimitExceeded', THROTTLED],
  ['SlowDown', THROTTLED],
  ['TooManyRequestsException', THROTTLED],
  ['TransactionConflictException', CONFLICT],
  ['TransactionConflict', CONFLICT],
  ['ConditionalRequestConflict', CONFLICT],
  ['OperationAborted', CONFLICT],
  // An earlier request with this token is still running.
  ['TransactionInProgressException', { ...CONFLICT, effect: 'unknown', again: 'later' }],
  ['RequestTimeout', TIMEOUT],
  ['AttemptTimeout', TIMEOUT],
  ['ValidationException', INTERNAL],
  ['ValidationError', INTERNAL],
  ['SerializationException', INTERNAL],
  ['IdempotentParameterMismatchException', INTERNAL],
  ['ItemCollectionSizeLimitExceededException', INTERNAL],
  ['ItemCollectionSizeLimitExceeded', INTERNAL],
  ['CredentialsProviderError', DENIED],
  ['ECONNREFUSED', NEVER_SENT],
  ['ENOTFOUND', NEVER_SENT],
  ['EAI_AGAIN', NEVER_SENT],
]);

/** The HTTP handler's connect timeout has no code, only this text. */
const NO_CONNECTION = 'did not establish a connection';

export function failureOf(error: unknown): Failure {
  if (error instanceof TransactionCanceledException) return cancellation(error);
  const code = codeOf(error);
  return { ...classify(error, code), code };
}

/** Bugs become plain errors, which the API reports as internal. */
export function errorOf(
  failure: Failure,
  call: {
    readonly operation: string;
    readonly sideEffects: 'none' | 'possible';
    readonly cause: unknown;
  },
): Error {
  const { operation, sideEffects, cause } = call;
  const message = `${operation} failed: ${failure.code}`;
  if (failure.kind === 'internal') return new Error(message, { cause });
  return new StoreError(message, { kind: failure.kind, sideEffects, cause });
}

/** Whether {@link errorOf} made this error for a read of the bucket. */
export function isFailedBucketRead(error: unknown): boolean {
  return error instanceof Error && /^(GetObject|ListObjectsV2) failed: /.test(error.message);
}

function classify(error: unknown, code: string): Classification {
  const classification = CLASSIFICATIONS.get(code);
  if (classification !== undefined) return classification;
  if (wasNeverSent(error)) return NEVER_SENT;
  if (code === 'TimeoutError' || code === 'ETIMEDOUT') return TIMEOUT;

  const { status, skewCorrected } = responseOf(error);
  // The SDK has corrected its clock offset, so the next signature will be valid.
  if (skewCorrected) return NEVER_SENT;
  if (status === 429) return THROTTLED;
  return status !== undefined && status >= 400 && status < 500 ? DENIED : BROKEN;
}

/** A cancelled transaction wrote nothing. Its most severe reason decides. */
function cancellation({ CancellationReasons = [] }: TransactionCanceledException): Failure {
  const codes = CancellationReasons.flatMap(({ Code }) =>
    Code === undefined || Code === 'None' || Code === 'ConditionalCheckFailed' ? [] : [Code],
  );
  const meanings = codes.map((code) => CLASSIFICATIONS.get(code) ?? DENIED);
  const worst = [INTERNAL, DENIED, THROTTLED, CONFLICT].find((one) => meanings.includes(one));
  return {
    ...(worst ?? CONFLICT),
    code: ['TransactionCanceledException', ...new Set(codes)].join(' '),
  };
}

function codeOf(error: unknown): string {
  if (!(error instanceof Error)) return 'UnknownError';
  // Network errors have a `code`; service errors use `name`.
  return 'code' in error && typeof error.code === 'string' ? error.code : error.name;
}

function wasNeverSent(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ('syscall' in error && error.syscall === 'connect') return true;
  return error.name === 'TimeoutError' && error.message.includes(NO_CONNECTION);
}

interface ResponseMetadata {
  readonly status?: number;
  readonly skewCorrected: boolean;
}

function responseOf(error: unknown): ResponseMetadata {
  const metadata = error instanceof Error && '$metadata' in error ? asFields(error.$metadata) : {};
  const skewCorrected = metadata['clockSkewCorrected'] === true;
  const status: unknown = metadata['httpStatusCode'];
  return typeof status === 'number' ? { status, skewCorrected } : { skewCorrected };
}
