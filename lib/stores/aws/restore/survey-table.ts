/** Scans a restored table for the items that make up named resources. A list can lack them, so no query would do. */

import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { numberOf } from '../shared/attribute.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';
import { EXCHANGES, REGISTRY, TOMBSTONES } from '../shared/table-key.ts';
import { keyOf } from '../shared/transaction-visibility.ts';
import { newestTimeMs } from '../streams/placed-refs.ts';
import { streamIdOf } from '../streams/stream-loader.ts';
import { decodeTail } from '../streams/tail-item.ts';

/** The parts that exist of the stream, exchange or group with one id. An exchange shares it with its internal stream. */
export interface Parts {
  tail?: ItemKey;
  control?: ItemKey;
  settings?: ItemKey;
  registered?: ItemKey;
  exchange?: ItemKey;
  listed?: ItemKey;
  group?: ItemKey;
  hot?: ItemKey;
  tombstone?: ItemKey;
}

export interface TableSurvey {
  /** Also has the ids of which only rows, bindings or routing records are left. */
  readonly resources: ReadonlyMap<StreamId, Parts>;
  /** The newest timestamp of a message, which is at most the restore point. */
  readonly newestMs: number;
  /** The sum of the versions of all groups, which grows while consumers receive. */
  readonly groupVersions: bigint;
}

export async function surveyTable(
  table: Table,
  scanned: (count: number) => void,
): Promise<TableSurvey> {
  const resources = new Map<StreamId, Parts>();
  let newestMs = 0;
  let groupVersions = 0n;
  let count = 0;
  for await (const item of table.scan()) {
    scanned(++count);
    const [id, part] = partOf(item) ?? [];
    if (id === undefined) continue;
    resources.set(id, { ...resources.get(id), ...(part && { [part]: keyOf(item) }) });
    if (part === 'tail')
      newestMs = Math.max(
        newestMs,
        orZero(() => newestTimeMs(decodeTail(item))),
      );
    if (part === 'hot') groupVersions += BigInt(orZero(() => numberOf(item, 'x')));
  }
  return { resources, newestMs, groupVersions };
}

export function isSameSurvey(one: TableSurvey, other: TableSurvey): boolean {
  const namesOf = (parts: Parts | undefined) => parts && Object.keys(parts).sort().join();
  return (
    one.newestMs === other.newestMs &&
    one.groupVersions === other.groupVersions &&
    one.resources.size === other.resources.size &&
    one.resources
      .entries()
      .every(([id, parts]) => namesOf(parts) === namesOf(other.resources.get(id)))
  );
}

/** By the first letter of the partition key, and the sort key. */
const PARTS_BY_KEY: Readonly<Record<string, keyof Parts>> = {
  Cc: 'control',
  Ss: 'settings',
  Hh: 'hot',
};

function partOf(item: Item): readonly [StreamId, keyof Parts | undefined] | undefined {
  const { k, s } = keyOf(item);
  if (k === TOMBSTONES) return [streamId(s), 'tombstone'];
  if (k === REGISTRY) return [streamIdOf(item), 'registered'];
  if (k === EXCHANGES) return [streamIdOf(item), 'listed'];
  if (/^T[=#]/.test(k)) return [streamIdOf(item), 'tail'];
  if (/^E[=#]/.test(k)) return [streamIdOf(item), 'exchange'];
  if (/^U[0-9a-f]{32}$/.test(k)) return [streamIdOf(item), 'group'];
  if (/^[CSHEQ][0-9a-f]{32}$/.test(k)) return [streamId(k.slice(1)), PARTS_BY_KEY[k.charAt(0) + s]];
  return undefined;
}

/** The audit reports damaged records. */
function orZero(read: () => number): number {
  try {
    return read();
  } catch (error) {
    return ignoreCorrupt(error) ?? 0;
  }
}
