/** Classifies the outcome of a push call (SPEC PU8). No code contains text from a response body (SPEC PU5). */

import { brotliDecompressSync, constants, unzipSync, zstdDecompressSync } from 'node:zlib';
import { FUNCTION_ERROR, truncatedReason } from '../../../core/groups/failure-reason.ts';
import { type CallResult, THROWN_HEADER } from '../../../core/push/target.ts';
import type { PushCall } from '../../../ports/push-caller.ts';
import { FAILURE_STATUS } from '../../../wire/failure-status.ts';
import { DONE, reportedResult } from './failure-report.ts';
import {
  functionError,
  parseErrorType,
  redactor,
  responseError,
  secretsOf,
} from './handler-error.ts';
import { type Answer, type Outcome, SEARCHED_BYTES_MAX } from './post.ts';

export function urlResult(
  outcome: Outcome,
  call: PushCall,
  { nowMs, signature }: { readonly nowMs: number; readonly signature: string | undefined },
): CallResult {
  if (outcome.kind !== 'answer') return outcome;
  const result =
    listedResult(outcome, call) ?? statusResult(outcome, nowMs) ?? handlerResult(outcome, call);
  if (result === DONE) return result;
  const secrets = secretsOf(call.target, signature);
  const redact = redactor(secrets);
  if (result.kind !== 'done') {
    const text = textOf(outcome);
    const isThrown = outcome.headers[THROWN_HEADER] !== undefined;
    const error = isThrown ? functionError(undefined, text, redact) : responseError(text, secrets);
    return { ...result, error };
  }
  const failures = result.failures.map((one) => ({
    ...one,
    ...(one.reason && { reason: truncatedReason(redact(one.reason)) }),
    ...(one.errorType && { errorType: parseErrorType(redact(one.errorType)) ?? '' }),
  }));
  return { ...result, failures };
}

/** Undefined unless a 422 lists a failure. Any other fails the whole call (SPEC PU62). */
function listedResult(answer: Answer, call: PushCall): CallResult | undefined {
  if (answer.status !== FAILURE_STATUS) return undefined;
  const result = handlerResult(answer, call);
  return result.kind === 'done' && result.failures.length > 0 ? result : undefined;
}

/** Undefined for a 2xx. */
function statusResult(answer: Answer, nowMs: number): CallResult | undefined {
  const { status } = answer;
  const code = `http_${status}`;
  if (status === 410) return { kind: 'gone' };
  if (status === 429 || status === 503) return unavailable(code, answer, nowMs);
  return status < 200 || status > 299 ? { kind: 'failed', code } : undefined;
}

export function functionResult(outcome: Outcome, call: PushCall, nowMs: number): CallResult {
  if (outcome.kind !== 'answer') return outcome;
  const { status, headers } = outcome;
  const requestId = headers['x-amzn-requestid'];
  if (status === 413) return { kind: 'too_large' };
  if (status !== 200) {
    // The message of such an error can quote the signed request, with its session token.
    const [type = status] = /^[A-Za-z0-9]{1,64}/.exec(`${headers['x-amzn-errortype'] ?? ''}`) ?? [];
    return unavailable(`lambda_${type}`, outcome, nowMs);
  }
  if (headers['x-amz-function-error'])
    return {
      kind: 'failed',
      code: FUNCTION_ERROR,
      error: functionError(requestId, textOf(outcome)),
    };
  const result = handlerResult(outcome, call);
  return requestId && result !== DONE ? { ...result, error: functionError(requestId) } : result;
}

function unavailable(code: string, { headers }: Answer, nowMs: number): CallResult {
  const text = headers['retry-after'] ?? '';
  const retryAfterMs = /^[0-9]{1,9}$/.test(text) ? Number(text) * 1000 : Date.parse(text) - nowMs;
  return { kind: 'unavailable', code, ...(retryAfterMs > 0 && { retryAfterMs }) };
}

function handlerResult(answer: Answer, call: PushCall): CallResult {
  if (answer.body.length === 0) return DONE;
  if (answer.hasReport) return { kind: 'failed', code: 'response_too_large' };
  if (answer.isTruncated && !answer.headers['content-encoding']) return DONE;
  return reportedResult(textOf(answer), call);
}

/** As much of the body as can be decoded. `trim` also removes a byte order mark. */
function textOf({ body, headers }: Answer): string {
  const [decompress, finishFlush] =
    DECOMPRESSORS.get(headers['content-encoding']?.toLowerCase() ?? '') ?? [];
  for (let bytes = body.length; decompress && bytes > 16; bytes >>= 1) {
    try {
      const limits = { finishFlush, maxOutputLength: SEARCHED_BYTES_MAX };
      return decompress(body.subarray(0, bytes), limits).toString().trim();
    } catch {
      // The text is too long or damaged, or the body is not compressed after all.
    }
  }
  return body.toString().trim();
}

/** Some proxies compress a response although the request asked them not to. Each flush mode accepts a cut body. */
const DECOMPRESSORS = new Map<string, readonly [(body: Buffer, limits: object) => Buffer, number]>([
  ['gzip', [unzipSync, constants.Z_SYNC_FLUSH]],
  ['deflate', [unzipSync, constants.Z_SYNC_FLUSH]],
  ['br', [brotliDecompressSync, constants.BROTLI_OPERATION_FLUSH]],
  ['zstd', [zstdDecompressSync, constants.ZSTD_e_flush]],
]);
