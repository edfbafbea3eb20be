/** Combines the places where a publish can have idempotency keys: a header, a parameter or its messages (SPEC M9). */

import type { Idempotency } from '../../core/log/idempotency.ts';
import type { BuiltBatch } from '../../services/publish/batch-builder.ts';
import { checkedKey } from '../../services/publish/check-idempotency.ts';
import { invalid } from '../../services/shared/log-error.ts';
import type { Warnings } from '../shared/warnings.ts';
import { sentText } from './publish-builder.ts';
import type { RequestHeaders } from './read-body.ts';

export const IDEMPOTENCY_HEADER = 'Varve-Idempotency-Key';
const HEADER_LOWER_CASE = IDEMPOTENCY_HEADER.toLowerCase();
/** The names that other services use. */
const IGNORED_HEADERS = ['Idempotency-Key', 'X-Idempotency-Key'];
const PARAMETER = 'idempotency_key';

export function keyHeaderOf(headers: RequestHeaders): string | undefined {
  return headers.get(HEADER_LOWER_CASE) ?? undefined;
}

/** Call if the publish has no key. */
export function checkUnusedKey(headers: RequestHeaders, warnings: Warnings): void {
  for (const name of IGNORED_HEADERS) {
    if (headers.get(name.toLowerCase()) === null) continue;
    warnings.add(
      'header_ignored',
      name,
      `${name} has no effect, so a repeat is stored again; send the key as ${IDEMPOTENCY_HEADER}`,
    );
  }
}

export function requestIdempotency(
  { keys }: BuiltBatch,
  header: string | undefined,
  parameter?: string,
): Idempotency | undefined {
  const hasHeader = header !== undefined;
  const key = hasHeader ? sentText(header) : parameter;
  if (key === undefined) return keys && { kind: 'messages', keys };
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
