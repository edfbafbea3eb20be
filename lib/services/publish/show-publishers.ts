/** Shows the named publishers of a stream or super stream. An unknown publisher is an error, never id 0 (SPEC D8). */
import type { PublisherName, StreamName } from '../../core/log/ids.ts';
import { partitionsOf, type SuperStreamName } from '../../core/super-streams/super-stream.ts';
import type { ListQuery, PublisherEntry } from '../../ports/log-store.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { type ListPage, listPage } from '../shared/list-page.ts';
import { LogError } from '../shared/log-error.ts';
import { loadStream } from '../streams/load-stream.ts';
import { loadSuperStream } from '../super-streams/super-streams.ts';

export async function showPublisher(
  components: Components,
  stream: StreamName,
  name: PublisherName,
): Promise<PublisherEntry> {
  const { streamId } = await loadStream(components, stream);
  const record = await components.log.publisher(streamId, name);
  if (record !== undefined) return { name, record };

  throw new LogError(
    `publisher ${JSON.stringify(name)} has not published to stream ${JSON.stringify(stream)}, or its record was evicted`,
    { code: 'publisher_not_found', details: { publisher: name } },
  );
}

export async function listPublishers(
  components: Components,
  stream: StreamName,
  query: ListQuery,
): Promise<ListPage<PublisherEntry>> {
  const { streamId } = await loadStream(components, stream);
  return await listPage(query, (wider) => components.log.listPublishers(streamId, wider));
}

export interface SuperStreamPublisher {
  /** The highest publishing id in each partition, or null if it has none. */
  readonly partitions: readonly (number | null)[];
  readonly max: number;
}

/** Shows a named publisher's progress across the partitions of a super stream (SPEC D8). */
export async function showSuperStreamPublisher(
  components: Components,
  superStream: SuperStreamName,
  publisher: PublisherName,
): Promise<SuperStreamPublisher> {
  const { superStreamId: id, layout } = await loadSuperStream(components, superStream);
  const partitions = await inWaves(partitionsOf(superStream, id, layout), async (partition) => {
    const record = await components.log.publisher(partition.streamId, publisher);
    return record?.highestId ?? null;
  });
  const ids = partitions.filter((highest) => highest !== null);
  if (ids.length > 0) return { partitions, max: Math.max(...ids) };
  throw new LogError(
    `publisher ${JSON.stringify(publisher)} has not published to super stream ${JSON.stringify(superStream)}, or its record was evicted`,
    { code: 'publisher_not_found', details: { publisher } },
  );
}
