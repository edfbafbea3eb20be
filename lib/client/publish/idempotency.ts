/** Validates idempotency keys, and reads the refusal of reused ones (SPEC M9, M12, M20). */
import { encodeUtf8 } from '../../wire/bytes.ts';
import { asFields } from '../../wire/fields.ts';
import { IDEMPOTENCY_KEY_BYTES_MAX } from '../../wire/request-limits.ts';
import type { LineEntry } from '../read/message-lines.ts';
import { ClientError, invalid } from '../shared/client-error.ts';

const FIELD = 'idempotencyKey';

export const KEY_REUSED = 'idempotency_key_reused';

export function encodeIdempotencyKey(key: string | number): Uint8Array {
  // Larger numbers are rounded, so two different ids could become one key.
  const isExact = typeof key === 'number' && Math.abs(key) <= Number.MAX_SAFE_INTEGER;
  if (!isExact && !(typeof key === 'string' && key.isWellFormed()))
    throw invalid(FIELD, `${FIELD} must be a valid Unicode string, or a number up to 2^53 - 1`);
  const bytes = encodeUtf8(String(key));
  if (bytes.length > 0 && bytes.length <= IDEMPOTENCY_KEY_BYTES_MAX) return bytes;
  const fix = bytes.length === 0 ? 'pass an id, or omit it' : 'pass a hash of a longer id';
  throw invalid(
    FIELD,
    `${FIELD} must have 1 to ${IDEMPOTENCY_KEY_BYTES_MAX} bytes, not ${bytes.length}; ${fix}`,
  );
}

export function isKeyed({ idempotencyKey }: LineEntry): boolean {
  return idempotencyKey !== undefined;
}

/** An error of its own for each message that a batch was refused for, by index. */
export function reuseErrors(error: ClientError): ReadonlyMap<number, ClientError> {
  const { code, status, details } = error;
  const { reused, hint, request_id } = details;
  if (!Array.isArray(reused)) return new Map();
  return new Map(
    reused.map(asFields).map(({ index, idempotency_key }) => [
      Number(index),
      new ClientError(
        `the idempotency key ${JSON.stringify(idempotency_key)} already names a different message, so this one was not stored; give it its own key; ${hint}`,
        {
          code,
          status,
          details: { field: FIELD, reused: [{ index: 0, idempotency_key }], hint, request_id },
        },
      ),
    ]),
  );
}
