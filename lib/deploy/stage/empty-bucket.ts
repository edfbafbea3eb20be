/** Empties a bucket, so that it can be deleted. */

import {
  DeleteObjectsCommand,
  ListObjectVersionsCommand,
  type ObjectIdentifier,
  paginateListObjectsV2,
  type S3Client,
} from '@aws-sdk/client-s3';
import { asFields } from '../../wire/fields.ts';

interface BucketAddress {
  readonly Bucket: string;
  readonly ExpectedBucketOwner?: string;
}

/**
 * Throws if S3 keeps an object. A bucket with suspended versioning counts as versioned, because it has delete
 * markers. An unversioned one needs no permissions for versions.
 */
export async function emptyBucket(
  client: S3Client,
  bucket: BucketAddress,
  kind: 'versioned' | 'unversioned',
): Promise<void> {
  const list = kind === 'versioned' ? remainingVersions : currentObjects;
  try {
    for await (const Objects of list(client, bucket)) {
      // S3 reports the failure of single objects in a successful response.
      const result = await client.send(
        new DeleteObjectsCommand({ ...bucket, Delete: { Objects } }),
      );
      const [kept] = result.Errors ?? [];
      if (kept) throw new Error(`cannot empty ${bucket.Bucket}: ${kept.Key}: ${kept.Message}`);
    }
  } catch (error) {
    ignoreMissingBucket(error);
  }
}

/** An earlier removal can have failed after deleting the bucket. */
export function ignoreMissingBucket(error: unknown): void {
  if (asFields(error)['name'] !== 'NoSuchBucket') throw error;
}

async function* currentObjects(
  client: S3Client,
  bucket: BucketAddress,
): AsyncGenerator<ObjectIdentifier[]> {
  // The paginator writes its token into the input.
  for await (const { Contents = [] } of paginateListObjectsV2({ client }, { ...bucket }))
    if (Contents.length > 0) yield Contents.map(({ Key }) => ({ Key }));
}

/** Lists the first page until it is empty, so the caller must delete each page. */
async function* remainingVersions(
  client: S3Client,
  bucket: BucketAddress,
): AsyncGenerator<ObjectIdentifier[]> {
  for (;;) {
    const page = await client.send(new ListObjectVersionsCommand(bucket));
    const versions = [...(page.Versions ?? []), ...(page.DeleteMarkers ?? [])];
    if (versions.length === 0) return;
    yield versions.map(({ Key, VersionId }) => ({ Key, VersionId }));
  }
}
