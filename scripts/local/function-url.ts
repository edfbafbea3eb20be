/**
 * An unsigned Function URL for the emulator. It turns each request into a Lambda event and invokes the deployed
 * function. The emulator's own URL requires a signature, decodes %2F, and has a different form in each emulator.
 *
 * The emulator cannot stream, so the deployed function rejects event streams with 406. The same bundle, loaded into
 * this process, serves those from the same bucket and table.
 */

import { randomUUID } from 'node:crypto';
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import process from 'node:process';
import {
  GetFunctionConfigurationCommand,
  InvokeCommand,
  LambdaClient,
  TooManyRequestsException,
} from '@aws-sdk/client-lambda';
import type { StreamHandler } from '../../functions/runtime.ts';
import { describeError } from '../../lib/cli/shared/interruption.ts';
import type { BufferedResponse } from '../../lib/protocols/http/lambda/buffered-response.ts';
import type { HttpEvent } from '../../lib/protocols/http/lambda/http-event.ts';
import { createCrossOrigin } from '../../lib/protocols/http/shared/cross-origin.ts';
import { rejectForeign } from '../../lib/protocols/http/shared/request.ts';
import { ownerEnvironment, ownerOf, STACK } from './deploy.ts';
import { ROOT } from './tools.ts';

const FunctionName = `${STACK}-api`;
const EVENT_BYTES_MAX = 6 * 1024 * 1024;
/** A Function URL passes these bodies as text, and all others as base64. */
const TEXT_TYPE = /^(?:text\/|application\/(?:json|javascript|xml)\b)/i;

type Respond = (event: HttpEvent, response: ServerResponse) => Promise<void>;

export async function createFunctionUrl(endpoint: string): Promise<RequestListener> {
  // A retried invocation could publish twice.
  const lambda = new LambdaClient({ ...ownerOf(endpoint), maxAttempts: 1 });
  const { Environment, Timeout = 60 } = await lambda.send(
    new GetFunctionConfigurationCommand({ FunctionName }),
  );
  const respondInProcess = loadBundle(
    { ...Environment?.Variables, ...ownerEnvironment(endpoint), VARVE_INSECURE: 'false' },
    Timeout * 1_000,
  );

  async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const event = await readEvent(request);
    if (event === undefined)
      return reject(response, 413, "the request exceeds Lambda's 6 MB limit");
    // The local stage serves any origin. The instance in this process returns the server's usual 403.
    if (isForeign(event)) return await respondInProcess(event, response);
    const { statusCode, headers, body, isBase64Encoded } = await invoke(lambda, event);
    if (statusCode === 406) return await respondInProcess(event, response);
    response.writeHead(statusCode, headers);
    response.end(Buffer.from(body, isBase64Encoded ? 'base64' : 'utf8'));
  }

  return (request, response) => {
    serve(request, response).catch((error: unknown) => {
      if (response.destroyed) return;
      const message = `invoking ${FunctionName} failed: ${describeError(error)}`;
      console.error(message);
      if (response.headersSent) response.destroy();
      else reject(response, error instanceof TooManyRequestsException ? 429 : 502, message);
    });
  };
}

export function reject(response: ServerResponse, status: number, message: string): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${JSON.stringify({ message })}\n`);
}

/** Returns undefined if the event is too large for Lambda. */
async function readEvent(request: IncomingMessage): Promise<HttpEvent | undefined> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request) {
    size += chunk.length;
    if (size <= EVENT_BYTES_MAX) chunks.push(chunk);
  }
  const [rawPath = '/', ...query] = (request.url ?? '/').split('?');
  const headers = Object.entries(request.headers).map(([name, value]) => [name, String(value)]);
  const isBase64Encoded = size > 0 && !TEXT_TYPE.test(request.headers['content-type'] ?? '');
  const event: HttpEvent = {
    rawPath,
    rawQueryString: query.join('?'),
    headers: { ...Object.fromEntries(headers), 'x-forwarded-proto': 'http' },
    requestContext: {
      domainName: request.headers.host ?? '',
      http: { method: request.method ?? 'GET' },
    },
    ...(size > 0 && { body: Buffer.concat(chunks).toString(isBase64Encoded ? 'base64' : 'utf8') }),
    isBase64Encoded,
  };
  const eventSize = Math.max(size, Buffer.byteLength(JSON.stringify(event)));
  return eventSize > EVENT_BYTES_MAX ? undefined : event;
}

function isForeign({ headers }: HttpEvent): boolean {
  try {
    const entries = Object.entries(headers).map(([name, value = '']) => [name, value]);
    rejectForeign(new Headers(Object.fromEntries(entries)), createCrossOrigin([]));
    return false;
  } catch {
    return true;
  }
}

async function invoke(lambda: LambdaClient, event: HttpEvent): Promise<BufferedResponse> {
  const { FunctionError, Payload, LogResult } = await lambda.send(
    new InvokeCommand({ FunctionName, Payload: JSON.stringify(event), LogType: 'Tail' }),
  );
  const result = Payload?.transformToString() ?? '';
  if (FunctionError !== undefined) throw new Error(result);
  const buffered: BufferedResponse = JSON.parse(result);
  if (buffered.statusCode >= 500) console.error(Buffer.from(LogResult ?? '', 'base64').toString());
  return buffered;
}

/** The bundle reads its settings from the environment and the streaming API from a global. */
function loadBundle(environment: Record<string, string>, timeoutMs: number): Respond {
  Object.assign(process.env, environment);
  globalThis.awslambda = {
    ...globalThis.awslambda,
    streamifyResponse: (handler) => handler,
    HttpResponseStream: {
      from(response: ServerResponse, { statusCode, headers }) {
        response.writeHead(statusCode, headers).flushHeaders();
        return response;
      },
    },
  };
  const { handler }: { handler: StreamHandler } = createRequire(ROOT)('./dist/api.js');
  return (event, response) => {
    const deadlineMs = performance.now() + timeoutMs;
    return handler(event, response, {
      awsRequestId: randomUUID(),
      callbackWaitsForEmptyEventLoop: false,
      getRemainingTimeInMillis: () => deadlineMs - performance.now(),
    });
  };
}
