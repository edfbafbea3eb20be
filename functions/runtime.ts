/** Types and globals of the Lambda runtime. */
import { env } from 'node:process';
import type { HttpEvent } from '../lib/protocols/http/lambda/http-event.ts';
import type { LambdaContext } from '../lib/protocols/http/lambda/lambda-app.ts';
import type {
  ResponseHead,
  ResponseStream,
} from '../lib/protocols/http/lambda/streamed-response.ts';

export type StreamHandler = (
  event: HttpEvent,
  stream: ResponseStream,
  context: RuntimeContext,
) => Promise<void>;

export interface RuntimeContext extends LambdaContext {
  /** If true, open keep-alive connections delay the end of the invocation. */
  callbackWaitsForEmptyEventLoop: boolean;
}

export interface StreamingRuntime {
  streamifyResponse(handler: StreamHandler): StreamHandler;
  readonly HttpResponseStream: { from(stream: ResponseStream, head: ResponseHead): ResponseStream };
}

declare global {
  var awslambda: Partial<StreamingRuntime> | undefined;
}

/**
 * On Lambda, starts work before the first invocation, while the CPU is reported to be unthrottled. The work must send no
 * request, because the instance can then be frozen. The first invocation repeats work that failed, and reports it.
 */
export function startDuringInit(build: () => Promise<unknown>, environment = env): void {
  if (environment['AWS_LAMBDA_FUNCTION_NAME']) build().catch(() => {});
}

/** Returns undefined if the runtime cannot stream. The global alone proves nothing: the AWS SDK creates it too. */
export function streamingRuntime(): StreamingRuntime | undefined {
  const { streamifyResponse, HttpResponseStream } = globalThis.awslambda ?? {};
  if (streamifyResponse === undefined || HttpResponseStream === undefined) return undefined;
  return { streamifyResponse, HttpResponseStream };
}
