/** A group's unfinished messages, as the commands and the console show them (SPEC S10). */
import type { GroupInfo } from '../client/connect.ts';

export function backlogOf(group: GroupInfo): number {
  return group.depth ?? derivedDepth(group);
}

/** For a service that reports no depth. Fair turns read ahead of their deliveries, so there only the lag bounds the rest. */
function derivedDepth(group: GroupInfo): number {
  const { lag, ready, inflight, deferred, settings } = group;
  const open = ready + inflight + deferred;
  if (settings['fairness'] === 'key') return Math.max(lag.messages, open);
  const passed = (group.partitions ?? [group]).reduce(
    (sum, { claimed = 0, committed = 0 }) => sum + claimed - committed,
    0,
  );
  return Math.max(lag.messages - passed, 0) + open;
}
