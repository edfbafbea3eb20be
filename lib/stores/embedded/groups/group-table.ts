/**
 * Reads the group tables. Group state is one JSON column; the committed offset and lease deadline are copied into
 * their own columns so that retention and lease expiry can query them.
 */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { LRUCache } from 'lru-cache';
import { type DeliveryRow, KEY_RETRIES_FROM } from '../../../core/groups/delivery-row.ts';
import {
  type GroupId,
  type GroupName,
  type GroupSettings,
  groupId,
  type MemberName,
} from '../../../core/groups/group.ts';
import type { GroupState } from '../../../core/groups/group-state.ts';
import { newLaneState } from '../../../core/groups/group-state.ts';
import type { Lane } from '../../../core/groups/group-view.ts';
import { decodeGroup } from '../../../core/groups/parse-group.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { decodeTarget } from '../../../core/push/parse-target.ts';
import type { PushTarget } from '../../../core/push/target.ts';
import type { DueLease, GroupEntry, RowQuery, StoredGroup } from '../../../ports/groups.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import { decoded } from '../../../ports/store-error.ts';
import { createCache } from '../shared/cache.ts';
import { keepPrefix, PAGE } from '../shared/name-page.ts';
import {
  CorruptRow,
  integerOf,
  isNull,
  type Row,
  storedGroupName,
  storedStreamName,
  textOf,
} from '../sqlite/row-values.ts';
import { decodeRow, decodeState, encodeState } from './group-codec.ts';

/** `no` and `stream` are the row numbers that other tables use as foreign keys. */
export interface GroupRow extends StateRow {
  readonly stream: number;
  readonly entry: GroupEntry;
}

export interface StateRow {
  readonly no: number;
  readonly groupId: GroupId;
  readonly state: GroupState;
}

const CACHED_SETTINGS_MAX = 256;

export const SELECT_GROUP = `SELECT consumer_group.*, stream.id AS stream_id
  FROM consumer_group JOIN stream ON stream.no = consumer_group.stream`;

export class GroupTable {
  readonly #byName: StatementSync;
  readonly #byId: StatementSync;
  readonly #state: StatementSync;
  readonly #page: StatementSync;
  readonly #rows: StatementSync;
  readonly #row: StatementSync;
  readonly #due: StatementSync;
  readonly #claiming: StatementSync;
  readonly #names: StatementSync;
  readonly #number: StatementSync;
  readonly #lane: StatementSync;
  readonly #dueRows: StatementSync;
  readonly #lastRetries: StatementSync;
  /** By stored text. The next page usually has most of them again. */
  #lastDue = new Map<string, DeliveryRow>();

  constructor(database: DatabaseSync) {
    this.#byName = database.prepare(
      `${SELECT_GROUP} WHERE stream.id = ? AND consumer_group.name = ?`,
    );
    this.#byId = database.prepare(`${SELECT_GROUP} WHERE consumer_group.id = ?`);
    this.#state = database.prepare(
      'SELECT consumer_group.no, state FROM consumer_group JOIN stream ON stream.no = stream WHERE consumer_group.id = ?',
    );
    this.#page = database.prepare(
      `SELECT found.*, :id AS stream_id FROM (SELECT * FROM consumer_group
       WHERE stream = (SELECT no FROM stream WHERE id = :id) AND ${PAGE}) AS found ORDER BY name`,
    );
    this.#rows = database.prepare(
      `SELECT content FROM delivery WHERE consumer_group = ? AND kind = ? AND first >= ?
       ORDER BY first LIMIT +?`,
    );
    this.#row = database.prepare(
      'SELECT content FROM delivery WHERE consumer_group = ? AND kind = ? AND first = ?',
    );
    this.#due = database.prepare(
      `SELECT consumer_group.name, consumer_group.id, lease_due_ms, stream.id AS stream_id,
       stream.name AS stream_name FROM consumer_group JOIN stream ON stream.no = consumer_group.stream
       WHERE lease_due_ms < ? ORDER BY lease_due_ms LIMIT +?`,
    );
    this.#claiming = database.prepare(
      `SELECT consumer_group.name, stream.name AS stream_name
       FROM consumer_group JOIN stream ON stream.no = consumer_group.stream
       WHERE instr(state, '"claims":[{') OR instr(state, '"lanes":[[')`,
    );
    this.#names = database.prepare(
      'SELECT name FROM member_name WHERE consumer_group = ? AND key = ?',
    );
    this.#number = database.prepare(
      'SELECT consumer_group.no FROM consumer_group JOIN stream ON stream.no = stream WHERE consumer_group.id = ?',
    );
    this.#lane = database.prepare(
      'SELECT state FROM group_lane WHERE consumer_group = ? AND lane = ?',
    );
    this.#dueRows =
      database.prepare(`SELECT content FROM delivery INDEXED BY parked_by_due WHERE consumer_group = ? AND kind = 'parked' AND content ->> 'dueMs' >= ?
       ORDER BY content ->> 'dueMs', content ->> 'retryMs', first LIMIT +?`);
    this.#lastRetries =
      database.prepare(`SELECT content FROM delivery INDEXED BY parked_by_due WHERE consumer_group = ? AND kind = 'parked' AND content ->> 'dueMs' = ?
       ORDER BY content ->> 'retryMs' DESC, first DESC LIMIT +?`);
  }

  numberOf(id: string): number | undefined {
    const row = this.#number.get(id);
    return row && integerOf(row, 'no');
  }

  laneState(no: number, index: number): GroupState {
    const row = this.#lane.get(no, index);
    return row ? decodeState(textOf(row, 'state')) : newLaneState(index);
  }

  lane(no: number | undefined, index: number): Lane {
    if (no === undefined) return { state: newLaneState(index), rows: [] };
    return {
      state: this.laneState(no, index),
      rows: this.rows(no, { kind: `lane${index}`, from: 0, limit: -1 }),
    };
  }

  dueRows(no: number, limit: number, fromMs = 0): readonly DeliveryRow[] {
    const texts = this.#dueRows.all(no, fromMs, limit).map((row) => textOf(row, 'content'));
    const rows = texts.map((text) => [text, this.#lastDue.get(text) ?? decodeRow(text)] as const);
    this.#lastDue = new Map(rows);
    return rows.map(([, row]) => row);
  }

  lastRetries(no: number, limit: number, hash: number): readonly DeliveryRow[] {
    const rows = this.#lastRetries.all(no, KEY_RETRIES_FROM + hash, limit);
    return rows.map((row) => decodeRow(textOf(row, 'content')));
  }

  byName(id: StreamId, name: GroupName): GroupRow | undefined {
    const row = this.#byName.get(id, name);
    return row && decodeRowOf(row);
  }

  byId(id: string): GroupRow | undefined {
    const row = this.#byId.get(id);
    return row && decodeRowOf(row);
  }

  stateById(id: GroupId): StateRow | undefined {
    const row = this.#state.get(id);
    return row && { no: integerOf(row, 'no'), groupId: id, state: stateOf(id, row) };
  }

  list(id: StreamId, { prefix, startAfter, limit }: ListQuery): readonly StoredGroup[] {
    const found = this.#page.all({ id, prefix, startAfter, limit }).map((row) => {
      const { entry, state } = decodeRowOf(row);
      return { name: entry.name, entry, state };
    });
    return keepPrefix(found, prefix).map(({ entry, state }) => ({ entry, state }));
  }

  names(
    id: StreamId,
    { prefix, startAfter, limit }: ListQuery,
  ): readonly Pick<GroupEntry, 'name'>[] {
    const rows = this.#page.all({ id, prefix, startAfter, limit });
    return keepPrefix(
      rows.map((row) => ({ name: storedGroupName(textOf(row, 'name')) })),
      prefix,
    );
  }

  rows(no: number, { kind, from, limit }: RowQuery): readonly DeliveryRow[] {
    return this.#rows.all(no, kind, from, limit).map((row) => decodeRow(textOf(row, 'content')));
  }

  row(no: number, kind: RowQuery['kind'], first: number): DeliveryRow | undefined {
    const row = this.#row.get(no, kind, first);
    return row && decodeRow(textOf(row, 'content'));
  }

  due(beforeMs: number, limit: number): readonly DueLease[] {
    return this.#due.all(beforeMs, limit).map((row) => ({
      stream: storedStreamName(textOf(row, 'stream_name')),
      streamId: streamId(textOf(row, 'stream_id')),
      name: storedGroupName(textOf(row, 'name')),
      groupId: groupId(textOf(row, 'id')),
      dueMs: integerOf(row, 'lease_due_ms'),
    }));
  }

  /** Reads the text of every state, which takes far less than decoding them. */
  claiming(): readonly { readonly stream: StreamName; readonly group: GroupName }[] {
    return this.#claiming.all().map((row) => ({
      stream: storedStreamName(textOf(row, 'stream_name')),
      group: storedGroupName(textOf(row, 'name')),
    }));
  }

  memberNames(no: number, keys: readonly string[]): ReadonlyMap<string, MemberName> {
    const names = new Map<string, MemberName>();
    for (const key of keys) {
      const row = this.#names.get(no, key);
      if (row) names.set(key, textOf(row, 'name') as MemberName);
    }
    return names;
  }
}

/** Keyed by the stored text, so entries never go stale. Every receive and settlement loads its group. */
const decodedSettings = createCache<string, GroupSettings>(CACHED_SETTINGS_MAX);

export function decodeSettings(text: string): GroupSettings {
  const cached = decodedSettings.get(text);
  if (cached !== undefined) return cached;
  const parsed = decodeGroup(text);
  if (parsed.kind === 'reject') throw new CorruptRow(`group: ${parsed.reason}`);
  decodedSettings.set(text, parsed.settings);
  return parsed.settings;
}

const decodedTargets = createCache<string, PushTarget>(CACHED_SETTINGS_MAX);

function targetOf(text: string): PushTarget {
  const cached = decodedTargets.get(text);
  if (cached !== undefined) return cached;
  const parsed = decodeTarget(text);
  if (parsed.kind === 'reject') throw new CorruptRow(`push target: ${parsed.reason}`);
  decodedTargets.set(text, parsed.target);
  return parsed.target;
}

/** By group id. Most loads read the state that this thread has just written. */
const lastStates = new LRUCache<string, { readonly text: string; readonly state: GroupState }>({
  maxSize: 4 * 1024 * 1024,
  sizeCalculation: ({ text }) => text.length,
});

/** Encodes a state, and spares the next load from decoding it. */
export function rememberState(id: GroupId, state: GroupState): string {
  const text = encodeState(state);
  lastStates.set(id, { text, state });
  return text;
}

/** Compares the stored text, so a cached state is never stale. */
function stateOf(id: GroupId, row: Row): GroupState {
  const text = textOf(row, 'state');
  const last = lastStates.get(id);
  if (last?.text === text) return last.state;
  const state = decodeState(text);
  lastStates.set(id, { text, state });
  return state;
}

export function decodeRowOf(row: Row): GroupRow {
  return decoded(`group ${row['name']}`, () => readGroupRow(row));
}

function readGroupRow(row: Row): GroupRow {
  const id = groupId(textOf(row, 'id'));
  return {
    no: integerOf(row, 'no'),
    groupId: id,
    stream: integerOf(row, 'stream'),
    entry: {
      name: storedGroupName(textOf(row, 'name')),
      groupId: id,
      streamId: streamId(textOf(row, 'stream_id')),
      settings: decodeSettings(textOf(row, 'settings')),
      ...(!isNull(row, 'push') && { push: targetOf(textOf(row, 'push')) }),
      revision: integerOf(row, 'revision'),
      createdMs: integerOf(row, 'created_ms'),
    },
    state: stateOf(id, row),
  };
}
