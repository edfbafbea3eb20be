/**
 * A request with more delayed messages than one transaction holds is stored as a bulk (PROTOCOL R12b): an object with
 * the records, an immutable index item, a state item with the pending positions, and a pointer in the shard that sorts
 * where the first pending message would.
 */

import { assert } from '../../core/assert.ts';
import { type DelayedId, storedDelayedId } from '../../core/delayed/delayed-id.ts';
import { DELAYED_ITEMS_MAX, type DelayTarget } from '../../core/delayed/delayed-message.ts';
import { hasOffset, type OffsetRuns, runOf, runsOf } from '../../core/groups/offset-runs.ts';
import { streamId } from '../../core/log/ids.ts';
import { decodeBulkIndex, encodeBulkIndex } from '../../format/delayed-object.ts';
import { delayedObjectName } from '../../format/object-key.ts';
import { encodeOffsetSet, readOffsetSet } from '../../format/offset-set.ts';
import { ULID_BYTES, type Ulid, ulidOf } from '../../format/ulid.ts';
import { unavailableError } from '../../ports/store-error.ts';
import { joinBytes } from '../../wire/bytes.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { AwsContext } from '../aws-context.ts';
import {
  bytesOf,
  bytesValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Item, ItemKey, Table, TransactionStep, UpdateRequest } from '../shared/table.ts';
import { queryAll } from '../shared/table-reads.ts';
import { getConfirmed, transactTracked } from '../shared/transaction-visibility.ts';
import {
  byId,
  createdText,
  decodeTarget,
  encodeTarget,
  keyOfTimer,
  type PlannedTimer,
  type StoredTimer,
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
  /** The state as stored, for conditions. */
  readonly item: Item;
}

export interface BulkTimer extends StoredTimer {
  readonly bulk: string;
  readonly position: number;
}

const STATES = 'bulks';

export function isBulk(timers: readonly PlannedTimer[]): boolean {
  return timers.length > DELAYED_ITEMS_MAX;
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

/** In release order, so that each release reads one range. */
export function bulkRecords(timers: readonly PlannedTimer[]): Uint8Array {
  return joinBytes(timers.toSorted(byId).map(({ record }) => record));
}

export function bulkPuts(planned: readonly PlannedTimer[], ulid: Ulid): readonly TransactionStep[] {
  const timers = planned.toSorted(byId);
  const [first, last] = [timers[0], timers.at(-1)];
  assert(first !== undefined && last !== undefined, 'a bulk is empty');
  const { id, target, heldMs } = first.message;
  const key = bulkKeyOf(id, ulid);
  assert(
    timers.every(({ message }) => key.startsWith(createdText(message.id))),
    'a bulk must come from one request',
  );
  const entries = timers.map(
    ({ message, record }) => [message.id, record.length, message.bytes] as const,
  );
  const index = {
    ...keyItem(indexKey(key)),
    c: bytesValue(encodeBulkIndex(entries)),
    h: numberValue(heldMs),
    j: numberValue(Number(first.jsonChecked)),
  };
  const state = {
    ...keyItem(bulkStateKey(key)),
    ...encodeTarget(target),
    ...progress(runOf(0, timers.length), id),
    l: textValue(last.message.id),
  };
  return [index, state, pointer({ key, target }, id)].map((item) => ({
    kind: 'put',
    item,
    condition: 'attribute_not_exists(#k)',
  }));
}

/** All bulks, or those that can contain the message. */
export async function listBulks(table: Table, id?: DelayedId): Promise<readonly Bulk[]> {
  const range = id && { from: createdText(id), to: `${createdText(id)}~` };
  return await Array.fromAsync(queryAll(table, { k: STATES, ...range }), decodeBulk);
}

/** Waits for a transaction that is changing the bulk (PROTOCOL R20). */
export async function loadBulk(table: Table, key: string): Promise<Bulk | undefined> {
  const [item] = await table.transactGet([bulkStateKey(key)]);
  return item && decodeBulk(item);
}

/** In release order. Empty if the bulk is gone. */
export async function pendingTimers(
  table: Table,
  bulk: Bulk | undefined,
): Promise<readonly BulkTimer[]> {
  const index = bulk && (await getConfirmed(table, indexKey(bulk.key)));
  if (bulk === undefined || index === undefined) return [];
  const { key, target, pending } = bulk;
  const [ulid, heldMs, jsonChecked] = [
    objectIdOf(key),
    numberOf(index, 'h'),
    numberOf(index, 'j') === 1,
  ];
  let end = 0;
  return decodeBulkIndex(bytesOf(index, 'c'), key).flatMap(([id, length, bytes], position) => {
    end += length;
    if (!hasOffset(pending, position)) return [];
    return {
      message: { id, target, heldMs, bytes },
      jsonChecked,
      body: { kind: 'object', ulid, offset: end - length, length },
      bulk: key,
      position,
    };
  });
}

/**
 * Deletes a pointer whose bulk is confirmed to lack its state or index, which only a restore in the middle of a
 * transaction causes. Returns whether it did.
 */
export async function removeDanglingPointer(table: Table, item: Item): Promise<boolean> {
  const key = pointedBulk(item);
  if (key === undefined || (await pendingTimers(table, await loadBulk(table, key))).length > 0)
    return false;
  for (const rest of [bulkStateKey(key), indexKey(key)])
    await table.delete({ key: rest }, 'harmless');
  await table.delete({ key: { k: textOf(item, 'k'), s: textOf(item, 's') } }, 'harmless');
  return true;
}

/** Each conflict means that another process removed a message of the bulk. */
const ATTEMPTS_MAX = 50;

/**
 * Removes messages in one transaction with `anchor`, an update of the shard. Returns false if none of them is pending
 * or the anchor's condition fails.
 */
export async function removeFromBulk(
  context: AwsContext,
  key: string,
  { ids, anchor }: { readonly ids: ReadonlySet<DelayedId>; readonly anchor: UpdateRequest },
): Promise<boolean> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const bulk = await loadBulk(context.table, key);
    const timers = await pendingTimers(context.table, bulk);
    const left = timers.filter(({ message }) => !ids.has(message.id));
    if (bulk === undefined || left.length === timers.length) return false;
    const result = await transactTracked(context, anchor, advanceSteps(bulk, left));
    if (result.kind === 'done') {
      if (left.length === 0) await deleteObject(context, bulk);
      return true;
    }
    if (result.steps[0]?.conditionFailed) return false;
  }
  throw unavailableError(
    'too many concurrent changes to these delayed messages; retry the request',
  );
}

function advanceSteps(bulk: Bulk, left: readonly BulkTimer[]): readonly TransactionStep[] {
  const { key, target, item } = bulk;
  const unchanged = {
    condition: '#p = :read',
    values: { ':read': bytesValue(bytesOf(item, 'p')) },
  };
  const oldPointer = { kind: 'delete', key: keyOfTimer({ id: bulk.head, target }) } as const;
  const head = left[0]?.message.id;
  if (head === undefined)
    return [
      { kind: 'delete', key: bulkStateKey(key), ...unchanged },
      { kind: 'delete', key: indexKey(key) },
      oldPointer,
    ];
  const state = {
    kind: 'put',
    item: { ...item, ...progress(runsOf(left.map(({ position }) => position)), head) },
    ...unchanged,
  } as const;
  return head === bulk.head
    ? [state]
    : [state, oldPointer, { kind: 'put', item: pointer(bulk, head) }];
}

/** After a failure the object is still deleted with its target. */
async function deleteObject(
  { objects, telemetry }: AwsContext,
  { key, target }: Bulk,
): Promise<void> {
  await objects
    .deleteMany([delayedObjectName(streamId(target.id), objectIdOf(key))])
    .catch((error: unknown) => telemetry.error('removing_held_failed', { error }));
}

function decodeBulk(item: Item): Bulk {
  return {
    key: textOf(item, 's'),
    target: decodeTarget(item),
    pending: readOffsetSet(new VarintReader(bytesOf(item, 'p')), 0),
    head: storedDelayedId(textOf(item, 'f')),
    last: storedDelayedId(textOf(item, 'l')),
    item,
  };
}

function progress(pending: OffsetRuns, head: DelayedId): Item {
  return { p: bytesValue(encodeOffsetSet(pending, 0)), f: textValue(head) };
}

function pointer({ key, target }: Pick<Bulk, 'key' | 'target'>, id: DelayedId): Item {
  return { ...keyItem(keyOfTimer({ id, target })), u: textValue(key) };
}

function indexKey(key: string): ItemKey {
  return { k: `bulk${key}`, s: 'i' };
}

function objectIdOf(key: string): Ulid {
  return ulidOf(Buffer.from(key.slice(-2 * ULID_BYTES), 'hex'));
}

function keyItem({ k, s }: ItemKey): Item {
  return { k: textValue(k), s: textValue(s) };
}
