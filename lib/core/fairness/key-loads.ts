/** Finds the keys with the most messages waiting and in flight, as far as scans have read them (SPEC K9). */
import type { GroupView } from '../groups/group-view.ts';
import { countOf, endOfRuns } from '../groups/offset-runs.ts';
import { type Offset, offset, type StreamId } from '../log/ids.ts';
import { takesTurns } from './group-lines.ts';
import { standingsOf } from './standings.ts';

export interface KeyLoad {
  readonly hash: number;
  readonly waiting: number;
  readonly inFlight: number;
  /** A message that has the key. */
  readonly sample: { readonly streamId: StreamId; readonly at: Offset };
}

/** The length of each of the two rankings. Naming a key can take a read. */
const TOP_KEYS = 5;

/** Undefined unless the keys take turns. */
export function keyLoadsOf(view: GroupView, streamId: StreamId): readonly KeyLoad[] | undefined {
  if (!takesTurns(view)) return undefined;
  return standingsOf(view).all.map(({ line, fresh, retries, inFlight }) => ({
    hash: line.hash,
    waiting: countOf(fresh) + countOf(retries) + (line.parked?.count ?? 0),
    inFlight,
    sample: { streamId, at: offset(Math.max(endOfRuns(line.runs) - 1, line.parked?.from ?? 0)) },
  }));
}

/** Adds up the partitions that have a key. The keys with the most waiting messages come first. */
export function topLoads(loads: readonly KeyLoad[]): readonly KeyLoad[] {
  const active = loads.filter(({ waiting, inFlight }) => waiting + inFlight > 0);
  const totals = Array.from(Map.groupBy(active, ({ hash }) => hash).values(), (parts) =>
    parts.reduce((a, b) => ({
      hash: a.hash,
      sample: a.sample,
      waiting: a.waiting + b.waiting,
      inFlight: a.inFlight + b.inFlight,
    })),
  );
  totals.sort((a, b) => b.waiting - a.waiting || b.inFlight - a.inFlight);
  const busiest = totals.toSorted((a, b) => b.inFlight - a.inFlight).slice(0, TOP_KEYS);
  return totals.filter((load, index) => index < TOP_KEYS || busiest.includes(load));
}
