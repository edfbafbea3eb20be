/** Finds the streams and queues that may need attention without visiting each. */
import { diagnose, severity } from '../../reports/diagnosis.ts';

export type Kind = 'streams' | 'queues';

export interface Survey {
  /** Every queue, or every stream with groups. */
  readonly names: readonly string[];
  /** Those with unfinished or dead messages, the most likely to be stuck first. Only a description tells. */
  readonly suspects: readonly string[];
}

const GAUGES = {
  streams: /^varve_(?:group|stream)_(\w+)(\{stream="((?:[^"\\]|\\.)*)"(?:,group=.*)?\}) (\S+)$/gm,
  queues: /^varve_queue_(\w+)(\{queue="(.*)"\}) (\S+)$/gm,
};

/** From the service's metrics. */
export function surveyOf(kind: Kind, metrics: string): Survey {
  const groups = Map.groupBy(metrics.matchAll(GAUGES[kind]), ([, , labels]) => labels);
  const all = [...groups.values()].map((lines) => {
    const gauge = (name: string) => Number(lines.find((line) => line[1] === name)?.[4] ?? 0);
    const vitals = {
      dead: gauge('dead') + gauge('dead_lettering'),
      isHeld: gauge('held') > 0,
      unfinished: gauge('lag_messages') + gauge('ready') + gauge('unacknowledged'),
      members: gauge('members') + gauge('inflight') + gauge('unacknowledged'),
      oldestMs: gauge('oldest_seconds') * 1_000,
    };
    const name = (lines[0]?.[3] ?? '').replace(/\\(.)/g, (_, escaped) =>
      escaped === 'n' ? '\n' : escaped,
    );
    // Offline MQTT sessions would crowd out real problems.
    const isOffline = kind === 'queues' && name.startsWith('mqtt.') && gauge('members') === 0;
    const isOverLimit = lines.some((line) => line[1] === 'retention_held_seconds');
    const failures = vitals.dead + gauge(kind === 'queues' ? 'retrying' : 'ready');
    return {
      name,
      isSuspect: isOverLimit || (!isOffline && vitals.unfinished + vitals.dead > 0),
      rank: Math.max(severity(diagnose(vitals)), Number(isOverLimit)) + Number(failures > 0),
      oldestMs: vitals.oldestMs,
    };
  });
  const suspects = all
    .filter(({ isSuspect }) => isSuspect)
    .sort((a, b) => b.rank - a.rank || b.oldestMs - a.oldestMs);
  const namesOf = (some: typeof all): string[] => [...new Set(some.map(({ name }) => name))];
  return { names: namesOf(all), suspects: namesOf(suspects) };
}
