/**
 * The fast path for publishes to a stream: one small raw message, or a batch from the client library. Routing, the
 * general checks and the choice of a parser would make a small publish about 30% slower.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { type BuiltBatch, bodyBatch } from '../../../services/publish/batch-builder.ts';
import { isFirstPublish, publishMessages } from '../../../services/publish/publish-messages.ts';
import { checkPublishedStream } from '../../../services/streams/check-settings.ts';
import { MESSAGES_TYPE } from '../../../wire/frame.ts';
import { clientKey } from '../access/guard.ts';
import { parseBinaryBatch } from '../body/binary-batch.ts';
import { checkUntypedBody } from '../body/parse-publish.ts';
import { PublishBuilder } from '../body/publish-builder.ts';
import { publishRequest } from '../body/publish-options.ts';
import { requestIdempotency } from '../body/request-idempotency.ts';
import { pathTemplate } from '../openapi/parameters.ts';
import { publishRoute } from '../publish/publish.routes.ts';
import { serializePublish, warnOfDeduplication, warnSkipped } from '../publish/publish.schemas.ts';
import { FREE_BYTES_MAX } from '../shared/body-budget.ts';
import { reportedError } from '../shared/not-found.ts';
import { parametersOf } from '../shared/path-parameters.ts';
import { problemResponse } from '../shared/problem.ts';
import type { HttpOptions } from '../shared/request.ts';
import { timedComponents } from '../shared/request-timing.ts';
import { responseHeaders } from '../shared/response.ts';
import { Warnings } from '../shared/warnings.ts';
import { createRecognizer, type FastRequest } from './fast-request.ts';

/** Handles the request and returns true, or leaves it untouched. */
export type FastPath = (incoming: IncomingMessage, outgoing: ServerResponse) => boolean;

/** Calls `collectBuffers` before it reads a large body. */
export function createFastPublish(options: HttpOptions, collectBuffers?: () => void): FastPath {
  const recognize = createRecognizer(options);
  const { inFlight, route } = options.metrics;
  const routeMetrics = route(pathTemplate(publishRoute.path));

  async function respond(request: FastRequest, body: Uint8Array, outgoing: ServerResponse) {
    // A small upload is counted only now, because an aborted one gets no response.
    inFlight.add(1);
    const { status, headers, text } = await publish(request, body, options);
    outgoing.writeHead(status, headers);
    outgoing.end(text);
    inFlight.add(-1);
    routeMetrics.record('POST', status, request.timing.headMs());
  }

  async function handleLarge(
    request: FastRequest,
    incoming: IncomingMessage,
    outgoing: ServerResponse,
  ) {
    // A large upload can take long, so it counts as in flight until `respond` takes over.
    inFlight.add(1);
    incoming.once('close', () => inFlight.add(-1));
    const client = clientKey(request.principal, incoming.socket.remoteAddress);
    const release = await options.bodies.forClient(client).acquire(request.bodyBytes);
    collectBuffers?.();
    receive(
      incoming,
      request.bodyBytes,
      (body) => void respond(request, body, outgoing).then(release),
    );
    // The client can leave during the wait for the budget, or during the upload.
    if (incoming.destroyed) release();
    incoming.once('close', () => incoming.readableEnded || release());
  }

  return (incoming, outgoing) => {
    const request = recognize(incoming);
    if (request === undefined) return false;
    if (request.bodyBytes > FREE_BYTES_MAX) void handleLarge(request, incoming, outgoing);
    else receive(incoming, request.bodyBytes, (body) => void respond(request, body, outgoing));
    return true;
  };
}

/** Never calls back for an aborted upload. */
function receive(
  incoming: IncomingMessage,
  bodyBytes: number,
  done: (body: Uint8Array) => void,
): void {
  const parts: Buffer[] = [];
  incoming.on('data', (part: Buffer) => parts.push(part));
  incoming.on('end', () => {
    const [only] = parts;
    done(only !== undefined && parts.length === 1 ? only : Buffer.concat(parts, bodyBytes));
  });
}

async function publish(request: FastRequest, body: Uint8Array, options: HttpOptions) {
  const { target, contentType, timing } = request;
  try {
    const warnings = new Warnings();
    const built = parseBody(body, contentType, warnings);
    const { stream, create } = target;
    const idempotency = requestIdempotency(built, { header: request.idempotencyKey });
    const append = publishRequest({ stream, create, idempotency }, built, target.options);
    // Skipping leaveStore saves a clock read: the headers are built right after the commit.
    timing.enterStore();
    const published = await publishMessages(options.components, append);
    if (create && isFirstPublish(published))
      warnings.addAll(await checkPublishedStream(options.components, stream));
    if (published.outOfOrder > 0) warnSkipped(warnings, [{ published }]);
    if (built.sentHeaders) warnOfDeduplication(warnings, built, { outcomes: [{ published }] });
    const text = JSON.stringify(Object.assign(serializePublish(published), warnings.fields));
    const own = { 'content-type': 'application/json', 'content-length': sizeOf(text) };
    return { status: 200, headers: responseHeaders(request, own), text };
  } catch (error) {
    return await fail(request, error, options);
  }
}

function parseBody(body: Uint8Array, contentType: string, warnings: Warnings): BuiltBatch {
  if (contentType === MESSAGES_TYPE)
    return parseBinaryBatch(body, new PublishBuilder({ warnings })).built;
  checkUntypedBody(body, contentType);
  return { batch: bodyBatch(body, contentType), messageIds: [], delayed: [] };
}

async function fail(request: FastRequest, error: unknown, options: HttpOptions) {
  const { requestId, timing, extraHeaders } = request;
  const { stream, create } = request.target;
  const { telemetry, metrics } = options;
  const components = timedComponents(options.components, timing);
  const raw = { method: 'POST', url: `http://localhost/v1/streams/${stream}/messages` };
  const required = create ? [] : parametersOf(publishRoute.path);
  const {
    status,
    headers,
    body: text,
  } = problemResponse(await reportedError(error, required, { components, param: () => stream }), {
    requestId,
    timing,
    extraHeaders,
    telemetry,
    metrics,
    raw,
  });
  return { status, headers: { ...headers, 'content-length': sizeOf(text) }, text };
}

function sizeOf(text: string): string {
  return String(Buffer.byteLength(text));
}
