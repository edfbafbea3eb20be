/** Groups of the reference store: plain maps, updated by the core functions. */

import { applyGroupChange, type GroupContent } from '../../lib/core/groups/apply-change.ts';
import { classOf, isDropped, rowOffset } from '../../lib/core/groups/delivery-row.ts';
import type { MemberName } from '../../lib/core/groups/group.ts';
import {
  newGroupState,
  newLaneState,
  retentionFloorOf,
  stateAfterSeek,
} from '../../lib/core/groups/group-state.ts';
import { firstOf, fromOffset } from '../../lib/core/groups/offset-runs.ts';
import { inUseUntilMs } from '../../lib/core/groups/retention-hold.ts';
import { planCut } from '../../lib/core/groups/row-moves.ts';
import type { Offset, StreamId, StreamName } from '../../lib/core/log/ids.ts';
import type { RetentionHolder } from '../../lib/core/log/retention.ts';
import type {
  DueLease,
  GroupEntry,
  GroupKey,
  Groups,
  SeekRequest,
} from '../../lib/ports/groups.ts';
import { page } from './reference-page.ts';

export interface ReferenceGroup {
  entry: GroupEntry;
  content: GroupContent;
  readonly names: Map<string, MemberName>;
}

/** An existing stream's groups, by name. */
interface StreamWithGroups {
  readonly entry: { readonly name: StreamName; readonly streamId: StreamId };
  readonly state: { readonly first: Offset };
  readonly groups: Map<string, ReferenceGroup>;
}

export function createReferenceGroups(streams: ReadonlyMap<string, StreamWithGroups>): Groups {
  const streamOf = (id: StreamId) =>
    [...streams.values()].find(({ entry }) => entry.streamId === id);
  const postponed = new Map<string, number>();
  const checkMsOf = (id: string, dueMs: number | undefined): number | undefined =>
    postponed.has(`${id} ${dueMs}`) ? checkMsOf(id, postponed.get(`${id} ${dueMs}`)) : dueMs;
  const groupOf = ({ streamId, groupId, name }: GroupKey) => {
    const group = streamOf(streamId)?.groups.get(name);
    return group?.entry.groupId === groupId ? group : undefined;
  };
  return {
    create: async ({ claimed, first, ...entry }) => {
      const stream = streamOf(entry.streamId);
      if (stream === undefined) return 'stream_gone';
      if (stream.groups.has(entry.name)) return 'taken';
      if (stream.state.first !== first) return 'moved';
      const state = newGroupState(claimed, entry.createdMs);
      const content = { state, rows: new Map() };
      stream.groups.set(entry.name, {
        entry: { ...entry, revision: 1 },
        content,
        names: new Map(),
      });
      return 'created';
    },
    load: async (streamId, name) => stored(streamOf(streamId)?.groups.get(name)),
    list: async (streamId, query) => {
      const groups = [...(streamOf(streamId)?.groups.values() ?? [])];
      const named = groups.map((group) => ({ name: group.entry.name, group }));
      return page(named, query).flatMap(({ group }) => stored(group) ?? []);
    },
    saveSettings: async (key, { settings, expected }) => {
      const group = groupOf(key);
      if (group?.entry.revision !== expected) return false;
      group.entry = { ...group.entry, settings, revision: expected + 1 };
      const { state } = group.content;
      group.content = { ...group.content, state: { ...state, version: state.version + 1 } };
      return true;
    },
    remove: async (key) =>
      groupOf(key) !== undefined && (streamOf(key.streamId)?.groups.delete(key.name) ?? false),
    rows: async (key, { kind, from, limit }) =>
      rowsOf(groupOf(key), kind)
        .filter((row) => rowOffset(row) >= from)
        .slice(0, limit),
    dueRows: async (key, limit) =>
      rowsOf(groupOf(key), 'parked')
        .sort((a, b) => a.dueMs - b.dueMs)
        .slice(0, limit),
    lastRetries: async (key, limit, hash) =>
      rowsOf(groupOf(key), 'parked')
        .filter(({ owner }) => owner?.hash === hash)
        .sort((a, b) => b.dueMs - a.dueMs || rowOffset(b) - rowOffset(a))
        .slice(0, limit),
    lanes: async (key, indexes) =>
      new Map(
        indexes.map((index) => [
          index,
          {
            state: groupOf(key)?.content.lanes?.get(index) ?? newLaneState(index),
            rows: rowsOf(groupOf(key), `lane${index}`),
          },
        ]),
      ),
    change: async (key, change) => {
      const group = groupOf(key);
      if (group === undefined) return { kind: 'gone' };
      const content = applyGroupChange(group.content, change);
      if (content === undefined) return { kind: 'conflict' };
      group.content = content;
      return { kind: 'done', state: content.state };
    },
    seek: async (key, request) => {
      const group = groupOf(key);
      if (group === undefined) return 'gone';
      if (group.content.state.epoch !== request.epoch || group.content.state.lanes)
        return 'conflict';
      if (streamOf(key.streamId)?.state.first !== request.first) return 'moved';
      group.content = sought(group.content, request);
      return 'done';
    },
    saveMemberName: async (key, member, name) => {
      groupOf(key)?.names.set(member, name);
    },
    memberNames: async (key, keys) => {
      const names = [...(groupOf(key)?.names ?? [])];
      return new Map(names.filter(([member]) => keys.includes(member)));
    },
    dueLeases: async (beforeMs, limit) => {
      const due = [...streams.values()].flatMap(({ entry: { name: stream }, groups }) =>
        [...groups.values()].flatMap(({ entry, content }): DueLease[] => {
          const dueMs = checkMsOf(entry.groupId, content.state.leaseDueMs);
          const { streamId, groupId, name } = entry;
          if (dueMs === undefined || dueMs >= beforeMs) return [];
          return [{ streamId, stream, groupId, name, dueMs }];
        }),
      );
      return due.sort((a, b) => a.dueMs - b.dueMs).slice(0, limit);
    },
    endDueLease: async () => {},
    postponeDueLease: async (due, dueMs) => {
      postponed.set(`${due.groupId} ${due.dueMs}`, dueMs);
    },
    holders: async (streamId) => {
      const stream = streamOf(streamId);
      return stream === undefined ? [] : holdersOf(stream);
    },
  };
}

export function holdersOf({
  groups,
  state: { first },
}: Pick<StreamWithGroups, 'groups' | 'state'>): readonly RetentionHolder[] {
  const named = [...groups.values()].map((group) => ({ ...group, name: group.entry.name }));
  const sorted = page(named, { prefix: '', startAfter: '', limit: named.length });
  return sorted.map(({ name, entry: { settings }, content: { state, rows } }) => {
    const unfinished = [...rows.values()]
      .filter((row) => row.state !== 'dead' && !isDropped(row, first))
      .flatMap((row) => firstOf(fromOffset(row.runs, first)) ?? []);
    return {
      group: name,
      committed: Math.min(retentionFloorOf(state, first), ...unfinished),
      ...(settings.inactiveAfterMs !== undefined && {
        inactiveAtMs: inUseUntilMs(state) + settings.inactiveAfterMs,
      }),
    };
  });
}

function stored(group: ReferenceGroup | undefined) {
  return group && { entry: group.entry, state: group.content.state };
}

function sought(content: GroupContent, { target }: SeekRequest): GroupContent {
  const cut = applyGroupChange(content, { rows: planCut([...content.rows.values()], target) });
  return { ...cut, state: stateAfterSeek(content.state, target, cut.state.totals) };
}

function rowsOf(group: ReferenceGroup | undefined, kind: string) {
  return [...(group?.content.rows.values() ?? [])]
    .filter((row) => classOf(row) === kind)
    .sort((a, b) => rowOffset(a) - rowOffset(b));
}
