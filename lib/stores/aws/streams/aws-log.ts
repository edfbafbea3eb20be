/** The LogStore port on S3 and DynamoDB. */

import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import type { Append, LogStore } from '../../../ports/log-store.ts';
import { StoreError, withPossibleEffects } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { commitToStream } from '../publish/commit-stream.ts';
import { findPublisher, listPublishers } from '../publish/publisher-list.ts';
import { expectsSleep } from '../push/runner-wake-up.ts';
import { findTime } from '../read/find-time.ts';
import { measureRange } from '../read/measure-range.ts';
import { pageEnds } from '../read/page-ends.ts';
import { readBlocks, readChunks, scanChunks } from '../read/read-chunks.ts';
import { retainStream } from '../segments/retain-stream.ts';
import { findKeys, mayHaveKeys } from '../values/find-keys.ts';
import { createTailWrites } from './change-tail.ts';
import { streamStateOf } from './stream-loader.ts';
import { listSegments, streamUsage } from './stream-usage.ts';

/** Later, the push runner may have gone to sleep, and a rejected commit costs five times as much as a read. */
const RECENT_MS = 300;

export function createAwsLog(context: AwsContext): LogStore {
  return {
    commit: (appends) => commitAll(context, appends),
    async tail(name) {
      const stream = await context.streams.load(name);
      return stream && streamStateOf(stream);
    },
    recentTail(name) {
      const stream = context.streams.cached(name);
      const state = stream && streamStateOf(stream);
      const isRecent = state && context.clock.nowMs() - state.timeMs < RECENT_MS;
      // A commit that expects a sleeping runner begins with a read of its own.
      return Promise.resolve(isRecent || expectsSleep(context, name) ? state : undefined);
    },
    readChunks: (range) => readChunks(context, range),
    readBlocks: (range) => readBlocks(context, range),
    pageEnds: (range) => pageEnds(context, range),
    scanChunks: (range, filter) => scanChunks(context, range, filter),
    measure: (range) => measureRange(context, range),
    findTime: (query) => findTime(context, query),
    usage: (streamId) => streamUsage(context, streamId),
    segments: (query) => listSegments(context, query),
    publisher: (streamId, name) => findPublisher(context, streamId, name),
    listPublishers: (streamId, query) => listPublishers(context, streamId, query),
    findKeys: (name, keys) => findKeys(context, name, keys),
    mayHaveKeys: (name, nowMs) => mayHaveKeys(context, name, nowMs),
    async retain(streamId, nowMs) {
      const stream = await context.streams.loadById(streamId);
      const retained = stream && (await retainStream(context, stream, { nowMs, isChange: true }));
      return retained && { first: retained.first, dropped: retained.dropped };
    },
    ...createTailWrites(context),
  };
}

/** Streams commit independently and concurrently, each with one object and one update. */
async function commitAll(
  context: AwsContext,
  appends: readonly Append[],
): Promise<readonly CommitOutcome[]> {
  const groups = Map.groupBy(appends.entries(), ([, { stream }]) => stream);
  const settled = await Promise.allSettled(
    [...groups].map(([name, entries]) => commitGroup(context, name, entries)),
  );
  const outcomes = new Map(settled.flatMap((one) => (one.status === 'fulfilled' ? one.value : [])));
  const failed = settled.filter((one) => one.status === 'rejected').map(({ reason }) => reason);
  if (failed.length > 0) throw failureOf(failed, [...outcomes.values()]);
  return appends.flatMap((_, index) => outcomes.get(index) ?? []);
}

/** Every append receives the error, so it must report side effects if any stream committed. */
function failureOf(failed: readonly unknown[], outcomes: readonly CommitOutcome[]): unknown {
  const [first] = failed;
  const isStored = outcomes.some(({ kind }) => kind === 'stored');
  const worst = failed.find(
    (one) => !(one instanceof StoreError) || one.sideEffects === 'possible',
  );
  return worst ?? (isStored ? withPossibleEffects(first) : first);
}

async function commitGroup(
  context: AwsContext,
  name: StreamName,
  entries: readonly (readonly [number, Append])[],
): Promise<readonly (readonly [number, CommitOutcome])[]> {
  const outcomes = await commitToStream(
    context,
    name,
    entries.map(([, append]) => append),
  );
  return entries.flatMap(([index], at) => {
    const outcome = outcomes[at];
    return outcome === undefined ? [] : [[index, outcome] as const];
  });
}
