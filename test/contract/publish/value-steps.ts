/** Builds appends with deduplication values or idempotency keys, and the matching stream setting. */
import type { Deduplication } from '../../../lib/core/log/deduplication.ts';
import type { Append } from '../../../lib/ports/log-store.ts';
import { batchWith } from '../../support/batches.ts';
import { append } from '../contract-steps.ts';

type Carried = string | number | boolean | null | undefined | object;

/** One message per value, with the value as its body. Undefined gives a message without a value. */
export function carrying(
  values: readonly Carried[],
  rest: Omit<Partial<Append>, 'batch'> = {},
): Append {
  const messages = values.map((value, index) => {
    const headers = value === undefined ? undefined : { 'x-deduplication-header': value };
    return [typeof value === 'string' ? value : `m${index}`, headers] as const;
  });
  return append(batchWith(...messages), rest);
}

/** Each body is its message's idempotency key. */
export function keyed(keys: readonly string[], rest: Partial<Append> = {}): Append {
  const own = keys.map((key, index) => ({ index, key, digest: 1 }));
  return append(keys, { idempotency: { kind: 'messages', keys: own }, ...rest });
}

export function remembering(rest: Partial<Deduplication> = {}) {
  const header = 'x-deduplication-header';
  return { deduplication: { header, cache_size: 128, cache_ttl: null, ...rest } };
}
