/**
 * The object store interface. Each object is written once under a unique name and never modified
 * (PROTOCOL, invariant 3). Failures throw StoreError, and so does a request whose signal aborts.
 */

import { StoreError, unavailableError } from '../../../ports/store-error.ts';
import { type Ulid, ulidTimeMs } from '../../format/ulid.ts';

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

/** A versioned bucket keeps a deleted object behind a delete marker. */
export const UNDELETE_REMEDY =
  'bring it back by removing its delete marker before undelete_days ends';

/** Each key counts towards S3's limit on writes, so resending a larger throttled deletion would crowd out publishes. */
export const RESENT_DELETIONS_MAX = 100;

/** S3 had no capacity for a deletion, some of whose objects may be gone. */
export class ThrottledDeletion extends StoreError {
  constructor(message: string, cause?: unknown) {
    super(message, { kind: 'unavailable', sideEffects: 'possible', cause });
  }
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
   * A bucket's claim is the exception, so its writer reads it afterwards.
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

  /**
   * Ignores missing objects. Except for a request, the store first checks that its table was not replaced.
   * Throws {@link ThrottledDeletion} if S3 throttles it, and at once for more than {@link RESENT_DELETIONS_MAX} names.
   */
  deleteMany(names: readonly string[], cause?: 'request'): Promise<void>;

  presignedUrl(name: string, expiresSeconds: number): Promise<string>;
}

/** For deletions that no later run repeats: each part is small enough to be sent again after throttling. */
export async function deleteInParts(
  objects: Objects,
  names: readonly string[],
  cause?: 'request',
): Promise<void> {
  for (let at = 0; at < names.length; at += RESENT_DELETIONS_MAX)
    await objects.deleteMany(names.slice(at, at + RESENT_DELETIONS_MAX), cause);
}

export async function* objectNames(
  objects: Objects,
  prefix: string,
  startAfter?: string,
): AsyncGenerator<string> {
  let page = startAfter;
  do {
    const found = await objects.list({ prefix, ...(page !== undefined && { page }) });
    yield* found.names;
    page = found.next;
  } while (page !== undefined);
}
