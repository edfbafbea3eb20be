/** The stored form of a queue's bookkeeping, a dead-letter outbox and an unreported gap: JSON arrays, in both stores. */

import type { CopyPlan, Outbox } from '../../core/dead-letters/outbox.ts';
import { deadLetterTarget } from '../../core/dead-letters/target.ts';
import type { DelayTarget } from '../../core/delayed/delayed-message.ts';
import { offset, type StreamId } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import { isQueueId } from '../../core/queues/queue.ts';
import type { QueueState } from '../../core/queues/queue-state.ts';
import { decodeRecord, encodeRecords } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { offsetSetText, readOffsetSetText } from './offset-set.ts';

/** Older builds read only the first set, and their queues have no others. */
function storedSets({ overdue, offered, uncounted }: QueueState): string {
  const sets = offered.length + uncounted.length > 0 ? [overdue, offered, uncounted] : [overdue];
  return sets.map(offsetSetText).join(' ');
}

function storedQueue(state: QueueState) {
  const expiries = state.expiries.map(
    ({ first, end, dueMs }) => [first, end - first, dueMs] as const,
  );
  return [
    state.key,
    state.indexed,
    state.bytes,
    expiries,
    storedSets(state),
    state.usedMs,
    state.watchedUntilMs,
    state.reclaimedMs,
    ...state.arrivals.map(({ end, atMs }) => [end, atMs] as const),
  ] as const;
}

export function encodeQueueState(state: QueueState): string {
  return JSON.stringify(storedQueue(state));
}

export function decodeQueueState(text: string): QueueState {
  const [
    key,
    indexed,
    bytes,
    ranges,
    sets,
    usedMs,
    watchedUntilMs,
    reclaimedMs,
    ...arrivals
  ]: ReturnType<typeof storedQueue> = JSON.parse(text);
  const [overdue = [], offered = [], uncounted = []] = sets.split(' ').map(readOffsetSetText);
  const expiries = ranges.map(([first, count, dueMs]) => ({ first, end: first + count, dueMs }));
  return {
    key,
    indexed,
    bytes,
    expiries,
    overdue,
    offered,
    uncounted,
    usedMs,
    watchedUntilMs,
    reclaimedMs,
    arrivals: arrivals.map(([end, atMs]) => ({ end, atMs })),
  };
}

function storedCopies({ copies, fanOut }: CopyPlan) {
  const list = copies.map(
    ({ name, id, runs, group }) =>
      [name, id, offsetSetText(runs), ...[group ?? []].flat()] as const,
  );
  if (fanOut === undefined) return list;
  const { runs, missed, sentThrough: through } = fanOut;
  return { list, runs: offsetSetText(runs), missed: offsetSetText(missed), through };
}

function readCopies(stored: ReturnType<typeof storedCopies>): Pick<CopyPlan, 'copies' | 'fanOut'> {
  if (Array.isArray(stored))
    return {
      copies: stored.map(([name, id, text, group]) => ({
        name,
        id,
        runs: readOffsetSetText(text),
        ...(group && { group }),
      })),
    };
  const [runs, missed] = [readOffsetSetText(stored.runs), readOffsetSetText(stored.missed)];
  const { list, through } = stored;
  return {
    ...readCopies(list),
    fanOut: { runs, missed, ...(through && { sentThrough: through }) },
  };
}

function storedPlan(plan: CopyPlan) {
  const { reason, atMs, target, errors = [] } = plan;
  return [
    reason,
    atMs,
    target?.exchange ?? null,
    target?.routingKey ?? null,
    storedCopies(plan),
    ...errors.map(({ text, runs }) => [text, offsetSetText(runs)] as const),
  ] as const;
}

function readPlan(plan: ReturnType<typeof storedPlan>): CopyPlan {
  const [reason, atMs, exchange, key, stored, ...stated] = plan;
  const target = deadLetterTarget({
    dead_letter_exchange: exchange,
    dead_letter_routing_key: key,
  }).deadLetter;
  const errors = stated.map(([error, runs]) => ({ text: error, runs: readOffsetSetText(runs) }));
  return { reason, atMs, target, ...readCopies(stored), ...(errors.length > 0 && { errors }) };
}

function storedOutbox({ sent, dropped, plan, stalled = [] }: Outbox) {
  return [
    sent,
    dropped,
    plan ? storedPlan(plan) : null,
    ...stalled.map((one) => [storedPlan(one.plan), one.firstId, one.full] as const),
  ] as const;
}

function storedWithReturns({ returns, ...rest }: Outbox) {
  const outbox = storedOutbox(rest);
  if (returns === undefined) return outbox;
  const receipts = returns.receipts.map(
    ({ source, firstId, refused }) => [source, firstId, offsetSetText(refused)] as const,
  );
  return { outbox, returned_end: returns.end, receipts };
}

export function encodeOutbox(outbox: Outbox): string {
  return JSON.stringify(storedWithReturns(outbox));
}

export function decodeOutbox(text: string): Outbox {
  const stored: ReturnType<typeof storedWithReturns> = JSON.parse(text);
  if (!('outbox' in stored)) return readOutbox(stored);
  const receipts = stored.receipts.map(([source, firstId, runs]) => ({
    source,
    firstId,
    refused: readOffsetSetText(runs),
  }));
  return { ...readOutbox(stored.outbox), returns: { end: stored.returned_end, receipts } };
}

function readOutbox([sent, dropped, plan, ...rest]: ReturnType<typeof storedOutbox>): Outbox {
  const stalled = rest.map(([one, firstId, full]) => ({ plan: readPlan(one), firstId, full }));
  return {
    sent,
    dropped,
    ...(plan && { plan: readPlan(plan) }),
    ...(stalled.length > 0 && { stalled }),
  };
}

export function encodeGap({ requested, firstAvailable, missing }: Gap): string {
  return JSON.stringify([requested, firstAvailable, missing]);
}

export function decodeGap(text: string): Gap {
  const [requested, firstAvailable, missing] = JSON.parse(text);
  return { requested, firstAvailable: offset(firstAvailable), missing };
}

/** A delayed message as it is stored on release. A queue's copy records the exchange that delayed it. */
export function releasedRecord(
  { record, target }: { readonly record: Uint8Array; readonly target: DelayTarget },
  destination: StreamId,
): Uint8Array {
  if (target.kind !== 'exchange' || !isQueueId(destination)) return record;
  return encodeRecords([
    { ...decodeRecord(new VarintReader(record)), exchange: Buffer.from(target.name) },
  ]);
}
