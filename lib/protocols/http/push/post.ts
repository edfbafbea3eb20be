/**
 * Sends one POST over a pool of keep-alive connections. It never retries or follows a redirect, and its own agents
 * ignore proxy variables (SPEC PU5). A failure before a connection exists is reported apart from one after it,
 * because only then can the handler have run.
 */

import {
  type ClientRequestArgs,
  Agent as HttpAgent,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request,
} from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { connect, isIP, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { CallResult } from '../../../core/push/target.ts';
import { limitSendBuffers } from '../../../system/send-buffers.ts';
import { FAILURE_STATUS } from '../../../wire/failure-status.ts';
import { asFields } from '../../../wire/fields.ts';
import { REPORT_PATTERN } from './failure-report.ts';
import type { Payload } from './payloads.ts';

export interface Answer {
  readonly kind: 'answer';
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly isTruncated: boolean;
  /** Whether the whole of a truncated body seems to report failures. */
  readonly hasReport: boolean;
}

export type Outcome = Answer | Extract<CallResult, { kind: 'failed' | 'unavailable' }>;

export interface Post extends Payload {
  readonly url: URL;
  /** Ends the call. Its reason, `timeout` or `aborted`, becomes the code. */
  readonly signal: AbortSignal;
}

export interface Peer {
  readonly host: string;
  readonly port: number;
  /** The only addresses that the connection may use. */
  readonly addresses: readonly string[];
}

export type Connector = (peer: Peer) => Socket;

export interface PoolOptions {
  /** Returns the addresses for a new connection, or throws a {@link ConnectError}. */
  addressesOf(host: string, protocol: string): Promise<readonly string[]>;
  readonly connect: Connector;
  /** A connection that was unused for longer is closed. */
  readonly idleMsMax: number;
  nowMs(): number;
}

/** Its message is the result's code. */
export class ConnectError extends Error {}

const RESPONSE_BYTES_MAX = 256 * 1024;
/** Lambda's limit for a result. */
export const SEARCHED_BYTES_MAX = 6 * 1024 * 1024;
/** Longer than any match of the search. */
const OVERLAP_CHARS = 128;
const CONNECT_MS_MAX = 10_000;
/** The status has decided the call, so a slow body must not hold its slot. */
const ERROR_PAGE_MS_MAX = 500;

/** Tries the addresses in turn, alternating between IPv6 and IPv4, without resolving the name again. */
export const connectTo: Connector = ({ host, port, addresses }) => {
  const found = addresses.map((address) => ({ address, family: isIP(address) }));
  return connect({
    host,
    port,
    noDelay: true,
    keepAlive: true,
    // A NAT gateway drops a connection that is silent during a long call.
    keepAliveInitialDelay: 30_000,
    autoSelectFamily: true,
    lookup: (_host, _options, callback) => queueMicrotask(() => callback(null, found)),
  });
};

export function createPost(options: PoolOptions): (post: Post) => Promise<Outcome> {
  const agents = { http: createAgent('http:', options), https: createAgent('https:', options) };
  let activeMs = options.nowMs();
  return async (post) => {
    // A frozen function instance runs no idle timers and does not see its connections close.
    if (Math.abs(options.nowMs() - activeMs) > options.idleMsMax) {
      const idle = Object.values(agents).flatMap(({ freeSockets }) => Object.values(freeSockets));
      for (const socket of idle.flat()) socket?.destroy();
    }
    const outcome = await send(post, post.url.protocol === 'https:' ? agents.https : agents.http);
    activeMs = options.nowMs();
    return outcome;
  };
}

/** The agent hands a socket to a request only once it is connected and its certificate is verified. */
function createAgent(protocol: 'http:' | 'https:', options: PoolOptions): HttpAgent {
  const settings = { keepAlive: true, timeout: options.idleMsMax };
  const agent = protocol === 'https:' ? new HttpsAgent(settings) : new HttpAgent(settings);
  limitSendBuffers(agent);
  const secure = agent.createConnection.bind(agent);
  async function open(target: ClientRequestArgs): Promise<Duplex> {
    const host = target.host ?? '';
    const addresses = await options.addressesOf(host, protocol);
    const socket = options.connect({ host, port: Number(target.port), addresses });
    await established(socket, 'connect', 'connection_failed');
    if (protocol === 'http:') return socket;
    const encrypted = secure({ ...target, socket } as ClientRequestArgs) as Duplex;
    await established(encrypted, 'secureConnect', 'tls_failed');
    return encrypted;
  }
  agent.createConnection = (target, callback) => {
    open(target).then(
      (socket) => callback?.(null, socket),
      (error) => callback?.(error, undefined as never),
    );
    return undefined;
  };
  return agent;
}

function established(socket: Duplex, event: string, code: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string) => {
      clearTimeout(timer);
      socket.destroy();
      reject(new ConnectError(reason));
    };
    const timer = setTimeout(fail, CONNECT_MS_MAX, 'connect_timeout').unref();
    socket.on('error', (error) =>
      fail(asFields(error)['code'] === 'ECONNREFUSED' ? 'connection_refused' : code),
    );
    socket.once(event, () => {
      clearTimeout(timer);
      resolve();
    });
  });
}

function send({ url, headers, body, signal }: Post, agent: HttpAgent): Promise<Outcome> {
  return new Promise((resolve) => {
    let isConnected = false;
    let hasResponse = false;
    let endErrorPage: (() => void) | undefined;
    const sent = request(url, {
      method: 'POST',
      agent,
      headers: { ...headers, 'content-length': body.length },
    });
    const fail = (error?: unknown) => {
      endErrorPage?.();
      const reason = signal.aborted ? String(signal.reason) : 'connection_reset';
      if (isConnected && reason !== 'aborted') resolve({ kind: 'failed', code: reason });
      else resolve({ kind: 'unavailable', code: unsentCode(error, reason) });
      sent.destroy();
    };
    signal.addEventListener('abort', fail);
    sent.on('socket', () => {
      isConnected = true;
    });
    sent.on('error', fail).on('close', () => hasResponse || fail());
    sent.on('response', (response) => {
      hasResponse = true;
      const finish = read(response.on('error', fail), resolve);
      if (Number(response.statusCode) < 300) return;
      // The status decides, whatever becomes of the body.
      endErrorPage = finish;
      // Its body may be a list of failures, which gets as much time as that of a 200.
      if (response.statusCode === FAILURE_STATUS) return;
      const timer = setTimeout(fail, ERROR_PAGE_MS_MAX);
      response.on('close', () => clearTimeout(timer));
    });
    sent.end(body);
  });
}

function unsentCode(error: unknown, reason: string): string {
  if (error instanceof ConnectError) return error.message;
  return { aborted: 'aborted', timeout: 'connect_timeout' }[reason] ?? 'connection_failed';
}

/** Returns a function that resolves with what has been read so far. */
function read(response: IncomingMessage, resolve: (answer: Answer) => void): () => void {
  const { statusCode: status = 0, headers } = response;
  // A compressed body cannot be searched as it arrives.
  const keptMax =
    status < 300 && headers['content-encoding'] ? SEARCHED_BYTES_MAX : RESPONSE_BYTES_MAX;
  const pieces: Buffer[] = [];
  let [bytes, searched, hasReport] = [0, '', false];
  const finish = () => {
    const body = Buffer.concat(pieces, Math.min(bytes, keptMax));
    resolve({
      kind: 'answer',
      status,
      headers,
      body,
      hasReport,
      isTruncated: bytes > keptMax,
    });
  };
  response.on('end', finish);
  response.on('data', (piece: Buffer) => {
    if (bytes <= keptMax) pieces.push(piece);
    bytes += piece.length;
    if (bytes <= keptMax) return;
    searched =
      searched.slice(-OVERLAP_CHARS) +
      (searched ? piece : Buffer.concat(pieces)).toString('latin1');
    hasReport ||= REPORT_PATTERN.test(searched);
    if (status < 300 && !hasReport && bytes <= SEARCHED_BYTES_MAX) return;
    finish();
    response.destroy();
  });
  return finish;
}
