/**
 * Runs scheduled tasks, oldest first and in bounded steps: segment maintenance, garbage collection,
 * consumer eviction, expiry, flushes and sweeps. Every step is conditional and idempotent, so runs may overlap.
 */

import type { Maintenance } from '../../../ports/maintenance.ts';
import type { AwsContext } from '../aws-context.ts';
import { DueRun } from './due-run.ts';
import { listAllTasks, listShare } from './list-tasks.ts';
import { contextUntil } from './run-context.ts';
import { runShared } from './share-run.ts';
import { MarkerSweep } from './sweep-markers.ts';

export function createAwsMaintenance(context: AwsContext): Maintenance {
  const markers = new MarkerSweep();
  /** Returns the number of failures. */
  async function sweepMarkers(signal: AbortSignal): Promise<number> {
    try {
      await markers.run(contextUntil(context, signal));
      return 0;
    } catch (error) {
      if (signal.aborted) return 0;
      context.telemetry.error('maintenance_failed', { error });
      return 1;
    }
  }
  /** Returns the number of failures. Without the record, periods of disuse only grow longer. */
  async function recordUptime(signal: AbortSignal): Promise<number> {
    try {
      if (!signal.aborted) await context.uptime.record();
      return 0;
    } catch (error) {
      context.telemetry.error('maintenance_failed', { error });
      return 1;
    }
  }
  return {
    async run(signal, { share, assistants } = {}) {
      if (share !== undefined) return await new DueRun(context, listShare(share), signal).run();
      const unrecorded = await recordUptime(signal);
      const run = new DueRun(context, listAllTasks, signal);
      const tasks = assistants ? runShared(run, assistants, context.clock) : run.run();
      const work = [tasks, sweepMarkers(signal)] as const;
      await Promise.allSettled(work);
      const [report, failures] = await Promise.all(work);
      return { ...report, failed: report.failed + failures + unrecorded };
    },
  };
}
