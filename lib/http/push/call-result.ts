/** Classifies the outcome of a push call (SPEC PU8). No code contains text from a response body (SPEC PU5). */

import { NACK_DELAY_MS_MAX, truncatedReason } from '../../core/groups/fail-delivery.ts';
import { parseDuration } from '../../core/log/duration.ts';
import { isJsonType } from '../../core/log/message.ts';
import type { CallResult, ItemFailure } from '../../core/push/target.ts';
import type { PushCall } from '../../ports/push-caller.ts';
import { offsetsOf } from './payloads.ts';
import type { Answer, Outcome } from './post.ts';

const FAILURES = 'batchItemFailures';
const DONE: CallResult = { kind: 'done', failures: [] };
const INVALID: CallResult = { kind: 'failed', code: 'invalid_response' };

export function urlResult(outcome: Outcome, call: PushCall, nowMs: number): CallResult {
  if (outcome.kind !== 'answer') return outcome;
  const { status, headers, body } = outcome;
  const code = `http_${status}`;
  if (status === 410) return { kind: 'gone' };
  if (status === 429 || status === 503) return unavailable(code, outcome, nowMs);
  if (status < 200 || status > 299) return { kind: 'failed', code };
  // A handler that forgets the content type must not have its failures acknowledged.
  const isResult =
    isJsonType(headers['content-type'] ?? '') ||
    (body.includes(`"${FAILURES}"`) && textOf(body).startsWith('{'));
  return isResult ? handlerResult(outcome, call) : DONE;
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

function handlerResult({ body, isTruncated }: Answer, call: PushCall): CallResult {
  if (isTruncated) return { kind: 'failed', code: 'response_too_large' };
  const text = textOf(body);
  if (text === '') return DONE;
  let entries: unknown;
  try {
    entries = JSON.parse(text)?.[FAILURES] ?? [];
  } catch {
    return INVALID;
  }
  if (!Array.isArray(entries)) return INVALID;
  return entries.length === 0 ? DONE : listedFailures(entries, call);
}

function listedFailures(entries: readonly unknown[], call: PushCall): CallResult {
  const offsets = new Map(offsetsOf(call).map((offset) => [`${call.idPrefix}${offset}`, offset]));
  const failures = new Map<number, ItemFailure>();
  for (const entry of entries) {
    const offset = offsets.get(Object(entry).itemIdentifier);
    if (offset === undefined) return { kind: 'failed', code: 'unknown_item_identifier' };
    const fields = nackFields(Object(entry));
    if (fields === undefined) return INVALID;
    if (!failures.has(offset)) failures.set(offset, { offset, ...fields });
  }
  return { kind: 'done', failures: [...failures.values()] };
}

/** Returns undefined if a field is invalid. Null means absent, as many serializers write it. */
function nackFields(
  entry: Readonly<Record<string, unknown>>,
): Omit<ItemFailure, 'offset'> | undefined {
  const [reason, terminal] = [entry['reason'] ?? '', entry['terminal'] ?? false];
  if (typeof reason !== 'string' || typeof terminal !== 'boolean') return undefined;
  const fields = {
    ...(reason && { reason: truncatedReason(reason) }),
    ...(terminal && { terminal }),
  };
  const delay = entry['delay'] ?? null;
  if (delay === null) return fields;
  if (terminal || (typeof delay !== 'string' && typeof delay !== 'number')) return undefined;
  const parsed = parseDuration(delay);
  if (parsed.kind === 'reject' || parsed.ms > NACK_DELAY_MS_MAX) return undefined;
  return { ...fields, delayMs: parsed.ms };
}

/** `trim` also removes a byte order mark. */
function textOf(body: Buffer): string {
  return body.toString('utf8').trim();
}
