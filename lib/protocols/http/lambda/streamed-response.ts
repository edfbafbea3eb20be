/**
 * Writes a response to a Lambda response stream (SPEC LR3). The runtime sends headers only with the first write,
 * so there is always one, even if empty.
 */
import type { Clock } from '../../../ports/clock.ts';
import { drained, type PieceSink, writeAll, writeLivePieces } from '../read/live-body.ts';
import type { ResponseHeaders } from '../shared/response.ts';
import { type LiveBody, type PlainResponse, piecesOf } from '../shared/response.ts';

/** The runtime's response stream. Never destroy it: the runtime does not handle the error and exits. */
export interface ResponseStream extends PieceSink {
  write(piece: Uint8Array | string): boolean;
  on(event: 'close' | 'error', listener: () => void): unknown;
}

export interface ResponseHead {
  readonly statusCode: number;
  readonly headers: ResponseHeaders;
}

export interface StreamOutput {
  readonly stream: ResponseStream;
  begin(head: ResponseHead): ResponseStream;
}

export interface Invocation {
  readonly clock: Clock;
  /** Time left for producing the body. */
  leftMs(): number;
  /** Aborted here to make a live body end. */
  readonly stall: AbortController;
}

/** A reader that blocks one write for this long needs the remaining time for the buffered bytes. */
const STALL_MS = 10_000;
/** A Function URL may hold back a small write until the next one. The delay keeps the two apart. */
const FLUSH_AFTER_MS = 20;
const SSE_COMMENT = ':\n';

/** Resolves when the whole response is written; rejects when producing the body fails. */
export async function streamResponse(
  response: PlainResponse,
  output: StreamOutput,
  invocation: Invocation,
): Promise<void> {
  const { status: statusCode, headers } = response;
  const live = response.live && { ...response.live, headers };
  if (live?.headers['content-type']?.startsWith('text/plain')) {
    await streamLiveText(output, live, invocation);
    return;
  }
  const stream = sendHead(output, { statusCode, headers });
  if (live !== undefined) {
    await streamLiveBody(stream, live, invocation);
    return;
  }
  writeAll(stream, piecesOf(response));
  stream.end();
}

function sendHead({ begin }: StreamOutput, head: ResponseHead): ResponseStream {
  const stream = begin(head);
  stream.write('');
  return stream;
}

/** In text, padding would read as a message. So the head waits for one, and is 204 if none comes (SPEC LR9). */
async function streamLiveText(
  output: StreamOutput,
  body: LiveBody & Pick<ResponseHead, 'headers'>,
  invocation: Invocation,
): Promise<void> {
  let stream: ResponseStream | undefined;
  await writeLivePieces(output.stream, body, async (event) => {
    stream ??= sendHead(output, { statusCode: 200, headers: body.headers });
    if (!writeAll(stream, event)) await drainOrStall(stream, invocation);
  });
  const { 'content-type': _, ...headers } = body.headers;
  stream ??= sendHead(output, { statusCode: 204, headers });
  stream.end();
}

async function streamLiveBody(
  stream: ResponseStream,
  body: LiveBody & Pick<ResponseHead, 'headers'>,
  invocation: Invocation,
): Promise<void> {
  const isEventStream = body.headers['content-type']?.startsWith('text/event-stream');
  let isEmpty = true;
  let cancelFlush = () => {};
  try {
    await writeLivePieces(stream, body, async (event) => {
      cancelFlush();
      isEmpty = false;
      if (!writeAll(stream, event)) await drainOrStall(stream, invocation);
      if (isEventStream) {
        cancelFlush = invocation.clock.alarm(FLUSH_AFTER_MS, () => stream.write(SSE_COMMENT));
      }
    });
  } finally {
    cancelFlush();
  }
  // A Function URL may never finish a 200 that has no body, and a blank NDJSON line is not a message (SPEC LR9).
  if (isEmpty) stream.write('\n');
  stream.end();
}

/** After a stall, the end marker is buffered without waiting. */
async function drainOrStall(
  stream: ResponseStream,
  { clock, leftMs, stall }: Invocation,
): Promise<void> {
  if (stall.signal.aborted) return;
  const timeout = Promise.withResolvers<void>();
  const cancel = clock.alarm(Math.min(STALL_MS, leftMs()), () => {
    stall.abort();
    timeout.resolve();
  });
  await Promise.race([drained(stream), timeout.promise]);
  cancel();
}
