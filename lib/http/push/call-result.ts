/** Classifies the outcome of a push call (SPEC PU8). No code contains text from a response body (SPEC PU5). */

import { brotliDecompressSync, unzipSync } from 'node:zlib';
import type { CallResult } from '../../core/push/target.ts';
import type { PushCall } from '../../ports/push-caller.ts';
import { DONE, INVALID, reportedResult } from './failure-report.ts';
import { type Answer, type Outcome, SEARCHED_BYTES_MAX } from './post.ts';

export function urlResult(outcome: Outcome, call: PushCall, nowMs: number): CallResult {
  if (outcome.kind !== 'answer') return outcome;
  const { status } = outcome;
  const code = `http_${status}`;
  if (status === 410) return { kind: 'gone' };
  if (status === 429 || status === 503) return unavailable(code, outcome, nowMs);
  if (status < 200 || status > 299) return { kind: 'failed', code };
  return handlerResult(outcome, call);
}

export function functionResult(outcome: Outcome, call: PushCall, nowMs: number): CallResult {
  if (outcome.kind !== 'answer') return outcome;
  const { status, headers } = outcome;
  if (status === 413) return { kind: 'too_large' };
  if (status !== 200) {
    const [type = status] = /^[A-Za-z0-9]{1,64}/.exec(`${headers['x-amzn-errortype'] ?? ''}`) ?? [];
    return unavailable(`lambda_${type}`, outcome, nowMs);
  }
  if (headers['x-amz-function-error']) return { kind: 'failed', code: 'function_error' };
  return handlerResult(outcome, call);
}

function unavailable(code: string, { headers }: Answer, nowMs: number): CallResult {
  const text = headers['retry-after'] ?? '';
  const retryAfterMs = /^[0-9]{1,9}$/.test(text) ? Number(text) * 1000 : Date.parse(text) - nowMs;
  return { kind: 'unavailable', code, ...(retryAfterMs > 0 && { retryAfterMs }) };
}

function handlerResult(
  { body, headers, isTruncated, hasReport }: Answer,
  call: PushCall,
): CallResult {
  if (body.length === 0) return DONE;
  const decompress = DECOMPRESSORS.get(headers['content-encoding']?.toLowerCase() ?? '');
  if (isTruncated)
    return hasReport || decompress ? { kind: 'failed', code: 'response_too_large' } : DONE;
  try {
    const bytes = decompress?.(body, { maxOutputLength: SEARCHED_BYTES_MAX }) ?? body;
    // `trim` also removes a byte order mark.
    return reportedResult(bytes.toString('utf8').trim(), call);
  } catch {
    return INVALID;
  }
}

/** Some proxies compress a response although the request asked them not to. */
const DECOMPRESSORS = new Map([
  ['gzip', unzipSync],
  ['deflate', unzipSync],
  ['br', brotliDecompressSync],
]);
