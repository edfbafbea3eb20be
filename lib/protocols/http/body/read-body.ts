/** Reads a request body, enforcing its size limit before and during decompression (SPEC P6). */
import { promisify } from 'node:util';
import { gunzip, inflateRaw, inflate as inflateZlib, zstdDecompress } from 'node:zlib';
import { REQUEST_BYTES_MAX } from '../../../core/log/limits.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { type BodyBudget, FREE_BYTES_MAX } from '../shared/body-budget.ts';

export interface BufferedBody {
  readonly bytes: Uint8Array;
  /** Returns the memory to the budget. */
  release(): void;
}

/** Takes and returns lower-case names. */
export interface RequestHeaders extends Pick<Headers, 'get' | 'has'> {
  keys(): Iterable<string>;
}

/** The part of `Request` that routes use. */
export interface PlainRequest extends Pick<Request, 'method' | 'url' | 'signal'> {
  readonly body: AsyncIterable<Uint8Array> | null;
  readonly headers: RequestHeaders;
  bytes(): Uint8Array | Promise<Uint8Array>;
}

export interface BodySource {
  readonly raw: PlainRequest;
  readonly bodies: BodyBudget;
}

/** An oversized body is drained up to this size, or the client would see a connection reset instead of 413. */
const SENT_BYTES_MAX = 4 * REQUEST_BYTES_MAX;

interface Inflated {
  readonly buffer: Buffer;
  /** `bytesWritten` counts the input bytes consumed. */
  readonly engine: { readonly bytesWritten: number };
}

const INFLATE: {
  readonly [encoding: string]: (body: Uint8Array, options: object) => Promise<unknown>;
} = {
  gzip: promisify(gunzip),
  // Otherwise a last frame that ends within its first bytes counts as read.
  zstd: (body, options) =>
    promisify(zstdDecompress)(body, { ...options, rejectGarbageAfterEnd: true }),
  // HTTP specifies the zlib format, but some clients omit its header.
  deflate: (body, options) =>
    promisify(hasZlibHeader(body) ? inflateZlib : inflateRaw)(body, options),
};

function hasZlibHeader([method = 0, flags = 0]: Uint8Array): boolean {
  return (method & 0x0f) === 8 && (method * 256 + flags) % 31 === 0;
}

export async function readBody(
  { raw: request, bodies: budget }: BodySource,
  limit = REQUEST_BYTES_MAX,
): Promise<BufferedBody> {
  rejectTransferCoding(request);
  const encoding = contentEncoding(request);
  const length = declaredLength(request);
  if (length !== undefined && length > limit) await rejectLong(request, length, limit);
  if (encoding === undefined && length !== undefined && length <= FREE_BYTES_MAX) {
    const bytes = request.bytes();
    return {
      bytes: bytes instanceof Promise ? await bytes.catch(incompleteBody) : bytes,
      release() {},
    };
  }

  // A body of unknown length uses the budget only once it grows large.
  const expected = encoding === undefined ? (length ?? 0) : limit;
  const hold = { release: await budget.acquire(expected) };
  const release = () => hold.release();
  try {
    const sent =
      length === undefined
        ? await receiveStream(request.body, limit, async () => {
            if (expected === 0) hold.release = await budget.acquire(limit);
          })
        : await request.bytes();
    return { bytes: encoding === undefined ? sent : await inflate(sent, encoding, limit), release };
  } catch (error) {
    release();
    return incompleteBody(error);
  }
}

async function rejectLong(request: PlainRequest, length: number, limit: number): Promise<never> {
  if (length <= SENT_BYTES_MAX) await discard(request.body);
  throw tooLarge(limit, length);
}

function incompleteBody(cause: unknown): never {
  if (cause instanceof LogError) throw cause;
  throw new LogError('the connection closed before the body was complete', {
    code: 'invalid_request',
    cause,
  });
}

/** Node decodes only `chunked`; a body with another coding would be stored encoded. */
function rejectTransferCoding({ headers }: PlainRequest): void {
  const coding = headers.get('transfer-encoding')?.trim().toLowerCase() ?? 'chunked';
  if (coding === 'chunked') return;
  throw new LogError(
    `Transfer-Encoding ${JSON.stringify(coding.slice(0, 64))} is not supported; use chunked`,
    { code: 'unsupported_media_type', details: { field: 'Transfer-Encoding' } },
  );
}

function contentEncoding({ headers }: PlainRequest): string | undefined {
  const encoding = headers.get('content-encoding')?.trim().toLowerCase() ?? 'identity';
  if (encoding === 'identity' || encoding === '') return undefined;
  if (Object.hasOwn(INFLATE, encoding)) return encoding;
  throw new LogError(
    `Content-Encoding ${JSON.stringify(encoding.slice(0, 64))} is not supported; use gzip, deflate, zstd or none`,
    { code: 'unsupported_media_type', details: { field: 'Content-Encoding' } },
  );
}

function declaredLength({ headers }: PlainRequest): number | undefined {
  if (headers.get('transfer-encoding') !== null) return undefined;
  const length = headers.get('content-length');
  return length === null ? undefined : Number(length);
}

async function discard(body: PlainRequest['body']): Promise<void> {
  try {
    for await (const _ of body ?? []);
  } catch (cause) {
    incompleteBody(cause);
  }
}

/** Awaits `grows` once, when the body exceeds `FREE_BYTES_MAX`. */
async function receiveStream(
  body: PlainRequest['body'],
  limit: number,
  grows: () => Promise<void>,
): Promise<Uint8Array> {
  if (body === null) return new Uint8Array();
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const part of body) {
    if (size <= FREE_BYTES_MAX && size + part.byteLength > FREE_BYTES_MAX) await grows();
    size += part.byteLength;
    if (size <= limit) parts.push(part);
    if (size > SENT_BYTES_MAX) break;
  }
  if (size > limit) throw tooLarge(limit, size);
  return Buffer.concat(parts);
}

/** Decodes all input. A decoder stops at trailing bytes, which would drop them. */
async function inflate(sent: Uint8Array, encoding: string, limit: number): Promise<Uint8Array> {
  let decoded: Inflated;
  try {
    decoded = (await INFLATE[encoding]?.(sent, { info: true, maxOutputLength: limit })) as Inflated;
  } catch (cause) {
    if (cause instanceof RangeError) throw tooLarge(limit, limit + 1);
    throw notEncoded(`the body is not valid ${encoding}`, cause);
  }
  if (decoded.engine.bytesWritten === sent.length) return decoded.buffer;
  throw notEncoded(`the body is not valid ${encoding}: other bytes follow its end`);
}

function notEncoded(message: string, cause?: unknown): LogError {
  return new LogError(message, {
    code: 'invalid_request',
    details: { field: 'Content-Encoding' },
    cause,
  });
}

export function tooLarge(limit: number, actual: number): LogError {
  const reported = Number.isSafeInteger(actual) && { actual };
  return new LogError(`the body exceeds this request's limit of ${limit} bytes`, {
    code: 'request_too_large',
    details: { limit, ...reported },
  });
}

export function essence(contentType: string): string {
  const end = contentType.indexOf(';');
  return (end < 0 ? contentType : contentType.slice(0, end)).trim().toLowerCase();
}
