/** Recognizes a super stream in a broker's export, where it is an exchange, streams and their bindings (SPEC POL14). */

import type { StreamName } from '../log/ids.ts';
import { firstDifference } from '../log/settings.ts';
import { quote } from '../quote.ts';
import {
  inPartitionOrder,
  layoutOfKeys,
  PARTITION_ORDER,
} from '../super-streams/exchange-routing.ts';
import { superStreamFields } from '../super-streams/parse-super-stream.ts';
import {
  PARTITIONS_MAX,
  partitionName,
  partitionNameError,
  type SuperStreamName,
} from '../super-streams/super-stream.ts';
import type {
  BindingDefinition,
  Definitions,
  ExportedSuperStream,
  Unsupported,
} from './definitions.ts';

interface ExportIndex {
  readonly streams: ReadonlyMap<string, Definitions['streams'][number]>;
  /** The names of streams and queues. */
  readonly names: ReadonlySet<string>;
  /** The streams that are partitions of an earlier super stream. */
  readonly taken: Set<string>;
}

export function keptAsExchange(path: string, cause: string): Unsupported {
  return { path, reason: `the super stream stays an exchange and plain streams, because ${cause}` };
}

/** `marked` has the paths of the exchanges with `x-super-stream`. Adds those that do not qualify to `unsupported`. */
export function* findSuperStreams(
  { exchanges, streams, queues, bindings, unsupported }: Definitions,
  marked: ReadonlySet<string>,
): Generator<void, ExportedSuperStream[]> {
  if (marked.size === 0) return [];
  const index: ExportIndex = {
    streams: new Map(streams.map((stream) => [stream.name, stream])),
    names: new Set([...streams, ...queues].map(({ name }) => name)),
    taken: new Set(),
  };
  const bySource = Map.groupBy(bindings, ({ source }) => source);
  const found: ExportedSuperStream[] = [];
  for (const exchange of exchanges.filter(({ path }) => marked.has(path))) {
    const ordered = inPartitionOrder(bySource.get(exchange.name) ?? []);
    const superStream = recognize(exchange, ordered, index);
    if (typeof superStream === 'string')
      unsupported.push(keptAsExchange(exchange.path, superStream));
    else found.push(superStream);
    yield;
  }
  return found;
}

/** Returns the cause if the entries are no valid super stream. */
function recognize(
  exchange: Definitions['exchanges'][number],
  bindings: readonly BindingDefinition[],
  index: ExportIndex,
): ExportedSuperStream | string {
  const name = `${exchange.name}` as SuperStreamName;
  const partitions = bindings.length;
  if (exchange.settings.type !== 'direct') return 'its type is not direct';
  if (partitions === 0 || partitions > PARTITIONS_MAX)
    return `it needs 1 to ${PARTITIONS_MAX} bindings with ${PARTITION_ORDER}`;
  const streams = bindings.flatMap(({ destination: to }) =>
    to.kind === 'stream' && !index.taken.has(to.name) ? (index.streams.get(to.name) ?? []) : [],
  );
  const keys = bindings.map(({ routingKey }) => routingKey);
  if (new Set(streams).size < partitions || new Set(keys).size < partitions)
    return 'each partition needs a stream and a binding key of its own';
  const settings = streams[0]?.settings ?? {};
  if (streams.some((stream) => firstDifference(stream.settings, settings)))
    return 'its partitions have different arguments';
  const clash = streams
    .map((_, number) => partitionName(name, number))
    .find((wanted, number) => wanted !== streams[number]?.name && index.names.has(wanted));
  if (clash) return `another queue has the partition name ${quote(clash)}`;
  const error = partitionNameError(name, partitions);
  if (error) return error;
  for (const stream of streams) index.taken.add(stream.name);
  return {
    path: exchange.path,
    name,
    settings: { layout: layoutOfKeys(keys), settings },
    bindings,
  };
}

/** The cause to keep plain streams, if consumers would no longer find one of them under its name. */
export function renamingObstacle({
  name,
  settings,
  bindings,
}: ExportedSuperStream): string | undefined {
  for (const [number, { destination }] of bindings.entries()) {
    const newName = partitionName(name, number);
    if (destination.name === newName) continue;
    const declaration = JSON.stringify(superStreamFields(settings));
    return `${quote(destination.name)} would be renamed to ${quote(newName)}; to accept that, create the super stream before the import, with ${declaration}`;
  }
  return undefined;
}

/** Replaces the streams of each super stream. Their bindings remain, so that messages go where the broker sent them. */
export function withSuperStreams(
  definitions: Definitions,
  superStreams: readonly ExportedSuperStream[],
): Definitions {
  const paths = new Set(superStreams.map(({ path }) => path));
  const newNames: ReadonlyMap<string, StreamName> = new Map(
    superStreams.flatMap(({ name, bindings }) =>
      bindings.map(({ destination }, number) => [destination.name, partitionName(name, number)]),
    ),
  );
  const redirected = (binding: BindingDefinition): BindingDefinition => {
    const name = binding.destination.kind === 'stream' && newNames.get(binding.destination.name);
    return name ? { ...binding, destination: { kind: 'stream', name } } : binding;
  };
  const renamed = definitions.streams.flatMap(({ path, name }) => {
    const newName = newNames.get(name) ?? name;
    if (newName === name) return [];
    const reason = `the partition ${quote(name)} is named ${quote(newName)} in Varve; use that name in consumers, policies and scopes`;
    return { path, reason };
  });
  return {
    ...definitions,
    superStreams: [...superStreams],
    streams: definitions.streams.filter(({ name }) => !newNames.has(name)),
    exchanges: definitions.exchanges.map((exchange) =>
      paths.has(exchange.path)
        ? { ...exchange, settings: { ...exchange.settings, routesToSuperStream: true } }
        : exchange,
    ),
    bindings: definitions.bindings.map(redirected),
    unsupported: [...definitions.unsupported, ...renamed],
  };
}
