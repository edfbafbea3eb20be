/**
 * A retry can have less delay than its first attempt, or none. If a delayed exchange remembers its key, it must go to that
 * exchange again, because the destinations do not know the key (SPEC M11).
 */

import { delayScope } from '../../core/delayed/delayed-message.ts';
import type { ExchangeId } from '../../core/exchanges/exchange.ts';
import { hasKey, type Idempotency, keyAt, wholeBatchKey } from '../../core/log/idempotency.ts';
import type { Components } from '../components.ts';
import { eachRouted, type RoutingRequest } from './route-request.ts';
import type { DelayResolver } from './routed-batch.ts';

/** The indexes of the messages without a delay that a delayed exchange on their route has taken before. */
export async function findHeldBefore(
  components: Components,
  request: RoutingRequest,
  idempotency: Idempotency | undefined,
): Promise<readonly number[]> {
  if (idempotency === undefined) return [];
  const { holds, batch } = request;
  // The key of a batch does not say which messages the exchange took. Others may still be missing at their destinations.
  const batchKey =
    idempotency.kind === 'request' && batch.count > 1 ? wholeBatchKey(idempotency.key) : undefined;
  const keyOf = (index: number) => batchKey ?? keyAt(idempotency, index) ?? '';
  const passing = new Map<ExchangeId, number[]>();
  const undelayed = new Set<number>();
  // Holding every message shows the first delayed exchanges on its route.
  const verdict: DelayResolver = (index, headers) => {
    if (hasKey(idempotency, index) && holds.verdict(index, headers).kind === 'immediate')
      undelayed.add(index);
    return { kind: 'held' };
  };
  await eachRouted(
    components,
    { ...request, holds: { verdict }, gone: new Set() },
    (index, routed) => {
      if (routed.kind !== 'ok' || !undelayed.has(index)) return;
      for (const { id } of routed.holds) {
        passing.getOrInsert(id, []).push(index);
      }
    },
  );
  const found: number[] = [];
  for (const [id, indexes] of passing) {
    const recorded = await components.log.findKeys(delayScope(id).name, [
      ...new Set(indexes.map(keyOf)),
    ]);
    const nowMs = components.clock.nowMs();
    const live = new Set(
      recorded.filter(({ expiresMs }) => nowMs < expiresMs).map(({ key }) => key),
    );
    found.push(...indexes.filter((index) => live.has(keyOf(index))));
  }
  return found;
}
