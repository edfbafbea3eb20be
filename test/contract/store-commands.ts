/** Random command sequences that any store can run. */

import * as fc from 'fast-check';
import { dueMsOf } from '../../lib/core/delayed/delayed-id.ts';
import type { Delay } from '../../lib/core/log/append.ts';
import type { Idempotency } from '../../lib/core/log/idempotency.ts';
import type { StreamSettings } from '../../lib/core/log/settings.ts';
import type { Append } from '../../lib/ports/log-store.ts';
import type { Released } from '../../lib/ports/timers.ts';
import {
  at,
  batchWith,
  consumerName,
  idOf,
  publisherName,
  streamName,
} from '../support/batches.ts';
import { heldIdOf, holdingSome, releaseAt } from './delayed/timer-steps.ts';
import type { StoreUnderTest } from './store-under-test.ts';

/** The names include a non-ASCII one, to test UTF-8 ordering. */
const STREAMS = ['a', 'ä', 'b'].map(streamName);
export const PUBLISHERS = ['p', 'q'].map(publisherName);
export const CONSUMERS = ['c', 'd', 'cä'].map(consumerName);
const HOUR_MS = 3_600_000;
const START_MS = 1_000 * HOUR_MS;
export const EVERYTHING = { prefix: '', startAfter: '', limit: 100 };

const stream = fc.constantFrom(...STREAMS);
const token = fc.constantFrom('t', 'u');
/** Conditions and limits must be rare, or nearly every append would be rejected and every segment dropped. */
const rarely = <Value>(arbitrary: fc.Arbitrary<Value>, oneIn: number) =>
  fc.oneof({ weight: oneIn - 1, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary });
const segmenting = fc.record(
  {
    segment_max_bytes: fc.integer({ min: 1, max: 300 }),
    segment_max_age: fc.integer({ min: 1, max: 2_000 }),
  },
  { requiredKeys: [] },
);
const limits = fc.record(
  {
    max_age: fc.integer({ min: 1, max: 3_000 }),
    max_length: fc.nat(12),
    max_length_bytes: fc.nat(6_000),
  },
  { requiredKeys: [] },
);
const deduplication = fc.record({
  header: fc.constantFrom('id', 'id', 'x-cache-ttl'),
  cache_size: fc.constantFrom(3, 129),
  cache_ttl: fc.constantFrom(null, 700),
});
const idempotencyWindow = fc.constantFrom(1_000, 1_500);
const settings = fc
  .record({
    segmenting,
    limits: rarely(limits, 4),
    deduplication: rarely(deduplication, 2),
    window: rarely(idempotencyWindow, 2),
  })
  .map(({ deduplication: values, window, ...one }) => ({
    ...(window && { idempotency_window: window }),
    ...one.segmenting,
    ...one.limits,
    ...(values && { deduplication: values }),
  }));

/** Includes bodies above 1 KiB, so that some chunks are compressed. */
const body = fc.oneof(
  { weight: 9, arbitrary: fc.string({ maxLength: 30 }) },
  { weight: 1, arbitrary: fc.nat(2_000).map((length) => 'x'.repeat(length)) },
);
const claim = fc.record({
  name: fc.constantFrom(...PUBLISHERS),
  firstId: fc.nat(20),
  epoch: rarely(fc.nat(2), 3),
});
/** Few distinct values, so that they repeat. Some have a TTL, which is occasionally invalid. */
const headers = fc.record(
  {
    id: fc.constantFrom('A', 'B', 'C', 'D', 1, '1'),
    'x-cache-ttl': fc.constantFrom(300, '900', 'x'),
  },
  { requiredKeys: [] },
);
/** The same texts as the header's values, which they must never match. */
const key = fc.constantFrom('A', 'B', 'C', 'D', '1');
/** One key for the request, or one for some of its messages. */
const keys = fc.oneof(key, fc.array(rarely(key, 2), { maxLength: 4 }));
const message = fc.tuple(body, rarely(headers, 2));
const append = fc
  .record({
    stream,
    messages: fc.array(message, { minLength: 1, maxLength: 4 }),
    timeMs: fc.nat(3_000),
    claim: rarely(claim, 2),
    expectedOffset: rarely(fc.nat(12), 8),
    fencingToken: rarely(token, 10),
    createAs: fc.boolean(),
    keys: rarely(keys, 2),
    digest: fc.constantFrom(0, 0, 1),
    onReuse: rarely(fc.constantFrom('keep_first', 'keep_both'), 3),
    late: rarely(fc.array(rarely(fc.nat(6_000), 2), { maxLength: 4 }), 3),
  })
  .map(
    ({
      messages,
      claim: by,
      createAs,
      expectedOffset,
      fencingToken,
      late,
      keys,
      digest,
      onReuse,
      ...rest
    }): Append => {
      const idempotency = idempotencyOf(keys, messages.length, digest);
      const dueMs = messages.map((_, index) => late?.[index]);
      const ids = messages.map((_, index) => (by?.firstId ?? 0) + index);
      const epoch = by?.epoch;
      return {
        ...rest,
        ...holdingSome(batchWith(...messages), dueMs),
        ...(by && { publisher: { name: by.name, ids, ...(epoch !== undefined && { epoch }) } }),
        ...(expectedOffset !== undefined && late === undefined && { expectedOffset }),
        ...(fencingToken !== undefined && { fencingToken }),
        ...(createAs && { createAs: idOf(1) }),
        ...(idempotency && { idempotency: { ...idempotency, ...(onReuse && { onReuse }) } }),
      };
    },
  );

function idempotencyOf(
  given: string | readonly (string | undefined)[] | undefined,
  count: number,
  digest: number,
): Idempotency | undefined {
  if (typeof given === 'string') return { kind: 'request', key: given, digest };
  const own = (given ?? [])
    .slice(0, count)
    .flatMap((key, index) => (key ? { index, key, digest } : []));
  return own.length === 0 ? undefined : { kind: 'messages', keys: own };
}

export const command = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant('commit' as const),
      appends: fc.array(append, { minLength: 1, maxLength: 5 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('trim' as const),
      stream,
      before: fc.oneof(fc.nat(20), fc.constant('next' as const)),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('retain' as const), stream, nowMs: fc.nat(6_000) }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constantFrom('set' as const, 'advance' as const),
      stream,
      consumer: fc.constantFrom(...CONSUMERS),
      next: fc.nat(12),
      nowMs: fc.nat(100),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('forget' as const),
      stream,
      consumer: fc.constantFrom(...CONSUMERS),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('release' as const), nowMs: fc.nat(7_000) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('cancel' as const), which: fc.nat(5) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('token' as const), stream, token }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('untoken' as const), stream }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('remove' as const), stream }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('create' as const), stream, settings }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('settings' as const),
      stream,
      settings,
      isStale: fc.boolean(),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('maintain' as const),
      afterHours: fc.constantFrom(0, 1, 1, 2, 25),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('restart' as const) }) },
);

/** Omits age limits, because a process sees another's message times only when it next reads the tail. */
export const commandOfMany = command.map(withoutAges);

function withoutAges(given: Command): Command {
  if (!('settings' in given)) return given;
  const { segment_max_age: _, max_age: __, ...settings } = given.settings;
  return { ...given, settings };
}

export type Command = typeof command extends fc.Arbitrary<infer Value> ? Value : never;

/** A store during a command sequence. Ids are sequential, so that they match across stores. */
export interface Run {
  store: StoreUnderTest;
  created: number;
  held: number;
  /** Independent of the messages' times, which are arbitrary. */
  nowMs: number;
  /** The number of maintenance runs so far. */
  maintained: number;
}

export function beginRun(store: StoreUnderTest): Run {
  return { store, created: 0, held: 0, nowMs: START_MS, maintained: 0 };
}

export async function perform(run: Run, given: Command): Promise<unknown> {
  const { log, catalog, consumers } = run.store;
  if (given.kind === 'commit') return await log.commit(withFreshIds(run, given.appends));
  if (given.kind === 'restart') return await restart(run);
  if (given.kind === 'release') return await releaseAll(run, given.nowMs);
  if (given.kind === 'cancel') return await cancelOne(run, given.which);
  if (given.kind === 'maintain') return await maintain(run, given.afterHours);
  if (given.kind === 'create') {
    const streamId = idOf(1_000_000 + run.created++);
    const { stream: name, settings: wanted } = given;
    return await catalog.create({ name, streamId, settings: wanted, createdMs: 7 });
  }
  const state = await log.tail(given.stream);
  if (state === undefined) return undefined;
  const { streamId, revision, settings: before } = state;
  switch (given.kind) {
    case 'trim':
      return await log.trim(streamId, given.before === 'next' ? 'next' : at(given.before));
    case 'retain':
      return await log.retain(streamId, given.nowMs);
    case 'set':
    case 'advance': {
      const { kind, consumer, next, nowMs } = given;
      return await consumers.save(streamId, consumer, { kind, next: at(next), nowMs });
    }
    case 'forget':
      return await consumers.remove(streamId, given.consumer);
    case 'token':
      return await log.setFencingToken(streamId, given.token);
    case 'untoken':
      return await log.setFencingToken(streamId, undefined);
    case 'remove':
      return await catalog.remove(given.stream, streamId);
    case 'settings': {
      const expected = given.isStale ? revision - 1 : revision;
      const settings = withKnownCache(before, given.settings);
      return await catalog.saveSettings(streamId, { settings, expected });
    }
  }
}

/** Avoids enlarging or re-enabling a cache, after which its contents depend on the store (SPEC M5). */
function withKnownCache(
  { deduplication: before }: StreamSettings,
  { deduplication: after, ...settings }: StreamSettings,
): StreamSettings {
  if (before === undefined) return settings;
  const cache_size = Math.min(before.cache_size, after?.cache_size ?? before.cache_size);
  return { ...settings, deduplication: { ...(after ?? before), cache_size } };
}

/** Ids are never reused, even if the append does not create its stream. */
function withFreshIds(run: Run, appends: readonly Append[]): Append[] {
  return appends.map((one) => ({
    ...one,
    ...(one.createAs !== undefined && { createAs: idOf(1_000_000 + run.created++) }),
    ...(one.delays && { delays: one.delays.map((delay) => withFreshId(run, delay)) }),
    ...(one.idempotency && { idempotency: withFreshKeys(run, one.idempotency) }),
  }));
}

/** Maintenance may remove any key, because its clock is far ahead of the messages' times. */
function withFreshKeys({ maintained }: Run, idempotency: Idempotency): Idempotency {
  const fresh = (key: string) => key + '+'.repeat(maintained);
  return idempotency.kind === 'request'
    ? { ...idempotency, key: fresh(idempotency.key) }
    : { ...idempotency, keys: idempotency.keys.map((one) => ({ ...one, key: fresh(one.key) })) };
}

function withFreshId(run: Run, { id, ...delay }: Delay): Delay {
  return { ...delay, id: heldIdOf(dueMsOf(id), ++run.held) };
}

/** Sums the release reports, which some stores return per shard. */
async function releaseAll(run: Run, nowMs: number) {
  const { told, released } = await releaseAt(run.store, nowMs);
  const sum = (of: (one: Released) => number) => told.reduce((all, one) => all + of(one), 0);
  return {
    released,
    messages: sum(({ messages }) => messages),
    unroutable: sum(({ dropped }) => dropped.unroutable),
    gone: sum(({ dropped }) => dropped.target_deleted),
  };
}

async function cancelOne({ store: { timers } }: Run, which: number) {
  const held = await timers.list({ startAfter: '', limit: 10 });
  const id = held[which]?.id;
  return id !== undefined && [await timers.cancel(id), await timers.load(id)];
}

/** Maintenance must have no observable effect other than retention. */
async function maintain(run: Run, afterHours: number): Promise<void> {
  run.nowMs += afterHours * HOUR_MS;
  run.maintained++;
  const { log, catalog, clock, maintenance } = run.store;
  clock?.set(run.nowMs);
  for (const { streamId } of await catalog.list(EVERYTHING)) await log.retain(streamId, run.nowMs);
  await maintenance?.run(new AbortController().signal);
}

async function restart(run: Run): Promise<void> {
  if (run.store.restart !== undefined) run.store = await run.store.restart();
}
