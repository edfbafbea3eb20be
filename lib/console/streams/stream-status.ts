/** Loads a stream or super stream with its readers, and records a sample for the plots. */

import type { ConsumerInfo, Group, GroupInfo, StreamInfo } from '../../client/connect.ts';
import type { Finding } from '../../reports/diagnosis.ts';
import type { DescribedGroup } from '../../reports/held.ts';
import { loadEach, optional } from '../../reports/loading.ts';
import { FactLoader } from '../../reports/source-facts.ts';
import { type Letters, type SourceState, sourceState } from '../../reports/source-state.ts';
import { partitionOwners } from '../../reports/topology.ts';
import { digest, extended, record, type Sample, stalledMs } from '../health/history.ts';
import { cached } from '../shared/polling.ts';
import { client, clientWith } from '../shared/session.ts';

export const READERS_MAX = 100;
const PAST_MINUTES = 10;

export type GroupStatus = GroupInfo & {
  readonly verdict: SourceState;
  readonly deadLetters: readonly Letters[];
};

export interface StreamStatus {
  readonly info: StreamInfo;
  /** The stream's own problems. */
  readonly findings: readonly Finding[];
  readonly groups: readonly GroupStatus[];
  readonly consumers: readonly ConsumerInfo[];
  readonly samples: readonly Sample[];
}

/** Unlike the committed offset, this advances while one slow message stays in flight. */
export function finishedBy(group: GroupInfo): number {
  const delivered = (group.partitions ?? [group]).reduce(
    (sum, { claimed = 0 }) => sum + claimed,
    0,
  );
  return delivered - group.inflight - group.ready - group.deferred;
}

export function seriesOf(source: string, { name, partitions }: GroupInfo): string {
  return JSON.stringify([source, name, partitions?.length]);
}

export function activityOf({ ready, dead, deferred, inflight, push }: GroupInfo): unknown {
  return [ready, dead, deferred, inflight > 0, push?.state, push?.failing_keys];
}

export async function withVerdict(described: DescribedGroup): Promise<GroupStatus> {
  const { source, info } = described;
  const stalled = stalledMs(seriesOf(source, info), finishedBy(info), info.lag.messages);
  const facts = await new FactLoader(client, cached).ofGroup(described, Date.now());
  const verdict = sourceState({ ...facts, stalledMs: stalled });
  return { ...info, verdict, deadLetters: facts.deadLetters };
}

async function loadGroup(source: string, group: Group): Promise<GroupStatus | undefined> {
  const info = await optional(group.info());
  return info && (await withVerdict({ source, group, info }));
}

function observe(
  { id, published, size }: { id: string; published: number; size: number },
  groups: readonly GroupStatus[],
  consumers: readonly ConsumerInfo[] = [],
): Pick<StreamStatus, 'groups' | 'samples'> {
  const readers = [...groups, ...consumers];
  const samples = record(id, {
    published,
    finished: [...groups.map(finishedBy), ...consumers.map(({ next }) => next)].reduce(
      (a, b) => a + b,
      0,
    ),
    readers: digest(readers.map(({ name }) => name)),
    size,
    lag: Math.max(
      0,
      ...groups.map(({ verdict }) => verdict.backlog),
      ...consumers.map(({ lag }) => lag.messages),
    ),
  });
  return { groups, samples };
}

async function streamFindings(info: StreamInfo): Promise<Finding[]> {
  const owners =
    info.retention.excess && (await cached('partitions', () => partitionOwners(client)));
  return sourceState({ kind: 'stream', info, superStream: owners?.get(info.name) }).findings;
}

export async function loadStream(stream: string, signal: AbortSignal): Promise<StreamStatus> {
  const info = await client.stream(stream).describe();
  const groups = await loadEach(info.groups.slice(0, READERS_MAX), signal, (name) =>
    loadGroup(stream, client.group({ stream, name })),
  );
  signal.throwIfAborted();
  const consumers = await Array.fromAsync(client.stream(stream).consumers({ limit: READERS_MAX }));
  const counts = { id: info.stream_id, published: info.next, size: info.bytes };
  return {
    info,
    consumers,
    findings: await streamFindings(info),
    ...observe(counts, groups, consumers),
  };
}

export async function loadSuperStream(superStream: string, signal: AbortSignal) {
  const source = client.superStream(superStream);
  const info = await source.describe();
  const entries = await Array.fromAsync(source.groups({ limit: READERS_MAX }));
  const groups = await loadEach(entries, signal, ({ name }) =>
    loadGroup(superStream, client.group({ superStream, name })),
  );
  const published = info.partitions.reduce((sum, { next }) => sum + next, 0);
  // This takes a request for each partition.
  const partitions = await cached(`sizes ${info.super_stream_id}`, () =>
    loadEach(info.partitions, undefined, ({ stream }) =>
      optional(client.stream(stream).describe()),
    ),
  );
  const sizes = new Map(partitions.map(({ name, bytes }) => [name, bytes]));
  const size = partitions.reduce((sum, { bytes }) => sum + bytes, 0);
  return {
    info,
    sizes,
    /** The partitions that are held at over twice their limit. */
    overLimit: partitions.filter(({ retention }) => retention.excess).map(({ name }) => name),
    ...observe({ id: info.super_stream_id, published, size }, groups),
  };
}

/** A stream is its own history: the offset at the start of each past minute gives the publish rate. */
export async function loadPast(
  { name, first }: StreamInfo,
  signal: AbortSignal,
): Promise<Sample[]> {
  const now = Date.now() / 1_000;
  const minutes = Array.from({ length: PAST_MINUTES }, (_, at) => PAST_MINUTES - at);
  const stream = clientWith(() => {}).stream(name);
  const offsets = await loadEach(minutes, signal, (ago) => stream.resolve(`${ago}m`));
  return offsets.reduce<Sample[]>((samples, offset, at) => {
    // Retention may have dropped the messages of that time.
    const published = first > 0 && offset <= first ? null : offset;
    return extended(
      samples,
      { published, finished: null, size: null, lag: null },
      now - 60 * (PAST_MINUTES - at),
    );
  }, []);
}

/** The past up to the first sample that this tab took, and then the samples. */
export function withPast(past: readonly Sample[], [first, ...rest]: readonly Sample[]): Sample[] {
  if (!first) return [];
  const earlier = past.filter(({ seconds }) => seconds < first.seconds - 1);
  return [...extended(earlier, first, first.seconds), ...rest];
}
