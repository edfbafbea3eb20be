/**
 * A scheduled task is never lost, whatever happens between writing its item and the change that needs it (PROTOCOL
 * R14).
 */
import { describe, expect, test } from 'vitest';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { collectObjects } from '../../../lib/stores/aws/segments/collect-objects.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { horizonAt } from '../../../lib/stores/aws/streams/horizon.ts';
import { chunkObjectName } from '../../../lib/stores/format/object-key.ts';
import { encodeUlid } from '../../../lib/stores/format/ulid.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { append, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at, batchOfSize } from '../../support/batches.ts';
import { HOUR_MS, keysOf, maintain, packAll, publishSegments } from '../segments/segment-steps.ts';

interface Creator {
  create(store: MemoryAws): Promise<unknown>;
  /** Matches the update that applies the change. */
  readonly update: RegExp;
  /** The letter in the keys of its task items. */
  readonly letter: string;
  /** Whether the task has been done. */
  isDone(store: MemoryAws): Promise<boolean>;
}

const isRemoved = async (store: MemoryAws) => keysOf(store, `G${STREAM_ID}`).length === 0;

/** The operations that schedule a task. */
const CREATORS: readonly (readonly [name: string, creator: Creator])[] = [
  [
    'a trim',
    {
      create: ({ log }) => log.trim(STREAM_ID, at(20)),
      update: /^SET #t = /,
      letter: 'd',
      isDone: isRemoved,
    },
  ],
  [
    'a purge',
    {
      create: ({ log }) => log.trim(STREAM_ID, 'next'),
      update: /^SET #t = /,
      letter: 'd',
      isDone: isRemoved,
    },
  ],
  [
    'a change of settings',
    {
      create: changeSettings,
      update: /^SET #e = /,
      letter: 's',
      isDone: async ({ log }) => (await log.tail(STREAM))?.first === 20,
    },
  ],
  [
    'the opening of a segment',
    {
      create: openSegment,
      update: /#g\[0\] = #n/,
      letter: 's',
      isDone: async ({ log }) => {
        const segments = await log.segments({ streamId: STREAM_ID, from: at(20), limit: 1 });
        return segments[0]?.state === 'packed';
      },
    },
  ],
];

async function changeSettings({ catalog }: MemoryAws): Promise<void> {
  const expected = (await catalog.load(STREAM))?.revision ?? 0;
  const settings = { segment_max_bytes: 1_000, max_age: HOUR_MS };
  expect(await catalog.saveSettings(STREAM_ID, { settings, expected })).toBe(true);
}

async function openSegment(store: MemoryAws): Promise<void> {
  const timeMs = store.clock.nowMs();
  await publish(store, append(batchOfSize(20, 100), { timeMs }));
}

/** Segments [0, 10) and [10, 20) with no pending tasks, and a full active segment. */
async function openStream(): Promise<MemoryAws> {
  const store = openMemoryAws();
  await publishSegments(store, 30, { inSegment: 10 });
  for (let hour = 0; hour < 4; hour++) {
    await store.clock.advance(HOUR_MS);
    await maintain(store);
  }
  expect(dueOf(store)).toEqual([]);
  return store;
}

/** Returns the letters of the pending tasks. */
function dueOf(store: MemoryAws): readonly string[] {
  return Array.from({ length: 8 }, (_, shard) => keysOf(store, `D${shard}`))
    .flat()
    .map((key) => key.charAt(12));
}

/** Returns another process that runs `before` ahead of its first matching update. */
function interrupted(store: MemoryAws, update: RegExp, before: () => Promise<unknown>): MemoryAws {
  let isOver = false;
  const layer = (table: Table): Table => ({
    ...table,
    async update(request, repeat) {
      if (!isOver && update.test(request.update)) {
        isOver = true;
        await before();
      }
      return await table.update(request, repeat);
    },
  });
  return store.another({ table: layer });
}

describe.each(CREATORS)('%s', (_name, { create, update, letter, isDone }) => {
  test('schedules its task again when a maintainer completed the first one too early', async () => {
    const store = await openStream();
    const late = interrupted(store, update, async () => {
      expect(dueOf(store)).toContain(letter);
      await store.clock.advance(3 * HOUR_MS);
      await maintain(store);
      expect(dueOf(store)).not.toContain(letter);
    });
    // Cache the tail, as a long-running process would have.
    await late.log.tail(STREAM);
    await create(late);

    expect(dueOf(store)).toContain(letter);
  });

  test('keeps its task when a maintainer reads before it and finishes after it', async () => {
    const store = await openStream();
    // Both processes have the stream cached.
    const maintainer = await prepareMaintainer(store);
    let isOver = false;
    const late = store.another({
      table: (table) => ({
        ...table,
        async update(request, repeat) {
          if (isOver || !update.test(request.update)) return await table.update(request, repeat);
          isOver = true;
          await store.clock.advance(3 * HOUR_MS);
          await maintainer.runUntilItsEnd();
          const result = await table.update(request, repeat);
          await maintainer.finish();
          return result;
        },
      }),
    });
    await late.log.tail(STREAM);
    await create(late);

    expect(dueOf(store).includes(letter) || (await isDone(store))).toBe(true);
  });
});

test('a successor that is due much later does not replace the task of a writer in flight', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 30, { inSegment: 10, max_age: 100 * HOUR_MS });
  const [, { update, isDone }] = CREATORS.at(-1);

  await openSegment(interrupted(store, update, () => packAll(store)));
  await packAll(store);

  expect(await isDone(store)).toBe(true);
});

/** A maintainer that finds nothing to do, and pauses before it records that. */
async function prepareMaintainer(store: MemoryAws) {
  const [reached, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const slow = interrupted(store, /^SET #w = :ended$/, async () => {
    reached.resolve();
    await gate.promise;
  });
  await slow.log.tail(STREAM);
  let run: Promise<unknown> | undefined;
  return {
    async runUntilItsEnd() {
      run = maintain(slow);
      await reached.promise;
    },
    async finish() {
      gate.resolve();
      await run;
    },
  };
}

test('a task item that is rewritten for the same time is not deleted under its old version', async () => {
  const store = await openStream();
  await store.log.trim(STREAM_ID, at(1));
  await store.clock.advance(3 * HOUR_MS);
  let [isOver, survived] = [false, false];
  const slow = store.another({
    table: (table) => ({
      ...table,
      async delete(request, repeat) {
        if (!isOver && request.key.k.startsWith('D')) {
          isOver = true;
          // Any writer that schedules work for the same hour overwrites the item.
          const item = store.table.items().find(({ k }) => k && 'S' in k && k.S === request.key.k);
          if (item === undefined) throw new Error('no item');
          await table.put({ item: { ...item, v: { B: Uint8Array.of(1, 2, 3) } } }, 'repair');
          const result = await table.delete(request, repeat);
          survived = dueOf(store).length > 0;
          return result;
        }
        return await table.delete(request, repeat);
      },
    }),
  });
  await maintain(slow);

  // The same run then processed the rewritten item under its new version.
  expect(survived).toBe(true);
  expect(dueOf(store)).toEqual([]);
});

test('each write of a task item has a new version', async () => {
  const store = await openStream();
  const versions = new Set<string>();
  for (let before = 1; before <= 3; before++) {
    await store.log.trim(STREAM_ID, at(before));
    const [item] = store.table.items().filter(({ k }) => k && 'S' in k && /^D\d$/.test(k.S));
    versions.add(JSON.stringify(item?.['v']));
  }

  expect(versions.size).toBe(3);
});

test('T14: collection never deletes above its horizon, whatever range it lists', async () => {
  const store = await openStream();
  const { table, objects, clock } = store;
  const context = createAwsContext({
    table,
    objects,
    clock,
    random: createSystemRandom(),
    meter: createPrometheusMeter(),
    telemetry: {
      warn() {},
      error: () => {},
    },
  });
  const stream = await context.streams.load(STREAM);
  if (stream === undefined) throw new Error('no stream');
  const nowMs = clock.nowMs();
  const young = encodeUlid(nowMs - 1, '0'.repeat(20));
  await objects.put(chunkObjectName({ streamId: STREAM_ID, ulid: young }), Uint8Array.of(1));
  const before = objects.names();
  // This object is above the horizon, so its commit may still arrive.
  await collectObjects(context, stream, {
    horizon: horizonAt(nowMs - HOUR_MS),
    chunksUpTo: horizonAt(nowMs),
  });

  expect(objects.names()).toEqual(before);
});
