/** The Timers port, for delayed messages, on DynamoDB (PROTOCOL R12). */
import type { Timers } from '../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { cancelDelayed } from './cancel-delayed.ts';
import { withRecord } from './delayed-bodies.ts';
import { orphanDropper } from './drop-orphans.ts';
import { countDelayed, findTimer, hasTarget, listDelayed } from './list-delayed.ts';
import { type ReleaseDependencies, releaseDelayed } from './release-delayed.ts';
import type { WakeFlags } from './wake-deliverer.ts';

export function createAwsTimers(context: AwsContext, flags: WakeFlags): Timers {
  const { table } = context;
  const plans: ReleaseDependencies['plans'] = new Map();
  return {
    async load(id) {
      const timer = await findTimer(table, id);
      const exists = timer !== undefined && (await hasTarget(table, timer.message));
      return exists ? await withRecord(context, timer) : undefined;
    },
    list: (query) => listDelayed(table, query),
    count: (target) => countDelayed(table, target),
    cancel: (id) => cancelDelayed(context, id),
    dropOrphans: orphanDropper(context),
    release: (options) => releaseDelayed({ context, flags, plans }, options),
  };
}
