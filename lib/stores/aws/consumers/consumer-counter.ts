/**
 * Counts a stream's stored offsets in the transactions that create and delete them (PROTOCOL R16).
 * Exceeding the limit schedules an eviction in the same transaction, so no scan is needed.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { numberValue } from '../shared/attribute.ts';
import type { Table, TransactionStep } from '../shared/table.ts';
import { consumerCounterKey } from '../shared/table-key.ts';
import { type ConsumerCounter, decodeCounter } from './consumer-item.ts';

export interface ConsumerLimit {
  readonly limit: number;
  readonly revision: number;
}

/** Fails at the caller's limit, or at a lower one stored since. */
export function countUpWithin(id: StreamId, limit: number): TransactionStep {
  return {
    ...countUp(id),
    condition:
      'attribute_not_exists(#c) OR (#c < :limit AND (attribute_not_exists(#l) OR #c < #l))',
    values: { ':one': numberValue(1), ':limit': numberValue(limit) },
  };
}

/** Ignores the limit, so the transaction must also schedule an eviction. */
export function countUp(id: StreamId): TransactionStep {
  return {
    kind: 'update',
    key: consumerCounterKey(id),
    update: 'ADD #c :one',
    values: { ':one': numberValue(1) },
  };
}

export function countDown(id: StreamId): TransactionStep {
  return {
    kind: 'update',
    key: consumerCounterKey(id),
    update: 'SET #c = #c - :one',
    condition: '#c >= :one',
    values: { ':one': numberValue(1) },
  };
}

/** Fails if the count would drop below the limit or the settings have changed. */
export function countDownTo(
  id: StreamId,
  { limit, revision }: ConsumerLimit,
  removed: number,
): TransactionStep {
  return {
    kind: 'update',
    key: consumerCounterKey(id),
    update: 'SET #c = #c - :removed',
    condition: '#c >= :enough AND #r = :revision',
    values: {
      ':removed': numberValue(removed),
      ':enough': numberValue(limit + removed),
      ':revision': numberValue(revision),
    },
  };
}

export async function loadCounter(table: Table, id: StreamId): Promise<ConsumerCounter> {
  return decodeCounter((await table.get(consumerCounterKey(id))) ?? {});
}

/** Returns the counter, or undefined if a later revision has set the limit. */
export async function setConsumerLimit(
  table: Table,
  id: StreamId,
  { limit, revision }: ConsumerLimit,
): Promise<ConsumerCounter | undefined> {
  const result = await table.update(
    {
      key: consumerCounterKey(id),
      update: 'SET #l = :limit, #r = :revision',
      condition: 'attribute_not_exists(#r) OR #r <= :revision',
      values: { ':limit': numberValue(limit), ':revision': numberValue(revision) },
    },
    'orphan',
  );
  return result.kind === 'conflict' ? undefined : decodeCounter(result.item ?? {});
}
