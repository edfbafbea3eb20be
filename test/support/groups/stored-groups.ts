/** Builders for stored groups, claims and rows. */
import type { DeliveryRow } from '../../../lib/core/groups/delivery-row.ts';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import {
  type GroupName,
  type GroupSettings,
  groupId,
  type MemberName,
  parseGroupName,
  parseMemberName,
} from '../../../lib/core/groups/group.ts';
import type { Structure } from '../../../lib/core/groups/group-change.ts';
import type { Claim, GroupState, Member } from '../../../lib/core/groups/group-state.ts';
import { NO_REQUEST } from '../../../lib/core/groups/group-state.ts';
import {
  endOfRuns,
  firstOf,
  type OffsetRuns,
  runOf,
} from '../../../lib/core/groups/offset-runs.ts';
import { parseGroup } from '../../../lib/core/groups/parse-group.ts';
import { at } from '../batches.ts';

export function groupName(text: string): GroupName {
  const parsed = parseGroupName(text);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  return parsed.name;
}

export function memberName(text: string): MemberName {
  const parsed = parseMemberName(text);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  return parsed.name;
}

/** Never equals a stream id. */
export function groupIdOf(number: number) {
  return groupId(`9${number.toString(16).padStart(31, '0')}`);
}

/** 16 hex digits, like a real hash. */
export function hashOf(number: number): string {
  return number.toString(16).padStart(16, '0');
}

export function groupSettings(members: object = {}): GroupSettings {
  const parsed = parseGroup({ ...members }, undefined);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  return parsed.settings;
}

export function memberOf(order: number, untilMs = 10_000): Member {
  return { key: hashOf(order), order, untilMs };
}

/** A claim of [from, end), owned by the member with order 1. */
export function claimOf(
  n: number,
  [from, end]: readonly [number, number],
  rest: Partial<Claim> = {},
) {
  return claimOfRuns(n, runOf(from, end), rest);
}

export function claimOfRuns(n: number, runs: OffsetRuns, rest: Partial<Claim> = {}): Claim {
  return {
    n,
    order: 1,
    request: NO_REQUEST,
    runs,
    first: at(firstOf(runs) ?? 0),
    end: at(endOfRuns(runs)),
    revision: 0,
    deadlineMs: 30_000,
    expiries: 0,
    ofRows: false,
    isSingle: false,
    ...rest,
  };
}

export function rowOf(
  [from, end]: readonly [number, number],
  rest: Partial<DeliveryRow> = {},
): DeliveryRow {
  return { runs: runOf(from, end), state: 'ready', dueMs: 1_000, epoch: 1, ...FRESH, ...rest };
}

/** A change from the given state to its next version. */
export function structureOf(
  { epoch, version }: Pick<GroupState, 'epoch' | 'version'>,
  rest: Partial<Structure> = {},
): Structure {
  return { epoch, version, nextVersion: version + 1, ...rest };
}
