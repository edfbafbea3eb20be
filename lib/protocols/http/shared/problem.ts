/** Converts errors to `application/problem+json` (RFC 9457), without stack traces, file paths or store messages. */

import {
  DISK_FULL_ADVICE,
  StoreError,
  type StoreErrorKind,
  tableRefusalOf,
} from '../../../ports/store-error.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { ERROR_CODES, type ErrorCode, type SideEffects } from '../../../wire/error-codes.ts';
import { NO_ROUTE } from '../system/http-metrics.ts';
import type { HttpOptions, RouteRequest } from './request.ts';
import type { ResponseContext, ResponseHeaders } from './response.ts';
import { type PlainResponse, responseHeaders } from './response.ts';

export interface Problem {
  readonly status: number;
  readonly code: ErrorCode;
  readonly isServerError: boolean;
  readonly sideEffects: SideEffects;
  readonly retryAfterS?: number;
  readonly fields: { readonly [member: string]: unknown };
}

const RETRY_AFTER_SECONDS = 1;
const FINAL = { status: 409, retryable: false };

export const CODE_OF_STORE: { readonly [Kind in StoreErrorKind]: ErrorCode } = {
  unavailable: 'unavailable',
  corrupt: 'corrupt_data',
  timeout: 'store_timeout',
};

export function describeProblem(
  error: unknown,
  request: { readonly id: string; readonly instance: string; readonly changes: boolean },
): Problem {
  if (error instanceof LogError) {
    const { code, messageWithHint, sideEffects, hint, isFinal, isCancelled } = error;
    const details = { ...error.details, ...(hint && { hint }) };
    return problem(
      { code, detail: messageWithHint, sideEffects, details, isFinal, isCancelled },
      request,
    );
  }
  if (error instanceof StoreError) {
    const detail =
      error.kind === 'corrupt'
        ? error.message
        : (tableRefusalOf(error)?.message ?? storeDetail(error));
    const { sideEffects } = error;
    return problem({ code: CODE_OF_STORE[error.kind], detail, sideEffects, details: {} }, request);
  }
  const sideEffects = request.changes ? 'possible' : 'none';
  const detail = 'internal error; include the request_id when you report it';
  return problem({ code: 'internal', detail, sideEffects, details: {} }, request);
}

/** Describes a store failure without the store's own message. */
export function storeDetail({
  sideEffects,
  isDiskFull,
  isDiskFailure,
}: Pick<StoreError, 'sideEffects' | 'isDiskFull' | 'isDiskFailure'>): string {
  if (isDiskFailure) return `the server's disk reports I/O errors, so ${STORE_DETAIL[sideEffects]}`;
  if (!isDiskFull) return STORE_DETAIL[sideEffects];
  if (sideEffects === 'none') return DISK_FULL_ADVICE;
  return `part of the request may have taken effect, and ${DISK_FULL_ADVICE}`;
}

const STORE_DETAIL: { readonly [Effects in SideEffects]: string } = {
  none: 'the store is unavailable and nothing was changed; retry the request',
  possible: 'the store failed during the request; check whether it took effect before retrying',
};

function problem(
  error: {
    readonly code: ErrorCode;
    readonly detail: string;
    readonly sideEffects: SideEffects;
    readonly details: { readonly [member: string]: unknown };
    readonly isFinal?: boolean;
    readonly isCancelled?: boolean;
  },
  request: { readonly id: string; readonly instance: string },
): Problem {
  const { code, detail, sideEffects, details } = error;
  const { status, title, retryable } = { ...ERROR_CODES[code], ...(error.isFinal && FINAL) };
  return {
    status,
    code,
    isServerError: status >= 500 && !error.isCancelled,
    sideEffects,
    ...((status === 503 || status === 429) && { retryAfterS: retryAfterSeconds(details) }),
    fields: {
      type: `urn:varve:error:${code}`,
      title,
      status,
      detail,
      instance: request.instance,
      code,
      message: detail,
      retryable,
      side_effects: sideEffects,
      request_id: request.id,
      ...details,
    },
  };
}

function retryAfterSeconds({
  retry_after: reported,
}: {
  readonly [member: string]: unknown;
}): number {
  return typeof reported === 'number' ? reported : RETRY_AFTER_SECONDS;
}

type ProblemResponse = PlainResponse & { readonly body: string };

interface FailedRequest
  extends ResponseContext,
    Pick<HttpOptions, 'telemetry' | 'metrics'>,
    Partial<Pick<RouteRequest, 'trace'>> {
  readonly raw: Pick<Request, 'method' | 'url'>;
}

/** Also counts the error, and logs it if it is a server error. */
export function problemResponse(error: unknown, request: FailedRequest): ProblemResponse {
  const { method, url } = request.raw;
  const problem = describeProblem(error, {
    id: request.requestId,
    instance: new URL(url).pathname.slice(0, 1024),
    changes: method !== 'GET' && method !== 'HEAD',
  });
  const { code, status, sideEffects, fields, isServerError, retryAfterS } = problem;
  request.metrics.problem(code);
  if (isServerError) {
    const fields = { ...logFields(request), method, code, side_effects: sideEffects, error };
    request.telemetry.error('request_failed', fields);
  }
  const headers: ResponseHeaders = responseHeaders(request, {
    'content-type': 'application/problem+json',
    ...(status === 401 && { 'www-authenticate': 'Bearer realm="varve"' }),
    ...(retryAfterS !== undefined && { 'retry-after': String(retryAfterS) }),
  });
  return { status, headers, body: JSON.stringify(fields) };
}

/** Correlation ids for log lines. */
export function logFields({ requestId, trace }: Pick<FailedRequest, 'requestId' | 'trace'>) {
  return { request_id: requestId, ...(trace && { trace_id: trace.traceId }) };
}

export type MalformedOptions = Pick<HttpOptions, 'components' | 'metrics'>;

/** For input that is not a valid HTTP request. `statusLine` is, for example, `400 Bad Request`. */
export function malformedResponse(
  statusLine: string,
  { components, metrics }: MalformedOptions,
): ProblemResponse {
  const status = Number(statusLine.slice(0, 3));
  const requestId = components.random.hex128();
  const code = status === 431 ? 'headers_too_large' : 'invalid_request';
  const detail = `malformed HTTP request: ${statusLine.slice(4)}`;
  const error = new LogError(detail, { code });
  const { fields } = describeProblem(error, { id: requestId, instance: '*', changes: false });
  metrics.problem(code);
  metrics.route(NO_ROUTE).count('', status);
  return {
    status,
    headers: responseHeaders(
      { requestId, extraHeaders: {} },
      { 'content-type': 'application/problem+json' },
    ),
    body: JSON.stringify({ ...fields, status }),
  };
}
