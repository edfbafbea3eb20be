/** Reads and annotates the stored messages of a queue. */

import type { GroupSettings } from '../../core/groups/group.ts';
import type { GroupChange } from '../../core/groups/group-change.ts';
import type { GroupView } from '../../core/groups/group-view.ts';
import {
  belowOffset,
  countOf,
  endOfRuns,
  fromOffset,
  hasOffset,
  type OffsetRuns,
  runsOf,
  without,
} from '../../core/groups/offset-runs.ts';
import { offset } from '../../core/log/ids.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { MessageAttributes } from '../../core/queues/plan-index.ts';
import { type LostReport, reportLost } from '../../core/queues/plan-lost.ts';
import { type QueueView, queueView, withQueueState } from '../../core/queues/plan-sweep.ts';
import { type QueueRules, REBUILD } from '../../core/queues/queue-state.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ChunkRange, LogStore, StoredChunk } from '../../ports/log-store.ts';
import { LostMessages, unavailableError } from '../../ports/store-error.ts';
import {
  decodeRecord,
  hasAnyHeaders,
  recordBytes,
  skipRecord,
  type WireRecord,
} from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { groupNotFound, type LoadedGroup } from '../groups/load-group.ts';
import { readUnlessLost } from '../groups/receive/collect-messages.ts';
import type { DeliveredMessages } from '../groups/receive/take-messages.ts';
import {
  decodeBatch,
  encodeBatch,
  mentions,
  parsePart,
  withHeaders,
  withoutHeaders,
} from '../shared/record-headers.ts';

export interface QueueSnapshot {
  readonly loaded: LoadedGroup;
  /** Includes all lanes. */
  readonly view: QueueView;
}

export interface StoredMessage {
  readonly offset: number;
  readonly timeMs: number;
  readonly jsonChecked: boolean;
  /** Includes `BCC`. */
  readonly record: WireRecord;
}

/** Messages that one step of a sweep or one plan of dead letters covers. */
export const STEP_MESSAGES_MAX = 1_000;
/** Up to this many scattered messages are read without those between them. */
const SCATTERED_MAX = 64;
const RUNS_AT_ONCE_MAX = 8;
const READ_BYTES = 1024 * 1024;
/** Single publishes take a request each, so a step that has this many messages also ends after this time. */
const [STEP_MESSAGES_MIN, STEP_READ_MS] = [64, 300];

/** Starts a step. The result tells whether it should end, given the messages that it has. */
export function stepTimer({ clock }: { readonly clock: Clock }): (count: number) => boolean {
  const endMs = clock.elapsedMs() + STEP_READ_MS;
  return (count) => count >= STEP_MESSAGES_MIN && clock.elapsedMs() >= endMs;
}

/** Yields the messages chunk by chunk, omitting lost and trimmed ones. */
export async function* readStored(
  log: LogStore,
  { stream: { streamId, lastChunk, next }, reference }: LoadedGroup,
  runs: OffsetRuns,
): AsyncGenerator<readonly StoredMessage[]> {
  // Where messages are published singly, each one between the runs would cost a read of its own.
  const skipsGaps = lastChunk === next - 1 && runs.length > 1 && countOf(runs) <= SCATTERED_MAX;
  for (let left = runs; left[0] !== undefined;) {
    const from = left[0].first;
    const end = offset(endOfRuns(belowOffset(left, from + STEP_MESSAGES_MAX)));
    const range = { streamId, from, end, bytesMax: READ_BYTES, isOneRound: true };
    const chunks = await (skipsGaps ? readRuns(log, range, left) : readUnlessLost(log, range));
    if (chunks instanceof LostMessages) {
      left = fromOffset(left, Math.max(chunks.end, from + 1));
      continue;
    }
    if (chunks.length === 0)
      left = fromOffset(left, resumeAt(await log.tail(reference.stream), from));
    for (const chunk of chunks) {
      yield messagesIn(chunk, left);
      left = fromOffset(left, chunk.base + chunk.count);
    }
  }

  function resumeAt(now: StreamState | undefined, from: number): number {
    if (now?.streamId !== streamId) throw groupNotFound(reference);
    if (now.first > from) return now.first;
    throw unavailableError(`offset ${from} is retained but could not be read`);
  }
}

/** Reads the first runs of the range concurrently. The chunks end before the first message that is still unread. */
async function readRuns(
  log: LogStore,
  range: ChunkRange,
  runs: OffsetRuns,
): Promise<readonly StoredChunk[] | LostMessages> {
  const leading = belowOffset(runs, range.end).slice(0, RUNS_AT_ONCE_MAX);
  const bytesMax = Math.ceil(range.bytesMax / leading.length);
  const pages = await Promise.all(
    leading.map(async ({ first: from, count }) => {
      const end = offset(from + count);
      return { end, page: await readUnlessLost(log, { ...range, from, end, bytesMax }) };
    }),
  );
  const chunks: StoredChunk[] = [];
  let readTo = 0;
  for (const { end, page } of pages) {
    if (page instanceof LostMessages) return chunks.length > 0 ? chunks : page;
    for (const chunk of page) {
      if (chunk.base + chunk.count > readTo) chunks.push(chunk);
      readTo = Math.max(readTo, chunk.base + chunk.count);
    }
    if (readTo < end) break;
  }
  return chunks;
}

function messagesIn(
  { base, count, records, timeMs, jsonChecked }: StoredChunk,
  runs: OffsetRuns,
): readonly StoredMessage[] {
  const reader = new VarintReader(records);
  const messages: StoredMessage[] = [];
  for (let at: number = base; at < Math.min(base + count, endOfRuns(runs)); at++) {
    if (hasOffset(runs, at))
      messages.push({ offset: at, timeMs, jsonChecked, record: decodeRecord(reader) });
    else skipRecord(reader);
  }
  return messages;
}

/** Infinity if none of these messages has an expiration. */
export async function readShortestExpiration(
  log: LogStore,
  loaded: LoadedGroup,
  runs: OffsetRuns,
): Promise<number> {
  let shortestMs = Number.POSITIVE_INFINITY;
  for await (const stored of readStored(log, loaded, runs))
    for (const { record } of stored)
      shortestMs = Math.min(shortestMs, deliveryProperties(record).expirationMs);
  return shortestMs;
}

export function deliveryProperties({
  properties,
}: Pick<WireRecord, 'properties'>): Pick<MessageAttributes, 'priority' | 'expirationMs'> {
  const { priority = 0, expiration = Number.POSITIVE_INFINITY } = parsePart(properties);
  return { priority: Number(priority), expirationMs: Number(expiration) };
}

/** What a message counts towards `max_length_bytes`. */
export function sizeOf({ sparesConsumers }: QueueRules, record: WireRecord): number {
  return sparesConsumers ? record.body.length : recordBytes(record);
}

export async function readSize(
  log: LogStore,
  snapshot: QueueSnapshot,
  runs: OffsetRuns,
): Promise<number> {
  return (await measure(log, snapshot, runs)).size;
}

export async function measure(
  log: LogStore,
  { loaded, view }: QueueSnapshot,
  runs: OffsetRuns,
): Promise<{ readonly size: number; readonly lost: OffsetRuns }> {
  let size = 0;
  const stored: number[] = [];
  for await (const messages of readStored(log, loaded, runs)) {
    for (const message of messages) {
      size += sizeOf(view.rules, message.record);
      stored.push(message.offset);
    }
  }
  return { size, lost: stored.length === countOf(runs) ? [] : without(runs, runsOf(stored)) };
}

/** If the queue limits its bytes, subtracts those of the messages that `change` removes, in the same write. */
export async function releaseBytes(
  log: LogStore,
  { loaded, view: group }: { readonly loaded: LoadedGroup; readonly view: GroupView },
  { change, runs }: { readonly change: GroupChange; readonly runs: OffsetRuns },
): Promise<GroupChange> {
  const view = queueView(group);
  const { indexed, bytes, uncounted } = view.queue;
  if (view.rules.maxBytes === null || runs.length === 0) return change;
  const { size, lost } = await measure(
    log,
    { loaded, view },
    without(belowOffset(runs, indexed), uncounted),
  );
  // This write removes the lost message, so no sweep would find it. Its size would stay in the count.
  if (lost.length > 0) return withQueueState(view, REBUILD, change);
  return withQueueState(view, { bytes: bytes - size, uncounted: without(uncounted, runs) }, change);
}

/** Takes exactly `runs` out of the queue's bytes, and counts the messages that were left out before. */
export async function planUncounted(
  log: LogStore,
  snapshot: QueueSnapshot,
  runs: OffsetRuns,
): Promise<{ readonly change: GroupChange } | LostReport> {
  const { view } = snapshot;
  const { bytes, uncounted } = view.queue;
  const returned = await readSize(log, snapshot, without(uncounted, runs));
  const taken = await measure(log, snapshot, without(runs, uncounted));
  const fields = { bytes: bytes + returned - taken.size, uncounted: runs };
  return reportLost(view, taken.lost) ?? { change: withQueueState(view, fields) };
}

const DELIVERY_COUNT = 'x-delivery-count';

/** A queue that counts deliveries reports earlier deliveries in a header, replacing any published value (SPEC Q4). */
export function withDeliveryCounts(
  { queue }: GroupSettings,
  { chunks, again }: Pick<DeliveredMessages, 'chunks' | 'again'>,
): readonly StoredChunk[] {
  if (!queue?.countsDeliveries) return chunks;
  return chunks.map((chunk) => {
    if (again.size === 0 && !(hasAnyHeaders(chunk.records) && mentions(chunk, DELIVERY_COUNT)))
      return chunk;
    const records = decodeBatch(chunk).map((record, index) => {
      const past = again.get(chunk.base + index);
      return past
        ? withHeaders(record, { [DELIVERY_COUNT]: past.attempt - 1 })
        : withoutHeaders(record, new Set([DELIVERY_COUNT]));
    });
    return { ...chunk, ...encodeBatch(records, chunk.jsonChecked) };
  });
}
