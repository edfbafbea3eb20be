/** Live reads: server-sent events, and lines with `follow=true` (SPEC LR3). */

import { remainingMs } from '../../core/access/permission.ts';
import { TOKEN_EXPIRED } from '../../core/access/token-claims.ts';
import { onExpiry, unauthenticated } from '../../services/access/authorize.ts';
import {
  type Following,
  type FollowRequest,
  followStream,
} from '../../services/read/follow-stream.ts';
import { invalid } from '../../services/shared/log-error.ts';
import { loadStream } from '../../services/streams/load-stream.ts';
import type { LinkedAbort } from '../../wire/linked-abort.ts';
import { linkAbort } from '../../wire/linked-abort.ts';
import { describeProblem, logFields } from '../shared/problem.ts';
import type { RouteRequest } from '../shared/request.ts';
import { ByteWriter } from './byte-writer.ts';
import {
  type EventPosition,
  encodeDone,
  encodeErrorEvent,
  encodeEvent,
  parseEventId,
} from './event-stream.ts';
import { liveResponse } from './live-body.ts';
import {
  type BodyEncoding,
  bodyEncoding,
  writeBodyLines,
  writeMessageLines,
} from './message-json.ts';
import { metadataHeaders } from './page-response.ts';
import type { ReadFormat } from './read-format.ts';
import { type ReadParameters, untilBound } from './read-parameters.schemas.ts';

interface FollowResponseOptions {
  readonly start: Omit<FollowRequest, 'limit' | 'bytesMax' | 'untilMs' | 'resume'>;
  readonly format: ReadFormat;
  readonly parameters: ReadParameters;
}

export async function followResponse(
  request: RouteRequest,
  { start, format, parameters }: FollowResponseOptions,
): Promise<Response> {
  const resume = format === 'sse' ? resumption(request) : undefined;
  if (resume?.streamId && start.ifStreamId !== undefined && resume.streamId !== start.ifStreamId) {
    // At most one of them names the current stream, and both must.
    await loadStream(request.components, start.stream, start.ifStreamId);
  }
  const following = await followStream(request.components, {
    ...start,
    ...untilBound(parameters.until),
    ...(parameters.limit !== undefined && { limit: parameters.limit }),
    ...(parameters.max_bytes !== undefined && { bytesMax: parameters.max_bytes }),
    ...(resume && { resume }),
    ...(resume?.streamId && { ifStreamId: resume.streamId }),
  });
  const encoding = bodyEncoding(parameters.body);
  return liveResponse({
    headers: metadataHeaders(request, following.metadata, { format }),
    closing: request.closing,
    turns: request.turns,
    start: (signal) =>
      format === 'sse'
        ? eventPieces(request, { following, encoding }, signal)
        : linePieces(request, { following, encoding, bodiesOnly: format === 'text' }, signal),
  });
}

function resumption({ raw }: RouteRequest): EventPosition | undefined {
  const id = raw.headers.get('last-event-id');
  if (id === null) return undefined;
  const progress = parseEventId(id);
  if (progress !== undefined) return progress;
  throw invalid('Last-Event-ID', 'Last-Event-ID must be the id of an event, unchanged');
}

type Pieces = AsyncGenerator<Uint8Array<ArrayBuffer>, void, void>;

async function* eventPieces(
  request: RouteRequest,
  { following, encoding }: { readonly following: Following; readonly encoding: BodyEncoding },
  signal: AbortSignal,
): Pieces {
  const { streamId } = following.metadata;
  let progress = following.start;
  let isComplete = false;
  const lifetime = followLifetime(request, signal);
  try {
    for await (const event of following.events(lifetime.signal)) {
      progress = event.progress;
      if (event.kind === 'advance') continue;
      if (event.kind === 'batch') request.metrics.read('sse', event.chunks);
      // `yield*` would wrap the array in a slower asynchronous iterator.
      for (const piece of encodeEvent(event, streamId, encoding)) yield piece;
    }
    if (hasExpired(request)) throw unauthenticated(TOKEN_EXPIRED);
    isComplete = !lifetime.signal.aborted;
  } catch (error) {
    yield encodeErrorEvent({ ...progress, streamId }, reportedProblem(error, request));
  } finally {
    lifetime.end();
  }
  // No end marker on shutdown or token expiry, so that clients reconnect.
  if (!signal.aborted && !hasExpired(request))
    yield encodeDone({ ...progress, streamId }, isComplete);
}

/** The status is already sent, so the error is logged here and reported in the body. */
function reportedProblem(error: unknown, request: RouteRequest): object {
  const { requestId, raw, telemetry, metrics } = request;
  const instance = new URL(raw.url).pathname;
  const { code, isServerError, fields } = describeProblem(error, {
    id: requestId,
    instance,
    changes: false,
  });
  metrics.problem(code);
  if (isServerError) telemetry.error('follow_failed', { ...logFields(request), code, error });
  return fields;
}

interface LineOptions {
  readonly following: Following;
  readonly encoding: BodyEncoding;
  readonly bodiesOnly: boolean;
}

/** Lines cannot express a gap, so the response ends before one and the next request reports it (SPEC O16). */
async function* linePieces(
  request: RouteRequest,
  { following, encoding, bodiesOnly }: LineOptions,
  signal: AbortSignal,
): Pieces {
  let isFirst = true;
  const lifetime = followLifetime(request, signal);
  try {
    for await (const event of following.events(lifetime.signal)) {
      if (event.kind === 'gap' && !isFirst) return;
      isFirst = false;
      if (event.kind !== 'batch') continue;

      request.metrics.read(bodiesOnly ? 'text' : 'ndjson', event.chunks);
      const writer = new ByteWriter();
      if (bodiesOnly) writeBodyLines(writer, event.chunks);
      else writeMessageLines(writer, event.chunks, encoding);
      yield writer.finish();
    }
  } catch (error) {
    reportedProblem(error, request);
  } finally {
    lifetime.end();
  }
}

function hasExpired({ principal, components }: RouteRequest): boolean {
  return remainingMs(principal, components.clock.nowMs()) === 0;
}

/** Aborts on disconnect, at the ingress's time limit (SPEC LR3) or when the token expires (SPEC A7). */
function followLifetime(
  { ingress, principal, components: { clock } }: RouteRequest,
  signal: AbortSignal,
): LinkedAbort {
  if (ingress === undefined && principal.kind !== 'token') return { signal, end: () => undefined };
  const lifetime = linkAbort(signal, ...(ingress?.stalled ? [ingress.stalled] : []));
  const cancelLimit = ingress && clock.alarm(ingress.followMsMax, lifetime.end);
  const cancelExpiry = onExpiry(clock, principal, lifetime.end);
  return {
    signal: lifetime.signal,
    end() {
      cancelLimit?.();
      cancelExpiry();
      lifetime.end();
    },
  };
}
