/** Writes the depth and age of the chosen groups and queues in CloudWatch's embedded metric format (SPEC MO3). */
import { CountingBudget } from '../lib/services/groups/counting-budget.ts';
import { type GroupSurvey, surveyGroups } from '../lib/services/groups/survey-groups.ts';
import type { FunctionDependencies } from './components.ts';
import { writeLogLine } from './log-lines.ts';

const STREAMS_MAX = 5_000;
const METRICS = [
  { Name: 'Depth', Unit: 'Count' },
  { Name: 'OldestSeconds', Unit: 'Seconds' },
];

/** Never rejects. Writes what it has found even if it cannot finish. */
export async function writeBacklogMetrics(
  { settings, components, telemetry }: FunctionDependencies,
  signal: AbortSignal,
): Promise<void> {
  if (settings.backlogMetrics === undefined) return;
  const { namespace: Namespace, patterns } = settings.backlogMetrics;
  const Timestamp = components.clock.nowMs();
  const survey: GroupSurvey = { groups: [], queues: [], isComplete: false };
  const budget = new CountingBudget(components.clock);
  const takeTurn = async () => signal.throwIfAborted();
  for (const pattern of patterns) {
    try {
      await surveyGroups(components, survey, {
        streamsMax: STREAMS_MAX,
        pattern,
        takeTurn,
        budget,
      });
      if (!survey.isComplete)
        throw new Error('backlog_metrics matches too many resources; use narrower patterns');
    } catch (error) {
      telemetry.error('backlog_metrics_failed', { pattern, error });
    }
  }
  const rows = [
    ...survey.queues.map((one) => ({ ...one, names: { Queue: ascii(one.name) } })),
    ...survey.groups.map((one) => ({
      ...one,
      names: { Stream: ascii(one.stream), Group: ascii(one.entry.name) },
    })),
  ];
  // Patterns can overlap.
  const distinct = new Map(rows.map((row) => [JSON.stringify(row.names), row]));
  for (const { names, depth, oldestAgeMs } of distinct.values())
    writeLogLine({
      level: 'info',
      event: 'backlog',
      ...names,
      Depth: depth,
      OldestSeconds: Math.floor(oldestAgeMs / 1_000),
      _aws: {
        Timestamp,
        CloudWatchMetrics: [{ Namespace, Dimensions: [Object.keys(names)], Metrics: METRICS }],
      },
    });
}

/** A dimension's value must be ASCII and not blank. */
function ascii(name: string): string {
  return name.replace(/[^!-$&-~]+/g, encodeURIComponent);
}
