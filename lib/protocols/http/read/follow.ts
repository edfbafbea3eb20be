/** Live reads: server-sent events, and lines with `follow=true` (SPEC LR3). */

import { eventSourceIdOf } from '../../../core/log/source-id.ts';
import type { Warning } from '../../../core/warnings/warning.ts';
import { unauthenticated } from '../../../services/access/authorize.ts';
import {
  type FollowEvent,
  type Following,
  type FollowRequest,
  followStream,
} from '../../../services/read/follow-stream.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { rollbackWarning } from '../../../services/streams/missed-restore.ts';
import type { LinkedAbort } from '../../../wire/linked-abort.ts';
import { linkAbort } from '../../../wire/linked-abort.ts';
import { describeProblem, logFields } from '../shared/problem.ts';
import type { RouteRequest } from '../shared/request.ts';
import type { PlainResponse, WriteEvent } from '../shared/response.ts';
import type { CursorReader } from './cursors.ts';
import {
  type EventOrigin,
  type EventPosition,
  encodeDone,
  encodeErrorEvent,
  encodeEvent,
  encodeRestoredEvent,
  parseEventId,
} from './event-stream.ts';
import { type BodyEncoding, bodyEncoding } from './message-json.ts';
import { metadataHeaders } from './page-response.ts';
import type { ReadFormat } from './read-format.ts';
import { checkRead, type ReadParameters, untilBound } from './read-parameters.schemas.ts';
import { bodyLines, messageLines } from './shared-batch.ts';

interface FollowResponseOptions {
  readonly start: Omit<FollowRequest, 'limit' | 'bytesMax' | 'untilMs' | 'resume'>;
  readonly format: ReadFormat;
  readonly parameters: ReadParameters;
  readonly reader: CursorReader;
}

export async function followResponse(
  request: RouteRequest,
  { start, format, parameters, reader }: FollowResponseOptions,
): Promise<PlainResponse> {
  const resume = format === 'sse' ? resumption(request) : undefined;
  const following = await followStream(request.components, {
    ...start,
    ...untilBound(parameters.until),
    ...(parameters.limit !== undefined && { limit: parameters.limit }),
    ...(parameters.max_bytes !== undefined && { bytesMax: parameters.max_bytes }),
    // The source in a header belongs to `from`, which the event's id replaces.
    ...(resume && { resume, source: resume.source }),
  });
  const used = resume ? { ...parameters, from: following.metadata.resolved.from } : parameters;
  const restored = rollbackWarning(start.stream, 'from', following.metadata.rollback);
  request.warnings.addAll([restored]);
  checkRead(request.warnings, used, following.metadata);
  const encoding = bodyEncoding(parameters.body);
  return {
    status: 200,
    headers: {
      ...metadataHeaders(request, following.metadata, { format, reader }),
      // Otherwise nginx holds messages back until its buffer is full (SPEC LR26).
      'x-accel-buffering': 'no',
    },
    live: {
      closing: request.closing,
      async run(signal, write) {
        await request.turns.live.take();
        const output = { following, encoding, restored, signal, write };
        await (format === 'sse'
          ? writeEvents(request, output)
          : writeLines(request, output, format));
      },
    },
  };
}

function resumption({ raw }: RouteRequest): EventPosition | undefined {
  const id = raw.headers.get('last-event-id');
  if (id === null) return undefined;
  const progress = parseEventId(id);
  if (progress !== undefined) return progress;
  throw invalid('Last-Event-ID', 'Last-Event-ID must be the id of an event, unchanged');
}

interface LiveOutput {
  readonly following: Following;
  readonly encoding: BodyEncoding;
  readonly restored: Warning | undefined;
  readonly signal: AbortSignal;
  readonly write: WriteEvent;
}

async function writeEvents(
  request: RouteRequest,
  { following, encoding, restored, signal, write }: LiveOutput,
): Promise<void> {
  const { metadata } = following;
  const origin: EventOrigin = {
    sourceId: eventSourceIdOf(metadata),
    generation: metadata.generation,
    // 0.12.0 may serve the same table, and refuses an id with a time. A table's restores are always recorded.
    hasTime: request.about.store === 'embedded',
  };
  let progress = following.start;
  let isComplete = false;
  const lifetime = followLifetime(request, signal);
  try {
    if (restored) await write(encodeRestoredEvent(progress, origin, restored));
    await following.run(lifetime.signal, (event) => {
      progress = event.progress;
      if (event.kind === 'advance') return undefined;
      if (event.kind === 'batch') request.metrics.read('sse', event.chunks);
      return paced(request, event, write(encodeEvent(event, origin, encoding)));
    });
    if (lifetime.denial !== undefined) throw unauthenticated(lifetime.denial);
    isComplete = !lifetime.signal.aborted;
  } catch (error) {
    await write(encodeErrorEvent(progress, origin, reportedProblem(error, request)));
  } finally {
    lifetime.end();
  }
  // No end marker on shutdown or loss of access, so that clients reconnect.
  if (!signal.aborted && lifetime.denial === undefined)
    await write(encodeDone(progress, origin, isComplete));
}

/** A follower with a backlog takes turns with other requests. At the tail, the waker paces it. */
function paced(
  { turns }: RouteRequest,
  event: FollowEvent,
  writing: Promise<void> | undefined,
): Promise<void> | undefined {
  if (event.kind !== 'batch' || event.next >= event.tail) return writing;
  return writing === undefined ? turns.live.take() : writing.then(() => turns.live.take());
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

/** Lines cannot express a gap, so the response ends before one and the next request reports it (SPEC O16). */
async function writeLines(
  request: RouteRequest,
  { following, encoding, signal, write }: LiveOutput,
  format: ReadFormat,
): Promise<void> {
  const encode = format === 'text' ? bodyLines : messageLines;
  let isFirst = true;
  let isAtGap = false;
  const lifetime = followLifetime(request, signal);
  try {
    await following.run(lifetime.signal, (event) => {
      isAtGap ||= event.kind === 'gap' && !isFirst;
      isFirst = false;
      if (isAtGap) lifetime.end();
      if (isAtGap || event.kind !== 'batch') return undefined;

      request.metrics.read(format, event.chunks);
      return paced(request, event, write(encode(event, encoding)));
    });
  } catch (error) {
    reportedProblem(error, request);
  } finally {
    lifetime.end();
  }
}

interface FollowLifetime extends LinkedAbort {
  /** Why the credentials stopped being valid, if they did. */
  denial?: string;
}

/** Aborts on disconnect, at the ingress's time limit (SPEC LR3) or when the credentials stop being valid (SPEC A7). */
function followLifetime(
  { ingress, access, principal, components: { clock } }: RouteRequest,
  signal: AbortSignal,
): FollowLifetime {
  const abort = linkAbort(signal, ...(ingress?.stalled ? [ingress.stalled] : []));
  const cancelLimit = ingress && clock.alarm(ingress.followMsMax, abort.end);
  const lifetime: FollowLifetime = {
    signal: abort.signal,
    end() {
      cancelLimit?.();
      cancelWatch?.();
      abort.end();
    },
  };
  const cancelWatch = access?.authenticator.watch(principal, (reason) => {
    lifetime.denial = reason;
    abort.end();
  });
  return lifetime;
}
