/**
 * The reference semantics of an append, which every store implements (PROTOCOL R1). Conditions are checked in the order
 * of SPEC P11. An append that is rejected or duplicate by publishing id changes nothing.
 */
import { assert } from '../assert.ts';
import type { DelayedId } from '../delayed/delayed-id.ts';
import type { RecordClaim } from '../exchanges/routing-record.ts';
import { advanceTurnover } from './cache-turnover.ts';
import {
  type Deduplication,
  deduplicateValues,
  isLargeCache,
  LARGE_CACHE_VALUES_MAX,
  type MessageValues,
  NO_VALUES,
  type RecordedValue,
  type ValueCache,
  type ValuedMessage,
} from './deduplication.ts';
import {
  checkKeys,
  type Idempotency,
  KEYS_PER_REQUEST_MAX,
  type KeyCheck,
  type KeyRecords,
  NO_KEYS,
  NOTHING_KEYED,
  type RecordedKey,
  type ReusedKey,
} from './idempotency.ts';
import { type Offset, offset } from './ids.ts';
import {
  applyStored,
  countOutOfOrder,
  evaluatePublisher,
  type PublisherClaim,
  type PublisherRecord,
  type PublisherVerdict,
} from './publisher.ts';
import { effectiveSettings } from './settings.ts';
import { opensSegment, type StreamState } from './stream-state.ts';

export interface AppendCommand {
  /** The number of messages, at least 1. */
  readonly count: number;
  /** When the service received the request. */
  readonly timeMs: number;
  /** Logical bytes of the messages from `index` (0 … count - 1) on. */
  bytesFrom(index: number): number;
  /** Extracts deduplication values from the given header, except those of `recordedBefore`. When absent, no message has one. */
  valuesOf?(header: string): MessageValues;
  readonly publisher?: PublisherClaim;
  readonly idempotency?: Idempotency;
  readonly expectedOffset?: number;
  /** Rejects the append if it would take the stream past either value (SPEC Q5). */
  readonly capacity?: Capacity;
  readonly fencingToken?: string;
  /** Delayed messages, sorted by index. */
  readonly delays?: readonly Delay[];
  /** Indexes of messages that skip deduplication, usually because it was done on acceptance (SPEC L3, L7). */
  readonly recordedBefore?: readonly number[];
  /** Exchange deduplication records to update atomically with the append (SPEC M5). */
  readonly records?: readonly RecordClaim[];
}

export interface Capacity {
  readonly next: number;
  readonly bytes: number;
}

/** A delayed message in a request (SPEC L2). */
export interface Delay {
  /** The message's index in the request. */
  readonly index: number;
  readonly id: DelayedId;
  /** Logical bytes of the message. */
  readonly bytes: number;
}

export type AppendOutcome =
  | {
      readonly kind: 'stored';
      /** [start, end) are the messages' offsets; `end` is also the stream's new next. */
      readonly start: Offset;
      readonly end: Offset;
      readonly timeMs: number;
      /** The number of duplicates left out of the chunk. */
      readonly duplicates: number;
      /** Indexes of duplicates by value or idempotency key, if any. The other duplicates are a prefix of the request. */
      readonly byValue?: readonly number[];
      /** Indexes of delayed messages, if any. */
      readonly held?: readonly number[];
      /** How many of the duplicates by id may never have been stored, if any (SPEC D14). */
      readonly outOfOrder?: number;
      readonly opensSegment: boolean;
    }
  /** Nothing is appended now: every message is delayed or a duplicate. */
  | {
      readonly kind: 'held';
      readonly held: readonly number[];
      readonly duplicates: number;
      readonly byValue?: readonly number[];
      readonly outOfOrder?: number;
      readonly next: Offset;
    }
  | {
      readonly kind: 'duplicate';
      readonly range?: { readonly start: Offset; readonly end: Offset };
      readonly duplicates: number;
      /** When set, the publisher's record has still advanced (SPEC P11). */
      readonly byValue?: readonly number[];
      readonly outOfOrder?: number;
      readonly next: Offset;
    }
  /** Message `index` has an invalid deduplication header. */
  | {
      readonly kind: 'reject';
      readonly code: 'invalid_request';
      readonly index: number;
      readonly field: string;
      readonly reason: string;
    }
  | {
      readonly kind: 'reject';
      readonly code: 'too_many_messages';
      readonly limit: number;
      readonly actual: number;
      /** Set if the limit is that of idempotency keys, not that of a large cache. */
      readonly hasKeys?: true;
    }
  /** Only the first `fitting` messages of the request fit. */
  | {
      readonly kind: 'reject';
      readonly code: 'queue_full';
      readonly fitting: number;
      /** Indexes of the messages that are duplicates, if any. */
      readonly repeated?: readonly number[];
    }
  | {
      readonly kind: 'reject';
      readonly code: 'idempotency_key_reused';
      readonly reused: readonly ReusedKey[];
    }
  | { readonly kind: 'reject'; readonly code: 'fenced' }
  | { readonly kind: 'reject'; readonly code: 'publisher_fenced'; readonly epoch: number }
  | { readonly kind: 'reject'; readonly code: 'offset_mismatch'; readonly next: Offset };

export interface AppendResult {
  readonly outcome: AppendOutcome;
  readonly state: StreamState;
  readonly record: PublisherRecord | undefined;
  /** Deduplication values to store with the append (SPEC M5). */
  readonly recorded: readonly RecordedValue[];
  readonly recordedKeys: readonly RecordedKey[];
}

type Change = Pick<AppendResult, 'outcome' | 'state' | 'record'>;

/** The stored publisher record, deduplication values and idempotency keys relevant to a command. */
export interface DeduplicationState {
  readonly record?: PublisherRecord | undefined;
  readonly values?: ValueCache;
  readonly keys?: KeyRecords;
}

export function applyAppend(
  state: StreamState,
  known: DeduplicationState,
  command: AppendCommand,
): AppendResult {
  const { publisher } = command;
  if (publisher?.isSkip) return skipIds(state, known.record, { ...command, publisher });
  const result = decideAppend(state, known, command);
  const { outcome } = result;
  if (outcome.kind === 'reject' || !known.record || !command.publisher) return result;
  const outOfOrder = countOutOfOrder(known.record, command.publisher);
  return outOfOrder === 0 ? result : { ...result, outcome: { ...outcome, outOfOrder } };
}

/** An empty `byValue` tells a store that the publisher's record has advanced. */
function skipIds(
  state: StreamState,
  record: PublisherRecord | undefined,
  command: AppendCommand & { readonly publisher: PublisherClaim },
): AppendResult {
  const { next } = state;
  const { publisher } = command;
  const earlyOutcome = checkPreconditions(state, evaluatePublisher(record, publisher), command);
  if (earlyOutcome?.kind === 'reject') return unchanged(earlyOutcome, state, record);
  const outcome = { kind: 'duplicate', duplicates: 0, next } as const;
  if (earlyOutcome !== undefined) return unchanged(outcome, state, record);
  const advanced = applyStored(record, publisher, { start: next, end: next });
  return unchanged({ ...outcome, byValue: [] }, state, advanced);
}

function decideAppend(
  state: StreamState,
  { record, values = NO_VALUES, keys = NO_KEYS }: DeduplicationState,
  command: AppendCommand,
): AppendResult {
  assert(command.count > 0, 'an append must contain at least one message');
  const { deduplication: settings } = effectiveSettings(state.settings);
  const carried = carriedValues(command, settings);
  if (carried.kind === 'reject') return unchanged(carried, state, record);
  const excess = excessOfKeys(command, carried.messages.length);
  if (excess !== undefined) return unchanged(excess, state, record);

  const verdict = command.publisher && evaluatePublisher(record, command.publisher);
  const earlyOutcome = checkPreconditions(state, verdict, command);
  if (earlyOutcome !== undefined) return unchanged(earlyOutcome, state, record);

  const duplicatePrefix = verdict?.kind === 'new' ? verdict.duplicates : 0;
  const keyed = repeatedKeys(state, keys, { command, from: duplicatePrefix });
  const { reused } = keyed;
  if (reused.length > 0)
    return unchanged({ kind: 'reject', code: 'idempotency_key_reused', reused }, state, record);
  const messages = without(carried.messages, keyed.repeats).filter(
    ({ index }) => index >= duplicatePrefix,
  );
  const valued =
    settings === null || messages.length === 0
      ? { duplicates: [], recorded: [] }
      : deduplicateValues(messages, values, { settings, nowMs: command.timeMs });
  const repeatedValues = command.publisher?.keepsDuplicates ? [] : valued.duplicates;
  const duplicates = withRepeats(repeatedValues, keyed.repeats, command);
  const held = delaysOf(command, duplicatePrefix, duplicates);
  const cut = { duplicatePrefix, duplicates, held };
  const fitting = countFitting(state, command, cut);
  if (fitting < command.count) return unchanged(queueFull(fitting, cut), state, record);
  const isStored = duplicatePrefix + duplicates.length + held.length < command.count;
  const change = isStored ? store : acceptWithoutStoring;
  const { recorded } = valued;
  const sampled = withTurnover(state, recorded, command.timeMs);
  return { ...change(sampled, record, { command, cut }), recorded, recordedKeys: keyed.recorded };
}

function unchanged(
  outcome: AppendOutcome,
  state: StreamState,
  record: PublisherRecord | undefined,
): AppendResult {
  return { outcome, state, record, recorded: [], recordedKeys: [] };
}

function excessOfKeys({ idempotency }: AppendCommand, values: number): Rejected | undefined {
  if (idempotency?.kind !== 'messages') return undefined;
  const actual = idempotency.keys.length + values;
  const limit = KEYS_PER_REQUEST_MAX;
  if (actual <= limit) return undefined;
  return { kind: 'reject', code: 'too_many_messages', limit, actual, hasKeys: true };
}

function repeatedKeys(
  { settings }: StreamState,
  records: KeyRecords,
  { command, from }: { readonly command: AppendCommand; readonly from: number },
): KeyCheck {
  const { idempotency, count, timeMs: nowMs } = command;
  if (idempotency === undefined) return NOTHING_KEYED;
  const windowMs = effectiveSettings(settings).idempotency_window;
  return checkKeys(idempotency, records, { from, count, nowMs, windowMs });
}

function without<Message extends { readonly index: number }>(
  messages: readonly Message[],
  indexes: readonly number[],
): readonly Message[] {
  if (indexes.length === 0) return messages;
  const omitted = new Set(indexes);
  return messages.filter(({ index }) => !omitted.has(index));
}

/** Adds the messages that repeat a key to the duplicates by value, in request order. */
function withRepeats(
  byValue: readonly SkippedMessage[],
  repeats: readonly number[],
  { idempotency, count, bytesFrom }: AppendCommand,
): readonly SkippedMessage[] {
  if (repeats.length === 0) return byValue;
  // A repeated request stores nothing, so the sizes of its up to 10,000 messages do not matter.
  if (idempotency?.kind === 'request') return repeats.map((index) => ({ index, bytes: 0 }));
  const sized = repeats.map((index) => ({
    index,
    bytes: bytesFrom(index) - (index + 1 < count ? bytesFrom(index + 1) : 0),
  }));
  return [...byValue, ...sized].sort((one, other) => one.index - other.index);
}

function withTurnover(
  state: StreamState,
  recorded: readonly RecordedValue[],
  nowMs: number,
): StreamState {
  const first = recorded[0]?.number;
  const { deduplication: settings } = effectiveSettings(state.settings);
  if (first === undefined || settings === null) return state;
  const numbers = { first, last: first + recorded.length - 1 };
  const turnover = advanceTurnover(state.turnover, numbers, { settings, nowMs });
  return turnover === state.turnover ? state : { ...state, turnover };
}

type SkippedMessage = Pick<ValuedMessage, 'index' | 'bytes'>;

/** Messages not appended: a prefix of duplicates by id, duplicates by value or key, and delayed messages. */
interface SkippedMessages {
  readonly duplicatePrefix: number;
  readonly duplicates: readonly SkippedMessage[];
  readonly held: readonly Delay[];
}

function queueFull(fitting: number, { duplicatePrefix, duplicates }: SkippedMessages): Rejected {
  const repeated = [...Array(duplicatePrefix).keys(), ...indexesOf(duplicates)];
  return { kind: 'reject', code: 'queue_full', fitting, ...(repeated.length > 0 && { repeated }) };
}

/** The longest prefix within the capacity. Skipped messages take no space. */
function countFitting(
  state: StreamState,
  { capacity, count, bytesFrom }: AppendCommand,
  cut: SkippedMessages,
): number {
  if (capacity === undefined) return count;
  const fits = (end: number) => {
    const skipped = [...cut.duplicates, ...cut.held].filter(({ index }) => index < end);
    const added = end - cut.duplicatePrefix - skipped.length;
    const bytes = skipped.reduce(
      (sum, one) => sum - one.bytes,
      bytesFrom(cut.duplicatePrefix) - (end < count ? bytesFrom(end) : 0),
    );
    return (
      added === 0 || (state.next + added <= capacity.next && state.bytes + bytes <= capacity.bytes)
    );
  };
  let [low, high] = [fits(count) ? count : cut.duplicatePrefix, count];
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function delaysOf(
  { delays = [] }: AppendCommand,
  duplicatePrefix: number,
  duplicates: readonly SkippedMessage[],
): readonly Delay[] {
  if (delays.length === 0) return delays;
  return without(delays, indexesOf(duplicates)).filter(({ index }) => index >= duplicatePrefix);
}

type Rejected = Extract<AppendOutcome, { kind: 'reject' }>;

/** Reads no message unless the stream deduplicates. */
function carriedValues(
  command: AppendCommand,
  settings: Deduplication | null,
): { readonly kind: 'ok'; readonly messages: readonly ValuedMessage[] } | Rejected {
  const { valuesOf, recordedBefore = [], delays = [] } = command;
  const needsCheck = settings !== null && recordedBefore.length < command.count;
  if (!needsCheck || valuesOf === undefined) return { kind: 'ok', messages: [] };
  const values = valuesOf(settings.header);
  if (values.kind === 'reject') return { ...values, code: 'invalid_request' };

  const { messages } = values;
  // All of it is written in one transaction.
  const written = messages.length + delays.length + (command.records?.length ?? 0);
  const [limit, actual] = [LARGE_CACHE_VALUES_MAX, written];
  const isTooMany = isLargeCache(settings) && actual > limit && actual > delays.length;
  return isTooMany
    ? { kind: 'reject', code: 'too_many_messages', limit, actual }
    : { kind: 'ok', messages };
}

/** Appends nothing but still advances the publisher's record (SPEC P11). */
function acceptWithoutStoring(
  state: StreamState,
  record: PublisherRecord | undefined,
  { command, cut }: { readonly command: AppendCommand; readonly cut: SkippedMessages },
): Change {
  const { next } = state;
  const updated =
    command.publisher && applyStored(record, command.publisher, { start: next, end: next });
  const duplicates = cut.duplicatePrefix + cut.duplicates.length;
  return {
    outcome:
      cut.held.length > 0
        ? { kind: 'held', held: indexesOf(cut.held), duplicates, ...byValue(cut), next }
        : { kind: 'duplicate', duplicates, ...byValue(cut), next },
    state,
    record: updated ?? record,
  };
}

function byValue({ duplicates }: SkippedMessages) {
  return duplicates.length === 0 ? {} : { byValue: indexesOf(duplicates) };
}

function indexesOf(messages: readonly { readonly index: number }[]): readonly number[] {
  return messages.map(({ index }) => index);
}

function checkPreconditions(
  state: StreamState,
  verdict: PublisherVerdict | undefined,
  command: AppendCommand,
): AppendOutcome | undefined {
  if (command.fencingToken !== undefined && command.fencingToken !== state.fencingToken) {
    return { kind: 'reject', code: 'fenced' };
  }
  if (verdict?.kind === 'fenced') {
    return { kind: 'reject', code: 'publisher_fenced', epoch: verdict.epoch };
  }
  if (verdict?.kind === 'duplicate') {
    return { ...verdict, duplicates: command.count, next: state.next };
  }
  if (command.expectedOffset !== undefined && command.expectedOffset !== state.next) {
    return { kind: 'reject', code: 'offset_mismatch', next: state.next };
  }
  return undefined;
}

function store(
  state: StreamState,
  record: PublisherRecord | undefined,
  { command, cut }: { readonly command: AppendCommand; readonly cut: SkippedMessages },
): Change {
  const duplicates = cut.duplicatePrefix + cut.duplicates.length;
  const count = command.count - duplicates - cut.held.length;
  assert(count > 0, 'a stored append must contain at least one new message');
  const start = state.next;
  const end = offset(start + count);
  // A slow clock yields the running maximum, so that timestamps never decrease (SPEC O18).
  const timeMs = Math.max(state.timeMs, command.timeMs);
  const settings = effectiveSettings(state.settings);
  const opens = opensSegment({ active: state.segment, settings, bytes: state.bytes, timeMs });

  const leftOut = [...cut.duplicates, ...cut.held];
  const leftOutBytes = leftOut.reduce((sum, { bytes }) => sum + bytes, 0);
  const opened = {
    first: start,
    bytesBefore: state.bytes,
    firstTimeMs: timeMs,
  };
  const next: StreamState = {
    ...state,
    next: end,
    lastChunk: start,
    timeMs,
    bytes: state.bytes + command.bytesFrom(cut.duplicatePrefix) - leftOutBytes,
    ...(opens && { segment: opened }),
  };
  const duplicatePrefix =
    command.publisher && applyStored(record, command.publisher, { start, end });
  return {
    outcome: {
      kind: 'stored',
      start,
      end,
      timeMs,
      duplicates,
      ...byValue(cut),
      ...(cut.held.length > 0 && { held: indexesOf(cut.held) }),
      opensSegment: opens,
    },
    state: next,
    record: duplicatePrefix ?? record,
  };
}
