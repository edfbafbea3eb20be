/** Which delayed publishes can share a request, and the part of its response for each (SPEC P16). */

import { asFields } from '../../wire/fields.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { warningsOf } from '../shared/options.ts';
import type { BatchEntry } from './publish-batch.ts';

type Result = { readonly [field: string]: unknown };

/** On a table, ten can become a bulk, whose cancellations compete (SPEC L20). */
export const SHARED_DELAYS_MAX = 9;

const ORIGINAL_NOT_FOUND = 'delayed_original_not_found';

/** On a table, a delayed message without an idempotency key is one put, and sharing would double its write units. */
export function canShareDelay([entry, other]: readonly BatchEntry[]): boolean {
  return entry?.idempotencyKey !== undefined && other === undefined;
}

/** A response warns only of the first message with each cause, so the messages of a request must have the same headers. */
export function headersTextOf({ record }: BatchEntry): string {
  return new TextDecoder().decode(decodeRecord(new VarintReader(record)).headers);
}

export function listIn(result: Result, field: string): readonly unknown[] {
  const list = result[field];
  return Array.isArray(list) ? list : [];
}

/**
 * The response that the message at `index` would have got alone. Undefined if it is a duplicate that a warning may or
 * may not concern. Sending that again tells, and stores nothing.
 */
export function delayedPartOf(whole: Result, index: number): Result | undefined {
  const { deduplicated: _skipped, already_held: _originals, warnings: _all, ...common } = whole;
  const held = receiptAt(listIn(whole, 'held'), index);
  const original = receiptAt(listIn(whole, 'already_held'), index);
  const skipped = listIn(whole, 'deduplicated');
  const isDuplicate = skipped.includes(index);
  const lacksOriginal = warningsOf(whole).some(({ code }) => code === ORIGINAL_NOT_FOUND);
  if (lacksOriginal && isDuplicate && original.length === 0) return undefined;
  const warnings = warningsOf(whole).filter(({ code }) => code !== ORIGINAL_NOT_FOUND);
  // A message whose time has passed is stored at once.
  const isStored = !isDuplicate && held.length === 0;
  const unstored = [...skipped, ...listIn(whole, 'held').map(indexOf)];
  const start = Number(whole['start']) + index - unstored.filter((at) => Number(at) < index).length;
  return {
    ...common,
    ...(isStored ? { start, end: start + 1 } : { start: null, end: null, timestamp: null }),
    stored: Number(isStored),
    duplicates: Number(isDuplicate),
    held,
    ...(isDuplicate && { deduplicated: [0] }),
    ...(original.length > 0 && { already_held: original }),
    ...(warnings.length > 0 && { warnings }),
  };
}

function indexOf(receipt: unknown): unknown {
  return asFields(receipt)['index'];
}

/** A list of at most one, as in the response to a single message. */
function receiptAt(receipts: readonly unknown[], index: number): readonly Result[] {
  return receipts
    .filter((one) => indexOf(one) === index)
    .map((one) => ({ ...asFields(one), index: 0 }));
}
