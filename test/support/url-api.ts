/**
 * The HTTP API over a socket. Paths are sent without normalisation, and requests are signed if credentials are given.
 * Closing deletes all resources, so only one test at a time may use a URL.
 */
import * as http from 'node:http';
import * as https from 'node:https';
import { Readable } from 'node:stream';
import { expect } from 'vitest';
import { type Api, acceptingLoss, type CallOptions, sentOf } from './api.ts';
import { type Signing, signedHeaders } from './lambda/signed-headers.ts';
import { removeAll } from './remove-all.ts';

/** A tolerance of 50 s: enough for clock skew and a busy machine, but not for a stopped clock. */
const TIME_DIGITS = -5;
const WITHOUT_BODY: readonly number[] = [204, 304];
/** Headers added by the connection or the ingress. */
const ADDED = /^(?:connection|content-length|date|keep-alive|transfer-encoding|x-amzn-.*)$/;

export interface UrlApiOptions {
  /** Includes the deployment's path prefix. */
  readonly url: string;
  readonly signing?: Signing;
}

export function createUrlApi({ url, signing }: UrlApiOptions): Api {
  const { protocol, host, hostname, port, pathname } = new URL(url);
  const { Agent, request } = protocol === 'https:' ? https : http;
  const prefix = pathname.replace(/\/$/, '');
  const agent = new Agent({ keepAlive: true });
  let hasWritten = false;

  const open = async (line: string, options: CallOptions = {}) => {
    const { method, headers, body, ...sent } = sentOf(line, options);
    const path = `${prefix}${sent.path}`;
    const signed = signing && signedHeaders({ method, host, path, body }, signing);
    const outgoing = request({
      agent,
      hostname,
      port,
      method,
      path,
      headers: { ...headers, ...signed, ...(body && { 'content-length': String(body.length) }) },
      ...(options.signal && { signal: options.signal }),
    });
    outgoing.end(body);
    const answer = toResponse(await answerOf(outgoing), method);
    if (answer.ok && method !== 'GET' && method !== 'HEAD') hasWritten = true;
    return answer;
  };
  const call = acceptingLoss(open);
  return {
    open,
    call,
    timeNow: () => expect.closeTo(Date.now(), TIME_DIGITS),
    async close() {
      if (hasWritten) await removeAll(call);
      agent.destroy();
    },
  };
}

function answerOf(outgoing: http.ClientRequest): Promise<http.IncomingMessage> {
  return new Promise((resolve, reject) => {
    outgoing.once('error', reject);
    outgoing.once('response', resolve);
  });
}

function toResponse(incoming: http.IncomingMessage, method: string): Response {
  const { statusCode: status = 0 } = incoming;
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(incoming.headersDistinct)) {
    if (!ADDED.test(name)) for (const value of values) headers.append(name, value);
  }
  if (method !== 'HEAD' && !WITHOUT_BODY.includes(status)) {
    return new Response(Readable.toWeb(incoming), { status, headers });
  }
  incoming.resume();
  return new Response(null, { status, headers });
}
