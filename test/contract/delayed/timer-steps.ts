/** Helpers for the delayed message contracts. */

import { type DelayedId, delayedId } from '../../../lib/core/delayed/delayed-id.ts';
import type { DelayTarget } from '../../../lib/core/delayed/delayed-message.ts';
import type { Delay } from '../../../lib/core/log/append.ts';
import type { StreamName } from '../../../lib/core/log/ids.ts';
import type { Append, Batch } from '../../../lib/ports/log-store.ts';
import type { Released, ReleaseReport } from '../../../lib/ports/timers.ts';
import { planDueMessages } from '../../../lib/services/delayed/release-due.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { logicalBytes } from '../../../lib/wire/record.ts';
import { recordsAt } from '../../../lib/wire/record-list.ts';
import { at, batchOf } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { append, bodiesOf, publish, STREAM, STREAM_ID, type Subject } from '../contract-steps.ts';
import type { StoreUnderTest } from '../store-under-test.ts';

/** The id of the nth delayed message. */
export function heldIdOf(dueMs: number, number: number): DelayedId {
  return delayedId(dueMs, number.toString(16).padStart(32, '0'));
}

export interface Wanted {
  readonly body: string;
  /** Omit for an immediate message. */
  readonly dueMs?: number;
}

let arrived = 0;

/** Builds a batch with its delays. */
export function holding(...wanted: readonly Wanted[]) {
  const batch = batchOf(...wanted.map(({ body }) => body));
  const dueMs = wanted.map((one) => one.dueMs);
  return { delays: [], ...holdingSome(batch, dueMs) };
}

/** `dueMs` has one entry per message, undefined for immediate ones. */
export function holdingSome(batch: Batch, dueMs: readonly (number | undefined)[]) {
  const delays = dueMs.flatMap((due, index): Delay[] => {
    if (due === undefined) return [];
    const [record = new Uint8Array()] = recordsAt(batch.records, [index]);
    return [{ index, id: heldIdOf(due, ++arrived), bytes: logicalBytes(record, 1) }];
  });
  return { batch, ...(delays.length > 0 && { delays }) };
}

export const TARGET: DelayTarget = { kind: 'stream', name: STREAM, id: STREAM_ID };
export const FIRST_PAGE = { startAfter: '', limit: 1_000 };

/** Binds the timer operations to the current test's store. */
export function timersOf(ports: Subject['ports']) {
  const hold = async (wanted: readonly Wanted[], rest: Omit<Partial<Append>, 'batch'> = {}) => {
    const { batch, delays } = holding(...wanted);
    const [outcome] = await publish(ports(), append(batch, { delays, ...rest }));
    return { outcome, ids: delays.map(({ id }) => id) };
  };
  const bodies = (stream = STREAM) => bodiesIn(ports(), stream);
  const listed = async (target?: DelayTarget) =>
    (await ports().timers.list({ ...(target && { target }), ...FIRST_PAGE })).map(({ id }) => id);
  return { hold, bodies, listed };
}

export interface ReleasedAll extends ReleaseReport {
  readonly told: readonly Released[];
}

export async function releaseAt(store: StoreUnderTest, nowMs: number): Promise<ReleasedAll> {
  const told: Released[] = [];
  const report = await store.timers.release({
    nowMs: () => nowMs,
    plan: (due) =>
      planDueMessages(
        { random: createSystemRandom(), clock: createManualClock(nowMs), ...store },
        due,
      ),
    released: (what) => told.push(what),
    signal: new AbortController().signal,
  });
  return { ...report, told };
}

export function several(count: number, firstDueMs: number): Wanted[] {
  return Array.from({ length: count }, (_, index) => {
    return { body: `m${index}`, dueMs: firstDueMs + index };
  });
}

/** The bodies of all messages up to the stream's current end. */
export async function bodiesIn({ log }: StoreUnderTest, stream: StreamName): Promise<string[]> {
  const state = await log.tail(stream);
  if (state === undefined || state.next === 0) return [];
  const { streamId, next: end } = state;
  return bodiesOf(await log.readChunks({ streamId, from: at(0), end, bytesMax: 2 ** 30 }));
}
