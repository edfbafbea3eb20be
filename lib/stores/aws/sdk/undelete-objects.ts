/** Brings back the objects of a versioned bucket that were deleted after a restore point. */
import {
  ListObjectVersionsCommand,
  type ListObjectVersionsOutput,
  type ObjectIdentifier,
} from '@aws-sdk/client-s3';
import type { Undelete } from '../restore/undelete-referenced.ts';
import { createDeleteObjects } from './delete-objects.ts';
import type { S3Options } from './s3-objects.ts';

/** Covers the whole seconds of S3's times, and a restore point that is not exact. */
const MARGIN_MS = 60_000;

interface Position {
  readonly KeyMarker: string;
  readonly VersionIdMarker?: string | undefined;
}

export function createUndelete(
  { client, bucket: Bucket, calls }: Pick<S3Options, 'client' | 'bucket' | 'calls'>,
  sinceMs: number,
): Undelete {
  const listVersions = calls.operation('s3', 'ListObjectVersions');
  const deleteObjects = createDeleteObjects({ client, bucket: Bucket, calls });

  async function findMarkers(
    Prefix: string,
    stems: readonly string[],
  ): Promise<ObjectIdentifier[]> {
    const markers: ObjectIdentifier[] = [];
    let left = stems;
    let page: ListObjectVersionsOutput = {};
    while (left[0] !== undefined) {
      const position = nextPosition(left[0], page);
      const command = new ListObjectVersionsCommand({ Bucket, Prefix, ...position });
      page = await listVersions({
        effect: 'none',
        send: (abortSignal) => client().send(command, { abortSignal }),
      });
      markers.push(...wantedMarkers(page, left, sinceMs));
      left = stemsAfter(page, left);
    }
    return markers;
  }

  return async (prefix, stems) => {
    // All are listed first, because a listing cannot continue from a marker that is gone.
    const markers = await findMarkers(prefix, stems);
    await deleteObjects(markers);
    return markers.length;
  };
}

function wantedMarkers(
  { DeleteMarkers = [] }: ListObjectVersionsOutput,
  stems: readonly string[],
  sinceMs: number,
): ObjectIdentifier[] {
  const wanted = new Set(stems);
  const lengths = [...new Set(stems.map(({ length }) => length))];
  const hasStem = (key: string): boolean =>
    lengths.some((length) => wanted.has(key.slice(0, length)));
  return DeleteMarkers.filter(
    ({ Key = '', LastModified }) => Number(LastModified) >= sinceMs - MARGIN_MS && hasStem(Key),
  ).map(({ Key, VersionId }) => ({ Key, VersionId }));
}

function stemsAfter(
  { IsTruncated, NextKeyMarker: last = '' }: ListObjectVersionsOutput,
  stems: readonly string[],
): readonly string[] {
  return IsTruncated ? stems.filter((stem) => stem > last || last.startsWith(stem)) : [];
}

/** Skips ahead to the stem, unless the page has already reached it. */
function nextPosition(
  stem: string,
  { NextKeyMarker = '', NextVersionIdMarker }: ListObjectVersionsOutput,
): Position {
  // A listing starts after its marker, and the stem can be a whole name.
  const before = stem.slice(0, -1);
  if (before > NextKeyMarker) return { KeyMarker: before };
  return { KeyMarker: NextKeyMarker, VersionIdMarker: NextVersionIdMarker };
}
