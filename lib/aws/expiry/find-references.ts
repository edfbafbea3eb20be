/**
 * Finds the streams that have a binding or delayed messages. Neither is indexed by stream, so this reads them all, unless a
 * stream's counts show that it never had any.
 */
import { CLOCK_SKEW_MS } from '../../core/clock-skew.ts';
import { delayedIdAfter } from '../../core/delayed/delayed-id.ts';
import type { ExpiryObstacle } from '../../core/log/expiry.ts';
import { type StreamId, streamId } from '../../core/log/ids.ts';
import type { AwsContext } from '../aws-context.ts';
import { listBulks, pointedBulk } from '../delayed/bulk-item.ts';
import { BEYOND_IDS, FIRST_ID } from '../delayed/list-delayed.ts';
import { decodeTarget } from '../delayed/timer-item.ts';
import { decodeBinding, decodeExchange, listedName } from '../exchanges/exchange-item.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { Table } from '../shared/table.ts';
import {
  bindingPartition,
  EXCHANGES,
  exchangeKey,
  timerPartition,
  timerShard,
} from '../shared/table-key.ts';
import { queryAll, queryPages } from '../shared/table-reads.ts';
import { awaitTracked } from '../shared/transaction-visibility.ts';

const EXCHANGES_AT_ONCE = 16;

export interface SearchedStream {
  readonly id: StreamId;
  /** No binding to it was ever made. */
  readonly isUnbound: boolean;
  /** No publish to it ever had a delay. */
  readonly isUndelayed: boolean;
}

/** Removes the id of each stream that it finds, and stops when none is left. */
type Search = (context: AwsContext, left: Set<string>) => Promise<void>;

export async function findReferences(
  context: AwsContext,
  streams: readonly SearchedStream[],
): Promise<ReadonlyMap<string, ExpiryObstacle>> {
  const found = new Map<string, ExpiryObstacle>();
  async function run(
    kind: ExpiryObstacle['kind'],
    search: Search,
    isWanted: (stream: SearchedStream) => boolean,
  ): Promise<void> {
    const ids = streams.filter((one) => isWanted(one) && !found.has(one.id)).map(({ id }) => id);
    const left = new Set<string>(ids);
    if (left.size > 0) await search(context, left);
    for (const id of ids) if (!left.has(id)) found.set(id, { kind });
  }
  await run('binding', searchBindings, ({ isUnbound }) => !isUnbound);
  await run('delayed_messages', searchDelayed, ({ isUndelayed }) => !isUndelayed);
  await run('delayed_messages', searchDue, ({ isUndelayed }) => isUndelayed);
  return found;
}

async function searchBindings(context: AwsContext, left: Set<string>): Promise<void> {
  const { table } = context;
  const slots = new Slots(EXCHANGES_AT_ONCE);
  const keys = await Array.fromAsync(queryAll(table, { k: EXCHANGES }), (item) =>
    exchangeKey(listedName(item)),
  );
  const searches = keys.map((key) =>
    slots.run(async () => {
      if (left.size === 0) return;
      // The registry can count a binding before the rest of its transaction is visible (PROTOCOL R20).
      const [exchange] = await table.transactGet([key]);
      if (exchange === undefined) return;
      await awaitTracked(context, exchange);
      const k = bindingPartition(decodeExchange(exchange).entry.exchangeId);
      for await (const item of queryAll(table, { k }))
        left.delete(decodeBinding(item).destination.id);
    }),
  );
  await allEnded(searches);
}

async function searchDelayed({ table }: AwsContext, left: Set<string>): Promise<void> {
  for (const { target } of await listBulks(table)) left.delete(target.id);
  await searchTimers(table, left, BEYOND_IDS);
}

/** The occurrence of a schedule is a delayed message that no stream counts, but it is due as soon as it is stored. */
function searchDue({ table, clock }: AwsContext, left: Set<string>): Promise<void> {
  return searchTimers(table, left, delayedIdAfter(clock.nowMs() + CLOCK_SKEW_MS));
}

async function searchTimers(table: Table, left: Set<string>, to: string): Promise<void> {
  const searches = [...Map.groupBy(left, (id) => timerShard(streamId(id)))].map(
    async ([shard, ids]) => {
      const range = { k: timerPartition(shard), from: FIRST_ID, to };
      for await (const items of queryPages(table, range)) {
        for (const item of items) if (!pointedBulk(item)) left.delete(decodeTarget(item).id);
        if (!ids.some((id) => left.has(id))) return;
      }
    },
  );
  await allEnded(searches);
}
