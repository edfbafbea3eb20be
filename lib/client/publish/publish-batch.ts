/** Pure helpers for a publish request: batch sizing, encoding and per-message outcomes. */

import { encodeFrame, MESSAGES_TYPE } from '../../wire/frame.ts';
import { KEYS_PER_REQUEST_MAX, REQUEST_BYTES_MAX } from '../../wire/request-limits.ts';
import { encodeLines, type LineEntry, lineCount } from '../read/message-lines.ts';
import { badAnswer, ClientError, type ErrorMembers } from '../shared/client-error.ts';
import { type Warn, warningsOf, warnOnce } from '../shared/options.ts';
import { isKeyed } from './idempotency.ts';

export type BatchEntry = LineEntry;

/** A delayed message: the id to cancel it with and its due time in epoch milliseconds. */
export interface Held {
  readonly id: string;
  readonly dueMs: number;
}

export interface Published {
  /**
   * `duplicate`: an earlier request stored this message or one with the same idempotency key or deduplication value
   * (SPEC M7). `held`: the message is delayed and will be appended when due (SPEC L6).
   */
  readonly outcome: 'stored' | 'duplicate' | 'held';
  /** For a delayed duplicate by idempotency key, the first message, while that waits. */
  readonly held: Held | undefined;
  /** Undefined for a delayed message, and for a duplicate whose offset the service no longer knows (SPEC D5). */
  readonly offset: number | undefined;
  /** Set for named publishers. */
  readonly publishingId: number | undefined;
  readonly streamId: string;
  /** For a super stream: the partition that `offset` and `streamId` belong to. */
  readonly partition?: number;
}

export interface PublishAnswer {
  readonly start: number | null;
  readonly end: number | null;
  readonly stored: number;
  readonly duplicates: number;
  /** Indexes of duplicates by key or value. The other duplicates are a prefix of the batch. */
  readonly deduplicated: readonly number[];
  /** Delayed messages by index. */
  readonly held: ReadonlyMap<number, Held>;
  readonly alreadyHeld?: ReadonlyMap<number, Held>;
  readonly partition?: number;
  readonly streamId: string;
}

/** The largest frame header. */
const FRAME_BYTES_MAX = 32;
/** The largest encoded publishing id. */
const ID_BYTES_MAX = 8;
/** The largest encoded length of an idempotency key. */
const KEY_LENGTH_BYTES_MAX = 2;

/** An upper bound on the message's share of the request size. */
export function entryBytes({ record, idempotencyKey: key }: BatchEntry): number {
  return record.length + ID_BYTES_MAX + (key ? key.length + KEY_LENGTH_BYTES_MAX : 0);
}

/** The size of the next batch; at least 1 unless `entries` is empty. */
export function batchCount(
  entries: readonly BatchEntry[],
  messagesMax: number,
  bytesMax = REQUEST_BYTES_MAX,
): number {
  let bytes = FRAME_BYTES_MAX;
  let keys = 0;
  const excess = entries.findIndex((entry, index) => {
    bytes += entryBytes(entry);
    if (isKeyed(entry)) keys++;
    return index >= messagesMax || bytes > bytesMax || keys > KEYS_PER_REQUEST_MAX;
  });
  return formCount(excess < 0 ? entries : entries.slice(0, Math.max(excess, 1)));
}

/** NDJSON is larger than frames, but the messages before the first delayed one always fit as a frame. */
function formCount(entries: readonly BatchEntry[]): number {
  const first = entries.findIndex(({ delay }) => delay);
  if (first < 0) return entries.length;
  return Math.max(lineCount(entries, REQUEST_BYTES_MAX), first);
}

export interface EncodedBatch {
  readonly contentType: string;
  readonly body: Uint8Array<ArrayBuffer>;
}

export function encodeBatch(entries: readonly BatchEntry[]): EncodedBatch {
  if (entries.some(({ delay }) => delay)) {
    return { contentType: `${MESSAGES_TYPE}+ndjson`, body: encodeLines(entries) };
  }
  const ids = entries.map(({ id }) => id).filter((id) => id !== undefined);
  const records = entries.map(({ record }) => record);
  const keys = entries.some(isKeyed) ? entries.map((one) => one.idempotencyKey) : undefined;
  const body = encodeFrame(records, ids.length > 0 ? ids : undefined, keys);
  return { contentType: MESSAGES_TYPE, body };
}

/** The number of duplicates detected by publishing id. */
export function knownByIds({ duplicates, deduplicated }: PublishAnswer): number {
  return duplicates - deduplicated.length;
}

export function outcomes(entries: readonly BatchEntry[], response: PublishAnswer): Published[] {
  const byValue = new Set(response.deduplicated);
  const front = knownByIds(response);
  const isDuplicate = (index: number) => index < front || byValue.has(index);
  const { held } = response;
  const isPlaced = (index: number) =>
    !held.has(index) && (response.stored === 0 || !isDuplicate(index));
  const placedCount = entries.reduce((sum, _, index) => sum + (isPlaced(index) ? 1 : 0), 0);
  let next = firstOffset(response, placedCount);
  return entries.map(({ id }, index) => ({
    outcome: held.has(index) ? 'held' : isDuplicate(index) ? 'duplicate' : 'stored',
    held: held.get(index) ?? response.alreadyHeld?.get(index),
    offset: next !== undefined && isPlaced(index) ? next++ : undefined,
    publishingId: id,
    streamId: response.streamId,
    ...(response.partition !== undefined && { partition: response.partition }),
  }));
}

/** Offsets are ambiguous when a retry's reported range is shorter than the batch (SPEC D5, M7). */
function firstOffset({ start, end }: PublishAnswer, count: number): number | undefined {
  return start !== null && end !== null && end - start === count ? start : undefined;
}

/** The index of the message that caused the batch to be rejected, if the error names one. */
export function culprit(error: ClientError, count: number): number | undefined {
  const { field } = error.details;
  const text = typeof field === 'string' ? field : '';
  const place = /^messages\[([0-9]{1,5})\]/.exec(text)?.[1];
  const line = /^line ([0-9]{1,5})(?:\.|$)/.exec(text)?.[1];
  const index = place === undefined ? Number(line) - 1 : Number(place);
  return index >= 0 && index < count ? index : undefined;
}

/** A later rejection does not prove that an earlier attempt stored nothing. */
export function withEffects(error: ClientError, mayBeStored: boolean): ClientError {
  return mayBeStored
    ? new ClientError(error.message, { ...error, sideEffects: 'possible', cause: error })
    : error;
}

/** Warnings of messages that were skipped as duplicates and may never have been stored (SPEC D14). */
const SKIPPED_CODES = [
  'publishing_id_out_of_order',
  'delayed_duplicate',
  'delayed_original_not_found',
];

/** Reports skipped messages each time, and any other cause once, because every publish would repeat it. */
export function reportPublishWarnings(response: unknown, warn: Warn | undefined): void {
  if (warn === undefined) return;
  for (const { code, field, message } of warningsOf(response)) {
    if (SKIPPED_CODES.includes(code)) warn(String(message));
    else warnOnce(warn, String(message), `${code} ${field}`);
  }
}

export function parsePublishResponse(bytes: Uint8Array, warn?: Warn): ErrorMembers {
  const response = parseObject(new TextDecoder().decode(bytes));
  reportPublishWarnings(response, warn);
  return response;
}

/** Takes the response of a stream, or the outcome of a partition. */
export function publishAnswerOf(response: ErrorMembers, count: number): PublishAnswer {
  const [stored, duplicates] = [response['stored'], response['duplicates']];
  const [start, end] = [response['start'], response['end']];
  const held = delayedByIndex(response['held']);
  if (
    isNumber(stored) &&
    isNumber(duplicates) &&
    stored + duplicates + held.size === count &&
    (isNumber(start) || start === null) &&
    (isNumber(end) || end === null)
  ) {
    const deduplicated = indexes(response['deduplicated']);
    const streamId = String(response['stream_id']);
    const alreadyHeld = delayedByIndex(response['already_held']);
    const { partition } = response;
    const answer = { start, end, stored, duplicates, deduplicated, held, alreadyHeld, streamId };
    return isNumber(partition) ? { ...answer, partition } : answer;
  }
  throw badAnswer(`the publish result does not account for all ${count} messages`);
}

function indexes(value: unknown): readonly number[] {
  return Array.isArray(value) ? value.filter(isNumber) : [];
}

/** The field is absent when no message was delayed. */
function delayedByIndex(value: unknown): ReadonlyMap<number, Held> {
  const held = new Map<number, Held>();
  for (const { index, id, due } of Array.isArray(value) ? value : []) {
    if (isNumber(index) && isNumber(due)) held.set(index, { id: String(id), dueMs: due });
  }
  return held;
}

export function parseObject(text: string): { readonly [member: string]: unknown } {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? { ...value } : {};
  } catch (cause) {
    throw badAnswer('the body is not valid JSON', cause);
  }
}

function isNumber(value: unknown): value is number {
  return Number.isSafeInteger(value);
}
