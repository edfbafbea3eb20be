/**
 * Finds until when a super stream's group is in use in its partitions (SPEC T30). The retention of every partition asks
 * for that, so a connection reads each partition's group once, and again only after it has changed.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { useInPartitionUntilMs } from '../../../core/groups/retention-hold.ts';
import {
  partitionId,
  partitionRef,
  superStreamId,
} from '../../../core/super-streams/super-stream.ts';
import { decoded } from '../../../ports/store-error.ts';
import { integerOf, textOf } from '../sqlite/row-values.ts';
import { decodeState } from './group-codec.ts';

const BY_CONNECTION = new WeakMap<DatabaseSync, PartitionUse>();

/** The readers and the writer of a connection share one, so that they see its writes. */
export function partitionUseOf(database: DatabaseSync): PartitionUse {
  return BY_CONNECTION.getOrInsertComputed(database, () => new PartitionUse(database));
}

export class PartitionUse {
  readonly #dataVersion: StatementSync;
  readonly #streamName: StatementSync;
  readonly #superStream: StatementSync;
  readonly #numbers: StatementSync;
  readonly #group: StatementSync;
  /** By super stream id and group name, the numbers of the partitions' groups. */
  readonly #groups = new Map<string, readonly number[]>();
  /** By the number of a partition's group. */
  readonly #untilMs = new Map<number, number>();
  /** Changes when another connection commits. */
  #version: unknown;

  constructor(database: DatabaseSync) {
    this.#dataVersion = database.prepare('PRAGMA data_version');
    this.#streamName = database.prepare('SELECT name FROM stream WHERE no = ?');
    this.#superStream = database.prepare('SELECT id, partitions FROM super_stream WHERE name = ?');
    this.#numbers = database.prepare(
      `SELECT consumer_group.no FROM json_each(?) AS ids CROSS JOIN stream ON stream.id = ids.value
       CROSS JOIN consumer_group ON consumer_group.stream = stream.no AND consumer_group.name = ?`,
    );
    this.#group = database.prepare(
      'SELECT state, push IS NOT NULL AS is_pushed FROM consumer_group WHERE no = ?',
    );
  }

  /** The latest use in any partition, or the first one that `suffices`. 0 if the stream is no partition. */
  untilMs(stream: number, group: string, suffices?: (untilMs: number) => boolean): number {
    let latestMs = 0;
    for (const no of this.#groupsOf(stream, group)) {
      const untilMs = this.#untilMs.get(no) ?? this.#read(no);
      if (suffices?.(untilMs)) return untilMs;
      latestMs = Math.max(latestMs, untilMs);
    }
    return latestMs;
  }

  /** Call when a group's state is written. */
  forget(no: number): void {
    this.#untilMs.delete(no);
  }

  /** Call when a group is created or deleted, and after a rollback of retention together with changes of groups. */
  clear(): void {
    this.#groups.clear();
    this.#untilMs.clear();
  }

  #groupsOf(stream: number, group: string): readonly number[] {
    const named = this.#streamName.get(stream);
    const place = named && partitionRef(textOf(named, 'name'));
    const owner = place && this.#superStream.get(place.superStream);
    if (place === undefined || owner === undefined) return [];
    const partitions = integerOf(owner, 'partitions');
    if (place.partition >= partitions) return [];

    const version = this.#dataVersion.get()?.['data_version'];
    if (version !== this.#version) this.clear();
    this.#version = version;
    const id = superStreamId(textOf(owner, 'id'));
    const key = `${id} ${group}`;
    const known = this.#groups.get(key);
    if (known) return known;
    const ids = Array.from({ length: partitions }, (_, number) => partitionId(id, number));
    const numbers = this.#numbers
      .all(JSON.stringify(ids), group)
      .map((row) => integerOf(row, 'no'));
    this.#groups.set(key, numbers);
    return numbers;
  }

  #read(no: number): number {
    const row = this.#group.get(no);
    if (row === undefined) return 0;
    const state = decoded('a group', () => decodeState(textOf(row, 'state')));
    const untilMs = useInPartitionUntilMs(state, { isPushed: integerOf(row, 'is_pushed') === 1 });
    this.#untilMs.set(no, untilMs);
    return untilMs;
  }
}
