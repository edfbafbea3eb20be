/**
 * A request with many delayed messages is stored as a bulk (PROTOCOL R12b): an object with the records, an index item, a
 * state item, and a pointer in the shard that sorts where the first pending message would. The state has its target,
 * p the pending positions, f the first pending id and l the last id. The pointer has u the bulk's key and i its target.
 * While the bulk waits for its object, f is the later id at which its pointer is, and g the first pending id.
 */

import { assert } from '../../../core/assert.ts';
import { type DelayedId, dueMsOf, storedDelayedId } from '../../../core/delayed/delayed-id.ts';
import { DELAYED_ITEMS_MAX, type DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { common, type OffsetRuns, offsetsOf, runOf } from '../../../core/groups/offset-runs.ts';
import { streamId } from '../../../core/log/ids.ts';
import { joinBytes } from '../../../wire/bytes.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { delayedObjectName } from '../../format/object-key.ts';
import { encodeOffsetSet, readOffsetSet } from '../../format/offset-set.ts';
import { ULID_BYTES, type Ulid, ulidOf } from '../../format/ulid.ts';
import { bytesOf, bytesValue, hexOf, hexValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item, ItemKey, QueryRequest, Table, TransactionStep } from '../shared/table.ts';
import { getAll, queryAll } from '../shared/table-reads.ts';
import {
  type BulkIndex,
  type BulkSource,
  bulkIndexKey,
  encodeIndexItem,
  loadIndexes,
} from './bulk-index.ts';
import {
  byId,
  createdText,
  decodeTarget,
  decodeTimer,
  encodeTarget,
  keyOfTimer,
  type PlannedTimer,
  type StoredTimer,
  timerIdOf,
} from './timer-item.ts';

export interface Bulk {
  /** The creation time that all its message ids share, then the id of its object. */
  readonly key: string;
  readonly target: DelayTarget;
  /** Positions in the index. */
  readonly pending: OffsetRuns;
  /** The ids of the first pending and the last message. */
  readonly head: DelayedId;
  readonly last: DelayedId;
  /** Where the pointer sorts: at `head`, unless the bulk was postponed. */
  readonly pointer: DelayedId;
  /** The state as stored, for conditions. */
  readonly item: Item;
}

export interface IndexedBulk extends Bulk {
  readonly index: BulkIndex;
}

/** An item in a shard: either a message or the pointer to a bulk. */
export interface ShardEntry {
  readonly id: DelayedId;
  /** Undefined for a pointer that a build before 0.8.0 wrote. */
  readonly targetId: string | undefined;
  readonly timer?: StoredTimer;
  readonly bulk?: string;
}

const STATES = 'bulks';
/** From this many messages with one due time, a bulk costs less than their items. */
const DUE_TOGETHER_MIN = 10;
/** A transaction takes three steps for each bulk. */
const BULKS_PER_BATCH = 25;

export function isBulk(timers: readonly PlannedTimer[]): boolean {
  if (timers.length > DELAYED_ITEMS_MAX) return true;
  return timers.length >= DUE_TOGETHER_MIN && new Set(timers.map(sharedFields)).size === 1;
}

/** The due time, and what a bulk stores only once. A small commit can combine several requests. */
function sharedFields({ message: { id, heldMs }, jsonChecked }: PlannedTimer): string {
  return `${dueMsOf(id)} ${createdText(id)} ${heldMs} ${jsonChecked}`;
}

/** Splits a list into parts whose bulks are read, or advanced, together. */
export function* bulkBatches<Entry>(entries: readonly Entry[]): Generator<readonly Entry[]> {
  for (let at = 0; at < entries.length; at += BULKS_PER_BATCH)
    yield entries.slice(at, at + BULKS_PER_BATCH);
}

export function bulkStateKey(key: string): ItemKey {
  return { k: STATES, s: key };
}

export function bulkKeyOf(id: DelayedId, ulid: Ulid): string {
  return `${createdText(id)}${Buffer.from(ulid).toString('hex')}`;
}

/** The key of the bulk that a shard's item points to, or undefined for an ordinary message. */
export function pointedBulk(item: Item): string | undefined {
  return item['u'] && textOf(item, 'u');
}

export function decodeEntry(item: Item): ShardEntry {
  const bulk = pointedBulk(item);
  if (bulk !== undefined)
    return { id: timerIdOf(item), targetId: item['i'] && hexOf(item, 'i'), bulk };
  const timer = decodeTimer(item);
  return { id: timer.message.id, targetId: timer.message.target.id, timer };
}

/** In release order, so that each release reads one range. */
export function bulkRecords(timers: readonly PlannedTimer[]): Uint8Array {
  return joinBytes(timers.toSorted(byId).map(({ record }) => record));
}

export function bulkPuts(planned: readonly PlannedTimer[], ulid: Ulid): readonly TransactionStep[] {
  const timers = planned.toSorted(byId);
  const [first, last] = [timers[0], timers.at(-1)];
  assert(first !== undefined && last !== undefined, 'a bulk is empty');
  const { id, target } = first.message;
  const key = bulkKeyOf(id, ulid);
  assert(
    timers.every(({ message }) => key.startsWith(createdText(message.id))),
    'a bulk must come from one request',
  );
  const index = encodeIndexItem(key, timers, first);
  const state = {
    ...keyItem(bulkStateKey(key)),
    ...encodeTarget(target),
    ...progress(runOf(0, timers.length), id),
    l: textValue(last.message.id),
  };
  return [index, state, encodePointer({ key, target }, id)].map((item) => ({
    kind: 'put',
    item,
    condition: 'attribute_not_exists(#k)',
  }));
}

/** All bulks, or those that were created at the times of two ids or between them. */
export async function listBulks(
  table: Table,
  created?: { readonly from: string; readonly to: string },
): Promise<readonly Bulk[]> {
  const range = created && { from: createdText(created.from), to: `${createdText(created.to)}~` };
  return await Array.fromAsync(queryAll(table, { k: STATES, ...range }), decodeBulk);
}

/** The states of all bulks. Each has its target, as a message's item does. */
export const ALL_BULKS: QueryRequest = { k: STATES };

/** The bulks that the entries point to. Their states may lag behind a transaction. */
export async function pointedBulks(
  table: Table,
  entries: readonly ShardEntry[],
): Promise<readonly Bulk[]> {
  const keys = new Set(entries.flatMap(({ bulk }) => bulk ?? []));
  return (await getAll(table, [...keys].map(bulkStateKey))).map(decodeBulk);
}

/** Waits for a transaction that is changing the bulk (PROTOCOL R20). */
export async function loadBulk(table: Table, key: string): Promise<Bulk | undefined> {
  const [item] = await table.transactGet([bulkStateKey(key)]);
  return item && decodeBulk(item);
}

/** Like {@link loadBulk}, for one of the {@link bulkBatches}. Omits those that are gone. */
export async function loadBulks(
  source: BulkSource,
  keys: readonly string[],
): Promise<readonly IndexedBulk[]> {
  const states = await getAll(source.table, keys.map(bulkStateKey), 'transactGet');
  return await withIndexes(source, states.map(decodeBulk));
}

/** Omits the bulks that are gone. */
export async function withIndexes(
  source: BulkSource,
  bulks: readonly Bulk[],
): Promise<readonly IndexedBulk[]> {
  const indexes = await loadIndexes(
    source,
    bulks.map(({ key }) => key),
  );
  return bulks.flatMap((bulk) => {
    const index = indexes.get(bulk.key);
    return index ? { ...bulk, index } : [];
  });
}

/** The pending messages among the positions, in release order. */
export function timersOf(
  { key, target, pending, index }: IndexedBulk,
  positions: OffsetRuns,
): readonly StoredTimer[] {
  const ulid = objectIdOf(key);
  const { heldMs, jsonChecked } = index;
  return Array.from(offsetsOf(common(pending, positions)), (position) => ({
    message: { id: index.idAt(position), target, heldMs, bytes: index.logicalBytesAt(position) },
    jsonChecked,
    body: { kind: 'object', ulid, ...index.recordAt(position) },
    bulk: key,
  }));
}

/** Leaves only these positions pending, unless the state has changed since it was read. */
export function advanceSteps(bulk: IndexedBulk, left: OffsetRuns): readonly TransactionStep[] {
  const { key } = bulk;
  if (left.length === 0)
    return [
      { kind: 'delete', key: bulkStateKey(key), ...ifUnchanged(bulk) },
      { kind: 'delete', key: bulkIndexKey(key) },
      pointerDeletion(bulk),
    ];
  const head = bulk.index.firstIdOf(left);
  const { g: _postponedHead, ...item } = bulk.item;
  return stateSteps(bulk, { ...item, ...progress(left, head) }, head);
}

/** Moves the pointer to a later id, so that no release lists the bulk until that is due. Its messages keep their ids. */
export function postponeSteps(bulk: Bulk, pointer: DelayedId): readonly TransactionStep[] {
  const item = { ...bulk.item, f: textValue(pointer), g: textValue(bulk.head) };
  return stateSteps(bulk, item, pointer);
}

function stateSteps(bulk: Bulk, item: Item, pointer: DelayedId): readonly TransactionStep[] {
  const state = { kind: 'put', item, ...ifUnchanged(bulk) } as const;
  return pointer === bulk.pointer
    ? [state]
    : [state, pointerDeletion(bulk), { kind: 'put', item: encodePointer(bulk, pointer) }];
}

function ifUnchanged({ item, pointer }: Bulk): {
  readonly condition: string;
  readonly values: Item;
} {
  return {
    condition: '#p = :read AND #f = :pointer',
    values: { ':read': bytesValue(bytesOf(item, 'p')), ':pointer': textValue(pointer) },
  };
}

function pointerDeletion({ pointer, target }: Bulk): TransactionStep {
  return { kind: 'delete', key: keyOfTimer({ id: pointer, target }) };
}

export function bulkObjectName({ key, target }: Bulk): string {
  return delayedObjectName(streamId(target.id), objectIdOf(key));
}

export function decodeBulk(item: Item): Bulk {
  return {
    key: textOf(item, 's'),
    target: decodeTarget(item),
    pending: readOffsetSet(new VarintReader(bytesOf(item, 'p')), 0),
    head: storedDelayedId(textOf(item, item['g'] ? 'g' : 'f')),
    pointer: storedDelayedId(textOf(item, 'f')),
    last: storedDelayedId(textOf(item, 'l')),
    item,
  };
}

function progress(pending: OffsetRuns, head: DelayedId): Item {
  return { p: bytesValue(encodeOffsetSet(pending, 0)), f: textValue(head) };
}

export function encodePointer({ key, target }: Pick<Bulk, 'key' | 'target'>, id: DelayedId): Item {
  return { ...keyItem(keyOfTimer({ id, target })), u: textValue(key), i: hexValue(target.id) };
}

function objectIdOf(key: string): Ulid {
  return ulidOf(Buffer.from(key.slice(-2 * ULID_BYTES), 'hex'));
}

function keyItem({ k, s }: ItemKey): Item {
  return { k: textValue(k), s: textValue(s) };
}
