/**
 * Corrects the groups and queues whose check a wrong clock has moved into the future (SPEC CL7). Without requests, they
 * would otherwise expire no message and forward no dead letter until then.
 */
import { CLOCK_SKEW_MS, isAhead } from '../../core/clock-skew.ts';
import { allViews, type GroupView } from '../../core/groups/group-view.ts';
import { watchSteps } from '../../ports/clock.ts';
import type { DueLease, StoredGroup } from '../../ports/groups.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { ignoreGone, readGroup, viewOfLanes, withCorrectedTimes } from './load-group.ts';

/** About as many as one read of the schedule returns on AWS. */
const CHECKS_MAX = 20_000;

interface Review {
  readonly check: DueLease;
  /** On the elapsed clock. */
  readonly dueMs: number;
  /** The end of the leases that this review has waited for, by the clock that set them. */
  readonly leasedUntilMs?: number;
}

/** Reviews them at the start and after each step back. Resolves after `signal` aborts, and never rejects. */
export async function runGroupReviews(components: Components, signal: AbortSignal): Promise<void> {
  const { clock, metrics } = components;
  const takeStep = watchSteps(clock);
  let reviews: readonly Review[] | undefined;
  while (!signal.aborted) {
    if (takeStep() < 0) reviews = undefined;
    try {
      reviews = await runDue(components, reviews ?? (await firstReviews(components)), signal);
    } catch (error) {
      reviews = undefined;
      metrics.reportFailedCheck({ error });
    }
    const waitsMs = (reviews ?? []).map(({ dueMs }) => Math.max(dueMs - clock.elapsedMs(), 0));
    await clock.wait(Math.min(CLOCK_SKEW_MS, ...waitsMs), signal);
  }
}

async function firstReviews({ groups, clock }: Components): Promise<readonly Review[]> {
  const checks = await groups.dueLeases(Number.MAX_SAFE_INTEGER, CHECKS_MAX);
  return checks
    .filter(({ dueMs }) => isAhead(dueMs, clock.nowMs()))
    .map((check) => ({ check, dueMs: 0 }));
}

/** Returns the reviews that remain. */
async function runDue(
  components: Components,
  reviews: readonly Review[],
  signal: AbortSignal,
): Promise<readonly Review[]> {
  const { clock } = components;
  const { due = [], later = [] } = Object.groupBy(reviews, ({ dueMs }) =>
    dueMs <= clock.elapsedMs() ? 'due' : 'later',
  );
  for (const review of due) {
    if (signal.aborted) break;
    const next = await reviewGroup(components, review).catch(ignoreGone).catch(ignoreCorrupt);
    if (next) later.push(next);
    // A data folder answers without yielding to requests.
    await clock.wait(1, signal);
  }
  return later;
}

/** This clock may be the wrong one, so the review first lets the leases of other servers run out. */
async function reviewGroup(components: Components, review: Review): Promise<Review | undefined> {
  const { groups, uptime, clock, leaseAlarm } = components;
  const { check } = review;
  const group = await groups.load(check.streamId, check.name);
  if (!group || !isAhead(group.state.usedMs, clock.nowMs())) return undefined;
  if (endsWhenIdle(group) && (await uptime.load()).skewMs > 0) return undefined;
  const loaded = await readGroup(components, { stream: check.stream, group: check.name });
  const leasedUntilMs = endOfLeases(await viewOfLanes(components, loaded));
  const leftMs = leasedUntilMs - loaded.state.usedMs;
  if (leftMs > 0 && leasedUntilMs !== review.leasedUntilMs)
    return { check, leasedUntilMs, dueMs: clock.elapsedMs() + leftMs };
  await withCorrectedTimes(components, loaded);
  leaseAlarm.notice(clock.nowMs());
  return undefined;
}

function endOfLeases(view: GroupView): number {
  const claims = allViews(view).flatMap(({ state }) => [...state.claims.values()]);
  return claims.reduce((endMs, { deadlineMs }) => Math.max(endMs, deadlineMs), 0);
}

/** Dated by a clock that is behind the table's, such a group or queue would seem long idle to an older build. */
function endsWhenIdle({ entry, state }: StoredGroup): boolean {
  return state.queue ? state.queue.usedMs > 0 : entry.settings.inactiveAfterMs !== undefined;
}
