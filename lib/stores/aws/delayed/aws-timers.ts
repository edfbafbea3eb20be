/** The Timers port, for delayed messages, on DynamoDB (PROTOCOL R12). */
import type { Timers } from '../../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { TIMER_SHARDS } from '../shared/table-key.ts';
import { cancelDelayed } from './cancel-delayed.ts';
import { cancelSelected } from './cancel-selected.ts';
import { PlanChooser } from './choose-plan.ts';
import { withRecord } from './delayed-bodies.ts';
import { orphanDropper } from './drop-orphans.ts';
import { countDelayed, findTimer, hasTarget, listDelayed } from './list-delayed.ts';
import { PlanOwnership } from './plan-ownership.ts';
import { releaseDelayed } from './release-delayed.ts';
import { scanDelayed } from './scan-delayed.ts';
import type { WakeFlags } from './wake-deliverer.ts';

export function createAwsTimers(context: AwsContext, flags: WakeFlags): Timers {
  const { table } = context;
  const shards = Array.from({ length: TIMER_SHARDS }, (_, shard) => ({
    chooser: new PlanChooser(context, shard),
    ownership: new PlanOwnership(context, shard),
  }));
  return {
    async load(id) {
      const timer = await findTimer(context, id);
      const exists = timer !== undefined && (await hasTarget(table, timer.message));
      return exists ? await withRecord(context, timer) : undefined;
    },
    list: (query) => listDelayed(table, query),
    count: (target) => countDelayed(table, target),
    cancel: (id) => cancelDelayed(context, id),
    scan: (scan) => scanDelayed(table, scan),
    cancelSelected: (scan) => cancelSelected(context, scan),
    dropOrphans: orphanDropper(context),
    release: (options) => releaseDelayed({ context, flags, shards }, options),
  };
}
