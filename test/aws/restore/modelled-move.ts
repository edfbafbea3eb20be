/**
 * A function takes its table back from a server, in virtual time, with about 100,000 generated objects.
 * `node modelled-move.ts` prints the requests and the duration for each store.
 */
import process from 'node:process';
import { CPU_MS, elapsedMs } from '../../../lib/cli/cost/function-cpu.ts';
import { LAYOUT_VERSION } from '../../../lib/core/layout.ts';
import { encodeTimer } from '../../../lib/stores/aws/delayed/timer-item.ts';
import { createAdmission } from '../../../lib/stores/aws/restore/admit-process.ts';
import { LAYOUT_KEY } from '../../../lib/stores/aws/shared/table-layout.ts';
import { delayedObjectName } from '../../../lib/stores/format/object-key.ts';
import { encodeUlid } from '../../../lib/stores/format/ulid.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { createQueue } from '../../bench/simulated-aws/instance-cpu.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { HistoryRig } from '../collection/history-rig.ts';

/** Assumed. A listing of 1,000 names takes half a second, as in the model of the repair. */
const LATENCY_MS = { table: 10, listing: 50, listedName: 0.45 };
/** As in history-rig.ts. */
const INDEX_ITEM_CPU_MS = 0.4;

export interface StoreShape {
  readonly streams: number;
  /** In each stream, a multiple of 16. */
  readonly chunks: number;
  /** Of delayed messages. */
  readonly bodies: number;
}

export interface Move {
  readonly refusal: string | undefined;
  readonly seconds: number;
  readonly tableCalls: number;
  readonly listings: number;
}

export const STORES = {
  'one stream': { streams: 1, chunks: 100_000, bodies: 0 },
  '1,000 streams': { streams: 1_000, chunks: 112, bodies: 0 },
  '6,250 streams': { streams: 6_250, chunks: 16, bodies: 0 },
  'delayed messages': { streams: 1, chunks: 16, bodies: 100_000 },
} as const satisfies Record<string, StoreShape>;

/** Returns a function that moves the store's table, with the given memory. */
export async function createStore({
  streams,
  chunks,
  bodies,
}: StoreShape): Promise<(memoryMb: number) => Promise<Move>> {
  const rig = new HistoryRig();
  const shape = { inSegment: 16, unpacked: chunks };
  const { id } = await rig.add(shape);
  for (let count = 1; count < streams; count++) await rig.add(shape);
  const stored = createMemoryObjects();
  const target = { kind: 'stream', name: id, id };
  for (let at = 0; at < bodies; at++) {
    const ulid = encodeUlid(at, '');
    // The due times are in another order than the objects' names.
    const messageId = `${(at * 7_919) % bodies}`.padStart(44, '0');
    const message = { id: messageId, target, heldMs: at, bytes: 1 };
    const body = { kind: 'object', ulid, offset: 0, length: 1 };
    await stored.put(delayedObjectName(id, ulid), Uint8Array.of(1));
    await rig.table.put({ item: encodeTimer({ message, body, jsonChecked: false }) }, 'repair');
  }
  const { table, objects } = rig.open();
  const list = (query) => (query.prefix.includes('/h/') ? stored : objects).list(query);
  return (memoryMb) => takeBack({ table, objects: { ...objects, list } }, memoryMb);
}

async function takeBack(stores, memoryMb: number): Promise<Move> {
  const { clock, sleep, run } = createFleet(1);
  const core = createQueue({ clock, sleep });
  const compute = (cpuMs: number): Promise<void> => core(elapsedMs(cpuMs, memoryMb));
  const counts = { tableCalls: 0, listings: 0 };
  async function callTable(method: string, ...given) {
    counts.tableCalls++;
    await compute(CPU_MS.storeCall);
    await sleep(LATENCY_MS.table);
    const result = await stores.table[method](...given);
    const { length = 0 } = result?.items ?? result ?? [];
    await compute(length * (given[0].k?.startsWith('I') ? INDEX_ITEM_CPU_MS : CPU_MS.item));
    return result;
  }
  async function list(query) {
    counts.listings++;
    await compute(CPU_MS.storeCall);
    const page = await stores.objects.list(query);
    await sleep(LATENCY_MS.listing + page.names.length * LATENCY_MS.listedName);
    await compute(page.names.length * CPU_MS.item);
    return page;
  }
  const methods = Object.keys(stores.table).map((name) => [name, callTable.bind(null, name)]);
  const admit = createAdmission({
    name: 'table',
    bucket: 'home',
    table: Object.fromEntries(methods),
    objects: { ...stores.objects, list },
    isFunction: true,
    clock,
    nowMs: clock.nowMs,
    random: createSystemRandom(),
  });
  const item = {
    k: { S: LAYOUT_KEY.k },
    s: { S: LAYOUT_KEY.s },
    v: { N: String(LAYOUT_VERSION) },
    p: { S: 'table/copy' },
  };
  await stores.table.put({ item }, 'repair');
  const refusal = await run(admit(item)).catch(({ message }) => message);
  return { refusal, seconds: clock.elapsedMs() / 1_000, ...counts };
}

if (import.meta.main)
  for (const [name, shape] of Object.entries(STORES)) {
    const move = await createStore(shape);
    for (const memoryMb of [1_769, 1_024, 512])
      process.stdout.write(`${name}, ${memoryMb} MB: ${JSON.stringify(await move(memoryMb))}\n`);
  }
