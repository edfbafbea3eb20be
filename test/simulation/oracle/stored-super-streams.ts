/**
 * The history of super streams. Despite crashes, a visible super stream has all its partitions, and no partition
 * outlives the record that reserves its name (PROTOCOL R19).
 */

import type { StreamId, StreamName } from '../../../lib/core/log/ids.ts';
import {
  partitionRef,
  partitionsOf,
  type SuperStreamId,
  type SuperStreamName,
} from '../../../lib/core/super-streams/super-stream.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import { SUPER_STREAMS } from '../../../lib/stores/aws/shared/table-key.ts';
import { ownerOf } from '../../../lib/stores/aws/super-streams/partition-owner.ts';
import {
  decodeSuperStream,
  hasVisiblePartitions,
  type SuperStreamRecord,
} from '../../../lib/stores/aws/super-streams/super-stream-item.ts';
import { streamName } from '../../support/batches.ts';
import type { ItemChange } from '../stored-items.ts';
import type { StoredStreams } from './stored-streams.ts';
import { demand } from './violation.ts';

type Records = ReadonlyMap<SuperStreamName, SuperStreamRecord>;

/** The state from one moment on. */
interface Version {
  readonly from: number;
  readonly records: Records;
}

const TAIL = 'T=';

export class StoredSuperStreams {
  readonly #stored: StoredStreams;
  readonly #versions: Version[] = [{ from: 0, records: new Map() }];
  /** The super stream of each partition, by partition name. */
  readonly #owners = new Map<StreamName, SuperStreamId>();
  readonly #records = new Map<SuperStreamName, SuperStreamRecord>();
  #hasChanged = false;

  constructor(stored: StoredStreams) {
    this.#stored = stored;
  }

  applyItem({ key: { k, s }, after }: ItemChange): void {
    if (k.startsWith(TAIL)) this.#applyTail(streamName(k.slice(TAIL.length)), after);
    else if (k === SUPER_STREAMS) this.#applyRecord(s as SuperStreamName, after);
    else return;
    this.#hasChanged = true;
  }

  /** The partitions of deleted or abandoned super streams. */
  removable(): readonly StreamId[] {
    return [...this.#records.values()]
      .filter(({ state }) => state === 'deleting' || state === 'failed')
      .flatMap((record) => partitions(record).map(({ streamId }) => streamId));
  }

  /** Call after all changes of a step. Returns the partitions that have just become visible. */
  check(moment: number): readonly StreamName[] {
    if (!this.#hasChanged) return [];
    this.#hasChanged = false;
    const before = this.#versions.at(-1)?.records ?? new Map();
    this.#versions.push({ from: moment, records: new Map(this.#records) });
    for (const record of this.#records.values())
      if (record.state === 'live') this.#checkWhole(record);
    for (const [name, owner] of this.#owners) this.#checkOwned(name, owner);
    return [...this.#records.values()]
      .filter(
        (record) => hasVisiblePartitions(record) && !isShownIn(before, record.entry.superStreamId),
      )
      .flatMap((record) => partitions(record).map(({ name }) => name));
  }

  /** Whether a stream with this name is visible to clients. */
  isShown(name: StreamName): boolean {
    const owner = this.#owners.get(name);
    return owner === undefined || isShownIn(this.#records, owner);
  }

  /** Whether the name was reserved at some moment since `begunAt`. */
  wasReserved(name: StreamName, begunAt: number): boolean {
    const place = partitionRef(name);
    return this.#since(begunAt).some(({ records }) => {
      const record = place && records.get(place.superStream);
      return record !== undefined && (place?.partition ?? 0) < record.entry.layout.partitions;
    });
  }

  wasSo(begunAt: number, isSo: (records: Records) => boolean): boolean {
    return this.#since(begunAt).some(({ records }) => isSo(records));
  }

  /** When all work is done. */
  checkLeft(): void {
    const left = [...this.#records.values()].find(({ state }) => state !== 'live');
    demand(left === undefined, 'SUPER_STREAM_FOREVER', () => `${left?.entry.name} ${left?.state}`);
  }

  #since(begunAt: number): readonly Version[] {
    const versions = this.#versions;
    return versions.filter((_, at) => (versions[at + 1]?.from ?? Infinity) > begunAt);
  }

  #applyTail(name: StreamName, after: Item | undefined): void {
    const owner = after && ownerOf(after);
    if (owner === undefined) this.#owners.delete(name);
    else this.#owners.set(name, owner);
  }

  #applyRecord(name: SuperStreamName, after: Item | undefined): void {
    if (after === undefined) this.#records.delete(name);
    else this.#records.set(name, decodeSuperStream(after));
  }

  #checkWhole(record: SuperStreamRecord): void {
    for (const { name, streamId } of partitions(record)) {
      const there = this.#stored.live(name)?.streamId;
      demand(
        there === streamId,
        'HALF_A_SUPER_STREAM',
        () => `${name} is ${there}, not ${streamId}`,
      );
    }
  }

  #checkOwned(name: StreamName, owner: SuperStreamId): void {
    const isKept = [...this.#records.values()].some(({ entry }) => entry.superStreamId === owner);
    demand(isKept, 'PARTITION_OF_NOTHING', () => `${name} of ${owner}`);
  }
}

function partitions({ entry: { name, superStreamId, layout } }: SuperStreamRecord) {
  return partitionsOf(name, superStreamId, layout);
}

function isShownIn(records: Records, id: SuperStreamId): boolean {
  return [...records.values()].some(
    (record) => record.entry.superStreamId === id && hasVisiblePartitions(record),
  );
}
