/**
 * Logs the targets that keep failing or have old messages (SPEC MO2). It runs outside the runners, which sleep through
 * a backoff and may not start at all.
 */
import type { StreamId } from '../../core/log/ids.ts';
import { measureBacklog } from '../groups/backlog.ts';
import { CountingBudget } from '../groups/counting-budget.ts';
import { ignoreGone, logNames } from '../groups/load-group.ts';
import { inWaves } from '../shared/in-waves.ts';
import { reportFailing, type StateDependencies } from './target-state.ts';

export const REPORT_EVERY_MS = 60_000;
/** Each target takes a few reads. Beyond this many streams, reports take turns. */
const STREAMS_MAX = 200;
/** A target that keeps up logs nothing, so its metric is not billed. */
const AGE_MS_MIN = 60_000;

interface Report {
  readonly budget: CountingBudget;
  readonly signal: AbortSignal;
  isComplete: boolean;
}

/** Returns false if `signal` made it skip a stream or target. Never rejects, and makes no request while all targets are idle. */
export async function reportTargets(
  host: StateDependencies,
  signal: AbortSignal,
): Promise<boolean> {
  const { push, clock } = host.components;
  const ids = push.unfinished().toSorted();
  const from = (Math.floor(clock.nowMs() / REPORT_EVERY_MS) * STREAMS_MAX) % ids.length;
  const turn = [...ids.slice(from), ...ids.slice(0, from)].slice(0, STREAMS_MAX);
  const report: Report = { budget: new CountingBudget(clock), signal, isComplete: true };
  await inWaves(turn, async (id) => {
    if (skipIfAborted(report)) return;
    await reportStream(host, id, report).catch((error: unknown) =>
      host.telemetry.error('push_report_failed', { stream_id: id, error }),
    );
  });
  return report.isComplete;
}

function skipIfAborted(report: Report): boolean {
  if (report.signal.aborted) report.isComplete = false;
  return report.signal.aborted;
}

async function reportStream(
  { components, telemetry }: StateDependencies,
  id: StreamId,
  report: Report,
): Promise<void> {
  const survey = await components.push.survey(id);
  if (survey === undefined) return;
  for (const { entry, status } of survey.targets) {
    if (entry.push.paused) continue;
    const reference = { stream: survey.stream, group: entry.name };
    const names = logNames(reference);
    reportFailing({ components, telemetry }, reference, status);
    if (skipIfAborted(report)) continue;
    const backlog = await measureBacklog(components, reference, { budget: report.budget })
      .catch(ignoreGone)
      .catch((error: unknown) => void telemetry.error('push_report_failed', { ...names, error }));
    const { depth, ageMs = 0 } = backlog ?? {};
    if (ageMs >= AGE_MS_MIN)
      telemetry.warn('push_backlog', {
        ...names,
        depth,
        oldest_seconds: Math.floor(ageMs / 1_000),
      });
  }
}

/** For a server. Resolves after `stop` aborts. */
export async function runReportLoop(host: StateDependencies, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    await host.components.clock.wait(REPORT_EVERY_MS, stop);
    await reportTargets(host, stop);
  }
}
