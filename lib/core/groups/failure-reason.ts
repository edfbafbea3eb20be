/**
 * The reason of a failure, and the handler's error beside it (SPEC PU19). Both are stored as one text, so that the error
 * goes wherever its reason goes: into histories, merged rows and dead-letter plans.
 */

export interface HandlerError {
  readonly type?: string | undefined;
  readonly message?: string | undefined;
  /** Lambda's id of the invocation. */
  readonly requestId?: string | undefined;
  /** The start of a URL's response. Only callers with `tag:push` may see it. */
  readonly response?: string | undefined;
}

export interface Explanation {
  readonly reason: string;
  readonly error?: HandlerError | undefined;
  /** Set if a worker wrote the reason, although it reads like one of the service's own (SPEC S23). */
  readonly isLookalike?: boolean | undefined;
}

export const ERROR_TYPE_BYTES_MAX = 100;
export const FUNCTION_ERROR = 'function_error';
const REASON_BYTES_MAX = 255;
/** Separates the parts of a stored reason. It is a noncharacter, which Unicode reserves for internal use. */
const SEPARATOR = '\uffff';
export const TIMEOUT = 'timeout';
/** The stored reason of a timeout that counts as a crash (SPEC S22). No other reason has an error that is all empty. */
export const STALL = TIMEOUT + SEPARATOR.repeat(4);

/** The reasons that the service records itself and later acts on. */
const SERVICE_REASON =
  /^(?:rejected|delivery_limit|delay_limit|lease_expired|connection_reset|http_(?:429|50[234])(?: in a batch of .*)?)$/s;

export function isServiceReason(reason: string): boolean {
  return SERVICE_REASON.test(reason);
}

/**
 * Cuts a reason to the size that can be stored. Workers pass on their error text, and rejecting it would leave the
 * messages in flight (SPEC IN14).
 */
export function truncatedReason(reason: string, bytesMax = REASON_BYTES_MAX): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(bytesMax));
  return reason.slice(0, read).toWellFormed().replaceAll(SEPARATOR, '\ufffd');
}

/**
 * Joins a reason and its error into the stored text. Each part must have passed {@link truncatedReason}. A lookalike is
 * repeated as the error's message, which a worker cannot set beside a reason. Its stored text so differs from the
 * service's, in a form that earlier releases read.
 */
export function storedReason({ reason, error = {}, isLookalike }: Explanation): string {
  const fields = [
    error.type,
    isLookalike ? reason : error.message,
    error.requestId,
    error.response,
  ];
  return fields.some(Boolean) ? [reason, ...fields].join(SEPARATOR) : reason;
}

export function explanationOf(stored: string): Explanation {
  if (stored === STALL) return { reason: TIMEOUT };
  const [reason = '', ...fields] = stored.split(SEPARATOR);
  const [type, message, requestId, response] = fields;
  if (fields.length !== 4) return { reason: stored };
  return message === reason && isServiceReason(reason)
    ? { reason, error: { type, requestId, response }, isLookalike: true }
    : { reason, error: { type, message, requestId, response } };
}

/** The reason to compare with the service's own. Undefined for a worker's lookalike. */
export function causeOf(stored: string): string | undefined {
  const { reason, isLookalike } = explanationOf(stored);
  return isLookalike ? undefined : reason;
}

export function withoutResponse<Failed extends Pick<Explanation, 'error'>>(failed: Failed): Failed {
  return failed.error ? { ...failed, error: { ...failed.error, response: undefined } } : failed;
}

/** The key for counting and selecting failures: the error's type, or else the reason. */
export function errorTypeOf({ reason, error }: Explanation): string {
  return error?.type || reason;
}

/** Whether a selection by this error type includes the failure. Its reason matches too, unless that is `function_error`. */
export function hasErrorType(failure: Explanation, type: string): boolean {
  return type === errorTypeOf(failure) || (type === failure.reason && type !== FUNCTION_ERROR);
}
