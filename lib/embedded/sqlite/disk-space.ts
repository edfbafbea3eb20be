/** Keeps disk space available: guards the last free bytes, and returns surplus pages to the file system. */
import { statfsSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { unavailableError } from '../../ports/store-error.ts';
import { pragma } from './database.ts';
import { transact } from './transaction.ts';

const MIB = 1024 * 1024;

/** Reserved for the write-ahead log and trims. Small disks reserve 5% instead. */
const FREE_BYTES_MIN = 64 * MIB;
const FREE_SHARE_MIN = 1 / 20;

/** No disk fills this much in this time, so the commits in between need no system call. */
const AMPLE_BYTES = 4_096 * MIB;
const AMPLE_MS = 100;

/**
 * Rejects appends shortly before the disk is full, because trims and deletions must write before they free space.
 * Free database pages count as available space. The returned check throws `unavailable`.
 */
export function createSpaceCheck(database: DatabaseSync, folder: string): () => void {
  let ampleUntilMs = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs < ampleUntilMs) return;
    const { bavail, blocks, bsize } = statfsSync(folder);
    const free = bavail * bsize;
    const target = Math.min(FREE_BYTES_MIN, blocks * bsize * FREE_SHARE_MIN);
    if (free >= AMPLE_BYTES) ampleUntilMs = nowMs + AMPLE_MS;
    if (free >= target) return;

    const reusable = pragma(database, 'freelist_count') * pragma(database, 'page_size');
    if (free >= target / 2 && reusable >= target) return;

    const left = Math.floor(free / MIB);
    throw unavailableError(
      `the disk is nearly full (${left} MiB left); trim or delete streams, or free disk space`,
    );
  };
}

/** 64 MiB. */
const PAGES_KEPT_MIN = 16_384;
const SHARE_KEPT = 1 / 4;
/** 2 MiB, which takes about 10 ms. */
const STEP_PAGES = 512;

/**
 * Returns free pages to the file system in bounded steps. Only a large surplus is released, because SQLite reuses
 * free pages and moving them costs as much as writing. Returns false if there is no surplus.
 */
export function releaseFreePages(database: DatabaseSync): boolean {
  const kept = Math.max(PAGES_KEPT_MIN, pragma(database, 'page_count') * SHARE_KEPT);
  if (pragma(database, 'freelist_count') <= kept) return false;

  transact(database, () => database.exec(`PRAGMA incremental_vacuum(${STEP_PAGES})`));
  return true;
}
