/** Combines the places where a publish can have idempotency keys: a header, a parameter or its messages (SPEC M9, M16-M18). */

import { hash } from 'node:crypto';
import { IDEMPOTENCY_KEY_BYTES_MAX, type Idempotency } from '../../../core/log/idempotency.ts';
import type { BuiltBatch } from '../../../services/publish/batch-builder.ts';
import { checkedKey } from '../../../services/publish/check-idempotency.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { decodeBatch } from '../../../services/shared/record-headers.ts';
import { digestOf } from './message-digest.ts';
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
  readonly fallback?: string | undefined;
  readonly keepsFirst?: boolean | undefined;
  readonly isRaw?: boolean | undefined;
}

export function keySources(
  headers: RequestHeaders,
  { idempotency_key: parameter, keep_first: keepsFirst, raw: isRaw }: PublishQuery,
  { publisher }: Pick<PublishOptions, 'publisher'>,
): KeySources {
  const header = headers.get(HEADER_LOWER_CASE) ?? undefined;
  const fallback = publisher === undefined ? standardKey(headers) : undefined;
  return { header, parameter, fallback, keepsFirst, isRaw };
}

/** Takes the digests before routing, so that they do not depend on a destination's share of the request. */
export function requestIdempotency(
  built: BuiltBatch,
  sources: KeySources,
): Idempotency | undefined {
  const { batch, keys } = built;
  const own = ownKey(built, sources);
  const rule = sources.keepsFirst ? ({ onReuse: 'keep_first' } as const) : undefined;
  if (keys !== undefined) {
    const records = decodeBatch(batch);
    const digested = keys.map(({ index, key }) => ({
      index,
      key,
      digest: digestOf(records.slice(index, index + 1)),
    }));
    return { kind: 'messages', keys: digested, ...rule };
  }
  const key = own ?? sources.fallback;
  if (key === undefined) return undefined;
  // A webhook's sender does not read a refusal, and cannot choose another key.
  const isWebhook = sources.isRaw === true && own === undefined;
  const digest = digestOf(decodeBatch(batch));
  return { kind: 'request', key, digest, ...(isWebhook && { onReuse: 'keep_both' }), ...rule };
}

/** The request's key in Varve's own header or parameter. */
function ownKey({ keys }: BuiltBatch, { header, parameter }: KeySources): string | undefined {
  const hasHeader = header !== undefined;
  const key = hasHeader ? sentText(header) : parameter;
  if (key === undefined) return undefined;
  const field = hasHeader ? IDEMPOTENCY_HEADER : PARAMETER;
  if (hasHeader && parameter !== undefined)
    throw invalid(field, `${field} and the parameter ${PARAMETER} mean the same; send one of them`);
  if (keys !== undefined)
    throw invalid(
      field,
      `${field} identifies the whole request, so its messages cannot have their own idempotency keys; remove one or the other`,
    );
  return checkedKey(key, field);
}

/** Webhook senders set these headers, so no value is refused. */
function standardKey(headers: RequestHeaders): string | undefined {
  const sent = STANDARD_HEADERS.map((name) => headers.get(name)).find(Boolean);
  if (!sent) return undefined;
  const key = sentText(sent);
  const isTooLong = Buffer.byteLength(key) > IDEMPOTENCY_KEY_BYTES_MAX;
  return isTooLong ? hash('sha256', key) : key;
}
