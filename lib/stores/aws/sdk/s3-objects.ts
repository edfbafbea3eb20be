/**
 * Objects on S3. Puts are conditional, so a retry never overwrites and a failed precondition counts
 * as success. A failed put has no visible effect, because nothing references the object yet.
 */
import {
  GetObjectCommand,
  ListObjectsV2Command,
  type ListObjectsV2Output,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { assert } from '../../../core/assert.ts';
import type { Clock } from '../../../ports/clock.ts';
import { corruptError } from '../../../ports/store-error.ts';
import { type ObjectPage, type Objects, RESENT_DELETIONS_MAX } from '../shared/objects.ts';
import type { AwsCalls } from './aws-call.ts';
import { errorOf, failureOf } from './aws-error.ts';
import type { AwsMetrics } from './aws-metrics.ts';
import { createDeleteObjects } from './delete-objects.ts';
import { createHedgedGet, rangeSizeClass, type SizeClass } from './hedged-get.ts';

export interface S3Options {
  readonly client: () => S3Client;
  readonly bucket: string;
  readonly calls: AwsCalls;
  readonly metrics: AwsMetrics;
  readonly clock: Clock;
}

/** Distinguishes a continuation token from an object name in a listing position. */
const TOKEN_MARK = '?token=';

export function createS3Objects(options: S3Options): Objects {
  return {
    put: createPut(options),
    ...createReads(options),
    list: createList(options),
    deleteMany: createDeleteMany(options),
    presignedUrl: createPresignedUrl(options),
  };
}

function createPut({ client, bucket, calls }: S3Options): Objects['put'] {
  const putObject = calls.operation('s3', 'PutObject');
  return async (name, bytes, signal) => {
    const command = new PutObjectCommand({
      Bucket: bucket,
      Key: name,
      Body: bytes,
      ContentLength: bytes.byteLength,
      IfNoneMatch: '*',
      ChecksumAlgorithm: 'CRC32',
    });
    await putObject<object>({
      effect: 'none',
      signal,
      recover: (error) => (isNamed(error, 'PreconditionFailed') ? { response: {} } : undefined),
      send: (abortSignal) => client().send(command, { abortSignal }),
    });
  };
}

function createReads({ client, bucket, calls, metrics, clock }: S3Options) {
  const getObject = calls.operation('s3', 'GetObject');
  const hedged = createHedgedGet({ clock, hedged: metrics.hedgedGets });

  function read(
    { Key, Range }: { readonly Key: string; readonly Range?: string },
    sizeClass: SizeClass,
    signal?: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    const command = new GetObjectCommand({ Bucket: bucket, Key, Range });
    return getObject<Uint8Array | undefined>({
      effect: 'none',
      signal,
      recover: (error) => {
        if (isNamed(error, 'NoSuchKey')) return { response: undefined };
        // The range begins at or after the object's end.
        return isNamed(error, 'InvalidRange') ? { response: new Uint8Array() } : undefined;
      },
      send: (attempt) =>
        hedged.run(sizeClass, attempt, async (abortSignal) => {
          const { Body } = await client().send(command, { abortSignal });
          return await Body?.transformToByteArray();
        }),
    });
  }

  const reads: Pick<Objects, 'get' | 'getRange'> = {
    get: (name, signal) => read({ Key: name }, 'whole', signal),
    async getRange(name, { start, end }) {
      assert(start >= 0 && start < end, () => `bytes [${start}, ${end}) of an object`);
      const bytes = await read(
        { Key: name, Range: `bytes=${start}-${end - 1}` },
        rangeSizeClass(end - start),
      );
      if (bytes === undefined || bytes.byteLength === end - start) return bytes;
      throw corruptError(`object ${name} ends before byte ${end}`);
    },
  };
  return reads;
}

function createList({ client, bucket, calls }: S3Options): Objects['list'] {
  const listObjects = calls.operation('s3', 'ListObjectsV2');
  return async function list({ prefix, page }): Promise<ObjectPage> {
    const token = page?.startsWith(TOKEN_MARK) ? page.slice(TOKEN_MARK.length) : undefined;
    const position = token === undefined ? { StartAfter: page } : { ContinuationToken: token };
    const command = new ListObjectsV2Command({ Bucket: bucket, Prefix: prefix, ...position });
    const listed = await listObjects<ListObjectsV2Output | undefined>({
      effect: 'none',
      recover: (error) =>
        token && isNamed(error, 'InvalidArgument') ? { response: undefined } : undefined,
      send: (abortSignal) => client().send(command, { abortSignal }),
    });
    // A stored token may no longer be accepted.
    if (listed === undefined) return await list({ prefix });
    const { Contents = [], IsTruncated, NextContinuationToken } = listed;
    const names = Contents.flatMap(({ Key }) => Key ?? []);
    if (!IsTruncated) return { names };
    // A page that covers only delete markers is truncated but empty.
    assert(names.length > 0 || Boolean(NextContinuationToken), 'a listing that cannot continue');
    return { names, next: names.at(-1) ?? `${TOKEN_MARK}${NextContinuationToken}` };
  };
}

function createDeleteMany(options: S3Options): Objects['deleteMany'] {
  const deleteObjects = createDeleteObjects({ ...options, resentKeysMax: RESENT_DELETIONS_MAX });
  return (names) => deleteObjects(names.map((Key) => ({ Key })));
}

function createPresignedUrl({ client, bucket }: S3Options): Objects['presignedUrl'] {
  return async (name, expiresIn) => {
    try {
      const command = new GetObjectCommand({ Bucket: bucket, Key: name });
      return await getSignedUrl(client(), command, { expiresIn });
    } catch (cause) {
      // Presigning sends no request, but credential lookup can fail.
      throw errorOf(failureOf(cause), { operation: 'presigning', sideEffects: 'none', cause });
    }
  };
}

function isNamed(error: unknown, name: string): boolean {
  return error instanceof Error && error.name === name;
}
