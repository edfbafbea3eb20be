/**
 * The header of a shared object lists the ids of its messages, which shows when none needs it any more. A postponed
 * message has another id, so an item lists those: one attribute for each, named m and the offset of its record.
 */
import { type DelayedId, storedDelayedId } from '../../../core/delayed/delayed-id.ts';
import type { Ulid } from '../../format/ulid.ts';
import { textOf, textValue } from '../shared/attribute.ts';
import type { Item, Table, TransactionStep } from '../shared/table.ts';
import { postponedKey, timerKey } from '../shared/table-key.ts';
import { keyOf } from '../shared/transaction-visibility.ts';

const PREFIX = 'm';

/** `ids` has the new ids, by the offset of each message's record. */
export function postponedUpdate(
  object: Ulid,
  ids: ReadonlyMap<number, DelayedId>,
): TransactionStep {
  const changes = [...ids.keys()].map((offset) => `#${PREFIX}${offset} = :id${offset}`);
  return {
    kind: 'update',
    key: postponedKey(object),
    update: `SET ${changes.join(', ')}`,
    values: Object.fromEntries([...ids].map(([offset, id]) => [`:id${offset}`, textValue(id)])),
  };
}

/** Returns true, having deleted the item, if all of its messages are gone. No message with an original id may be left. */
export async function removeIfFinished(table: Table, shard: number, item: Item): Promise<boolean> {
  const key = keyOf(item);
  const ids = idsOf(item);
  const [now, ...others] = await table.transactGet([key, ...ids.map((id) => timerKey(shard, id))]);
  // A message that was postponed again meanwhile has yet another id.
  const isFinished = now !== undefined && others.length === 0 && idsOf(now).join() === ids.join();
  if (isFinished) await table.delete({ key }, 'obsolete');
  return isFinished;
}

function idsOf(item: Item): readonly DelayedId[] {
  const names = Object.keys(item).filter((name) => name.startsWith(PREFIX));
  return names.map((name) => storedDelayedId(textOf(item, name))).sort();
}
