/** Serves a webhook in `node:http`, Express and Fastify, without importing any of them (SPEC LR16). */
import { asFields } from '../../wire/fields.ts';
import { isBytes } from '../publish/outgoing-message.ts';
import { ignored } from '../resources/group-request.ts';
import { invalid } from '../shared/client-error.ts';
import type { Warn } from '../shared/options.ts';
import type { WebhookRequest } from './webhook.ts';

interface IncomingMessage extends AsyncIterable<Uint8Array> {
  readonly headers: { readonly [name: string]: string | readonly string[] | undefined };
  readonly readableEnded: boolean;
}

interface ServerResponse {
  readonly writableEnded: boolean;
  readonly headersSent: boolean;
  readonly once: (event: 'close', listener: () => void) => unknown;
  readonly writeHead: (status: number, headers: { [name: string]: string }) => unknown;
  readonly end: (body: string) => unknown;
}

interface FastifyReply {
  readonly raw: ServerResponse;
  readonly code: (status: number) => unknown;
  readonly type: (contentType: string) => unknown;
  readonly send: (body: string) => unknown;
}

export type NodeRequest = IncomingMessage | { readonly raw: IncomingMessage };
export type NodeResponse = ServerResponse | FastifyReply;

/** A failure becomes a 500, because `node:http` and Express 4 leave a rejection unhandled. */
export async function serveNode(
  request: NodeRequest,
  response: NodeResponse | undefined,
  { answer, warn }: { answer(request: WebhookRequest): Promise<Response>; readonly warn: Warn },
): Promise<void> {
  const outgoing = (asFields(response)['raw'] ?? response) as ServerResponse | undefined;
  if (!response || typeof outgoing?.writeHead !== 'function')
    throw invalid(
      'request',
      'request must be a web Request; in Hono, pass c.req.raw. In Node, Express and Fastify, pass both the request and the response',
    );
  const caller = new AbortController();
  outgoing.once('close', () => {
    if (!outgoing.writableEnded) caller.abort();
  });
  const result = await answer(webRequestOf(request, caller.signal)).catch((error: unknown) => {
    if (!caller.signal.aborted) warn('webhook() failed', error);
    return new Response("webhook() failed; see the receiver's log", { status: 500 });
  });
  const contentType = result.headers.get('content-type') ?? 'text/plain';
  const text = await result.text();
  if (outgoing.headersSent) return;
  if ('raw' in response) {
    response.code(result.status);
    response.type(contentType);
    await response.send(text);
  } else {
    response.writeHead(result.status, { 'content-type': contentType });
    response.end(text);
  }
}

function webRequestOf(request: NodeRequest, signal: AbortSignal): WebhookRequest {
  const incoming = (asFields(request)['raw'] ?? request) as IncomingMessage;
  const headers = new Headers();
  for (const [name, value] of Object.entries(incoming.headers)) {
    // `Headers` refuses the pseudo-headers of HTTP/2.
    if (value !== undefined && !name.startsWith(':')) headers.set(name, String(value));
  }
  const kept = [asFields(request)['rawBody'], asFields(request)['body']].find(isBytes);
  const body = kept ? new Blob([kept.slice()]).stream() : streamOf(incoming);
  const arrayBuffer = () => new Response(body).arrayBuffer();
  return { headers, signal, body, arrayBuffer, bodyUsed: !kept && incoming.readableEnded };
}

function streamOf(incoming: IncomingMessage): ReadableStream {
  const chunks = incoming[Symbol.asyncIterator]();
  const discard = async (): Promise<void> => {
    let step = await chunks.next();
    while (!step.done) step = await chunks.next();
  };
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done) controller.close();
        else controller.enqueue(value);
      },
      // Ending the iterator could reset the connection before the sender has the response.
      cancel: () => discard().catch(ignored),
    },
    { highWaterMark: 0 },
  );
}
