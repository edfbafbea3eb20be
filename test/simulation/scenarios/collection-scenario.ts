/** Any process takes the next step of a collection, between late commits, packing and a restore (PROTOCOL R44, R45). */

import type { StreamName } from '../../../lib/core/log/ids.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { mintUlid } from '../../../lib/stores/aws/publish/mint-ulid.ts';
import { collectObjects } from '../../../lib/stores/aws/segments/collect-objects.ts';
import { removeUnneeded } from '../../../lib/stores/aws/segments/remove-unneeded.ts';
import type { Attribute, Item } from '../../../lib/stores/aws/shared/table.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { createWorld, type Process } from '../world.ts';
import { longSegments, trim } from './change-streams.ts';
import { finish } from './finish.ts';
import { onStream, pack, removeIndex, seal, spill, spillLate } from './maintain.ts';
import { collectNow } from './removal-steps.ts';
import { runOut } from './run-out.ts';
import type { Scenario } from './scenario.ts';
import { telemetry } from './service.ts';
import type { Stage } from './stage.ts';
import { writeSlowly, writeUnnamed } from './write-unnamed.ts';

const { signal } = new AbortController();

interface Backup {
  readonly items: readonly Item[];
  readonly objects: ReadonlyMap<string, Promise<Uint8Array>>;
  /** A restore can take the control item from a later moment than the rest. */
  readonly laterStates: Attribute[];
}

const backups = new WeakMap<Stage, Backup>();

async function collectStep(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    const horizon = mintUlid(context);
    await collectObjects(context, stream, { horizon, chunksUpTo: horizon });
  });
}

/** Leaves no task to continue the pass, as when an older build completes that task. */
async function removeStep(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    await removeUnneeded(context, stream);
  });
}

async function backUp(stage: Stage): Promise<void> {
  const { commits, objects, table } = stage.world;
  const laterStates: Attribute[] = [];
  table.watch(({ after }) => after?.['cs'] && laterStates.push(after['cs']));
  backups.set(stage, {
    items: commits.visibleItems(),
    objects: new Map(objects.names().map((name) => [name, objects.get(name)])),
    laterStates,
  });
}

async function collectRestored(process: Process, name: StreamName): Promise<void> {
  const open = () => createAwsContext({ ...process, meter: createPrometheusMeter(), telemetry });
  await Array.fromAsync(createAwsAudit(open()).repair());
  const context = open();
  const stream = await context.streams.load(name);
  if (stream !== undefined) await collectNow(context, stream);
  const found = ({ kind, what }) => demand(kind !== 'dangling', 'LOST', () => `restored: ${what}`);
  await createAwsAudit(open()).run({ found, progress() {} }, signal);
}

async function restore(stage: Stage, { items, objects, laterStates }: Backup): Promise<void> {
  const world = createWorld({ seed: stage.newNumber(), faults: CALM });
  const cs = laterStates[stage.chance.below(laterStates.length + 1)];
  for (const item of items)
    await world.table.put({ item: cs && item['se'] ? { ...item, cs } : item }, 'repair');
  for (const [name, bytes] of objects) await world.objects.put(name, await bytes);
  const process = world.process('restored', { skewMs: 0 });
  const table = { ...process.table, scan: world.table.scan };
  process.run(async () => {
    await process.clock.wait(stage.nowMs() - process.clock.nowMs(), signal);
    await collectRestored({ ...process, table }, stage.stream());
  });
  await runOut({ world, oracle: { check: () => {} } });
}

export const COLLECTION_SCENARIO: Scenario = {
  name: 'collecting',
  streams: 1,
  services: 5,
  settings: longSegments,
  pauseMsEnd: 600,
  cast: [
    { work: writeUnnamed, clients: 3, rounds: 14 },
    { work: writeSlowly, clients: 2, rounds: 4 },
    { work: spill, clients: 2, rounds: 12 },
    { work: spillLate, clients: 1, rounds: 3 },
    { work: seal, clients: 1, rounds: 8 },
    { work: pack, clients: 1, rounds: 14 },
    { work: removeIndex, clients: 1, rounds: 20 },
    { work: trim, clients: 1, rounds: 2 },
    { work: collectStep, clients: 2, rounds: 20 },
    { work: removeStep, clients: 1, rounds: 12 },
    { work: backUp, clients: 1, rounds: 12 },
  ],
  async finish(stage) {
    await finish(stage);
    await restore(stage, backups.get(stage));
  },
};
