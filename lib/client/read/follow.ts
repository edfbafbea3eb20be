/**
 * Follows a stream: catches up by pages, then switches to an event stream, or to polling behind functions and buffering
 * proxies. Reconnects after the last message yielded.
 */

import { READ_BYTES_DEFAULT } from '../../wire/request-limits.ts';
import { badAnswer, ClientError } from '../shared/client-error.ts';
import type { Message } from '../shared/message.ts';
import { FOREIGN_ANSWER } from '../transport/problem.ts';
import { pauseBeforeRetry, type Retrying } from '../transport/retry.ts';
import { isFiltering } from './filter.ts';
import { type LiveEvent, type LiveHistory, type LiveTools, liveEvents } from './live-events.ts';
import { findNewest } from './newest.ts';
import { cursorOf, isFollowedRestore, loadPage, type Page } from './page.ts';
import { Poller, type Polling } from './polling.ts';
import {
  pageQuery,
  type ReadCursor,
  type ReportsGeneration,
  readPages,
  type StartOptions,
  startOf,
} from './read.ts';

export interface FollowTools extends LiveTools {
  readonly retrying: Retrying;
  readonly polling?: Polling;
}

export type FollowOptions = StartOptions;

interface Follower {
  readonly tools: FollowTools;
  readonly options: StartOptions & ReportsGeneration & { readonly signal: AbortSignal };
  readonly cursor: ReadCursor;
  /** Set when a gateway rejects event streams. */
  isPolling: boolean;
  /** Consecutive failures without progress. */
  failures: number;
  /** Whether the current attempt opened an event stream. */
  wasLive: boolean;
}

/** Ends without an error on abort. */
export async function* followMessages(
  tools: FollowTools,
  options: StartOptions & { readonly signal: AbortSignal },
): AsyncGenerator<Message, void, void> {
  const follower: Follower = {
    tools,
    options,
    cursor: startOf(options),
    isPolling: false,
    failures: 0,
    wasLive: false,
  };
  const { signal } = options;
  while (!signal.aborted) {
    follower.wasLive = false;
    try {
      yield* catchUp(follower);
      yield* follower.isPolling || tools.polling?.isShort() ? poll(follower) : stayLive(follower);
    } catch (error) {
      if (signal.aborted) return;
      await recover(follower, error);
    }
  }
}

async function* catchUp(follower: Follower): AsyncGenerator<Message, void, void> {
  const { tools, options, cursor } = follower;
  const load = loadPage.bind(undefined, tools.transport);
  const isFirst = cursor.streamId === undefined;
  const { start } = isFirst && options.newest !== undefined ? await findNewest(load, options) : {};
  // Without a position, the follower continues its consumer's offset.
  const reader = { ...options, ...start, ...(cursor.from === undefined && { track: true }) };
  for await (const page of readPages(load, reader, isFirst ? startOf(reader) : { ...cursor })) {
    yield* pageMessages(follower, page);
  }
}

/** Each round reads up to the tail, so a follower that has fallen behind catches up as it did at its start. */
async function* poll(follower: Follower): AsyncGenerator<Message, void, void> {
  const { tools, options, cursor } = follower;
  const load = loadPage.bind(undefined, tools.transport);
  const poller = new Poller(tools.polling);
  for (;;) {
    const waitSeconds = poller.waitSeconds();
    // A short poll collects all that has arrived during the sleep, while a long one ends at the first message.
    const reader = { ...options, firstRequest: { waitSeconds, isLarge: waitSeconds === 0 } };
    let bytes = 0;
    for await (const page of readPages(load, reader, { ...cursor })) {
      follower.failures = 0;
      bytes += yield* pageMessages(follower, page);
      if (page.count > 0) poller.reset();
    }
    // A sleep only saves requests for pages that would be short.
    if (bytes < READ_BYTES_DEFAULT) await poller.sleep(options.signal);
  }
}

/** Returns the bytes of their bodies. */
function* pageMessages(follower: Follower, page: Page): Generator<Message, number, void> {
  const { cursor } = follower;
  let bytes = 0;
  cursor.streamId = page.streamId;
  noteHistory(follower, { ...cursorOf(page), sourceId: page.sourceId });
  cursor.from = page.start;
  for (const message of page.messages) {
    cursor.from = message.offset + 1;
    follower.failures = 0;
    bytes += message.body.length;
    yield message;
  }
  cursor.from = page.next;
  return bytes;
}

/** A response without the source's header counts as no change. */
function noteHistory(
  { cursor, options }: Follower,
  reached: LiveHistory & { readonly offset: number },
): void {
  const { sourceId = cursor.sourceId, offset, timeMs } = reached;
  cursor.sourceId = sourceId;
  cursor.timeMs = timeMs;
  if (sourceId !== undefined) options.onCursor?.({ sourceId, offset, timeMs });
}

async function* stayLive(follower: Follower): AsyncGenerator<Message, void, void> {
  const { tools, options, cursor } = follower;
  let pings = 0;
  for await (const event of liveEvents(tools, pageQuery(options, cursor), options.signal)) {
    follower.wasLive = true;
    const offset = event.kind === 'gap' ? event.gap.firstAvailable : event.next;
    noteHistory(follower, { sourceId: event.sourceId, timeMs: event.timeMs, offset });
    // The first ping arrives on connect; only a second shows that the connection is stable.
    if (event.kind !== 'ping' || ++pings > 1) follower.failures = 0;
    yield* eventMessages(follower, event);
  }
  throw new ClientError('the event stream ended', { code: 'connection_failed', retryable: true });
}

function* eventMessages(follower: Follower, event: LiveEvent): Generator<Message, void, void> {
  const { cursor, options } = follower;
  if (event.kind === 'gap') {
    options.onGap?.(event.gap);
    cursor.from = event.gap.firstAvailable;
    return;
  }
  if (event.kind === 'batch') {
    for (const message of event.messages) {
      goTo(follower, message.offset);
      cursor.from = message.offset + 1;
      yield message;
    }
  }
  goTo(follower, event.next);
}

/** Offsets never decrease, and only a filter may skip any. */
function goTo({ cursor, options }: Follower, offset: number): void {
  const isPassing = isFiltering(options) && offset > Number(cursor.from);
  if (offset !== cursor.from && !isPassing) {
    throw badAnswer(`an event continues at offset ${offset}, expected ${cursor.from}`);
  }
  cursor.from = offset;
}

/** Waits before the next attempt, or rethrows a permanent error. */
async function recover(follower: Follower, error: unknown): Promise<void> {
  const { tools, options, cursor } = follower;
  if (!(error instanceof ClientError)) throw error;
  // The next page goes back to the restore point.
  if (isFollowedRestore(error, pageQuery(options, cursor))) return;
  if (error.status === 406 && !follower.isPolling) {
    follower.isPolling = true;
    return;
  }
  // An event stream ends when its token expires. The next request can refresh the token.
  if (error.status === 401 && follower.wasLive) follower.failures = 0;
  const failures = ++follower.failures;
  if (error.status === 401 && cursor.streamId !== undefined && failures === 1) return;
  // Retry indefinitely only after a first response, because until then the URL may be wrong.
  const isOutage = cursor.streamId !== undefined && isOutageError(error);
  if (!error.retryable || !(isOutage || failures < tools.retrying.policy.attempts)) throw error;
  try {
    await pauseBeforeRetry(tools.retrying, { error, failures }, options.signal);
  } catch (reason) {
    if (!options.signal.aborted) throw reason;
  }
}

function isOutageError({ code, status }: ClientError): boolean {
  if (['connection_failed', 'signing_failed', FOREIGN_ANSWER].includes(code)) return true;
  return status === 429 || (status !== undefined && status >= 500);
}
