/**
 * Follows a stream as a sequence of resumable events (SPEC LR3). The consumer pulls one page at a time, which
 * provides backpressure (SPEC LR5).
 */

import { type Offset, offset, type StreamId } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import type { StoredChunk } from '../../ports/log-store.ts';
import type { StreamWatch } from '../../ports/waker.ts';
import type { Components } from '../components.ts';
import { loadStream } from '../streams/load-stream.ts';
import { detached } from './detached-chunk.ts';
import { HeartbeatTimer } from './heartbeat-timer.ts';
import { offsetTrimmed } from './locate-start.ts';
import type { PageMetadata, ReadRequest } from './read-messages.ts';
import type { PageRequest, ReadPage } from './read-page.ts';
import { createScan, readMatchingPage, type Scan } from './scan-page.ts';
import { startReader } from './start-reader.ts';

/** About one socket buffer, so that a hundred slow followers use only a few MiB. */
const EVENT_BYTES_MAX = 64 * 1024;
const EVENT_MESSAGES_MAX = 1_000;

/** The last offset covered and the totals delivered so far. */
export interface Progress {
  readonly covered: number;
  readonly count: number;
  readonly bytes: number;
}

export interface FollowRequest extends Omit<ReadRequest, 'limit' | 'bytesMax' | 'waitMs'> {
  /** Total across all events, including those before a resume. Unlimited if absent. */
  readonly limit?: number;
  readonly bytesMax?: number;
  /** Progress of an earlier connection. Overrides the position. */
  readonly resume?: Progress;
}

export type FollowEvent = { readonly progress: Progress } & (
  | {
      readonly kind: 'batch';
      readonly chunks: readonly StoredChunk[];
      readonly next: Offset;
      readonly tail: Offset;
    }
  | { readonly kind: 'ping'; readonly next: Offset; readonly tail: Offset }
  | { readonly kind: 'gap'; readonly gap: Gap }
  /** Non-matching messages were skipped. Updates the resume position without sending an event. */
  | { readonly kind: 'advance' }
);

export interface Following {
  /** The stream's state at the start. */
  readonly metadata: PageMetadata;
  /** Progress before the first event. */
  readonly start: Progress;
  /** Ends at a limit or when `signal` aborts. Throws the same errors as `readPage`. */
  events(signal: AbortSignal): AsyncGenerator<FollowEvent, void, void>;
}

/** Validates the request before the first event is produced. */
export async function followStream(
  components: Components,
  request: FollowRequest,
): Promise<Following> {
  const loaded = await loadStream(components, request.stream, request.ifStreamId);
  const { state, start } = await startReader(components, loaded, startRequest(request));
  const progress = { count: 0, bytes: 0, ...request.resume, covered: start.offset - 1 };
  const from = start.gap === undefined ? start.offset : offset(start.gap.requested);
  const metadata: PageMetadata = {
    streamId: state.streamId,
    resolved: start.resolved,
    ...(start.gap && { gap: start.gap }),
    ...(start.clamped && { clamped: true }),
    first: state.first,
    tail: state.next,
    ...reach(start.offset, state.next, request),
  };
  const { filtering } = request;
  return {
    metadata,
    start: progress,
    events(signal) {
      const scan = filtering && createScan(filtering, components.clock, signal);
      const following = { components, request, streamId: state.streamId, signal };
      return followEvents({ ...following, ...(scan && { scan }) }, { from, progress });
    },
  };
}

/** The position reachable with the existing messages, ignoring any byte limit. */
function reach(start: Offset, tail: Offset, { limit, resume }: FollowRequest) {
  const left = Math.max((limit ?? Number.POSITIVE_INFINITY) - (resume?.count ?? 0), 0);
  const next = offset(Math.min(start + left, tail));
  return { next, upToDate: next === tail };
}

/** A resume skips the consumer's commit, which the first connection stored. */
function startRequest(request: FollowRequest): FollowRequest {
  if (request.resume === undefined) return request;
  const { consumer: _, ...rest } = request;
  const from = request.resume.covered + 1;
  return { ...rest, position: { kind: 'offset', offset: from } as const, from: String(from) };
}

interface Follower {
  readonly components: Components;
  readonly request: FollowRequest;
  readonly streamId: StreamId;
  readonly signal: AbortSignal;
  readonly scan?: Scan;
}

interface Cursor {
  readonly from: Offset;
  readonly progress: Progress;
}

async function* followEvents(
  follower: Follower,
  start: Cursor,
): AsyncGenerator<FollowEvent, void, void> {
  const { waker, metrics, clock } = follower.components;
  const watch = waker.watch(follower.streamId);
  metrics.followers.add(1);
  const heartbeat = new HeartbeatTimer(clock);
  let cursor = start;
  let wake: object | undefined;
  let wasAtTail = false;
  try {
    while (shouldContinue(follower, cursor)) {
      // Checked before the read, because messages can arrive while a slow reader takes the page.
      const isFinalRead = isPastUntil(follower);
      const page = await readNext(follower, cursor, wake);
      for (const event of pageEvents(page, cursor)) {
        cursor = { from: page.next, progress: event.progress };
        heartbeat.note(event.kind);
        yield event;
      }
      const isAtTail = page.next >= page.state.next;
      if (isAtLimit(page, follower, cursor) || (isAtTail && isFinalRead)) return;

      if (heartbeat.isDue() || (isAtTail && !wasAtTail)) yield ping(page, cursor, heartbeat);
      if (!isAtTail) continue;
      wasAtTail = true;
      const waiting = { page, cursor, watch, heartbeat };
      wake = (await nextWake(follower, waiting)) ?? (yield* pingsUntilWake(follower, waiting));
    }
  } finally {
    metrics.followers.add(-1);
    heartbeat.close();
    watch.close();
  }
}

/** A follower at the tail. */
interface Waiting {
  readonly page: ReadPage;
  readonly cursor: Cursor;
  readonly watch: StreamWatch;
  readonly heartbeat: HeartbeatTimer;
}

/** Undefined when a ping is due or `until` has passed. A disconnect counts as a wake-up. */
async function nextWake(follower: Follower, { watch, heartbeat }: Waiting) {
  const { components, request, signal } = follower;
  const leftMs = (request.untilMs ?? Number.POSITIVE_INFINITY) - components.clock.nowMs();
  if (leftMs <= 0) return undefined;
  const cause = await heartbeat.wait(watch.changed(signal), leftMs);
  return cause === 'change' ? (watch.lastWake() ?? {}) : undefined;
}

/** Pings let the client distinguish an idle stream from a broken connection (SPEC LR3). */
async function* pingsUntilWake(
  follower: Follower,
  waiting: Waiting,
): AsyncGenerator<FollowEvent, object | undefined, void> {
  while (!isPastUntil(follower)) {
    yield ping(waiting.page, waiting.cursor, waiting.heartbeat);
    const wake = await nextWake(follower, waiting);
    if (wake !== undefined) return wake;
  }
  return undefined;
}

/** The latest read after each wake-up. It began after the change, so it serves every follower that was woken. */
const SHARED_READS = new WeakMap<
  object,
  { readonly request: PageRequest; readonly page: Promise<ReadPage> }
>();

async function readNext(follower: Follower, cursor: Cursor, wake?: object): Promise<ReadPage> {
  const request = pageRequest(follower, cursor);
  // A reader with `until` needs a fresh tail to tell that it is done.
  const isShareable =
    wake !== undefined && follower.scan === undefined && request.untilMs === undefined;
  const shared = isShareable ? SHARED_READS.get(wake) : undefined;
  const reading =
    shared && isSameRead(shared.request, request) ? shared.page : readDetached(follower, request);
  if (isShareable && reading !== shared?.page) SHARED_READS.set(wake, { request, page: reading });
  const page = await reading;
  if (page.gap !== undefined && follower.request.onGap === 'error') throw offsetTrimmed(page.gap);
  return page;
}

function pageRequest({ request, streamId }: Follower, { from, progress }: Cursor): PageRequest {
  const left = (request.bytesMax ?? Number.POSITIVE_INFINITY) - progress.bytes;
  return {
    stream: request.stream,
    streamId,
    from,
    limit: Math.min(
      EVENT_MESSAGES_MAX,
      (request.limit ?? Number.POSITIVE_INFINITY) - progress.count,
    ),
    bytesMax: Math.min(EVENT_BYTES_MAX, Math.max(left, 0)),
    ...(request.untilMs !== undefined && { untilMs: request.untilMs }),
    firstBytesMax: progress.count === 0 ? Number.POSITIVE_INFINITY : left,
  };
}

/** Both requests are for the same stream. */
function isSameRead(one: PageRequest, other: PageRequest): boolean {
  return (
    one.from === other.from &&
    one.limit === other.limit &&
    one.bytesMax === other.bytesMax &&
    one.firstBytesMax === other.firstBytesMax
  );
}

async function readDetached({ components, scan }: Follower, request: PageRequest) {
  const page = await readMatchingPage(components.log, request, scan);
  return { ...page, chunks: page.chunks.map(detached) };
}

function* pageEvents(page: ReadPage, { progress }: Cursor): Generator<FollowEvent, void, void> {
  let { covered } = progress;
  if (page.gap !== undefined) {
    covered = page.gap.firstAvailable - 1;
    yield { kind: 'gap', gap: page.gap, progress: { ...progress, covered } };
  }
  const reached = {
    covered: page.next - 1,
    count: progress.count + page.count,
    bytes: progress.bytes + page.bytes,
  };
  if (page.count > 0) {
    const { chunks, next, state } = page;
    yield { kind: 'batch', chunks, next, tail: state.next, progress: reached };
  } else if (reached.covered > covered) {
    yield { kind: 'advance', progress: reached };
  }
}

/** Whether a count or byte limit was reached, or a message after `until`. */
function isAtLimit(page: ReadPage, { request }: Follower, { progress }: Cursor): boolean {
  if (page.ended === 'until') return true;
  if (page.ended === 'bytes' && page.count === 0) return true;
  if (request.limit !== undefined && progress.count >= request.limit) return true;
  return request.bytesMax !== undefined && progress.count > 0 && progress.bytes >= request.bytesMax;
}

function isPastUntil({ components, request: { untilMs } }: Follower): boolean {
  return untilMs !== undefined && components.clock.nowMs() >= untilMs;
}

/** A resumed reader may already have reached its limit. */
function shouldContinue({ request, signal }: Follower, { progress }: Cursor): boolean {
  return !signal.aborted && (request.limit === undefined || progress.count < request.limit);
}

function ping(
  { state }: ReadPage,
  { from, progress }: Cursor,
  heartbeat: HeartbeatTimer,
): FollowEvent {
  heartbeat.note('ping');
  return { kind: 'ping', next: from, tail: state.next, progress };
}
