/**
 * Removes bindings to streams that a publish found deleted (PROTOCOL R13). Each removal bumps the
 * exchange's revision and is conditional on the deleted stream's id.
 */

import type { CompiledExchange } from '../../../core/exchanges/compiled-exchange.ts';
import {
  exchangesIn,
  type RoutingGraph,
  type StreamDestination,
} from '../../../core/exchanges/route.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexValue } from '../shared/attribute.ts';
import { bindingKey, bindingPartition } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { nextRevision } from './bind-exchange.ts';
import { decodeBinding } from './exchange-item.ts';

/** The next publish removes the rest. */
const BINDINGS_PER_RUN_MAX = 100;

/** Failures are only logged, since the publish is already complete. */
export async function pruneBindings(
  context: AwsContext,
  graph: RoutingGraph,
  gone: readonly StreamDestination[],
): Promise<void> {
  try {
    for (const exchange of exchangesIn(graph)) {
      for (const stream of gone) await pruneExchange(context, exchange, stream);
    }
  } catch (error) {
    context.telemetry.error('removing_bindings_failed', { exchange: graph.start.name, error });
  }
}

async function pruneExchange(
  context: AwsContext,
  { id, name }: CompiledExchange,
  stream: StreamDestination,
): Promise<void> {
  const { items } = await context.table.query({
    k: bindingPartition(id),
    from: `stream/${encodeURIComponent(stream.name)}/`,
    limit: BINDINGS_PER_RUN_MAX,
  });
  const dead = items.map(decodeBinding).filter(({ destination }) => destination.id === stream.id);
  for (const binding of dead) {
    const key = bindingKey(id, binding.name);
    await transactTracked(context, nextRevision(name, id, key), [
      {
        kind: 'delete',
        key,
        condition: '#i = :gone',
        values: { ':gone': hexValue(stream.id) },
      },
    ]);
  }
}
