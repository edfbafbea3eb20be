/** Random command sequences for super streams, and for streams whose names may collide with partitions. */
import * as fc from 'fast-check';
import type { StreamId } from '../../../lib/core/log/ids.ts';
import { partitionId } from '../../../lib/core/super-streams/super-stream.ts';
import { batchOf, idOf, publisherName, streamName } from '../../support/batches.ts';
import { append } from '../contract-steps.ts';
import type { StoreUnderTest } from '../store-under-test.ts';
import { superStreamName, superStreamOf } from './super-stream-contract.ts';

/** The second name collides with a partition of the first. */
const SUPERS = ['a', 'a-0'].map(superStreamName);
const STREAMS = ['a-0', 'a-1', 'a-2', 'a-0-0', 'a-01', 'b'].map(streamName);
const LAYOUTS = [
  { partitions: 1 },
  { partitions: 3 },
  { partitions: 2, bindingKeys: ['x', 'y'] },
  // Needs several transactions in the AWS store.
  { partitions: 30 },
];
const EVERYTHING = { prefix: '', startAfter: '', limit: 100 };
const HOUR_MS = 3_600_000;

const superStream = fc.constantFrom(...SUPERS);
const stream = fc.constantFrom(...STREAMS);
const layout = fc.constantFrom(...LAYOUTS);

export const superStreamCommand = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant('declare' as const), superStream, layout }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('delete' as const), superStream }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('create' as const), stream }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('remove' as const), stream }) },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant('publish' as const),
      stream,
      creates: fc.boolean(),
      /** An index into all partitions ever created, or null for the current one. */
      to: fc.option(fc.nat(6)),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('maintain' as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('restart' as const) }) },
);

type Command = typeof superStreamCommand extends fc.Arbitrary<infer Value> ? Value : never;

export interface SuperStreamRun {
  store: StoreUnderTest;
  made: number;
  /** Partition ids, newest first. */
  ids: readonly StreamId[];
  nowMs: number;
}

export function beginSuperStreamRun(store: StoreUnderTest): SuperStreamRun {
  return { store, made: 0, ids: [], nowMs: 0 };
}

export async function performSuperStream(run: SuperStreamRun, given: Command): Promise<unknown> {
  const { superStreams, catalog } = run.store;
  switch (given.kind) {
    case 'declare': {
      const entry = superStreamOf(given.superStream, ++run.made, given.layout);
      run.ids = [partitionId(entry.superStreamId, 0), ...run.ids];
      return await superStreams.create(entry);
    }
    case 'delete':
      return await superStreams.remove(given.superStream);
    case 'create': {
      const entry = { name: given.stream, streamId: idOf(++run.made), settings: {}, createdMs: 7 };
      return await catalog.create(entry);
    }
    case 'remove': {
      const entry = await catalog.load(given.stream);
      // Like the services, never deletes a partition by itself.
      const isOwn = entry !== undefined && entry.superStream === undefined;
      return isOwn && (await catalog.remove(entry.name, entry.streamId));
    }
    case 'publish':
      return await publish(run, given);
    case 'maintain':
      run.nowMs += HOUR_MS;
      run.store.clock?.set(run.nowMs);
      await run.store.maintenance?.run(new AbortController().signal);
      return undefined;
    case 'restart':
      if (run.store.restart !== undefined) run.store = await run.store.restart();
      return undefined;
  }
}

async function publish(
  run: SuperStreamRun,
  { stream: name, creates, to }: Extract<Command, { kind: 'publish' }>,
): Promise<unknown> {
  const ifStreamId = to === null ? undefined : run.ids[to];
  const id = ++run.made;
  return await run.store.log.commit([
    {
      ...append(batchOf('m')),
      stream: name,
      publisher: { name: publisherName('p'), ids: [id] },
      ...(ifStreamId && { ifStreamId }),
      ...(creates && ifStreamId === undefined && { createAs: idOf(id) }),
    },
  ]);
}

export async function observeSuperStreams({ store }: SuperStreamRun): Promise<unknown> {
  const { superStreams, catalog, log } = store;
  const streams = await catalog.list(EVERYTHING);
  return {
    superStreams: await superStreams.list(EVERYTHING),
    loaded: await Promise.all(SUPERS.map((name) => superStreams.load(name))),
    kept: await Promise.all(STREAMS.map((name) => superStreams.reserving(name))),
    page: await catalog.list({ prefix: 'a-', startAfter: 'a-0', limit: 2 }),
    streams,
    entries: await Promise.all(STREAMS.map((name) => catalog.load(name))),
    tails: await Promise.all(streams.map(({ name }) => log.tail(name))),
    publishers: await Promise.all(
      streams.map(({ streamId }) => log.publisher(streamId, publisherName('p'))),
    ),
  };
}
