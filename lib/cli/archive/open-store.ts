/** Opens the folder or the bucket that a destination names. */
import { quote } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { FolderStore } from './folder-store.ts';
import type { ArchiveStore } from './stored-files.ts';

/** `region` applies unless the environment names one. */
export async function openStore(
  destination: string,
  env: NodeJS.ProcessEnv,
  region?: string,
): Promise<ArchiveStore> {
  const [, bucket, prefix = ''] = /^s3:\/\/([\w.-]+)(?:\/(.*?)\/*)?$/s.exec(destination) ?? [];
  if (bucket !== undefined) {
    // The AWS SDK is slow to load.
    const { BucketStore } = await import('./bucket-store.ts');
    return new BucketStore({ bucket, prefix: prefix && `${prefix}/`, env, region });
  }
  if (destination === '' || /^[a-z][a-z0-9]+:/i.test(destination))
    throw new UsageError(
      `the destination must be a folder or s3://BUCKET/PREFIX, not ${quote(destination)}`,
    );
  return new FolderStore(destination);
}
