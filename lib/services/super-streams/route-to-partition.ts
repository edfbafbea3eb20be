/** Finds the partition that a publish with a given key would use (SPEC SS2, SS3). */
import {
  hashPartition,
  type PartitionRoute,
  partitionRouter,
} from '../../core/super-streams/partition-router.ts';
import {
  type Partition,
  partitionId,
  partitionName,
  type SuperStreamName,
} from '../../core/super-streams/super-stream.ts';
import type { Components } from '../components.ts';
import { invalid, LogError } from '../shared/log-error.ts';
import { loadSuperStream } from './super-streams.ts';

export interface PartitionKeys {
  readonly key?: string | undefined;
  readonly routingKey?: string | undefined;
}

/** For a super stream with binding keys, `key` is treated as the routing key. */
export async function routeToPartition(
  components: Components,
  name: SuperStreamName,
  { key, routingKey }: PartitionKeys,
) {
  const { layout } = await loadSuperStream(components, name);
  if (key !== undefined && routingKey !== undefined) {
    throw invalid('routing_key', 'key and routing_key are mutually exclusive');
  }
  const byKeys = layout.bindingKeys !== undefined;
  const selector = byKeys ? (routingKey ?? key) : key;
  const field = byKeys ? 'routing_key' : 'key';
  if (selector === undefined)
    throw keyRequired(field, `${field} is required to select a partition`);
  const route = partitionRouter(layout)({ key: Buffer.from(selector), routingKey: selector });
  const partition = routedPartition(route, { field, routingKey: selector });
  return { partition, stream: partitionName(name, partition) };
}

/** The partition that has all messages of a key (SPEC SS10). */
export async function partitionToRead(
  components: Components,
  name: SuperStreamName,
  key: string,
): Promise<Partition> {
  const { layout, superStreamId } = await loadSuperStream(components, name);
  const instead = `read a partition such as ${JSON.stringify(partitionName(name, 0))}`;
  if (layout.bindingKeys !== undefined)
    throw invalid(
      'key',
      `key does not select a partition of a super stream with binding keys; ${instead}`,
    );
  const number = hashPartition(Buffer.from(key), layout.partitions);
  return {
    number,
    name: partitionName(name, number),
    streamId: partitionId(superStreamId, number),
  };
}

/** `field` is the key's path in the request, for error messages. */
export function routedPartition(
  route: PartitionRoute,
  { field, routingKey }: { readonly field: string; readonly routingKey: string },
): number {
  if (route.kind === 'ok') return route.partition;
  if (route.kind === 'key_required') {
    throw keyRequired(
      field,
      `${field} is required, because this super stream partitions messages by key; for plain JSON, the parameter key_field names the field that has it`,
    );
  }
  throw new LogError(
    `${field}: no partition has the binding key ${JSON.stringify(routingKey)}; nothing was stored`,
    { code: 'no_route', details: { field, routing_key: routingKey } },
  );
}

function keyRequired(field: string, message: string): LogError {
  return new LogError(message, { code: 'key_required', details: { field } });
}
