/** Loads the rows of the overview. */

import { diagnoseGroup, type Finding, severity } from '../../health/diagnosis.ts';
import { loadEach, optional } from '../../health/loading.ts';
import { loadQueue } from '../queues/queue-status.ts';
import { href } from '../shared/location.ts';
import { loadPage } from '../shared/paging.tsx';
import { client } from '../shared/session.ts';
import { loadStream } from '../streams/stream-status.ts';
import { record, type Sample } from './history.ts';
import type { Kind } from './survey.ts';

export interface Row {
  readonly id: string;
  readonly name: string;

  readonly samples: readonly Sample[];
  readonly problems: readonly {
    readonly name: string;
    readonly link: string;
    readonly findings: readonly Finding[];
  }[];
}

export interface Section {
  readonly kind: Kind;
  readonly rows: readonly Row[];
  readonly totals: readonly Sample[];
  readonly next: string | undefined;
}

export function rank({ problems }: Row): number {
  return severity(problems.flatMap(({ findings }) => findings));
}

/** The current page, plus the `troubled` names of other pages. */
export async function loadSection(
  kind: Kind,
  troubled: readonly string[],
  signal: AbortSignal,
): Promise<Section> {
  const { items, next } = await loadPage<{ name: string }>(client[kind]);
  const names = [...new Set([...troubled, ...items.map(({ name }) => name)])].sort();
  const rows = await loadEach(names, signal, (name) =>
    optional(kind === 'streams' ? streamRow(name, signal) : queueRow(name)),
  );
  const latest = (field: keyof Sample) => rows.map(({ samples }) => samples.at(-1)?.[field] ?? 0);
  const sum = (field: keyof Sample) => latest(field).reduce((total, value) => total + value, 0);
  // A different set of rows starts a new series, because its sums are not comparable.
  const totals = record(rows.map(({ id }) => id).join(), {
    total: sum('total'),
    size: sum('size'),
    lag: Math.max(...latest('lag'), 0),
  });
  return { kind, rows, totals, next };
}

async function streamRow(name: string, signal: AbortSignal): Promise<Row> {
  const { info, groups, samples } = await loadStream(name, signal);
  const problems = groups
    .map((group) => ({
      name: `${name} / ${group.name}`,
      link: href(['streams', name, 'groups', group.name]),
      findings: diagnoseGroup(group, Date.now()),
    }))
    .filter(({ findings }) => findings.length > 0);
  return { id: info.stream_id, name, samples, problems };
}

async function queueRow(name: string): Promise<Row> {
  const { info, findings, samples } = await loadQueue(name);
  const problems = findings.length > 0 ? [{ name, link: href(['queues', name]), findings }] : [];
  return { id: info.queue_id, name, samples, problems };
}
