/**
 * No release has listed an id above z, the *cutoff* of its shard (PROTOCOL R12d). So a later message is cancelled without
 * the shard's item, whose version would fail the next plan, and which an open plan makes large.
 */
import { type DelayedId, delayedIdAfter } from '../../../core/delayed/delayed-id.ts';
import type { AwsContext } from '../aws-context.ts';
import { textOf, textValue } from '../shared/attribute.ts';
import { allEnded } from '../shared/slots.ts';
import type { Item, ItemKey, UpdateRequest } from '../shared/table.ts';
import { cutoffKey } from '../shared/table-key.ts';
import { awaitTracked } from '../shared/transaction-visibility.ts';

/** A longer lead saves raises, but sends more cancellations of short timeouts to the shard's item. */
const LEAD_MS = 1_000;
/** Transactions on one item conflict from about 60 a second, so each copy serves some of the ids. Part of the layout. */
const COPIES = 8;
const IS_BELOW_ID = 'attribute_not_exists(#z) OR #z < :id';

export function cutoffKeys(shard: number): readonly ItemKey[] {
  return Array.from({ length: COPIES }, (_, copy) => cutoffKey(shard, copy));
}

/** Undefined if only cancellations have written the item. */
export function decodeCutoff(item: Item): string | undefined {
  return item['z'] && textOf(item, 'z');
}

/** The anchor of a cancellation. It fails if a release may have listed the message. */
export function aboveCutoff(shard: number, id: DelayedId): UpdateRequest {
  return {
    key: cutoffKey(shard, Number.parseInt(id.slice(-1), 16) % COPIES),
    update: '',
    condition: IS_BELOW_ID,
    values: { ':id': textValue(id) },
  };
}

/**
 * Returns the due time up to which this process may now list messages: each cancellation of those is either visible,
 * or advances the shard's version.
 */
export async function raiseCutoff(
  context: AwsContext,
  shard: number,
  nowMs: number,
): Promise<number> {
  const cutoffMs = nowMs + LEAD_MS;
  const values = { ':id': textValue(delayedIdAfter(cutoffMs)) };
  const raises = cutoffKeys(shard).map(async (key) => {
    const raise = { key, update: 'SET #z = :id', condition: IS_BELOW_ID, values };
    const { item } = await context.table.update(raise, 'monotonic');
    await awaitTracked(context, item);
  });
  await allEnded(raises);
  return cutoffMs;
}
