/**
 * Storage of delayed records. Small ones are inline in their items; a commit's larger ones share an
 * object under the target's prefix. The object is written before the items and deleted with the
 * last of them, or with the target.
 */

import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { streamId } from '../../../core/log/ids.ts';
import type { DueMessage } from '../../../ports/timers.ts';
import {
  DELAYED_HEADER_BYTES_MAX,
  type DelayedObject,
  decodeDelayedIds,
  encodeDelayedObject,
  SOLE_RECORD_OFFSET,
} from '../../format/delayed-object.ts';
import { delayedObjectName } from '../../format/object-key.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { deleteInParts } from '../shared/objects.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { ItemKey, TransactionStep } from '../shared/table.ts';
import { postponedKey, timerKey, timerShard } from '../shared/table-key.ts';
import { keyOf } from '../shared/transaction-visibility.ts';
import { bulkPuts, bulkRecords, bulkStateKey, isBulk } from './bulk-item.ts';
import { removeIfFinished } from './postponed-item.ts';
import { encodeTimer, keyOfTimer, type PlannedTimer, type StoredTimer } from './timer-item.ts';

/**
 * For a record and its target's name; the other attributes fill the rest of one write unit. A second unit would halve
 * the rate of the shard, which is one partition key.
 */
const INLINE_BYTES_MAX = 920;

/** Concurrent checks of shared objects. */
const CHECKS_MAX = 16;

/** The timers of one commit whose records are stored in its object. */
function inObject(timers: readonly PlannedTimer[]): readonly PlannedTimer[] {
  return timers.filter(
    ({ record, message }) =>
      record.length + Buffer.byteLength(message.target.name) > INLINE_BYTES_MAX,
  );
}

/** Returns undefined if every record is inline. */
export function delayedObjectOf(timers: readonly PlannedTimer[]): DelayedObject | undefined {
  const large = inObject(timers);
  if (large.length === 0) return undefined;
  return encodeDelayedObject(large.map(({ message: { id }, record }) => ({ id, record })));
}

export async function putDelayedObject(
  { objects }: Pick<AwsContext, 'objects'>,
  timers: readonly PlannedTimer[],
  { streamId: target, ulid }: { readonly streamId: StreamId; readonly ulid: Ulid },
): Promise<void> {
  const bytes = isBulk(timers) ? bulkRecords(timers) : delayedObjectOf(timers)?.bytes;
  if (bytes !== undefined) await objects.put(delayedObjectName(target, ulid), bytes);
}

export function storedTimers(timers: readonly PlannedTimer[], ulid: Ulid): readonly StoredTimer[] {
  const places = delayedObjectOf(timers)?.places ?? [];
  const large = inObject(timers);
  return timers.map((timer): StoredTimer => {
    const { message, record, jsonChecked } = timer;
    const common = { message, jsonChecked };
    const place = places[large.indexOf(timer)];
    if (place === undefined) return { ...common, body: { kind: 'inline', record } };
    return { ...common, body: { kind: 'object', ulid, ...place } };
  });
}

/** The condition is defensive: ids are unique per request, and earlier attempts had no effect. */
export function timerPuts(timers: readonly PlannedTimer[], ulid: Ulid): readonly TransactionStep[] {
  if (isBulk(timers)) return bulkPuts(timers, ulid);
  const ids = timers.map(({ message }) => message.id).sort();
  return storedTimers(timers, ulid).map((timer) => {
    const previous = ids[ids.indexOf(timer.message.id) - 1];
    const item = encodeTimer({ ...timer, ...(previous && { previous }) });
    return { kind: 'put', item, condition: 'attribute_not_exists(#k)' };
  });
}

/** The item that exists for as long as the message needs its record. */
export function holderKey({ message, bulk }: StoredTimer): ItemKey {
  return bulk === undefined ? keyOfTimer(message) : bulkStateKey(bulk);
}

/** The record is empty if its object is missing. */
export async function withRecord(
  { objects }: Pick<AwsContext, 'objects'>,
  timer: StoredTimer,
): Promise<DueMessage> {
  const { message, jsonChecked, body } = timer;
  if (body.kind === 'inline') return { ...message, jsonChecked, record: body.record };
  const { offset: start, length } = body;
  const name = delayedObjectName(streamId(message.target.id), body.ulid);
  const record = await objects.getRange(name, { start, end: start + length });
  return { ...message, jsonChecked, record: record ?? new Uint8Array() };
}

/**
 * Deletes the objects of removed messages unless other messages need them. If two processes race,
 * the later one sees that none is left.
 */
export async function removeBodies(
  context: Pick<AwsContext, 'objects' | 'table' | 'telemetry'>,
  gone: readonly StoredTimer[],
  cause?: 'request',
): Promise<void> {
  const needed = new Map<string, NeededObject>();
  for (const { message, body, bulk } of gone) {
    if (body.kind === 'inline' || bulk !== undefined) continue;
    const name = delayedObjectName(streamId(message.target.id), body.ulid);
    // The ids precede all records.
    const headerBytes = Math.min(body.offset, DELAYED_HEADER_BYTES_MAX);
    needed.set(name, { name, ulid: body.ulid, headerBytes, shard: timerShard(message.target.id) });
  }
  try {
    const slots = new Slots(CHECKS_MAX);
    const checks = [...needed.values()].map((one) => slots.run(() => isUnneeded(context, one)));
    const unneeded = await allEnded(checks);
    const names = [...needed.keys()].filter((_, at) => unneeded[at]);
    await deleteInParts(context.objects, names, cause);
  } catch (error) {
    // The object is still deleted with its target.
    context.telemetry.error('removing_held_failed', { error });
  }
}

interface NeededObject {
  readonly name: string;
  readonly ulid: Ulid;
  readonly headerBytes: number;
  readonly shard: number;
}

async function isUnneeded(
  { objects, table }: Pick<AwsContext, 'objects' | 'table'>,
  { name, ulid, headerBytes, shard }: NeededObject,
): Promise<boolean> {
  if (headerBytes === SOLE_RECORD_OFFSET) return true;
  const header = await objects.getRange(name, { start: 0, end: headerBytes });
  if (header === undefined) return false;
  const ids: readonly DelayedId[] = decodeDelayedIds(header, name);
  // A plain read could miss messages of the same batch that are still committing.
  const postponed = postponedKey(ulid);
  const left = await table.transactGet([...ids.map((id) => timerKey(shard, id)), postponed]);
  if (left.some((item) => keyOf(item).k !== postponed.k)) return false;
  return left[0] === undefined || (await removeIfFinished(table, shard, left[0]));
}
