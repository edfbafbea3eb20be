/** Waits until the tables that a repair must replace have been idle for long enough (SPEC FD16). It only reads. */
import type { Clock } from '../../../ports/clock.ts';
import { loadUptimeRecord } from '../maintenance/uptime-item.ts';
import {
  IDLE_MS_MIN,
  type MaintenanceRun,
  planTakeOver,
  type TakeOverContext,
  type TakeOverRequest,
} from './plan-take-over.ts';

const POLL_MS = 10_000;

export interface WaitContext extends TakeOverContext {
  readonly clock: Pick<Clock, 'wait'>;
  progress(text: string): void;
}

/** Also returns if the takeover is refused for a reason that does not pass. Throws if a table is still maintained. */
export async function waitForIdle(context: WaitContext, request: TakeOverRequest): Promise<void> {
  for (;;) {
    const { decision } = await planTakeOver(context, request);
    if (decision.kind !== 'refused' || decision.recentRun === undefined) return;
    await waitAfter(context, decision.recentRun);
  }
}

async function waitAfter(
  { tableNamed, nowMs, clock, progress }: WaitContext,
  { table, seenMs }: MaintenanceRun,
): Promise<void> {
  const { signal } = new AbortController();
  const idleAtMs = seenMs + IDLE_MS_MIN;
  while (nowMs() < idleAtMs) {
    const seconds = Math.ceil((idleAtMs - nowMs()) / 1_000);
    progress(`waiting ${seconds} s, until table ${table} has had no maintenance for ten minutes`);
    await clock.wait(Math.min(seconds * 1_000, POLL_MS), signal);
    const uptime = await loadUptimeRecord(tableNamed(table));
    if (uptime?.seenMs !== seenMs)
      throw new Error(
        `took nothing over: the maintenance of table ${table} ran again; stop its functions and servers, and repeat the command`,
      );
  }
}
