/**
 * The peak memory of the built `maintain`, `deliver` and `assist`, with the real SDK and TLS. One instance gets a whole
 * backlog, as when Lambda refuses further ones. A row fails above three quarters of a function's memory.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { STAGE } from '../../../lib/cli/cost/varve-bill.ts';
import { LAYOUT_VERSION } from '../../../lib/core/layout.ts';
import { findDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { idOf, sequenceOf } from '../../../lib/stores/aws/maintenance/list-tasks.ts';
import { numberValue, textValue } from '../../../lib/stores/aws/shared/attribute.ts';
import { TIMER_SHARDS, tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { LAYOUT_KEY } from '../../../lib/stores/aws/shared/table-layout.ts';
import { buildFunctions } from '../../../scripts/build-functions.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { range } from '../../support/read/read-steps.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { deployedFunction } from '../simulated-aws/deployment.ts';
import { DELAY_MS } from '../simulated-aws/function-process.ts';
import { type Backlog, type Burst, deliveryBacklog, maintenanceBacklog } from './backlogs.ts';
import { Instance } from './instance.ts';
import { StandIns } from './stand-ins.ts';

const SMALL_MB = 512;
const SHARE_MAX = 3 / 4;
const TABLE = 'backlog';
const RUNS_MAX = 10;
const JOB_MS = 55_000;

/** The fleet model has no such item, without which a function writes no drafts or key indexes. */
const LAYOUT_ITEM = {
  k: textValue(LAYOUT_KEY.k),
  s: textValue(LAYOUT_KEY.s),
  v: numberValue(LAYOUT_VERSION),
};

/** One target in each shard, and publishes near the limits of 10,000 messages and 4 MiB. */
const FULL_BULKS: Burst = {
  streams: TIMER_SHARDS,
  publishes: 5 * TIMER_SHARDS,
  messages: 10_000,
  bytes: 360,
  released: 50_000,
};

const BURSTS: Readonly<Record<string, Burst>> = {
  '20,000 single delays to 1,000 streams': {
    streams: 1_000,
    publishes: 20_000,
    messages: 1,
    bytes: 256,
  },
  '100,000 delays of 1 KiB in batches': {
    streams: 100,
    publishes: 100,
    messages: 1_000,
    bytes: 1_024,
  },
  '8,000 delays of 64 KiB': { streams: 100, publishes: 8_000, messages: 1, bytes: 65_536 },
  '600 delays of 1 MiB': { streams: 100, publishes: 600, messages: 1, bytes: 1_048_000 },
  'largest plans, bulks of 10,000 small messages': { ...FULL_BULKS, bytes: 16 },
  'largest plans, full in count and bytes': FULL_BULKS,
  'largest plans, 16 KiB to 32 streams': {
    streams: 32,
    publishes: 64,
    messages: 200,
    bytes: 16_384,
    released: 400,
  },
  'largest plans, 200 interleaved bulks in each shard': {
    ...FULL_BULKS,
    publishes: 200 * TIMER_SHARDS,
    bytes: 16,
    isInterleaved: true,
    // More than one plan.
    released: 10_001,
  },
  'largest plans, queues': { ...FULL_BULKS, route: { kind: 'queue' } },
  'largest plans, exchanges to five queues': {
    ...FULL_BULKS,
    publishes: 2 * TIMER_SHARDS,
    route: { kind: 'queue', bindings: 5 },
    released: 20_000,
  },
};

interface Run {
  readonly name: 'assist' | 'deliver' | 'maintain';
  readonly memoryMb: number;
  /** The events of the next run, all for one instance. */
  eventsOf(standIns: StandIns): Promise<readonly object[]>;
}

/** By caller, jobs for `assist` that cover all of the work that is left. */
const JOBS: Readonly<Record<'deliver' | 'maintain', Run['eventsOf']>> = {
  deliver: async () =>
    range(0, TIMER_SHARDS).map((shard) => ({ job: 'delivery', loop: `delayed-${shard}` })),
  async maintain({ tables, aheadMs }) {
    const tasks = await findDue(tables.get(TABLE), Date.now() + aheadMs);
    const sequences = [...Map.groupBy(tasks, sequenceOf).values()].map((own) => own.map(idOf));
    return [{ job: 'maintenance', sequences }];
  },
};

/** Serves a copy of the backlog, at its own time. */
async function serve({ items, objects, nowMs }: Backlog, dist: string): Promise<StandIns> {
  const standIns = await StandIns.start(dist);
  const table = createMemoryTable();
  for (const item of [...items, LAYOUT_ITEM]) await table.put({ item }, 'orphan');
  standIns.tables.set(TABLE, table);
  for (const [name, bytes] of objects) standIns.s3.objects.set(name, bytes);
  standIns.aheadMs = nowMs - Date.now();
  standIns.intercept = async ({ service, request }) => {
    // The record would keep every response.
    standIns.calls.length = 0;
    if (service === 's3') await sleep(DELAY_MS[request.method] ?? DELAY_MS.PUT);
    return undefined;
  };
  return standIns;
}

/** The kinds of work that have changed the objects of under half of their streams, and may not have peaked yet. */
function laggingWork({ objects, prefixes }: Backlog, standIns: StandIns): string[] {
  const after = new Set(standIns.s3.objects.entries().map(([name]) => name));
  const changed = [...after.symmetricDifference(objects)];
  const isChanged = (prefix: string) => changed.some((name) => name.startsWith(prefix));
  return Object.keys(prefixes).filter(
    (work) => prefixes[work].filter(isChanged).length < prefixes[work].length / 2,
  );
}

/** Resolves when every destination has its messages. An invocation would go on polling, or releasing more of the same. */
function watchGoal({ destinations, released }, { tables }: StandIns): Promise<void> {
  const waiting = new Set(destinations.map((name) => tailKey(name).k));
  return new Promise((resolve) => {
    tables.get(TABLE).watch(({ key, after }) => {
      if (waiting.has(key.k) && Number(after.n.L[0].N) >= released) waiting.delete(key.k);
      if (waiting.size === 0) resolve();
    });
  });
}

async function peakOf(
  backlog: Backlog,
  dist: string,
  { name, memoryMb, eventsOf }: Run,
): Promise<number> {
  using standIns = await serve(backlog, dist);
  const file = join(dist, `${name}.js`);
  const { MALLOC_MMAP_THRESHOLD_ } = deployedFunction(name).environment;
  const environment = { MALLOC_MMAP_THRESHOLD_ };
  await using instance = await Instance.start(standIns, {
    file,
    table: TABLE,
    memoryMb,
    environment,
  });
  const invoke = (event: object) =>
    instance.invoke({ ...event, until_ms: Date.now() + standIns.aheadMs + JOB_MS });
  const reached = backlog.goal && watchGoal(backlog.goal, standIns).then(() => []);
  /** Returns the kinds of work that need another run. */
  async function runOnce(events: readonly object[]): Promise<string[]> {
    if (backlog.goal) {
      // All shards at once is more than an instance of `assist` is ever given.
      const ended = Promise.all(events.map(invoke)).then(() => ['releases']);
      return await Promise.race([reached, ended]);
    }
    for (const event of events) await invoke(event);
    return laggingWork(backlog, standIns);
  }
  for (let run = 1; ; run++) {
    const lagging = await runOnce(await eventsOf(standIns));
    if (lagging.length === 0) return await instance.peakMib();
    if (run === RUNS_MAX)
      throw new Error(`${name} made too little progress with ${lagging.join(', ')}`);
  }
}

async function measure(
  backlog: Backlog,
  caller: keyof typeof JOBS,
): Promise<Record<string, number>> {
  using dist = temporaryFolder();
  await buildFunctions({ outdir: dist.path });
  const peaks: Record<string, number> = {};
  let isWithinLimit = true;
  for (const name of [caller, 'assist'] as const) {
    for (const memoryMb of new Set([STAGE[`${name}MemoryMb`], SMALL_MB])) {
      const eventsOf = name === 'assist' ? JOBS[caller] : async () => [{}];
      const peakMib = await peakOf(backlog, dist.path, { name, memoryMb, eventsOf });
      peaks[`${name} at ${memoryMb} MB, MiB`] = peakMib;
      if (peakMib > SHARE_MAX * memoryMb) isWithinLimit = false;
    }
  }
  if (!isWithinLimit) throw new Error(`too much memory: ${JSON.stringify(peaks)}`);
  return peaks;
}

export const BACKLOG_MEMORY_ROWS = {
  'function memory, built: all maintenance at once': async ({ seed }) =>
    measure(await maintenanceBacklog(seed), 'maintain'),
  ...Object.fromEntries(
    Object.entries(BURSTS).map(([name, burst]) => [
      `function memory, built: ${name}`,
      async ({ seed }) => measure(await deliveryBacklog(seed, burst), 'deliver'),
    ]),
  ),
};
