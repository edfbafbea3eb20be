/**
 * Decides whether a standard queue or stream stores a commit in the table (SPEC T19). The evidence is the refs and the schedule,
 * which all instances share. A wrong decision costs only money, because readers follow each ref's mark.
 */

import { isWaiting } from '../../../core/clock-skew.ts';
import { allowsAutoExpress } from '../../../core/log/auto-express-setting.ts';
import type { TailRef } from '../../format/tail-ref.ts';
import type { AwsContext } from '../aws-context.ts';
import { hasFlushDue } from '../maintenance/due-work.ts';
import { indexPartition } from '../shared/table-key.ts';
import { isThrottled } from '../shared/throttling.ts';
import { newestTimeMs } from '../streams/placed-refs.ts';
import { decodeIndexItem } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';
import { type FlushPace, QUIET_WINDOW_MS } from './bundle.ts';

/** Three write units with the key. A fourth would use up the saving. */
export const AUTO_BYTES_MAX = 3_000;
/** These go to S3, so that a short-lived queue pays for no flush. */
const FIRST_MESSAGES = 48;
/** This many commits in the table save the price of their flush. */
export const COMMITS_PER_FLUSH = 3;
/** The newest commits, which show the rate and the sizes. */
export const SAMPLED_COMMITS = 16;
/** For the sampled commits, which is 48 a minute. */
export const BUSY_SPAN_MS = 20_000;
/** Within a minute. A provisioned table may have no write units to spare for a quieter queue. */
export const PROVISIONED_COMMITS = 48;
const MINUTE_MS = 60_000;
/** After such a pause, a burst has probably ended. */
const PAUSE_MS = 5_000;
/** They cost one read unit. */
const INDEX_ITEMS = 4;
/** A punctual `maintain` starts a task within a minute, and runs for less than another. */
const LATE_MS = 120_000;
/** How long a process keeps a decision. */
const KEPT_MS = { busy: 10_000, quiet: 1_000, unsuited: 1_000, late: 30_000 };

/** Returns undefined if the commit goes to S3. */
export async function autoExpressPace(
  context: AwsContext,
  { tail, settings }: CachedStream,
  bytes: number,
): Promise<FlushPace | undefined> {
  const { autoExpress, expressDecisions, clock } = context;
  if (!allowsAutoExpress(autoExpress, Boolean(settings.queue))) return undefined;
  if (bytes > AUTO_BYTES_MAX) return undefined;
  if (isThrottled(context) || !areMostlySmall(tail.refs)) return undefined;
  const nowMs = clock.nowMs();
  const kept = expressDecisions.get(tail.streamId);
  if (kept && isWaiting(kept.untilMs, nowMs, Math.max(...Object.values(KEPT_MS)))) return kept.pace;
  if (tail.next < FIRST_MESSAGES || !mayBeInUse(context, tail, nowMs)) return undefined;
  const state = await assess(context, tail);
  const pace = state === 'busy' || state === 'quiet' ? state : undefined;
  expressDecisions.set(tail.streamId, { pace, untilMs: nowMs + KEPT_MS[state] });
  return pace;
}

function mayBeInUse({ mayBeProvisioned }: AwsContext, tail: Tail, nowMs: number): boolean {
  const pauseMs = nowMs - newestTimeMs(tail);
  if (!mayBeProvisioned) return pauseMs <= QUIET_WINDOW_MS;
  return pauseMs <= PAUSE_MS && nowMs - tail.timeBelowMs <= MINUTE_MS;
}

async function assess(context: AwsContext, tail: Tail): Promise<keyof typeof KEPT_MS> {
  const refs = await newestRefs(context, tail);
  const nowMs = context.clock.nowMs();
  const commitsWithin = (ms: number): number =>
    refs.filter(({ timeMs }) => nowMs - timeMs <= ms).length;
  const isInUse = context.mayBeProvisioned
    ? commitsWithin(MINUTE_MS) >= PROVISIONED_COMMITS
    : commitsWithin(QUIET_WINDOW_MS) >= COMMITS_PER_FLUSH;
  if (!isInUse || !areMostlySmall(refs)) return 'unsuited';
  if (await hasFlushDue(context.table, tail.streamId, nowMs - LATE_MS)) return 'late';
  return context.mayBeProvisioned || commitsWithin(BUSY_SPAN_MS) >= SAMPLED_COMMITS
    ? 'busy'
    : 'quiet';
}

/** After a spill, the tail alone has too few. */
async function newestRefs(
  { table, mayBeProvisioned }: AwsContext,
  tail: Tail,
): Promise<readonly TailRef[]> {
  if (!mayBeProvisioned && tail.refs.length >= SAMPLED_COMMITS) return tail.refs;
  const k = indexPartition(tail.streamId);
  const { items } = await table.query({ k, descending: true, limit: INDEX_ITEMS });
  const spilled = items.map(decodeIndexItem);
  // The busier the stream, the sooner the index overtakes a cached tail.
  const isOvertaken = spilled.some(({ base }) => base >= tail.base);
  return (isOvertaken ? spilled : [tail, ...spilled]).flatMap(({ refs }) => refs);
}

/** Each large commit ends a bundle, and a short bundle saves no PUT. */
function areMostlySmall(refs: readonly TailRef[]): boolean {
  // Logical bytes exclude the framing.
  const large = refs.filter(
    ({ isExpress, bytes, count }) => !isExpress && bytes + 3 * count + 64 > AUTO_BYTES_MAX,
  );
  return large.length <= 1 + refs.length / 8;
}
