/**
 * In-memory S3 and DynamoDB with realistic latencies. Each call returns after a time drawn from its operation's
 * distribution, deterministically for a seed. Computing the response counts towards that time.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { deviationOf, STORE_LATENCY } from '../../../lib/cli/cost/store-latency.ts';
import type { Objects } from '../../../lib/stores/aws/shared/objects.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { createMemoryObjects, type MemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { createStoreTime, type StoreTime } from './store-time.ts';

type Call = keyof typeof STORE_LATENCY;

export interface SlowStores {
  readonly table: Table;
  readonly objects: Objects;
  /** Counts PUTs and GETs. */
  readonly calls: MemoryObjects['calls'];
  readonly storeTime: StoreTime;
  /** The same stores without latency, for preparing a measurement. */
  readonly fast: { readonly table: Table; readonly objects: Objects };
  /** Scales all latencies. Use 0 during warm-up. */
  setScale(scale: number): void;
  /** Work run in here blocks no request, so it does not count as store time. */
  inBackground<Value>(run: () => Promise<Value>): Promise<Value>;
}

/** Timers fire up to a millisecond late, so the remainder is waited out by polling the event loop. */
const TIMER_ERROR_MS = 2;

export function createSlowStores(seed: number): SlowStores {
  const draw = createDraw(seed);
  const storeTime = createStoreTime();
  const background = new AsyncLocalStorage<true>();
  const [table, objects] = [createMemoryTable(), createMemoryObjects()];
  let scale = 0;

  async function after<Value>(call: Call, run: () => Promise<Value>): Promise<Value> {
    const startMs = performance.now();
    const endMs = startMs + scale * draw(call);
    if (scale > 0 && background.getStore() === undefined) storeTime.add({ startMs, endMs });
    const value = await run();
    if (scale > 0) await waitUntil(endMs);
    return value;
  }

  return {
    table: slowTable(table, after),
    objects: slowObjects(objects, after),
    calls: objects.calls,
    storeTime,
    fast: { table, objects },
    setScale(next) {
      scale = next;
    },
    inBackground: (run) => background.run(true, run),
  };
}

type After = <Value>(call: Call, run: () => Promise<Value>) => Promise<Value>;

function slowTable(table: Table, after: After): Table {
  return {
    get: (key) => after('dynamodbRead', () => table.get(key)),
    getMany: (keys) => after('dynamodbRead', () => table.getMany(keys)),
    transactGet: (keys) => after('dynamodbWrite', () => table.transactGet(keys)),
    query: (request) => after('dynamodbRead', () => table.query(request)),
    update: (request, repeat) => after('dynamodbWrite', () => table.update(request, repeat)),
    put: (request, repeat) => after('dynamodbWrite', () => table.put(request, repeat)),
    delete: (request, repeat) => after('dynamodbWrite', () => table.delete(request, repeat)),
    transact: (steps, token) => after('dynamodbWrite', () => table.transact(steps, token)),
    deleteMany: (keys) => after('dynamodbWrite', () => table.deleteMany(keys)),
  };
}

function slowObjects(objects: MemoryObjects, after: After): Objects {
  return {
    ...objects,
    put: (name, bytes) => after('s3Put', () => objects.put(name, bytes)),
    get: (name) => after('s3Get', () => objects.get(name)),
    getRange: (name, range) => after('s3Get', () => objects.getRange(name, range)),
  };
}

/** Draws a lognormal time in ms, using the Box-Muller transform. */
export function createDraw(seed: number): (call: Call) => number {
  const random = seededRandom(seed);
  return (call) => {
    const normal = Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
    const latency = STORE_LATENCY[call];
    return latency.medianMs * Math.exp(deviationOf(latency) * normal);
  };
}

async function waitUntil(endMs: number): Promise<void> {
  const leftMs = endMs - performance.now();
  if (leftMs > TIMER_ERROR_MS) await pause(leftMs - TIMER_ERROR_MS);
  while (performance.now() < endMs) await new Promise((resolve) => setImmediate(resolve));
}
