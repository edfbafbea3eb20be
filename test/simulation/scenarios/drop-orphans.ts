/** Maintenance drops the delayed messages of deleted streams long before they are due (SPEC L12, PROTOCOL R12c). */
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { LONG_MS_END, releaseAll } from './delay.ts';
import { finish } from './finish.ts';
import { runOut } from './run-out.ts';
import { createService } from './service.ts';
import type { Stage } from './stage.ts';

const OPTIONS = { dropped: () => {}, signal: new AbortController().signal };
/** A tombstone is swept again after a day, which finds the messages that arrived late. */
const NEXT_SWEEP_MS = 25 * 3_600_000;

export async function dropOrphans(stage: Stage): Promise<void> {
  await stage.call(({ timers }) => timers.dropOrphans(OPTIONS));
}

export async function finishOrphans(stage: Stage): Promise<void> {
  const { world, oracle } = stage;
  const service = createService(world.process('next day', { faults: CALM, skewMs: 0 }), oracle);
  service.process.run(async ({ clock }) => {
    await clock.wait(NEXT_SWEEP_MS, OPTIONS.signal);
    // Completes a plan that a crash left open.
    await releaseAll(stage, service);
    await service.maintenance.run(OPTIONS.signal);
    await service.timers.dropOrphans(OPTIONS);
    const [left] = oracle.held.orphans();
    demand(left === undefined, 'ORPHAN_KEPT', () => `${left?.delay.id}`);
    await clock.wait(LONG_MS_END, OPTIONS.signal);
  });
  await runOut(stage);
  await finish(stage);
}
