/** Decides which groups and queues need attention. */
import { duration, plural } from '../shared/format.ts';

export type Kind = 'streams' | 'queues';

export interface Vitals {
  readonly dead: number;
  readonly unfinished: number;
  readonly members: number;
  readonly oldestMs: number;
  /** Set if there is a push target. */
  readonly push?: { readonly state: string } | undefined;
}

export interface Finding {
  readonly tone: 'bad' | 'warn';
  readonly text: string;
}

/** Longer than the default lease, so that a restarting worker raises no alarm. */
const STUCK_MS = 60_000;

export function diagnose({ dead, unfinished, members, oldestMs, push }: Vitals): Finding[] {
  const findings: Finding[] = [];
  if (dead > 0) findings.push({ tone: 'bad', text: plural(dead, 'dead message') });
  if (unfinished > 0 && oldestMs >= STUCK_MS)
    findings.push({ tone: 'bad', text: `${duration(oldestMs)} behind` });
  if (push?.state === 'unavailable') findings.push({ tone: 'bad', text: 'target unavailable' });
  if (push?.state === 'paused') findings.push({ tone: 'warn', text: 'target paused' });
  if (unfinished > 0 && members === 0 && !push) findings.push({ tone: 'warn', text: 'no workers' });
  return findings;
}

export function severity(findings: readonly Finding[]): number {
  return findings.some(({ tone }) => tone === 'bad') ? 2 : Math.min(findings.length, 1);
}

const GAUGES = {
  streams: /^varve_group_(\w+)(\{stream="((?:[^"\\]|\\.)*)",group=.*\}) (\S+)$/gm,
  queues: /^varve_queue_(\w+)(\{queue="(.*)"\}) (\S+)$/gm,
};

/** The streams or queues that need attention, worst first, according to the service's metrics. */
export function troubledNames(kind: Kind, metrics: string): string[] {
  const groups = Map.groupBy(metrics.matchAll(GAUGES[kind]), ([, , labels]) => labels);
  const ranked = [...groups.values()].map((lines) => {
    const gauge = (name: string) => Number(lines.find((line) => line[1] === name)?.[4] ?? 0);
    const findings = diagnose({
      dead: gauge('dead') + gauge('dead_lettering'),
      unfinished: gauge('lag_messages') + gauge('ready') + gauge('unacknowledged'),
      members: gauge('members'),
      oldestMs: gauge('oldest_seconds') * 1_000,
    });
    const name = (lines[0]?.[3] ?? '').replace(/\\(.)/g, (_, escaped) =>
      escaped === 'n' ? '\n' : escaped,
    );
    return { name, rank: severity(findings) };
  });
  return [
    ...new Set(
      ranked
        .filter(({ rank }) => rank > 0)
        .sort((a, b) => b.rank - a.rank)
        .map(({ name }) => name),
    ),
  ];
}
