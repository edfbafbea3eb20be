/** The stream or super stream that a copy writes to, and the progress that it holds (SPEC CP2, CP3). */
import { Buffer } from 'node:buffer';
import type { Client } from '../../client/connect.ts';
import type { PublisherInfo } from '../../client/resources/stream.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { PUBLISHERS_PER_STREAM_MAX } from '../../core/log/limits.ts';
import { quote } from '../../core/quote.ts';
import { partitionRouter } from '../../core/super-streams/partition-router.ts';
import { loadEach } from '../../reports/loading.ts';
import { actualKind } from '../shared/advice.ts';
import type { Line } from '../shared/upload.ts';
import { ID_HEADER, OFFSET_HEADER } from './copied-message.ts';
import { latestRecord, publisherPrefix, type Records } from './progress.ts';

/** The service's own publishers can take some of the places without being listed. */
const CROWDED_PUBLISHERS_MIN = PUBLISHERS_PER_STREAM_MAX - 16;

export interface DestinationOptions {
  readonly superStream?: boolean;
  readonly create?: boolean;
  readonly assumeNew?: boolean;
}

interface Partition {
  readonly stream: string;
  readonly stream_id?: string;
  readonly first: number;
}

export interface Destination {
  /** Never retries, because the service may have been restored in between. */
  readonly client: Client;
  readonly name: string;
  readonly isSuperStream: boolean;
  /** A stream counts as one. */
  readonly partitions: readonly Partition[];
  /** -1 for a message that the service will refuse. */
  partitionOf(line: Line): number;
}

export async function openDestination(
  client: Client,
  name: string,
  { superStream, create }: DestinationOptions,
): Promise<Destination> {
  if (superStream) return await openSuperStream(client, name);
  const stream = client.stream(name);
  const info = await stream.describe().catch((error: unknown) => {
    if (actualKind(error) === 'super stream') return undefined;
    if (create && error instanceof ClientError && error.code === 'stream_not_found')
      return stream.declare();
    throw error;
  });
  if (info === undefined) return await openSuperStream(client, name);
  return {
    client,
    name,
    isSuperStream: false,
    partitions: [{ ...info, stream: name }],
    partitionOf: () => 0,
  };
}

async function openSuperStream(client: Client, name: string): Promise<Destination> {
  const { partitions, binding_keys: bindingKeys } = await client.superStream(name).describe();
  const router = partitionRouter({
    partitions: partitions.length,
    ...(bindingKeys && { bindingKeys }),
  });
  return {
    client,
    name,
    isSuperStream: true,
    partitions,
    partitionOf({ message: { key, routingKey = '' } }) {
      const route = router({ key: key === undefined ? undefined : Buffer.from(key), routingKey });
      return route.kind === 'ok' ? route.partition : -1;
    },
  };
}

interface Publishers {
  /** The progress of this copy. */
  readonly records: Records;
  /** The publishers of all partitions, including those of other copies. */
  readonly publishers: readonly PublisherInfo[];
}

/** Throws if a record is missing because it was evicted. */
export async function loadRecords(
  { client, partitions }: Destination,
  copyId: string,
  assumeNew = false,
): Promise<Publishers> {
  const records = new Map<Partition, PublisherInfo>();
  const publishers: PublisherInfo[] = [];
  await loadEach(partitions, undefined, async (partition) => {
    const all = await Array.fromAsync(client.stream(partition.stream).publishers());
    publishers.push(...all);
    const own = latestRecord(all.filter(({ name }) => name.startsWith(publisherPrefix(copyId))));
    if (own !== undefined) records.set(partition, own);
    // Nothing but eviction removes a record, so a list that is not full has never lost one.
    else if (all.length >= CROWDED_PUBLISHERS_MIN)
      await requireNew(client, partition, { copyId, assumeNew });
  });
  return { records: partitions.map((partition) => records.get(partition)), publishers };
}

async function requireNew(
  client: Client,
  { stream, first }: Partition,
  { copyId, assumeNew }: { readonly copyId: string; readonly assumeNew: boolean },
): Promise<void> {
  const [last] = await Array.fromAsync(
    client.read({ stream, filter: { [ID_HEADER]: copyId }, newest: 1 }),
  );
  const cause = `${quote(stream)} keeps only its latest ${PUBLISHERS_PER_STREAM_MAX} publishers`;
  if (last !== undefined)
    throw new Error(
      `the progress of this copy was evicted, because ${cause}. Its last message there has the source offset ${last.headers[OFFSET_HEADER]}; start a separate copy with --from after the last copied offset`,
    );
  if (first > 0 && !assumeNew)
    throw new Error(
      `the progress of this copy may have been evicted, because ${cause}, and has dropped messages; if this copy never wrote to it, add --assume-new`,
    );
}
