/**
 * Runs the application in Lambda, streamed for a Function URL or buffered for an HTTP API (SPEC LR4). Long polls
 * and live reads are capped, because time is billed and invocations time out.
 */

import type { Principal } from '../../../core/access/permission.ts';
import { type App, createApp } from '../app.ts';
import { malformedResponse } from '../shared/problem.ts';
import type { HttpOptions, Ingress } from '../shared/request.ts';
import type { PlainResponse } from '../shared/response.ts';
import type { BufferedResponse } from './buffered-response.ts';
import { BUFFERED_BODY_BYTES_MAX, bufferResponse } from './buffered-response.ts';
import { type EventRequest, type HttpEvent, requestOf } from './http-event.ts';
import type { StreamOutput } from './streamed-response.ts';
import { streamResponse } from './streamed-response.ts';

export interface LambdaContext {
  readonly awsRequestId: string;
  getRemainingTimeInMillis(): number;
}

export interface LambdaLimits {
  readonly waitMsMax: number;
  readonly followMsMax: number;
}

export interface LambdaApp {
  buffer(event: HttpEvent, context: LambdaContext): Promise<BufferedResponse>;
  stream(event: HttpEvent, context: LambdaContext, output: StreamOutput): Promise<void>;
}

/** Time reserved for sending the last message to a slow reader. */
const RESERVED_MS = 1_500;

function timeLeftMs(context: LambdaContext): number {
  return Math.max(context.getRemainingTimeInMillis() - RESERVED_MS, 0);
}

export function createLambdaApp(
  http: HttpOptions,
  limits: LambdaLimits,
  identify?: (callerArn?: string) => Promise<Principal>,
): LambdaApp {
  const app = createApp(http);
  const ingress = (event: HttpEvent, context: LambdaContext): Ingress => {
    const leftMs = timeLeftMs(context);
    const callerArn = event.requestContext.authorizer?.iam?.userArn;
    return {
      authenticated: event.requestContext.authorizer?.iam !== undefined,
      callerArn,
      identify: identify && (() => identify(callerArn)),
      waitMsMax: Math.min(limits.waitMsMax, leftMs),
      followMsMax: Math.min(limits.followMsMax, leftMs),
    };
  };
  return {
    async buffer(event, context) {
      const input = {
        event,
        requestId: context.awsRequestId,
        signal: new AbortController().signal,
      };
      const whole = { ...ingress(event, context), responseBytesMax: BUFFERED_BODY_BYTES_MAX };
      return bufferResponse(await handleEvent({ app, http }, input, whole));
    },
    async stream(event, context, output) {
      const gone = new AbortController();
      for (const end of ['close', 'error'] as const) output.stream.on(end, () => gone.abort());
      const stall = new AbortController();
      const input = { event, requestId: context.awsRequestId, signal: gone.signal };
      const streaming = { ...ingress(event, context), stalled: stall.signal };
      const response = await handleEvent({ app, http }, input, streaming);
      const { clock } = http.components;
      await streamResponse(response, output, { clock, stall, leftMs: () => timeLeftMs(context) });
    },
  };
}

interface EventContext {
  readonly event: HttpEvent;
  readonly requestId: string;
  readonly signal: AbortSignal;
}

async function handleEvent(
  { app, http }: { readonly app: App; readonly http: HttpOptions },
  { event, requestId, signal }: EventContext,
  ingress: Ingress,
): Promise<PlainResponse> {
  let input: EventRequest;
  try {
    input = requestOf(event, { requestId, signal });
  } catch {
    return malformedResponse('400 Bad Request', http);
  }
  return await app.handle(
    input.request,
    { target: input.target, address: event.requestContext.http.sourceIp },
    ingress,
  );
}
