/** Implements the `Groups` port on SQLite, without caching. */
import type { StreamId } from '../../../core/log/ids.ts';
import type { GroupKey, Groups } from '../../../ports/groups.ts';
import type { FolderUptime } from '../maintenance/folder-uptime.ts';
import type { WakeUps } from '../push/embedded-push.ts';
import type { Guard } from '../shared/guard.ts';
import type { LogReader } from '../streams/log-reader.ts';
import type { SharedSync } from '../writer/shared-sync.ts';
import type { StoreWriter } from '../writer/store-writer.ts';
import type { GroupHolders } from './group-holders.ts';
import type { GroupTable } from './group-table.ts';

export interface GroupDependencies {
  readonly groups: GroupTable;
  readonly holders: GroupHolders;
  readonly uptime: FolderUptime;
  readonly reader: LogReader;
  readonly writer: StoreWriter;
  readonly wakeUps: WakeUps;
}

/** Receives are planned jointly only in the root, but every write encodes all of it. */
const ROOT_SIZE = 256;

export function createGroups(
  { groups, holders, uptime, reader, writer, wakeUps }: GroupDependencies,
  guard: Guard,
  sync: SharedSync,
): Groups {
  const noOf = ({ groupId }: GroupKey) => groups.numberOf(groupId);
  const readRows = <Row>(group: GroupKey, read: (no: number) => readonly Row[]) =>
    guard.read(() => {
      const no = noOf(group);
      return no === undefined ? [] : read(no);
    });
  const reviving = <Result>({ streamId }: GroupKey, writing: Promise<Result>) =>
    writing.finally(() => wakeUps.revived(streamId));
  return {
    isLocal: true,
    rootSize: ROOT_SIZE,
    create: (group) => guard.write(() => writer.call('createGroup', group)),
    load: (streamId, name) =>
      guard.read(() => {
        const found = groups.byName(streamId, name);
        return found && { entry: found.entry, state: found.state };
      }),
    list: (streamId, query) => guard.read(() => groups.list(streamId, query)),
    names: (streamId, query) => guard.read(() => groups.names(streamId, query)),
    saveSettings: (group, { settings, expected }) =>
      guard.write(() => writer.call('saveGroupSettings', group, settings, expected)),
    remove: (group) => guard.write(() => writer.call('removeGroup', group)),
    rows: (group, query) => readRows(group, (no) => groups.rows(no, query)),
    dueRows: (group, limit, fromMs) => readRows(group, (no) => groups.dueRows(no, limit, fromMs)),
    lastRetries: (group, limit, hash) =>
      readRows(group, (no) => groups.lastRetries(no, limit, hash)),
    lanes: (group, indexes) =>
      guard.read(() => {
        const no = noOf(group);
        return new Map(indexes.map((index) => [index, groups.lane(no, index)]));
      }),
    change(group, change) {
      const saving = sync.change({ group, change });
      return change.revival ? reviving(group, saving) : saving;
    },
    seek: (group, request) =>
      reviving(
        group,
        guard.write(() => writer.call('seekGroup', group, request)),
      ),
    saveMemberName: (group, key, name) =>
      guard.write(() => writer.call('saveMemberName', group, key, name)),
    memberNames: (group, keys) =>
      guard.read(() => {
        const no = noOf(group);
        return no === undefined ? new Map() : groups.memberNames(no, keys);
      }),
    dueLeases: (beforeMs, limit) => guard.read(() => groups.due(beforeMs, limit)),
    claiming: () => guard.read(() => groups.claiming()),
    // This store keeps the deadline in the group's state, so there is no schedule item to delete.
    endDueLease: async () => {},
    postponeDueLease: (due, dueMs) =>
      guard.write(() => writer.call('postponeDueLease', due, dueMs)),
    holders: (streamId: StreamId) =>
      guard.read(() => {
        const stream = reader.byId(streamId);
        if (stream === undefined) return [];
        const { first } = stream.state;
        const current = uptime.current();
        const query = { first, end: Number.MAX_SAFE_INTEGER, nowMs: current.seenMs };
        return holders.of(stream.no, query, current);
      }),
    useInPartitionsUntilMs: (streamId, name) =>
      guard.read(() => {
        const stream = reader.byId(streamId);
        return stream === undefined ? 0 : holders.partitions.untilMs(stream.no, name);
      }),
  };
}
