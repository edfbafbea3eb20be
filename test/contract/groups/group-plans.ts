/** Random group changes, conditional on the snapshot from which they were planned. */
import * as fc from 'fast-check';
import type { DeliveryRow } from '../../../lib/core/groups/delivery-row.ts';
import type { ClaimChange, GroupChange, RowChange } from '../../../lib/core/groups/group-change.ts';
import { rowKey } from '../../../lib/core/groups/group-change.ts';
import { type Claim, NO_REQUEST, newGroupState } from '../../../lib/core/groups/group-state.ts';
import { runsOf } from '../../../lib/core/groups/offset-runs.ts';
import type { StoredGroup } from '../../../lib/ports/groups.ts';
import { at } from '../../support/batches.ts';
import {
  claimOfRuns,
  hashOf,
  memberOf,
  rowOf,
  structureOf,
} from '../../support/groups/stored-groups.ts';

const STATES = ['ready', 'deferred', 'dead'] as const;

/** A snapshot of a group. */
export interface SeenGroup extends StoredGroup {
  readonly rows: readonly DeliveryRow[];
}

const offsets = fc.array(fc.nat(40), { minLength: 1, maxLength: 6 });
const few = <Value>(value: fc.Arbitrary<Value>) => fc.array(value, { maxLength: 3 });
/** Each extra condition makes a conflict more likely, so most are rare. */
const rarely = <Value>(value: fc.Arbitrary<Value>) =>
  fc.oneof({ weight: 3, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: value });
const maybe = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined, freq: 2 });
/** An index into the existing items. An index beyond the end is skipped. */
const place = fc.nat(2);
/** How many changes old the snapshot is. */
export const age = fc.oneof(
  { weight: 4, arbitrary: fc.constant(0) },
  fc.integer({ min: 1, max: 3 }),
);

const structure = fc.record(
  {
    claimed: fc.nat(40),
    active: fc.nat(4),
    usedMs: fc.nat(120_000),
    leaseDueMs: fc.option(fc.integer({ min: 1, max: 5_000 })),
    gone: few(fc.nat(4)),
    skip: fc.nat(2),
  },
  { requiredKeys: ['skip'] },
);
const claims = fc.record({
  made: few(fc.record({ offsets, order: fc.nat(4), ofRows: fc.boolean() })),
  ended: rarely(few(place)),
  taken: maybe(place),
  changed: maybe(fc.record({ place, offsets })),
});
const rows = fc.record({
  made: rarely(few(fc.record({ offsets, state: fc.constantFrom(...STATES) }))),
  removed: rarely(few(place)),
  changed: maybe(fc.record({ place, dueMs: fc.integer({ min: 1_000, max: 5_000 }) })),
});
export const groupChange = fc.record({
  age,
  structure: maybe(structure),
  members: rarely(few(fc.record({ order: fc.nat(4), untilMs: fc.nat(5_000) }))),
  claims: maybe(claims),
  settled: maybe(fc.record({ n: fc.nat(70), hash: fc.nat(9) })),
  rows: maybe(rows),
});
type PlannedChange = typeof groupChange extends fc.Arbitrary<infer Value> ? Value : never;

export function plannedChange(given: PlannedChange, seen: readonly SeenGroup[]): GroupChange {
  const { state, rows: there } = seen[given.age] ??
    seen.at(-1) ?? { state: newGroupState(at(0), 0), rows: [] };
  const claimPlan = given.claims && claimChanges(given, [...state.claims.values()]);
  const version = state.version + 1 + (given.structure?.skip ?? 0);
  const highest = Math.max(version, ...(claimPlan ?? []).map(({ after }) => after?.n ?? 0));
  return {
    ...(given.structure && {
      structure: structureOf(state, { ...structureRest(given), nextVersion: highest }),
    }),
    ...(given.members && {
      members: unique(given.members, ({ order }) => order).map(({ order, untilMs }) =>
        memberOf(order, untilMs),
      ),
    }),
    ...(claimPlan && { claims: claimPlan }),
    ...(given.settled && { settled: [{ n: given.settled.n, hash: hashOf(given.settled.hash) }] }),
    ...(given.rows && { rows: rowPlan(given.rows, there, state.epoch) }),
  };
}

function structureRest({ structure: given }: PlannedChange) {
  const { skip: _, gone, claimed, ...rest } = given ?? { skip: 0 };
  return {
    ...rest,
    ...(claimed !== undefined && { claimed: at(claimed) }),
    ...(gone && { gone: [...new Set(gone)].map(hashOf) }),
  };
}

/** Without a structure change, no claim is created: existing ones change and keep their numbers. */
function claimChanges(
  { structure: given, claims: plan }: PlannedChange,
  open: readonly Claim[],
): readonly ClaimChange[] {
  if (plan === undefined) return [];
  const ended = unique(plan.ended ?? [], (one) => one).flatMap((one) => open[one] ?? []);
  const changes = [
    ...changedClaim(plan, open),
    ...ended.map((before) => ({ before })),
    ...(given === undefined ? [] : newClaims(plan, open)),
  ];
  return unique(changes, ({ before, after }: ClaimChange) => before?.n ?? after?.n ?? 0);
}

type ClaimPlan = NonNullable<PlannedChange['claims']>;

function changedClaim({ changed }: ClaimPlan, open: readonly Claim[]): readonly ClaimChange[] {
  const before = changed && open[changed.place];
  if (before === undefined) return [];
  const { n, revision } = before;
  const rest = { revision: revision + 1, last: hashOf(3) };
  return [{ before, after: claimOfRuns(n, runsOf(changed?.offsets ?? []), rest) }];
}

function newClaims({ taken, made }: ClaimPlan, open: readonly Claim[]): readonly ClaimChange[] {
  const next = (open.at(-1)?.n ?? 0) + 100;
  const before = taken === undefined ? undefined : open[taken];
  const takeover = before && { before, after: { ...before, n: next, order: 9 } };
  const claims = made.map(({ offsets: some, order, ofRows }, index) => {
    const request = index === 0 ? NO_REQUEST : hashOf(7);
    return { after: claimOfRuns(next + 1 + index, runsOf(some), { order, ofRows, request }) };
  });
  return takeover === undefined ? claims : [takeover, ...claims];
}

function rowPlan(
  { made, removed, changed }: NonNullable<PlannedChange['rows']>,
  there: readonly DeliveryRow[],
  epoch: number,
): readonly RowChange[] {
  const changes: RowChange[] = (made ?? []).map(({ offsets: some, state }) => ({
    after: { ...rowOf([0, 1], { state, epoch }), runs: runsOf(some) },
  }));
  const before = changed && there[changed.place];
  if (before) changes.push({ before, after: { ...before, dueMs: changed.dueMs } });
  changes.push(
    ...(removed ?? []).flatMap((one) => there[one] ?? []).map((row) => ({ before: row })),
  );
  return unique(changes, ({ before: old, after }) => {
    const row = old ?? after;
    return row === undefined ? '' : rowKey(row);
  });
}

function unique<Value>(values: readonly Value[], keyOf: (value: Value) => unknown): Value[] {
  return [...new Map(values.map((value) => [keyOf(value), value])).values()];
}
