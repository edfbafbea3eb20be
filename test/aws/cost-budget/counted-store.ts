/** The in-memory AWS store, with the cost of each operation. */

import type { Units } from '../../../lib/cli/cost/operation-units.ts';
import type { StreamName } from '../../../lib/core/log/ids.ts';
import type { StreamSettings } from '../../../lib/core/log/settings.ts';
import type { StreamEntry } from '../../../lib/ports/catalog.ts';
import type { Append } from '../../../lib/ports/log-store.ts';
import type { Random } from '../../../lib/ports/random.ts';
import { type AwsStore, createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createMemoryObjects, type MemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable, type MemoryTable } from '../../simulation/memory-table.ts';
import { START_MS } from '../../support/api.ts';
import { batchOf, idOf, streamName } from '../../support/batches.ts';
import { createManualClock, type ManualClock } from '../../support/manual-clock.ts';

/** Ten bytes, the name length that the layout's documented sizes assume. */
export const STREAM = streamName('ten-bytes-');
export const STREAM_ID = idOf(1);

export interface CountedStore extends AwsStore {
  readonly table: MemoryTable;
  readonly objects: MemoryObjects;
  readonly clock: ManualClock;
  /** Returns the units billed for the calls that `run` makes. */
  costOf(run: () => Promise<unknown>): Promise<Units>;
  /** Another process on the same table and objects, with empty caches. */
  another(): CountedStore;
}

/** Whether randomly sampled work runs. */
type Chance = 'likely' | 'unlikely';

interface Parts {
  readonly chance: Chance;
  readonly table: MemoryTable;
  readonly objects: MemoryObjects;
  readonly clock: ManualClock;
}

export function openCountedStore(chance: Chance = 'unlikely'): CountedStore {
  return openOn({
    chance,
    table: createMemoryTable(),
    objects: createMemoryObjects(),
    clock: createManualClock(START_MS),
  });
}

function openOn({ chance, ...parts }: Parts): CountedStore {
  const { table, objects } = parts;
  const store = createAwsStore({
    ...parts,
    // The hourly sweep of markers has its own budget, in late-writes/generations.test.ts.
    table: {
      ...table,
      query: async (request) =>
        request.k.startsWith('marker.') ? { items: [] } : await table.query(request),
    },
    random: withChance(chance),
    meter: createPrometheusMeter(),
    telemetry: {
      warn() {},
      // In production this is only logged. Here it fails the test.
      error(event, details) {
        throw new Error(event, { cause: details['error'] });
      },
    },
  });
  return {
    ...store,
    ...parts,
    another: () => openOn({ chance, ...parts }),
    async costOf(run) {
      const [before, calls] = [table.costs.length, { ...objects.calls }];
      await run();
      // A server writes a derived bundle after its response.
      await new Promise(setImmediate);
      const costs = table.costs.slice(before);
      return {
        puts: objects.calls.put - calls.put,
        gets: objects.calls.get - calls.get,
        writeUnits: costs.reduce((sum, { writeUnits }) => sum + writeUnits, 0),
        readUnits: costs.reduce((sum, { readUnits }) => sum + readUnits, 0),
      };
    },
  };
}

function withChance(chance: Chance): Random {
  const random = createSystemRandom();
  const begin = (chance === 'likely' ? '0' : 'f').repeat(8);
  return { ...random, hex128: () => begin + random.hex128().slice(begin.length) };
}

/** Opens a store with {@link STREAM}, whose state the process has fully cached. */
export async function openStream(
  settings: StreamSettings = {},
  chance: Chance = 'unlikely',
): Promise<CountedStore> {
  const store = openCountedStore(chance);
  await create(store, settings);
  await store.log.tail(STREAM);
  return store;
}

/** Creates {@link STREAM}, unless `other` overrides it. */
export async function create(
  { catalog }: Pick<CountedStore, 'catalog'>,
  settings: StreamSettings = {},
  other: Partial<Pick<StreamEntry, 'name' | 'streamId'>> = {},
) {
  const entry = { name: STREAM, streamId: STREAM_ID, settings, createdMs: START_MS, ...other };
  if (!(await catalog.create(entry))) throw new Error(`${entry.name} is there already`);
}

type Publishing = Pick<CountedStore, 'log' | 'clock'>;

/** Builds an append to {@link STREAM} at the current time. */
export function appendTo(
  { clock }: Pick<CountedStore, 'clock'>,
  rest: Partial<Append> & { readonly name?: StreamName } = {},
): Append {
  const { name = STREAM, ...append } = rest;
  return { stream: name, timeMs: clock.nowMs(), batch: batchOf('a message'), ...append };
}

/** Commits each append separately, in order. Each must store something. */
export async function publishEach(store: Publishing, appends: readonly Partial<Append>[]) {
  for (const append of appends) {
    await store.clock.advance(1);
    const [outcome] = await store.log.commit([appendTo(store, append)]);
    if (outcome?.kind !== 'stored') throw new Error(`not stored: ${JSON.stringify(outcome)}`);
  }
}

/** Publishes one unnamed message this many times. */
export async function publishTimes(store: Publishing, times: number) {
  await publishEach(
    store,
    Array.from({ length: times }, () => ({})),
  );
}

/** Rewrites the tail as another process would, so that every process must reload it. */
export async function rewriteTail(
  { table }: CountedStore,
  change: (tail: Item) => Item,
  name = STREAM,
): Promise<void> {
  const tail = await table.get(tailKey(name));
  if (tail === undefined) throw new Error(`there is no ${name}`);
  await table.put({ item: { ...tail, ...change(tail) } }, 'repair');
}
