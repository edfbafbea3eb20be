/**
 * Follows a stream as a sequence of resumable events (SPEC LR3). Events are pushed to a callback, because layers of
 * asynchronous generators cost a follower more than its socket write.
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

/** A returned promise holds back the next event and the next read (SPEC LR5). */
export type SendEvent = (event: FollowEvent) => Promise<void> | undefined;

export interface Following {
  /** The stream's state at the start. */
  readonly metadata: PageMetadata;
  /** Progress before the first event. */
  readonly start: Progress;
  /** Ends at a limit or when `signal` aborts. Throws the errors of `readPage` and `send`. */
  run(signal: AbortSignal, send: SendEvent): Promise<void>;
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
    async run(signal, send) {
      const scan = filtering && createScan(filtering, components.clock, signal);
      const options = { components, request, streamId: state.streamId, signal, send, scan };
      await new Follower(options, { from, progress }).run();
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

interface FollowerOptions {
  readonly components: Components;
  readonly request: FollowRequest;
  readonly streamId: StreamId;
  readonly signal: AbortSignal;
  readonly send: SendEvent;
  readonly scan: Scan | undefined;
}

/** The latest read after each wake-up. It began after the change, so it serves every follower that was woken. */
const SHARED_READS = new WeakMap<
  object,
  { readonly request: PageRequest; readonly page: Promise<ReadPage> }
>();

class Follower {
  readonly #options: FollowerOptions;
  readonly #watch: StreamWatch;
  readonly #heartbeat: HeartbeatTimer;
  #from: Offset;
  #progress: Progress;
  #wasAtTail = false;

  constructor(
    options: FollowerOptions,
    start: { readonly from: Offset; readonly progress: Progress },
  ) {
    this.#options = options;
    this.#watch = options.components.waker.watch(options.streamId);
    this.#heartbeat = new HeartbeatTimer(options.components.clock);
    this.#from = start.from;
    this.#progress = start.progress;
  }

  async run(): Promise<void> {
    const { followers } = this.#options.components.metrics;
    followers.add(1);
    try {
      await this.#follow();
    } finally {
      followers.add(-1);
      this.#heartbeat.close();
      this.#watch.close();
    }
  }

  async #follow(): Promise<void> {
    let wake: object | undefined;
    while (this.#shouldContinue()) {
      // Checked before the read, because messages can arrive while a slow reader takes the page.
      const isFinalRead = this.#untilLeftMs() <= 0;
      const page = await this.#read(wake);
      const sending = this.#sendPage(page);
      if (sending !== undefined) await sending;

      const isAtTail = page.next >= page.state.next;
      if (this.#isAtLimit(page) || (isAtTail && isFinalRead)) return;
      if (this.#needsPing(isAtTail)) await this.#ping(page);
      if (!isAtTail) continue;
      this.#wasAtTail = true;
      const change = this.#watch.changed(this.#options.signal);
      if ((await this.#wait(change)) === 'silence') await this.#pingUntil(change, page);
      wake = this.#watch.lastWake();
    }
  }

  #needsPing(isAtTail: boolean): boolean {
    return this.#heartbeat.isDue() || (isAtTail && !this.#wasAtTail);
  }

  /** Ends in silence when a ping is due or `until` has passed. A disconnect counts as a change. */
  #wait(change: Promise<void>): Promise<'change' | 'silence'> | 'silence' {
    const leftMs = this.#untilLeftMs();
    return leftMs <= 0 ? 'silence' : this.#heartbeat.wait(change, leftMs);
  }

  /**
   * Pings let the client distinguish an idle stream from a broken connection. Every wait is for the same `change`, so
   * a wake-up during a ping is not lost.
   */
  async #pingUntil(change: Promise<void>, page: ReadPage): Promise<void> {
    while (this.#untilLeftMs() > 0) {
      await this.#ping(page);
      if ((await this.#wait(change)) === 'change') return;
    }
  }

  #read(wake: object | undefined): Promise<ReadPage> {
    const request = this.#pageRequest();
    // A reader with `until` needs a fresh tail to tell that it is done.
    if (wake === undefined || this.#options.scan !== undefined || request.untilMs !== undefined)
      return readDetached(this.#options, request);
    const shared = SHARED_READS.get(wake);
    if (shared !== undefined && isSameRead(shared.request, request)) return shared.page;
    const page = readDetached(this.#options, request);
    SHARED_READS.set(wake, { request, page });
    return page;
  }

  #pageRequest(): PageRequest {
    const { request, streamId } = this.#options;
    const { count, bytes } = this.#progress;
    const left = (request.bytesMax ?? Number.POSITIVE_INFINITY) - bytes;
    const page = {
      stream: request.stream,
      streamId,
      from: this.#from,
      limit: Math.min(EVENT_MESSAGES_MAX, (request.limit ?? Number.POSITIVE_INFINITY) - count),
      bytesMax: Math.min(EVENT_BYTES_MAX, Math.max(left, 0)),
      firstBytesMax: count === 0 ? Number.POSITIVE_INFINITY : left,
    };
    return request.untilMs === undefined ? page : { ...page, untilMs: request.untilMs };
  }

  #sendPage(page: ReadPage): Promise<void> | undefined {
    return page.gap === undefined ? this.#sendMessages(page) : this.#sendAfterGap(page, page.gap);
  }

  async #sendAfterGap(page: ReadPage, gap: Gap): Promise<void> {
    if (this.#options.request.onGap === 'error') throw offsetTrimmed(gap);
    const progress = { ...this.#progress, covered: gap.firstAvailable - 1 };
    await this.#send({ kind: 'gap', gap, progress });
    await this.#sendMessages(page);
  }

  #sendMessages({ chunks, count, bytes, next, state }: ReadPage): Promise<void> | undefined {
    const before = this.#progress;
    const progress = {
      covered: next - 1,
      count: before.count + count,
      bytes: before.bytes + bytes,
    };
    this.#from = next;
    if (count > 0) return this.#send({ kind: 'batch', chunks, next, tail: state.next, progress });
    return progress.covered > before.covered
      ? this.#send({ kind: 'advance', progress })
      : undefined;
  }

  #ping({ state }: ReadPage): Promise<void> | undefined {
    return this.#send({
      kind: 'ping',
      next: this.#from,
      tail: state.next,
      progress: this.#progress,
    });
  }

  #send(event: FollowEvent): Promise<void> | undefined {
    this.#progress = event.progress;
    this.#heartbeat.note(event.kind);
    return this.#options.send(event);
  }

  /** Whether a count or byte limit was reached, or a message after `until`. */
  #isAtLimit(page: ReadPage): boolean {
    const { limit, bytesMax } = this.#options.request;
    const { count, bytes } = this.#progress;
    if (page.ended === 'until' || (page.ended === 'bytes' && page.count === 0)) return true;
    if (limit !== undefined && count >= limit) return true;
    return bytesMax !== undefined && count > 0 && bytes >= bytesMax;
  }

  #untilLeftMs(): number {
    const { request, components } = this.#options;
    if (request.untilMs === undefined) return Number.POSITIVE_INFINITY;
    return request.untilMs - components.clock.nowMs();
  }

  /** A resumed reader may already have reached its limit. */
  #shouldContinue(): boolean {
    const { request, signal } = this.#options;
    return !signal.aborted && (request.limit === undefined || this.#progress.count < request.limit);
  }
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

async function readDetached({ components, scan }: FollowerOptions, request: PageRequest) {
  const page = await readMatchingPage(components.log, request, scan);
  return { ...page, chunks: page.chunks.map(detached) };
}
