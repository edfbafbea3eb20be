/**
 * Finds the schedules that a wrong clock has moved into the future, where no wake-up reaches them (SPEC CL2). A process
 * reads all schedules when it starts, after a step back of its clock, and at intervals for the clocks of others.
 */
import { correctedSchedule, isDamaged, RETRY_MS } from '../../core/schedules/schedule.ts';
import { watchSteps } from '../../ports/clock.ts';
import type { Schedules } from '../../ports/schedules.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';
import { saveSchedule } from './run-schedules.ts';

const REVIEW_EVERY_MS = 3_600_000;
const PAGE_SIZE = 250;
/** Keeps a review below a tenth of a partition's read capacity. */
const PAGE_GAP_MS = 100;

interface Review {
  readonly takeStep: () => number;
  startAfter: string;
  dueMs: number;
}

const reviews = new WeakMap<Schedules, Review>();

/** Reviews one page if it is due. Returns when the next is, or undefined between reviews. */
export async function reviewSchedules(components: Components): Promise<number | undefined> {
  const { schedules, clock, metrics } = components;
  let review = reviews.get(schedules);
  if (review === undefined || review.takeStep() < 0) {
    review = { takeStep: watchSteps(clock), startAfter: '', dueMs: 0 };
    reviews.set(schedules, review);
  }
  if (review.dueMs <= clock.nowMs()) {
    try {
      review.startAfter = await reviewPage(components, review.startAfter);
      review.dueMs = clock.nowMs() + (review.startAfter ? PAGE_GAP_MS : REVIEW_EVERY_MS);
    } catch (error) {
      // Due occurrences must not wait for the review.
      metrics.reportFailedSchedule({ error });
      review.dueMs = clock.nowMs() + RETRY_MS;
    }
  }
  return review.startAfter ? review.dueMs : undefined;
}

/** Returns the last name, or an empty one after the last page. */
async function reviewPage(components: Components, startAfter: string): Promise<string> {
  const page = await components.schedules.list({ prefix: '', startAfter, limit: PAGE_SIZE });
  const nowMs = components.clock.nowMs();
  const late = page.filter((one) => !isDamaged(one) && correctedSchedule(one, nowMs));
  await inWaves(late, ({ name }) => retryOnConflict('schedule', () => correct(components, name)));
  return page[PAGE_SIZE - 1]?.name ?? '';
}

/** Undefined after a conflict. */
async function correct(components: Components, name: string): Promise<true | undefined> {
  const stored = await components.schedules.load(name);
  if (stored === undefined || isDamaged(stored)) return true;
  const after = correctedSchedule(stored.schedule, components.clock.nowMs());
  if (after === undefined) return true;
  return (await saveSchedule(components, { name, before: stored.schedule, after })) || undefined;
}
