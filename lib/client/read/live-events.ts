/**
 * Reads one event stream connection. Two ping intervals of silence count as a failure, because the connection may be
 * half-open.
 */
import { PING_EVERY_MS } from '../../wire/request-limits.ts';
import { badAnswer, ClientError } from '../shared/client-error.ts';
import type { Message } from '../shared/message.ts';
import { type Timer, within } from '../shared/timer.ts';
import { eventError } from '../transport/problem.ts';
import type { Transport } from '../transport/transport.ts';
import { sendWithCursors } from './cursors.ts';
import { decodeEventBatch } from './event-batch.ts';
import { EventParser, type ServerEvent } from './event-parser.ts';
import { readRequest } from './filter.ts';
import {
  type Gap,
  integer,
  type PageQuery,
  parseGap,
  reportReadWarnings,
  sourceIdIn,
  startQuery,
} from './page.ts';

const SILENCE_MS_MAX = 2 * PING_EVERY_MS;

export type LiveEvent =
  | { readonly kind: 'batch'; readonly messages: readonly Message[]; readonly next: number }
  | { readonly kind: 'gap'; readonly gap: Gap }
  | { readonly kind: 'ping'; readonly next: number };

/** The parts of a cursor that an event's response and id state. */
export interface LiveHistory {
  readonly sourceId?: string | undefined;
  readonly timeMs?: number | undefined;
}

export interface LiveTools {
  readonly transport: Transport;
  readonly timer: Timer;
}

/** Returns when the server ends the stream. Throws {@link ClientError} on a disconnect or an error event. */
export async function* liveEvents(
  { transport, timer }: LiveTools,
  query: PageQuery,
  signal: AbortSignal,
): AsyncGenerator<LiveEvent & LiveHistory, void, void> {
  const { response, close } = await sendWithCursors(query, (sent) => {
    const { stream, isSuperStream, sourceId } = sent;
    const place = { stream, isSuperStream, accept: 'text/event-stream', sourceId };
    return transport.open({ ...readRequest(place, sent, startQuery(sent)), signal });
  });
  try {
    reportReadWarnings(response.headers, query);
    const sourceId = sourceIdIn(response.headers);
    for await (const event of serverEvents(response, { timer, signal })) {
      if (event.name === 'message') return;
      const live = liveEvent(event, sourceId);
      if (live !== undefined) yield { ...live, sourceId, timeMs: timeOf(event) };
    }
  } finally {
    close();
  }
}

/** The sixth field of its id (SPEC O29). */
function timeOf({ id }: ServerEvent): number | undefined {
  const text = id?.split(',')[5];
  return text === undefined ? undefined : integer(text, 'the time in an event id');
}

/** Ignores unknown events for forward compatibility. */
function liveEvent(
  { name, data }: ServerEvent,
  sourceId: string | undefined,
): LiveEvent | undefined {
  const text = () => new TextDecoder().decode(data);
  switch (name) {
    case 'batch':
      return { kind: 'batch', ...decodeEventBatch(data, sourceId) };
    case 'gap':
      return { kind: 'gap', gap: parseGap(text()) };
    case 'ping':
      return { kind: 'ping', next: integer(/"next":([0-9]+)/.exec(text())?.[1], 'next') };
    case 'error':
      throw eventError(text());
    default:
      return undefined;
  }
}

async function* serverEvents(
  response: Response,
  timing: { readonly timer: Timer; readonly signal: AbortSignal },
): AsyncGenerator<ServerEvent, void, void> {
  const type = response.headers.get('content-type') ?? '';
  if (!type.startsWith('text/event-stream') || response.body === null) {
    throw badAnswer(`expected Content-Type text/event-stream, got ${JSON.stringify(type)}`);
  }
  const reader = response.body.getReader();
  const parser = new EventParser();
  try {
    for (;;) {
      const piece = await withIdleTimeout(reader.read(), timing);
      if (piece.done) return;
      yield* parser.push(piece.value);
    }
  } finally {
    // Cancelling rejects if the stream has already failed.
    reader.cancel().catch(() => undefined);
  }
}

/** Times only the pending read, so a slow consumer does not trigger the timeout. */
async function withIdleTimeout<Result>(
  reading: Promise<Result>,
  { timer, signal }: { readonly timer: Timer; readonly signal: AbortSignal },
): Promise<Result> {
  const fault = `no data for ${SILENCE_MS_MAX} ms`;
  try {
    return await within({ timer, ms: SILENCE_MS_MAX, signal, fault }, reading);
  } catch (cause) {
    signal.throwIfAborted();
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new ClientError(`the event stream was interrupted: ${reason}`, {
      code: 'connection_failed',
      retryable: true,
      cause,
    });
  }
}
