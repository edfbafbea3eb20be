/**
 * A delayed message whose object is missing waits for it, until an operator accepts the loss (SPEC L14). It is
 * postponed so that it holds up no other, and goes on referring to the same object.
 */
import { type DelayedId, withDueMs } from '../../../core/delayed/delayed-id.ts';
import type { DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { streamId } from '../../../core/log/ids.ts';
import { damagedMessagesError, type StoreError } from '../../../ports/store-error.ts';
import { SOLE_RECORD_OFFSET } from '../../format/delayed-object.ts';
import { delayedObjectName, skippedDelayedName } from '../../format/object-key.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { type Objects, UNDELETE_REMEDY } from '../shared/objects.ts';
import type { TransactionStep } from '../shared/table.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { loadBulk, postponeSteps } from './bulk-item.ts';
import type { LoadedTimer } from './due-messages.ts';
import { hasTarget } from './list-delayed.ts';
import { postponedUpdate } from './postponed-item.ts';
import { withoutPlan } from './shard-item.ts';
import { encodeTimer, keyOfTimer, type StoredTimer } from './timer-item.ts';

const POSTPONED_MS = 60_000;
/** A transaction has 100 steps: two for each message, the anchor, and the item that lists the new ids. */
const MOVES_MAX = 49;

export interface BodyObject {
  readonly target: DelayTarget;
  readonly ulid: Ulid;
}

export interface AwaitedObject extends BodyObject {
  /** The messages that need it, in release order. */
  readonly timers: readonly [StoredTimer, ...StoredTimer[]];
}

export async function acceptLoss(objects: Objects, object: BodyObject): Promise<void> {
  await objects.put(markerName(object), new TextEncoder().encode(bodyObjectName(object)));
}

export async function isLossAccepted(objects: Objects, object: BodyObject): Promise<boolean> {
  return (await objects.get(markerName(object))) !== undefined;
}

/** The missing objects of these messages, except those that were swept with their target or whose loss was accepted. */
export async function findAwaited(
  { table, objects }: AwsContext,
  messages: readonly LoadedTimer[],
): Promise<readonly AwaitedObject[]> {
  const missing = new Map<string, AwaitedObject>();
  for (const { timer, due } of messages) {
    if (due.record.length > 0 || timer.body.kind === 'inline') continue;
    const object = { target: due.target, ulid: timer.body.ulid };
    const earlier = missing.get(bodyObjectName(object))?.timers;
    missing.set(bodyObjectName(object), {
      ...object,
      timers: earlier ? [...earlier, timer] : [timer],
    });
  }
  const awaited: AwaitedObject[] = [];
  for (const object of missing.values())
    if ((await hasTarget(table, object)) && !(await isLossAccepted(objects, object)))
      awaited.push(object);
  return awaited;
}

export function missingBodyError(object: AwaitedObject): StoreError {
  const [{ message }] = object.timers;
  return damagedMessagesError(
    `object ${bodyObjectName(object)} of delayed message ${message.id} is missing`,
    { stream: object.target.name, remedy: UNDELETE_REMEDY },
  );
}

/** A conflict leaves the messages where they are, and the next batch finds them again. */
export async function postponeAwaited(
  context: AwsContext,
  awaited: readonly AwaitedObject[],
  { shard, nowMs }: { readonly shard: number; readonly nowMs: number },
): Promise<void> {
  let dueMs = nowMs + POSTPONED_MS;
  // Successive due times keep the messages in order.
  const laterId = (id: DelayedId): DelayedId => withDueMs(id, dueMs++);
  for (const object of awaited) {
    for (const steps of await postponements(context, object, laterId)) {
      const { kind } = await transactTracked(context, withoutPlan(shard), steps);
      if (kind === 'conflict') return;
    }
    const error = missingBodyError(object);
    context.telemetry.error('release_failed', { destination: object.target.name, error });
  }
}

/** The steps of each transaction. */
async function postponements(
  { table }: AwsContext,
  { ulid, timers }: AwaitedObject,
  laterId: (id: DelayedId) => DelayedId,
): Promise<readonly (readonly TransactionStep[])[]> {
  const [first] = timers;
  if (first.bulk !== undefined) {
    const bulk = await loadBulk(table, first.bulk);
    return bulk ? [postponeSteps(bulk, laterId(bulk.head))] : [];
  }
  return Array.from({ length: Math.ceil(timers.length / MOVES_MAX) }, (_, part) =>
    moveSteps(ulid, timers.slice(part * MOVES_MAX, (part + 1) * MOVES_MAX), laterId),
  );
}

/** For messages with items of their own, whose key is their id. */
function moveSteps(
  object: Ulid,
  timers: readonly StoredTimer[],
  laterId: (id: DelayedId) => DelayedId,
): readonly TransactionStep[] {
  const steps: TransactionStep[] = [];
  const sharing = new Map<number, DelayedId>();
  for (const { message, jsonChecked, body } of timers) {
    const id = laterId(message.id);
    steps.push(
      { kind: 'delete', key: keyOfTimer(message), condition: 'attribute_exists(#k)' },
      { kind: 'put', item: encodeTimer({ message: { ...message, id }, jsonChecked, body }) },
    );
    if (body.kind === 'object' && body.offset !== SOLE_RECORD_OFFSET) sharing.set(body.offset, id);
  }
  return sharing.size === 0 ? steps : [...steps, postponedUpdate(object, sharing)];
}

export function bodyObjectName({ target, ulid }: BodyObject): string {
  return delayedObjectName(streamId(target.id), ulid);
}

function markerName({ target, ulid }: BodyObject): string {
  return skippedDelayedName(streamId(target.id), ulid);
}
