/** Loads the rows of the overview. The partitions of a super stream share one row. */

import type { QueueInfo } from '../../client/connect.ts';
import { isDescribed, listDescribed } from '../../reports/described-queues.ts';
import { diagnoseFailure, type Finding, mqttRoleOf, severity } from '../../reports/diagnosis.ts';
import { loadEach, optional, withoutHttpAdvice } from '../../reports/loading.ts';
import { FactLoader } from '../../reports/source-facts.ts';
import { partitionOwners } from '../../reports/topology.ts';
import { observeQueue } from '../queues/queue-status.ts';
import { href } from '../shared/location.ts';
import { loadPage } from '../shared/paging.tsx';
import { cached } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { type GroupStatus, loadStream, loadSuperStream } from '../streams/stream-status.ts';
import { digest, record, type Sample } from './history.ts';
import type { Kind } from './survey.ts';

interface Problem {
  readonly name: string;
  readonly link: string;
  /** Set for a queue or group. */
  readonly path?: readonly string[];
  readonly label?: string;
  readonly findings: readonly Finding[];
}

export interface Row {
  readonly id: string;
  readonly name: string;
  readonly link: string;
  readonly label?: string | undefined;
  readonly samples: readonly Sample[];
  readonly problems: readonly Problem[];
}

export interface Section {
  readonly kind: Kind;
  readonly rows: readonly Row[];
  readonly totals: readonly Sample[];
  readonly next: string | undefined;
  /** The names of the rows, and of the suspects of other pages that have no problem. */
  readonly checked: readonly string[];
}

const KEPT_LABEL = 'kept messages';

/** A keeping queue stands in for a queue of another page, and otherwise would repeat its problem. */
export function problemsIn(rows: readonly Row[]): Problem[] {
  const all = rows.flatMap(({ problems }) => problems);
  const own = new Set(all.flatMap(({ link, path }) => (path ? link : [])));
  return all.filter(({ link, label }) => label !== KEPT_LABEL || !own.has(link));
}

export function rank({ problems }: Row): 0 | 1 | 2 {
  return severity(problems.flatMap(({ findings }) => findings));
}

/** The current page, plus those of the `suspects` of other pages that have problems. */
export async function loadSection(
  kind: Kind,
  suspects: readonly string[],
  signal: AbortSignal,
): Promise<Section> {
  const owners =
    kind === 'streams'
      ? await cached('partitions', () => partitionOwners(client))
      : new Map<string, string>();
  let described: readonly QueueInfo[] = [];
  const { items, next } = await loadPage<{ name: string }>(async function* ({ limit, ...range }) {
    if (kind === 'queues') {
      // A queue without counts is described with its row, which can then show a failure.
      const queues = await listDescribed(client, { ...range, limit }, async () => undefined);
      described = queues.filter(isDescribed);
      return yield* queues;
    }
    const shown = new Set(
      [...owners].flatMap(([name, owner]) => (name <= (range.startAfter ?? '') ? owner : [])),
    );
    let left = limit;
    const listed = client.streams({ ...range, limit: limit + owners.size });
    const partitions = [...owners.keys()].filter(
      (name) => name.startsWith(range.prefix ?? '') && name > (range.startAfter ?? ''),
    );
    for await (const item of withPartitions(listed, partitions)) {
      const owner = owners.get(item.name);
      if (owner !== undefined && shown.has(owner)) continue;
      if (owner !== undefined) shown.add(owner);
      yield item;
      if (--left === 0) return;
    }
  });
  const names = [...new Set([...suspects, ...items.map(({ name }) => name)])].sort();
  const merged = Map.groupBy(names, (name) =>
    owners.has(name) ? `super ${owners.get(name)}` : `own ${name}`,
  );
  const loadRow = async (members: readonly string[]): Promise<Row | undefined> => {
    const [name = ''] = members;
    const owner = owners.get(name);
    const own = members.filter((one) => suspects.includes(one));
    const damaged = (error: object): Row => {
      const link = href([kind, name]);
      return {
        id: name,
        name,
        link,
        samples: [],
        problems: [
          {
            name,
            link,
            findings: diagnoseFailure(error).map((one) => ({
              ...one,
              advice: withoutHttpAdvice(error),
            })),
          },
        ],
      };
    };
    const row = owner && (await optional(superStreamRow(owner, own, signal)).catch(damaged));
    return (
      row ||
      optional(kind === 'streams' ? streamRow(name, signal) : queueRow(name, described)).catch(
        damaged,
      )
    );
  };
  const rows = await loadEach([...merged.values()], signal, async (members) => {
    const row = await loadRow(members);
    return row?.problems.length || items.some(({ name }) => members.includes(name))
      ? row
      : undefined;
  });
  return { kind, rows, totals: totalsOf(rows), next, checked: names };
}

function totalsOf(rows: readonly Row[]): readonly Sample[] {
  const latest = rows.flatMap(({ samples }) => samples.at(-1) ?? []);
  const sum = (field: 'published' | 'finished' | 'size') =>
    latest.reduce((total, one) => total + (one[field] ?? 0), 0);
  // A different set of rows starts a new series, because its sums are not comparable.
  return record(digest(rows.map(({ id }) => id)), {
    published: sum('published'),
    finished: sum('finished'),
    readers: digest(latest.map(({ readers = '' }) => readers)),
    size: sum('size'),
    lag: Math.max(...latest.map(({ lag }) => lag ?? 0), 0),
  });
}

/** Merges partitions into a list by name. The list omits those that the caller can read only through their super stream. */
async function* withPartitions(
  listed: AsyncIterable<{ name: string }>,
  partitions: readonly string[],
): AsyncGenerator<{ name: string }> {
  const pending = partitions.toSorted().map((name) => ({ name }));
  for await (const item of listed) {
    const later = pending.findIndex(({ name }) => name > item.name);
    yield* pending.splice(0, later < 0 ? pending.length : later);
    yield item;
  }
  yield* pending;
}

function problemsOf(parent: readonly [string, string], groups: readonly GroupStatus[]): Problem[] {
  return groups
    .filter(({ verdict }) => verdict.findings.length > 0)
    .map(({ name, verdict: { findings } }) => ({
      name: `${parent[1]} / ${name}`,
      link: href([...parent, 'groups', name]),
      path: [...parent, 'groups', name],
      ...(parent[0] === 'super-streams' && { label: 'super stream' }),
      findings,
    }));
}

function ownProblems(name: string, findings: readonly Finding[] = []): Problem[] {
  return findings.length > 0 ? [{ name, link: href(['streams', name]), findings }] : [];
}

async function streamRow(name: string, signal: AbortSignal): Promise<Row> {
  const { info, findings, groups, samples } = await loadStream(name, signal);
  const path = ['streams', name] as const;
  const link = href(path);
  return {
    id: info.stream_id,
    name,
    link,
    samples,
    problems: [...ownProblems(name, findings), ...problemsOf(path, groups)],
  };
}

/** A partition can also have problems and groups of its own, which are checked on the `suspects`. */
async function superStreamRow(
  name: string,
  suspects: readonly string[],
  signal: AbortSignal,
): Promise<Row> {
  const { info, groups, samples, overLimit } = await loadSuperStream(name, signal);
  const path = ['super-streams', name] as const;
  const own = await loadEach([...new Set([...suspects, ...overLimit])], signal, async (stream) => {
    const status = await optional(loadStream(stream, signal));
    const ownGroups = status?.groups.filter(
      (one) => !groups.some((shared) => shared.name === one.name),
    );
    return [
      ...ownProblems(stream, status?.findings),
      ...problemsOf(['streams', stream], ownGroups ?? []),
    ];
  });
  const problems = [...problemsOf(path, groups), ...own.flat()];
  return {
    id: info.super_stream_id,
    name,
    link: href(path),
    label: 'super stream',
    samples,
    problems,
  };
}

async function queueRow(name: string, described: readonly QueueInfo[]): Promise<Row> {
  const info = described.find((one) => one.name === name) ?? (await client.queue(name).describe());
  const {
    isDeadLetterQueue,
    owner,
    verdict: { findings },
    samples,
  } = await observeQueue(info, new FactLoader(client, cached, described));
  const path = ['queues', name];
  const link = href(path);
  const place = owner
    ? { name: owner.name, link: href([`${owner.kind}s`, owner.name]), label: KEPT_LABEL }
    : { name, link, path };
  const problems = findings.length > 0 ? [{ ...place, findings }] : [];
  return {
    id: info.queue_id,
    name,
    link,
    label: mqttRoleOf(info),
    ...(isDeadLetterQueue && { label: 'dead letters' }),
    samples,
    problems,
  };
}
