/**
 * The object store interface. Each object is written once under a unique name and never modified
 * (PROTOCOL, invariant 3). Failures throw StoreError, and so does a request whose signal aborts.
 */
import { type Ulid, ulidTimeMs } from '../../format/ulid.ts';
import { type StoreError, unavailableError } from '../../ports/store-error.ts';

/** For this long after versioning is enabled on a bucket, S3 may report new objects as missing. */
const NEW_OBJECT_MS = 15 * 60_000;

/** Whether a 404 for the object with this id may be temporary. */
export function isNewObject(ulid: Ulid, nowMs: number): boolean {
  return Math.abs(nowMs - ulidTimeMs(ulid)) < NEW_OBJECT_MS;
}

export function notYetReadable(name: string): StoreError {
  const message = `object ${name} was stored recently and is not readable yet`;
  return unavailableError(message);
}

export interface ObjectPage {
  /** Sorted by UTF-8 bytes. */
  readonly names: readonly string[];
  /** There may be more, even after an empty page: pass this as `page`. */
  readonly next?: string;
}

export interface Objects {
  /**
   * Succeeds if the object exists, since only an earlier attempt of this put can have written it.
   */
  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;

  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>;

  /** Reads [start, end). `end` must not exceed the object's size. */
  getRange(
    name: string,
    range: { readonly start: number; readonly end: number },
  ): Promise<Uint8Array | undefined>;

  /** `page` is the `next` of an earlier page, or a name to start after. */
  list(query: { readonly prefix: string; readonly page?: string }): Promise<ObjectPage>;

  /** Ignores missing objects. Except for a request, the store first checks that its table was not replaced. */
  deleteMany(names: readonly string[], cause?: 'request'): Promise<void>;

  presignedUrl(name: string, expiresSeconds: number): Promise<string>;
}

export async function* objectNames(objects: Objects, prefix: string): AsyncGenerator<string> {
  let page: string | undefined;
  do {
    const found = await objects.list({ prefix, ...(page !== undefined && { page }) });
    yield* found.names;
    page = found.next;
  } while (page !== undefined);
}
