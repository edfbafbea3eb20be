/**
 * Sends one request over `fetch`, with a timeout and no retries. Throws {@link ClientError} on failure and the signal's
 * reason on abort.
 */
import type { SideEffects } from '../../wire/error-codes.ts';
import { type LinkedAbort, linkAbort } from '../../wire/linked-abort.ts';
import { ClientError } from '../shared/client-error.ts';
import { type Timer, within } from '../shared/timer.ts';
import { answerError, FOREIGN_ANSWER } from './problem.ts';
import { isPageForPublish, notWritten, withRedirectAdvice } from './redirects.ts';

export type ClientHeaders = { readonly [name: string]: string };

export interface TransportOptions {
  /** Without a trailing slash. */
  readonly url: string;
  readonly fetch: typeof fetch;
  /** Called before every request. */
  readonly headers: () => ClientHeaders | Promise<ClientHeaders>;
  readonly timeoutMs: number;
  readonly timer: Timer;
  readonly onTimeout?: () => void;
}

export interface ClientRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  /** URL-encoded, starting with `/v1`. */
  readonly path: string;
  /** Undefined values are left out. */
  readonly query?: { readonly [name: string]: string | number | boolean | undefined };
  readonly headers?: ClientHeaders;
  /** The result of the client's `headers`, if the caller has it already. */
  readonly clientHeaders?: ClientHeaders | undefined;
  readonly body?: Uint8Array<ArrayBuffer>;
  /** Marks a read-only POST. */
  readonly changesNothing?: boolean;
  readonly signal: AbortSignal;
  /** The long-poll duration, which is added to the timeout. */
  readonly waitMs?: number;
  /** Shortens the timeout. */
  readonly patienceMs?: number | undefined;
}

export interface WholeAnswer {
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

/** A streaming response that the caller must close. */
export interface OpenAnswer {
  readonly response: Response;
  close(): void;
}

export interface Transport {
  exchange(request: ClientRequest): Promise<WholeAnswer>;
  /** Resolves when the response headers arrive. */
  open(request: ClientRequest): Promise<OpenAnswer>;
  /** Whether the last complete response came from a function (SPEC LR8). */
  isWaitBilled?(): boolean;
}

/** Whether the server at the client's URL has proved to be Varve. */
interface Peer {
  hasAnswered: boolean;
}

export function createTransport(options: TransportOptions): Transport {
  let isWaitBilled = false;
  const peer: Peer = { hasAnswered: false };
  return {
    isWaitBilled: () => isWaitBilled,
    async exchange(request) {
      return await withTimeout(options, request, async (abort) => {
        const response = await send({ options, peer }, request, abort);
        const bytes = new Uint8Array(await response.arrayBuffer());
        abort.end();
        isWaitBilled = response.headers.get('varve-wait-billed') === 'true';
        return { headers: response.headers, bytes };
      });
    },
    async open(request) {
      return await withTimeout(options, request, async (abort) => {
        const response = await send({ options, peer }, request, abort);
        return { response, close: () => abort.end() };
      });
    },
  };
}

const TIMED_OUT = 'timed out after';

export function isTimeout(error: unknown): boolean {
  return (
    error instanceof ClientError &&
    isError(error.cause) &&
    error.cause.message.startsWith(TIMED_OUT)
  );
}

/** Aborts the connection on failure or timeout. */
async function withTimeout<Result>(
  { timeoutMs, timer, onTimeout }: TransportOptions,
  request: ClientRequest,
  work: (abort: LinkedAbort) => Promise<Result>,
): Promise<Result> {
  const { signal, waitMs = 0, patienceMs = timeoutMs } = request;
  const abort = linkAbort(signal);
  const ms = Math.min(timeoutMs, patienceMs) + waitMs;
  const fault = `${TIMED_OUT} ${ms} ms`;
  try {
    return await within({ timer, ms, signal, fault }, work(abort));
  } catch (error) {
    abort.end();
    signal.throwIfAborted();
    if (error instanceof ClientError) throw error;
    const failure = connectionError(error, request);
    if (isTimeout(failure)) onTimeout?.();
    throw failure;
  }
}

async function send(
  { options, peer }: { readonly options: TransportOptions; readonly peer: Peer },
  request: ClientRequest,
  { signal }: LinkedAbort,
): Promise<Response> {
  signal.throwIfAborted();
  const { method, headers, body } = request;
  const url = address(options.url, request);
  const response = await options.fetch(url, {
    method,
    headers: { ...(request.clientHeaders ?? (await options.headers())), ...headers },
    ...(body && { body }),
    signal,
  });
  if (isPageForPublish(request, response)) throw notWritten('the result of a publish');
  // Every answer of Varve has this header. A mock has none, and neither has a proxy's maintenance page.
  const isMarked = response.headers.has('x-request-id');
  if (response.ok && (isMarked || !peer.hasAnswered)) {
    peer.hasAnswered = isMarked;
    return response;
  }
  const { status } = response;
  const text = await response.text();
  const error = answerError({
    url,
    status,
    headers: response.headers,
    text,
    changes: mayChange(request),
    hasAnswered: peer.hasAnswered,
  });
  if (isMarked && error.code !== FOREIGN_ANSWER) peer.hasAnswered = true;
  // Not rejected up front, because a gateway stage may itself be named v1.
  if (error.code === 'not_found' && options.url.endsWith('/v1')) {
    throw new ClientError(
      'route not found; remove /v1 from url, because the client adds it',
      error,
    );
  }
  throw withRedirectAdvice(error, request, response);
}

function address(url: string, { path, query = {} }: ClientRequest): string {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) parameters.append(name, String(value));
  }
  const text = parameters.toString();
  return `${url}${path}${text && `?${text}`}`;
}

/** Rejects names that URL normalization would remove (SPEC P9). */
export function streamPath(stream: string, ...rest: readonly string[]): string {
  return ['/v1/streams', ...[stream, ...rest].map(pathSegment)].join('/');
}

export function superStreamPath(name: string, ...rest: readonly string[]): string {
  return ['/v1/super-streams', ...[name, ...rest].map(pathSegment)].join('/');
}

export function pathSegment(name: string): string {
  if (
    typeof name === 'string' &&
    name !== '' &&
    name !== '.' &&
    name !== '..' &&
    name.isWellFormed()
  ) {
    return encodeURIComponent(name);
  }
  throw new ClientError(
    `invalid name ${JSON.stringify(name)}: must be a non-empty, valid Unicode string other than "." and ".."`,
    { code: 'invalid_name' },
  );
}

/** A read has side effects only when it commits an offset. */
function mayChange({ method, changesNothing, query }: ClientRequest): boolean {
  return method === 'GET' ? query?.['commit'] !== undefined : changesNothing !== true;
}

function connectionError(cause: unknown, request: ClientRequest): ClientError {
  const isHarmless = !mayChange(request) || wasNotSent(cause);
  const sideEffects: SideEffects = isHarmless ? 'none' : 'possible';
  const reason = sideEffects === 'none' ? '' : ', and the request may have taken effect';
  return new ClientError(`no response: ${describe(cause)}${reason}`, {
    code: 'connection_failed',
    retryable: true,
    sideEffects,
    cause,
  });
}

/** These errors occur before any byte is sent. After any other, the request may have arrived. */
const NOT_SENT = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'UND_ERR_CONNECT_TIMEOUT',
  // Older versions of Bun.
  'ConnectionRefused',
]);

/** Deno's errors have no code, but name the step that failed. A URL in them has no spaces. */
const DENO_CONNECT_ERROR = /^error sending request .*: client error \(Connect\)/;

interface NetworkError extends Error {
  readonly code?: unknown;
  readonly syscall?: unknown;
}

/** `instanceof` fails for an error of another realm, as those of `fetch` are under Jest. */
function isError(value: unknown): value is NetworkError {
  return typeof value === 'object' && value !== null && 'message' in value && 'name' in value;
}

function wasNotSent(error: unknown): boolean {
  if (!isError(error)) return false;
  return (
    NOT_SENT.has(String(error.code)) ||
    error.syscall === 'connect' ||
    DENO_CONNECT_ERROR.test(error.message) ||
    wasNotSent(error.cause)
  );
}

/** Includes the cause, because "fetch failed" is uninformative. */
function describe(cause: unknown): string {
  if (!isError(cause)) return String(cause);
  const inner = isError(cause.cause) ? ` (${cause.cause.message || cause.cause.name})` : '';
  return `${cause.message}${inner}`;
}
