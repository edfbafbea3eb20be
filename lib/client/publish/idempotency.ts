/** Validates idempotency keys (SPEC M9, M12). */
import { encodeUtf8 } from '../../wire/bytes.ts';
import { IDEMPOTENCY_KEY_BYTES_MAX } from '../../wire/request-limits.ts';
import type { LineEntry } from '../read/message-lines.ts';
import { invalid } from '../shared/client-error.ts';

const FIELD = 'idempotencyKey';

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
