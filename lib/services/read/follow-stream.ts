/**
 * Follows a stream as a sequence of resumable events (SPEC LR3). Events are pushed to a callback, because layers of
 * asynchronous generators cost a follower more than its socket write.
 */

import { isRewound } from '../../core/consumers/stored-offset.ts';
import { type Offset, offset, type StreamId } from '../../core/log/ids.ts';
import type { Gap } from '../../core/log/position.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { StoredChunk } from '../../ports/log-store.ts';
import type { StreamWatch } from '../../ports/waker.ts';
import type { Components } from '../components.ts';
import { loadOffset } from '../consumers/stored-offsets.ts';
import { watchRewind } from '../consumers/watch-rewind.ts';
import { loadStream } from '../streams/load-stream.ts';
import { detached } from './detached-chunk.ts';
import { HeartbeatTimer } from './heartbeat-timer.ts';
import { offsetTrimmed } from './locate-start.ts';
import type { PageMetadata, ReadRequest } from './read-messages.ts';
import { type PageRequest, type ReadPage, readPage } from './read-page.ts';
import { createScan } from './scan-page.ts';
import type { LiveScanner } from './shared-scans.ts';
import { type StartedReader, startReader } from './start-reader.ts';

/** About one socket buffer, so that a hundred slow followers use only a few MiB. */
const EVENT_BYTES_MAX = 64 * 1024;
const EVENT_MESSAGES_MAX = 1_000;

/** The last offset covered and the totals delivered so far. */
export interface Progress {
  readonly covered: number;
  readonly count: number;
  readonly bytes: number;
  /** The stream's newest timestamp when that offset was covered. */
  readonly timeMs: number;
}

export interface FollowRequest extends Omit<ReadRequest, 'limit' | 'bytesMax' | 'waitMs'> {
  /** Total across all events, including those before a resume. Unlimited if absent. */
  readonly limit?: number;
  readonly bytesMax?: number;
  /** Progress of an earlier connection. Overrides the position, unless its consumer was rewound. */
  readonly resume?: Omit<Progress, 'timeMs'> & { readonly generation?: number | undefined };
}

export type FollowEvent = { readonly progress: Progress } & (
  | {
      readonly kind: 'batch';
      readonly chunks: readonly StoredChunk[];
      readonly next: Offset;
      readonly tail: Offset;
      /** The first offset of the stream's newest chunk. */
      readonly lastChunk: Offset;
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
  const { state, start } = await startOrResume(components, loaded, request);
  const { timeMs } = state;
  const progress = { count: 0, bytes: 0, ...request.resume, covered: start.offset - 1, timeMs };
  const from = start.gap === undefined ? start.offset : offset(start.gap.requested);
  const metadata: PageMetadata = {
    streamId: state.streamId,
    resolved: start.resolved,
    ...(start.generation !== undefined && { generation: start.generation }),
    ...(start.gap && { gap: start.gap }),
    ...(start.clamped && { clamped: true }),
    ...(start.rollback && { rollback: start.rollback }),
    ...(state.restores && { restores: state.restores }),
    timeOutside: start.timeOutside,
    isCommitIgnored: start.isCommitIgnored,
    first: state.first,
    tail: state.next,
    timeMs,
    ...reach(start.offset, state.next, request),
  };
  const { filtering, consumer } = request;
  const { generation } = start;
  return {
    metadata,
    start: progress,
    async run(signal, sendEvent) {
      const send =
        consumer === undefined || generation === undefined
          ? sendEvent
          : watchRewind(components, { state, name: consumer.name, generation }, sendEvent);
      const scan = filtering && createScan(filtering, components.clock, signal);
      const { streamId } = state;
      const scanner = scan && components.sharedScans.open(streamId, scan);
      const options = { components, request, streamId, signal, send, scanner };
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
async function startOrResume(
  components: Components,
  loaded: StreamState,
  request: FollowRequest,
): Promise<StartedReader> {
  const { consumer, resume, ...rest } = request;
  if (resume === undefined) return await startReader(components, loaded, request);
  const from = resume.covered + 1;
  const resumed = {
    ...rest,
    position: { kind: 'offset', offset: from },
    from: String(from),
  } as const;
  const { generation } = resume;
  if (consumer !== undefined && generation !== undefined) {
    const { name, otherwise } = consumer;
    const stored = await loadOffset(components, loaded, name);
    if (stored !== undefined && isRewound(stored, generation))
      return await startReader(components, loaded, {
        ...resumed,
        consumer: { name, otherwise, track: true },
      });
  }
  const { state, start } = await startReader(components, loaded, resumed);
  return { state, start: { ...start, generation } };
}

interface FollowerOptions {
  readonly components: Components;
  readonly request: FollowRequest;
  readonly streamId: StreamId;
  readonly signal: AbortSignal;
  readonly send: SendEvent;
  readonly scanner: LiveScanner | undefined;
}

interface SharedRead {
  readonly request: PageRequest;
  /** The promise is replaced by its result, which saves later followers a wait. */
  page: Promise<ReadPage> | ReadPage;
}

/** The latest read after each wake-up. It began after the change, so it serves every follower that was woken. */
const SHARED_READS = new WeakMap<object, SharedRead>();

class Follower {
  readonly #options: FollowerOptions;
  readonly #sharesReads: boolean;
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
    // A reader with `until` needs a fresh tail to tell that it is done.
    this.#sharesReads = options.request.untilMs === undefined;
    this.#watch = options.components.waker.watch(options.streamId, {
      sharesReads: this.#sharesReads && options.scanner === undefined,
    });
    this.#heartbeat = new HeartbeatTimer(options.components.clock, options.signal);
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
      this.#options.scanner?.close();
    }
  }

  /** Awaits only the wake-up while it keeps up, because each await is paid per event and follower. */
  async #follow(): Promise<void> {
    let wake: object | undefined;
    while (this.#shouldContinue()) {
      // Checked before the read, because messages can arrive while a slow reader takes the page.
      const isFinalRead = this.#untilLeftMs() <= 0;
      const reading = this.#read(wake);
      const page = reading instanceof Promise ? await reading : reading;
      const sending = this.#sendPage(page);
      if (sending !== undefined) await sending;

      const isAtTail = page.next >= page.state.next;
      if (this.#isFinished(page, isFinalRead)) return;
      if (this.#needsPing(isAtTail)) await this.#ping(page);
      if (!isAtTail) continue;
      this.#wasAtTail = true;
      await this.#wait();
      if (this.#isIdle(wake)) await this.#pingWhileIdle(wake, page);
      wake = this.#watch.lastWake();
    }
  }

  #needsPing(isAtTail: boolean): boolean {
    return this.#heartbeat.isDue() || (isAtTail && !this.#wasAtTail);
  }

  /** Ends with a wake-up or a disconnect, when a ping is due, or when `until` has passed. */
  #wait(): Promise<void> | undefined {
    const leftMs = this.#untilLeftMs();
    return leftMs > 0 ? this.#watch.changed(this.#heartbeat.deadline(leftMs)) : undefined;
  }

  /** Pings let the client distinguish an idle stream from a broken connection. */
  async #pingWhileIdle(wake: object | undefined, page: ReadPage): Promise<void> {
    while (this.#isIdle(wake)) {
      if (this.#heartbeat.hasExpired()) await this.#ping(page);
      await this.#wait();
    }
  }

  /** Whether there is still nothing to do after the read that followed `wake`. */
  #isIdle(wake: object | undefined): boolean {
    return (
      this.#watch.lastWake() === wake && this.#untilLeftMs() > 0 && !this.#options.signal.aborted
    );
  }

  #read(wake: object | undefined): Promise<ReadPage> | ReadPage {
    const request = this.#pageRequest();
    const { scanner } = this.#options;
    if (scanner) return scanner.read(request, this.#sharesReads ? wake : undefined);
    if (wake === undefined || !this.#sharesReads) return readDetached(this.#options, request);
    const latest = SHARED_READS.get(wake);
    if (latest !== undefined && isSameRead(latest.request, request)) return latest.page;
    const shared: SharedRead = {
      request,
      page: readDetached(this.#options, request).then((page) => {
        shared.page = page;
        return page;
      }),
    };
    SHARED_READS.set(wake, shared);
    return shared.page;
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
    const { timeMs } = page.state;
    const progress = { ...this.#progress, covered: gap.firstAvailable - 1, timeMs };
    await this.#send({ kind: 'gap', gap, progress });
    await this.#sendMessages(page);
  }

  #sendMessages({ chunks, count, bytes, next, state }: ReadPage): Promise<void> | undefined {
    const before = this.#progress;
    const progress = {
      covered: next - 1,
      count: before.count + count,
      bytes: before.bytes + bytes,
      timeMs: state.timeMs,
    };
    this.#from = next;
    const { next: tail, lastChunk } = state;
    if (count > 0) return this.#send({ kind: 'batch', chunks, next, tail, lastChunk, progress });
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

  /** Whether a count or byte limit was reached, or the last message before `until`. */
  #isFinished(page: ReadPage, isFinalRead: boolean): boolean {
    if (isFinalRead && page.next >= page.state.next) return true;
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

async function readDetached({ components }: FollowerOptions, request: PageRequest) {
  const page = await readPage(components.log, request);
  return { ...page, chunks: page.chunks.map(detached) };
}
