/**
 * Corrects the groups and queues whose check a wrong clock has moved into the future (SPEC CL4). Without requests, they
 * would otherwise expire no message and forward no dead letter until then.
 */
import { CLOCK_SKEW_MS, isAhead } from '../../core/clock-skew.ts';
import { watchSteps } from '../../ports/clock.ts';
import type { DueLease, StoredGroup } from '../../ports/groups.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { ignoreGone, loadGroup } from './load-group.ts';

/** About as many as one read of the schedule returns on AWS. */
const CHECKS_MAX = 20_000;

/** Reviews them at the start and after each step back. Resolves after `signal` aborts, and never rejects. */
export async function runGroupReviews(components: Components, signal: AbortSignal): Promise<void> {
  const { clock, metrics } = components;
  const takeStep = watchSteps(clock);
  let isDue = true;
  while (!signal.aborted) {
    if (takeStep() < 0) isDue = true;
    try {
      if (isDue) await reviewGroups(components, signal);
      isDue = false;
    } catch (error) {
      metrics.reportFailedCheck({ error });
    }
    await clock.wait(CLOCK_SKEW_MS, signal);
  }
}

async function reviewGroups(components: Components, signal: AbortSignal): Promise<void> {
  for (const check of await components.groups.dueLeases(Number.MAX_SAFE_INTEGER, CHECKS_MAX)) {
    if (signal.aborted) return;
    await reviewGroup(components, check).catch(ignoreGone).catch(ignoreCorrupt);
    // A data folder answers without yielding to requests.
    await components.clock.wait(1, signal);
  }
}

async function reviewGroup(components: Components, check: DueLease): Promise<void> {
  const { groups, clock, leaseAlarm } = components;
  if (!isAhead(check.dueMs, clock.nowMs())) return;
  const group = await groups.load(check.streamId, check.name);
  if (!group || !isAhead(group.state.usedMs, clock.nowMs()) || endsWhenIdle(group)) return;
  await loadGroup(components, { stream: check.stream, group: check.name });
  leaseAlarm.notice(clock.nowMs());
}

/** The new time may be the wrong one. Such a group would then seem long idle by the right clock, and lose its messages. */
function endsWhenIdle({ entry, state }: StoredGroup): boolean {
  return state.queue ? state.queue.usedMs > 0 : entry.settings.inactiveAfterMs !== undefined;
}
