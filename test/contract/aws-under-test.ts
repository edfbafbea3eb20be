/** The AWS store over any table and bucket. A restart opens a new instance, as another process would. */
import { createAwsStore } from '../../lib/stores/aws/aws-store.ts';
import type { Objects } from '../../lib/stores/aws/shared/objects.ts';
import type { Table } from '../../lib/stores/aws/shared/table.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../lib/system/system-random.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createManualClock } from '../support/manual-clock.ts';
import type { StoreUnderTest } from './store-under-test.ts';

export interface AwsParts {
  readonly table: Table;
  readonly objects: Objects;
  close?(): Promise<void>;
}

/** Turns logged background errors into test failures. */
const telemetry = {
  error(event: string, details: object) {
    throw new Error(event, { cause: details });
  },
  warn() {},
};

/** The clock starts at 0, so no message ages until a test advances it. */
export function awsStoreUnderTest(
  { table, objects, close }: AwsParts,
  clock = createManualClock(0),
): StoreUnderTest {
  const store = createAwsStore({
    table,
    objects,
    // Tests set the clock to let time pass, which is no downtime.
    clock: { ...clock, elapsedMs: clock.nowMs },
    random: createSystemRandom(),
    telemetry,
    meter: createPrometheusMeter(),
    packing: { pieceBytes: 1, pieceObjectsMax: 3 },
  });
  return {
    ...store,
    clock,
    async restart() {
      await store.uptime.record();
      return awsStoreUnderTest({ table, objects, ...(close && { close }) }, clock);
    },
    close: async () => await close?.(),
  };
}

export async function openAwsInMemoryUnderTest(): Promise<StoreUnderTest> {
  return awsStoreUnderTest({ table: createMemoryTable(), objects: createMemoryObjects() });
}

const READS = new Set([
  'tail',
  'readChunks',
  'scanChunks',
  'readBlocks',
  'pageEnds',
  'measure',
  'findTime',
  'usage',
  'segments',
  'publisher',
  'listPublishers',
  'findKeys',
  'mayHaveKeys',
  'bindings',
  'routes',
  'load',
  'list',
  'rows',
  'memberNames',
  'dueLeases',
  'holders',
  'count',
  'recall',
  'reserving',
]);

/**
 * Two store instances with separate caches on one table and bucket. They alternate writes, and each read goes to the
 * instance that did not write last.
 */
export async function openAwsPairUnderTest(): Promise<StoreUnderTest> {
  const parts = { table: createMemoryTable(), objects: createMemoryObjects() };
  const clock = createManualClock(0);
  const stores = [awsStoreUnderTest(parts, clock), awsStoreUnderTest(parts, clock)];
  let changes = 0;
  const inTurn = <
    Port extends
      | 'log'
      | 'catalog'
      | 'consumers'
      | 'exchanges'
      | 'superStreams'
      | 'groups'
      | 'policies'
      | 'timers'
      | 'maintenance',
  >(
    port: Port,
  ): NonNullable<StoreUnderTest[Port]> =>
    new Proxy({} as NonNullable<StoreUnderTest[Port]>, {
      get(_, name) {
        const turn = READS.has(String(name)) ? changes + 1 : ++changes;
        return Reflect.get(stores[turn % stores.length]?.[port] ?? {}, name);
      },
    });
  return {
    log: inTurn('log'),
    catalog: inTurn('catalog'),
    consumers: inTurn('consumers'),
    exchanges: inTurn('exchanges'),
    superStreams: inTurn('superStreams'),
    groups: inTurn('groups'),
    policies: inTurn('policies'),
    timers: inTurn('timers'),
    maintenance: inTurn('maintenance'),
    clock,
    close: async () => {},
  };
}
