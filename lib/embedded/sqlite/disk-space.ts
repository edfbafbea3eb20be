/**
 * Rejects appends shortly before the disk is full, because trims and deletions must write before they free space.
 * Free database pages count as available space.
 */
import { statfsSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { unavailableError } from '../../ports/store-error.ts';
import { pragma } from './database.ts';

const MIB = 1024 * 1024;

/** Reserved for the write-ahead log and trims. Small disks reserve 5% instead. */
const FREE_BYTES_MIN = 64 * MIB;
const FREE_SHARE_MIN = 1 / 20;

/** The returned check takes about 1 µs and throws `unavailable` if space is low. */
export function createSpaceCheck(database: DatabaseSync, folder: string): () => void {
  return () => {
    const { bavail, blocks, bsize } = statfsSync(folder);
    const free = bavail * bsize;
    const target = Math.min(FREE_BYTES_MIN, blocks * bsize * FREE_SHARE_MIN);
    if (free >= target) return;

    const reusable = pragma(database, 'freelist_count') * pragma(database, 'page_size');
    if (free >= target / 2 && reusable >= target) return;

    const left = Math.floor(free / MIB);
    throw unavailableError(
      `the disk is nearly full (${left} MiB left); trim or delete streams, or free disk space`,
    );
  };
}
