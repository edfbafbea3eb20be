/**
 * The stored JSON of group state and delivery rows. The keys in the `stored…` functions are part of the folder
 * format (test/golden/group-v5.json): they stay as they are when a property of the core types is renamed.
 */

import type { RetryKey } from '../../../core/fairness/lines.ts';
import type { DeliveryRow, RowPart } from '../../../core/groups/delivery-row.ts';
import type { Claim, GroupState, Member, RowTotals } from '../../../core/groups/group-state.ts';
import { type OffsetRuns, unionOf } from '../../../core/groups/offset-runs.ts';
import { offset } from '../../../core/log/ids.ts';
import { decoded } from '../../../ports/store-error.ts';
import { offsetSetText, readOffsetSetText } from '../../format/offset-set.ts';
import {
  decodeGap,
  decodeOutbox,
  decodeQueueState,
  encodeGap,
  encodeOutbox,
  encodeQueueState,
} from '../../format/stored-queue.ts';
import { keyPositionOf, packFields, unpackFields } from '../../format/stored-row.ts';
import {
  decodeKeyTimes,
  decodeRetryKeys,
  decodeTurns,
  encodeKeyTimes,
  encodeRetryKeys,
  encodeTurns,
} from '../../format/stored-turns.ts';

/** Pairs of [first, count], or the text of an offset set. */
type RunsText = readonly (readonly [number, number])[] | string;

/** Interleaved priorities make sets of a thousand runs, whose text is a tenth the size of their pairs. */
const PAIRS_MAX = 16;

export function encodeState(state: GroupState): string {
  const members = state.members.map((member) => textOf(member, storedMember));
  const claims = Array.from(state.claims.values(), (claim) => textOf(claim, storedClaim));
  const parts = `"members":[${members}],"claims":[${claims}]`;
  return JSON.stringify(storedState(state)).replace('"parts":0', () => parts);
}

/** A write leaves most members and claims unchanged. */
const texts = new WeakMap<object, string>();

function textOf<Part extends object>(part: Part, stored: (part: Part) => object): string {
  const known = texts.get(part);
  if (known !== undefined) return known;
  const text = JSON.stringify(stored(part));
  texts.set(part, text);
  return text;
}

function storedMember({ key, order, untilMs }: Member): Member {
  return { key, order, untilMs };
}

type StoredState = Omit<ReturnType<typeof storedState>, 'parts'> & {
  readonly members: readonly Member[];
  readonly claims: readonly ReturnType<typeof storedClaim>[];
};

function storedState(state: GroupState) {
  return {
    epoch: state.epoch,
    version: state.version,
    claimed: state.claimed,
    seeking: state.seeking,
    active: state.active,
    usedMs: state.usedMs,
    leaseDueMs: state.leaseDueMs,
    rowsVersion: state.rowsVersion,
    parts: 0,
    settled: [...state.settled],
    reserved: state.reserved && encodeRuns(state.reserved),
    lanes: state.lanes?.map(
      (one) => [one.index, one.floor ?? null, one.reviewMs, one.granted] as const,
    ),
    drainUntilMs: state.drainUntilMs,
    divertedUntilMs: state.divertedUntilMs,
    isolatingUntilMs: state.isolatingUntilMs,
    totals: [
      state.totals.openRows,
      state.totals.parked,
      state.totals.dead,
      state.totals.wideRows,
      state.totals.open,
    ] as const,
    retrying: state.totals.retrying || undefined,
    inLines: state.totals.inLines || undefined,
    underKeys: state.totals.underKeys || undefined,
    retryKeys: state.retryKeys && keysText(state.retryKeys),
    retryNotes:
      state.retryNotes && [...state.retryNotes].map(([id, keys]) => [id, keysText(keys)] as const),
    turns: state.turns && Buffer.from(encodeTurns(state.turns)).toString('base64'),
    keyTimes: state.keyTimes && Buffer.from(encodeKeyTimes(state.keyTimes)).toString('base64'),
    queue: state.queue && encodeQueueState(state.queue),
    outbox: state.outbox && encodeOutbox(state.outbox),
    gap: state.gap && encodeGap(state.gap),
    isCounted: !state.needsRecount,
  };
}

export function decodeState(text: string): GroupState {
  return decoded('the state of a group', () => readState(JSON.parse(text)));
}

function readState(stored: StoredState): GroupState {
  return {
    epoch: stored.epoch,
    version: stored.version,
    claimed: stored.claimed,
    ...(stored.seeking !== undefined && { seeking: stored.seeking }),
    ...(stored.active !== undefined && { active: stored.active }),
    usedMs: stored.usedMs,
    ...(stored.leaseDueMs !== undefined && { leaseDueMs: stored.leaseDueMs }),
    // Absent in early folders of format 5.
    rowsVersion: stored.rowsVersion ?? 0,
    members: stored.members.map(storedMember),
    claims: new Map(stored.claims.map((claim) => [claim.n, decodeClaim(claim)])),
    settled: new Map(stored.settled),
    ...(stored.reserved && { reserved: decodeRuns(stored.reserved) }),
    ...(stored.lanes && {
      lanes: stored.lanes.map(([index, floor, reviewMs, granted]) => ({
        index,
        reviewMs,
        granted,
        ...(floor !== null && { floor }),
      })),
    }),
    ...(stored.drainUntilMs !== undefined && { drainUntilMs: stored.drainUntilMs }),
    ...(stored.divertedUntilMs !== undefined && { divertedUntilMs: stored.divertedUntilMs }),
    ...(stored.isolatingUntilMs !== undefined && { isolatingUntilMs: stored.isolatingUntilMs }),
    ...decodeFairness(stored),
    ...decodeRetries(stored),
    ...(stored.queue && { queue: decodeQueueState(stored.queue) }),
    ...(stored.outbox && { outbox: decodeOutbox(stored.outbox) }),
    ...(stored.gap && { gap: decodeGap(stored.gap) }),
    totals: decodeTotals(stored),
    ...(!stored.isCounted && { needsRecount: true }),
  };
}

function decodeFairness({ turns, keyTimes }: StoredState): Pick<GroupState, 'turns' | 'keyTimes'> {
  return {
    ...(turns && { turns: decodeTurns(Buffer.from(turns, 'base64')) }),
    ...(keyTimes && { keyTimes: decodeKeyTimes(Buffer.from(keyTimes, 'base64')) }),
  };
}

function keysText(keys: readonly RetryKey[]): string {
  return Buffer.from(encodeRetryKeys(keys)).toString('base64');
}

function decodeRetries({
  retryKeys,
  retryNotes,
}: StoredState): Pick<GroupState, 'retryKeys' | 'retryNotes'> {
  const keysOf = (text: string) => decodeRetryKeys(Buffer.from(text, 'base64'));
  return {
    ...(retryKeys && { retryKeys: keysOf(retryKeys) }),
    ...(retryNotes && { retryNotes: new Map(retryNotes.map(([id, text]) => [id, keysOf(text)])) }),
  };
}

function decodeTotals({
  totals,
  retrying = 0,
  inLines = 0,
  underKeys = 0,
}: StoredState): RowTotals {
  // Absent before format 6.
  const [openRows, parked, dead, wideRows, open = 0] = totals ?? [0, 0, 0, 0, 0];
  return { openRows, open, parked, dead, wideRows, retrying, inLines, underKeys };
}

function storedClaim(claim: Claim) {
  return {
    n: claim.n,
    order: claim.order,
    request: claim.request,
    first: claim.first,
    end: claim.end,
    revision: claim.revision,
    deadlineMs: claim.deadlineMs,
    expiries: claim.expiries,
    ofRows: claim.ofRows,
    isSingle: claim.isSingle,
    last: claim.last,
    earlier: claim.earlier,
    runs: encodeRuns(claim.runs),
  };
}

function decodeClaim(stored: ReturnType<typeof storedClaim>): Claim {
  return {
    n: stored.n,
    order: stored.order,
    request: stored.request,
    first: stored.first,
    end: stored.end,
    revision: stored.revision,
    deadlineMs: stored.deadlineMs,
    expiries: stored.expiries,
    ofRows: stored.ofRows,
    isSingle: stored.isSingle,
    ...(stored.last !== undefined && { last: stored.last }),
    ...(stored.earlier && { earlier: stored.earlier }),
    runs: decodeRuns(stored.runs),
  };
}

export function encodeRow(row: DeliveryRow): string {
  return JSON.stringify(storedRow(row));
}

function storedRow(row: DeliveryRow) {
  const { dueMs, key, rank } = packFields(row);
  const position = keyPositionOf(row);
  return {
    state: row.state,
    // The index orders by these two.
    dueMs: position ?? dueMs,
    retryMs: position && dueMs,
    epoch: row.epoch,
    failures: row.failures,
    expiries: row.expiries,
    delays: row.delays,
    ...storedPart(row),
    merged: row.merged?.map(storedPart),
    isParked: row.isParked,
    lane: row.lane,
    key,
    rank,
  };
}

function storedPart(row: RowPart) {
  return {
    reason: row.reason,
    history: row.history.map((one) => ({ atMs: one.atMs, reason: one.reason })),
    runs: encodeRuns(row.runs),
  };
}

export function decodeRow(text: string): DeliveryRow {
  return decoded('a delivery row', () => readRow(JSON.parse(text)));
}

function readRow(stored: ReturnType<typeof storedRow>): DeliveryRow {
  return {
    state: stored.state,
    ...unpackFields(stored.state, { ...stored, dueMs: stored.retryMs ?? stored.dueMs }),
    epoch: stored.epoch,
    failures: stored.failures,
    expiries: stored.expiries,
    delays: stored.delays,
    ...decodePart(stored),
    ...(stored.merged && { merged: stored.merged.map(decodePart) }),
    ...(stored.isParked && { isParked: true }),
    ...(stored.lane !== undefined && { lane: stored.lane }),
  };
}

function decodePart(stored: ReturnType<typeof storedPart>): RowPart {
  return {
    reason: stored.reason,
    history: stored.history.map((one) => ({ atMs: one.atMs, reason: one.reason })),
    runs: decodeRuns(stored.runs),
  };
}

function encodeRuns(runs: OffsetRuns): RunsText {
  if (runs.length > PAIRS_MAX) return offsetSetText(runs);
  return runs.map(({ first, count }) => [first, count] as const);
}

/** Normalizes the runs, because callers assume that they are sorted and disjoint. */
function decodeRuns(runs: RunsText): OffsetRuns {
  if (typeof runs === 'string') return readOffsetSetText(runs);
  return unionOf(runs.map(([first, count]) => ({ first: offset(first), count })));
}
