/** Backups of the table from moments at which a transaction is partly visible, and their restores (PROTOCOL R36). */

import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { guardLayout } from '../../../lib/stores/aws/shared/table-layout.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createChance } from '../chance.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { createWorld } from '../world.ts';
import { runOut } from './run-out.ts';
import { telemetry } from './service.ts';

const { signal } = new AbortController();
const HOUR_MS = 3_600_000;
const BACKUPS_MAX = 6;
const ADDRESS = { table: 'restored', region: 'simulated' };

/** `expected` describes what a restore to the current moment must deliver. */
export function withBackups(stage, seed, expected) {
  const { world } = stage;
  const backups = [];
  /** The bucket keeps every version. */
  const bodies = new Map<string, Uint8Array>();
  world.objects.watch(({ name, bytes }) => bytes && bodies.set(name, bytes));
  const chance = createChance(seed, 'backups');
  let moments = 0;
  world.commits.onPartlyVisible = () => {
    // Reservoir sampling, so that every moment is as likely.
    const slot = ++moments <= BACKUPS_MAX ? moments - 1 : chance.below(moments);
    if (slot >= BACKUPS_MAX) return;
    const items = world.commits.visibleItems();
    backups[slot] = { items, step: world.trace.length, atMs: stage.nowMs(), ...expected(stage) };
  };
  return Object.assign(stage, { seed, backups, bodies });
}

/** Restores and repairs each backup an hour after it was taken, and then calls `check`. */
export async function restoreEach(stage, check, isExpected = (_finding) => false) {
  for (const backup of stage.backups) {
    const world = createWorld({ seed: stage.seed, faults: CALM });
    // The simulated instances skip the first check, which gives a new table its layout.
    await guardLayout(world.table, { nowMs: () => 0 }, { address: ADDRESS }).check();
    for (const item of backup.items) await world.table.put({ item }, 'repair');
    for (const [name, bytes] of stage.bodies) await world.objects.put(name, bytes);
    const started = world.process('restored', { skewMs: 0 });
    const process = { ...started, table: { ...started.table, scan: world.table.scan } };
    started.run(async ({ clock }) => {
      await clock.wait(backup.atMs + HOUR_MS - clock.nowMs(), signal);
      const findings = (await repair(process)).filter((what) => !isExpected(what));
      demand(
        findings.length === 0,
        'NOT_REPAIRED',
        () => `restored to step ${backup.step}: ${findings}`,
      );
      await check(stage, process, backup);
    });
    await runOut({ world, oracle: { check: () => {} } });
  }
}

async function repair(process) {
  const open = () =>
    createAwsAudit(createAwsContext({ ...process, meter: createPrometheusMeter(), telemetry }));
  await Array.fromAsync(open().repair());
  const findings = [];
  const found = ({ kind, what }) => kind === 'orphan' || findings.push(what);
  await open().run({ found, progress() {} }, signal);
  return findings;
}
