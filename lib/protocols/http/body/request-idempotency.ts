/** Combines the places where a publish can have idempotency keys: a header, a parameter or its messages (SPEC M9). */

import { hash } from 'node:crypto';
import { IDEMPOTENCY_KEY_BYTES_MAX, type Idempotency } from '../../../core/log/idempotency.ts';
import type { BuiltBatch } from '../../../services/publish/batch-builder.ts';
import { checkedKey } from '../../../services/publish/check-idempotency.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { sentText } from './publish-builder.ts';
import type { PublishOptions, PublishQuery } from './publish-options.ts';
import type { RequestHeaders } from './read-body.ts';

export const IDEMPOTENCY_HEADER = 'Varve-Idempotency-Key';
const HEADER_LOWER_CASE = IDEMPOTENCY_HEADER.toLowerCase();
/** The names that other services use. */
const STANDARD_HEADERS = ['idempotency-key', 'x-idempotency-key'];
const PARAMETER = 'idempotency_key';

export interface KeySources {
  readonly header: string | undefined;
  readonly parameter?: string | undefined;
  /** Applies if nothing else identifies the messages. */
  readonly fallback?: Idempotency | undefined;
}

export function keySources(
  headers: RequestHeaders,
  { idempotency_key: parameter }: PublishQuery,
  { publisher }: Pick<PublishOptions, 'publisher'>,
): KeySources {
  const fallback = publisher === undefined ? standardKey(headers) : undefined;
  return { header: headers.get(HEADER_LOWER_CASE) ?? undefined, parameter, fallback };
}

export function requestIdempotency(
  { keys }: BuiltBatch,
  { header, parameter, fallback }: KeySources,
): Idempotency | undefined {
  const hasHeader = header !== undefined;
  const key = hasHeader ? sentText(header) : parameter;
  if (key === undefined) return keys ? { kind: 'messages', keys } : fallback;
  const field = hasHeader ? IDEMPOTENCY_HEADER : PARAMETER;
  if (hasHeader && parameter !== undefined)
    throw invalid(field, `${field} and the parameter ${PARAMETER} mean the same; send one of them`);
  if (keys !== undefined)
    throw invalid(
      field,
      `${field} identifies the whole request, so its messages cannot have their own idempotency keys; remove one or the other`,
    );
  return { kind: 'request', key: checkedKey(key, field) };
}

/** Webhook senders set these headers, so no value is refused. */
function standardKey(headers: RequestHeaders): Idempotency | undefined {
  const sent = STANDARD_HEADERS.map((name) => headers.get(name)).find(Boolean);
  if (!sent) return undefined;
  const key = sentText(sent);
  const isTooLong = Buffer.byteLength(key) > IDEMPOTENCY_KEY_BYTES_MAX;
  return { kind: 'request', key: isTooLong ? hash('sha256', key) : key };
}
