/** How the exchange of a super stream chooses partitions (SPEC SS7, SS8). */

import type { RoutedMessage } from '../exchanges/compiled-exchange.ts';
import type { ExchangeSettings } from '../exchanges/exchange.ts';
import type { StreamId, StreamName } from '../log/ids.ts';
import { hashPartition } from './partition-router.ts';
import {
  type PartitionLayout,
  partitionId,
  partitionName,
  type SuperStreamId,
  type SuperStreamName,
} from './super-stream.ts';

export const SUPER_STREAM_EXCHANGE: ExchangeSettings = {
  type: 'direct',
  internal: false,
  autoDelete: false,
  routesToSuperStream: true,
};

/** The argument of RabbitMQ's binding to a partition. */
export const PARTITION_ORDER = 'x-stream-partition-order';

/** The routing key of each partition. */
export function partitionKeys({ partitions, bindingKeys }: PartitionLayout): readonly string[] {
  return bindingKeys ?? Array.from({ length: partitions }, (_, number) => String(number));
}

/** The inverse of {@link partitionKeys}. */
export function layoutOfKeys(keys: readonly string[]): PartitionLayout {
  const isNumbered = keys.every((key, number) => key === String(number));
  return { partitions: keys.length, ...(!isNumbered && { bindingKeys: keys }) };
}

/** Leaves out the bindings that have no order. */
export function inPartitionOrder<Binding extends { readonly arguments: string }>(
  bindings: readonly Binding[],
): readonly Binding[] {
  return bindings
    .map((binding) => ({ binding, order: Number(JSON.parse(binding.arguments)[PARTITION_ORDER]) }))
    .filter(({ order }) => Number.isInteger(order))
    .sort((a, b) => a.order - b.order)
    .map(({ binding }) => binding);
}

/** `isForwarded` is false for a publish to the exchange itself. */
export type PartitionMatcher = (
  message: RoutedMessage,
  isForwarded: boolean,
) => readonly { readonly name: StreamName; readonly id: StreamId }[];

interface SuperStream {
  readonly name: SuperStreamName;
  readonly superStreamId: SuperStreamId;
  readonly layout: PartitionLayout;
}

const encoder = new TextEncoder();

export function partitionMatcher({ name, superStreamId, layout }: SuperStream): PartitionMatcher {
  const numberByKey = new Map(partitionKeys(layout).map((key, number) => [key, number]));
  return (message, isForwarded) =>
    choose(message, isForwarded).map((number) => ({
      name: partitionName(name, number),
      id: partitionId(superStreamId, number),
    }));

  function choose(
    { key, keys, mayLackKey }: RoutedMessage,
    isForwarded: boolean,
  ): readonly number[] {
    const named = keys.flatMap((routingKey) => numberByKey.get(routingKey) ?? []);
    if (layout.bindingKeys) return named;
    if (key) return [hashPartition(key, layout.partitions)];
    if (named.length > 0 || !(isForwarded || mayLackKey)) return named;
    // The publisher chose the routing key without knowing of the partitions.
    return [hashPartition(encoder.encode(keys[0]), layout.partitions)];
  }
}
