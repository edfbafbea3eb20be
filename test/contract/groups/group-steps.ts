/** Helpers shared by the group contracts. */
import { expect } from 'vitest';
import type { DeliveryRow, RowClass } from '../../../lib/core/groups/delivery-row.ts';
import type { GroupSettings } from '../../../lib/core/groups/group.ts';
import type { GroupChange } from '../../../lib/core/groups/group-change.ts';
import type { Claim, GroupState } from '../../../lib/core/groups/group-state.ts';
import type { StreamId } from '../../../lib/core/log/ids.ts';
import type { GroupKey, Groups, NewGroup, RowQuery } from '../../../lib/ports/groups.ts';
import { at } from '../../support/batches.ts';
import {
  groupIdOf,
  groupName,
  groupSettings,
  memberOf,
  structureOf,
} from '../../support/groups/stored-groups.ts';
import { STREAM, STREAM_ID, type Subject } from '../contract-steps.ts';
import type { StoreUnderTest } from '../store-under-test.ts';

export const EVERYTHING = { prefix: '', startAfter: '', limit: 1_000 };

export function groupsOf({ groups }: StoreUnderTest): Groups {
  if (groups === undefined) throw new Error('a store without groups');
  return groups;
}

export interface WantedGroup {
  readonly claimed?: number;
  readonly first?: number;
  readonly settings?: GroupSettings;
  readonly streamId?: StreamId;
}

/** Each step reads the stream's tail first, as a request handler does. */
export function createGroupSteps({ ports }: Pick<Subject, 'ports'>) {
  let ids = 0;
  const groups = async () => {
    await ports().log.tail(STREAM);
    return groupsOf(ports());
  };
  const steps = {
    groups,
    newGroup: (name: string, wanted: WantedGroup = {}): NewGroup => ({
      name: groupName(name),
      groupId: groupIdOf(++ids),
      streamId: wanted.streamId ?? STREAM_ID,
      settings: wanted.settings ?? groupSettings(),
      createdMs: 1_000,
      claimed: at(wanted.claimed ?? 0),
      first: at(wanted.first ?? 0),
    }),
    create: async (name: string, wanted: WantedGroup = {}): Promise<GroupKey> => {
      const group = steps.newGroup(name, wanted);
      expect(await (await groups()).create(group)).toBe('created');
      const { streamId, groupId } = group;
      return { streamId, groupId, name: group.name };
    },
    load: async ({ streamId, name }: Pick<GroupKey, 'streamId' | 'name'>) =>
      await (await groups()).load(streamId, name),
    state: async (key: GroupKey): Promise<GroupState> => {
      const found = await steps.load(key);
      if (found === undefined) throw new Error(`there is no group ${key.name}`);
      return found.state;
    },
    rows: async (key: GroupKey, kind: RowClass = 'open', rest: Partial<RowQuery> = {}) =>
      await (await groups()).rows(key, { kind, from: 0, limit: 1_000, ...rest }),
    change: async (key: GroupKey, change: GroupChange) =>
      await (await groups()).change(key, change),
    /** Claims against the current state. */
    claim: async (key: GroupKey, claim: Claim, change: GroupChange = {}) => {
      const structure = structureOf(await steps.state(key), {
        claimed: claim.end,
        ...change.structure,
      });
      const members = [memberOf(claim.order)];
      const outcome = await steps.change(key, { structure, members, claims: [{ after: claim }] });
      expect(outcome.kind).toBe('done');
      return claim;
    },
    putRows: async (key: GroupKey, rows: readonly DeliveryRow[]) => {
      const outcome = await steps.change(key, { rows: rows.map((after) => ({ after })) });
      expect(outcome.kind).toBe('done');
    },
    seek: async (key: GroupKey, target: number, rest: { epoch?: number; first?: number } = {}) => {
      const { epoch = (await steps.state(key)).epoch, first = 0 } = rest;
      const request = { epoch, target: at(target), first: at(first) };
      return await (await groups()).seek(key, request);
    },
  };
  return steps;
}
