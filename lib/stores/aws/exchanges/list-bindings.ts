/** Lists the bindings whose destinations still exist (PROTOCOL R13). */
import type { Binding } from '../../../core/exchanges/binding.ts';
import type { ExchangeId } from '../../../core/exchanges/exchange.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import { compareBytes } from '../../format/ulid.ts';
import { hexOf } from '../shared/attribute.ts';
import type { ItemKey, Table } from '../shared/table.ts';
import { bindingPartition, bindingSortKey } from '../shared/table-key.ts';
import { queryPages } from '../shared/table-reads.ts';
import { destinationKey } from './bind-exchange.ts';
import { decodeBinding } from './exchange-item.ts';

/** The number of destinations that one batch read can check. */
const PAGE_MAX = 100;

export async function listLiveBindings(
  table: Table,
  id: ExchangeId,
  { prefix, startAfter, limit }: ListQuery,
): Promise<readonly Binding[]> {
  const living: Binding[] = [];
  const startsAfterPrefix = compareBytes(Buffer.from(startAfter), Buffer.from(prefix)) > 0;
  const from = startsAfterPrefix ? bindingSortKey(startAfter) : prefix;
  const range = { k: bindingPartition(id), ...(from !== '' && { from }), limit: PAGE_MAX };
  for await (const items of queryPages(table, range)) {
    const bindings = items.map(decodeBinding);
    const end = bindings.findIndex(({ name }) => !name.startsWith(prefix));
    const batch = bindings.slice(0, end < 0 ? bindings.length : end);
    const page = batch.filter(({ name }) => name !== startAfter);
    living.push(...(await withoutDead(table, page)));
    if (living.length >= limit || end >= 0) break;
  }
  return living.slice(0, limit);
}

async function withoutDead(
  table: Table,
  bindings: readonly Binding[],
): Promise<readonly Binding[]> {
  const keys = new Map<string, ItemKey>();
  for (const { destination } of bindings) {
    const key = destinationKey(destination);
    keys.set(textOfKey(key), key);
  }
  if (keys.size === 0) return [];
  const items = await table.getMany([...keys.values()]);
  const ids = new Map(items.map((item) => [keyText(item), hexOf(item, 'i')]));
  return bindings.filter(
    ({ destination }) => ids.get(textOfKey(destinationKey(destination))) === destination.id,
  );
}

function textOfKey({ k, s }: ItemKey): string {
  return `${k}\0${s}`;
}

function keyText({ k, s }: Awaited<ReturnType<Table['getMany']>>[number]): string {
  return textOfKey({ k: k && 'S' in k ? k.S : '', s: s && 'S' in s ? s.S : '' });
}
