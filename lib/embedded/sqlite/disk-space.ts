/** Keeps disk space available: guards the last free bytes, and returns surplus pages to the file system (SPEC FD3). */
import { randomBytes } from 'node:crypto';
import { appendFileSync, existsSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { diskFullError, type StoreError } from '../../ports/store-error.ts';
import { pragma } from './database.ts';
import { transact } from './transaction.ts';

const MIB = 1024 * 1024;

/** Reserved for the write-ahead log, acknowledgements and trims. Small disks reserve 5% instead. */
const FREE_BYTES_MIN = 64 * MIB;
const FREE_SHARE_MIN = 1 / 20;

/** No disk fills this much in this time, so the commits in between need no system call. */
const AMPLE_BYTES = 4_096 * MIB;
const AMPLE_MS = 100;

export function diskSpace(folder: string): { readonly free: number; readonly reserved: number } {
  const { bavail, blocks, bsize } = statfsSync(folder);
  const reserved = Math.min(FREE_BYTES_MIN, Math.floor(blocks * bsize * FREE_SHARE_MIN));
  return { free: bavail * bsize, reserved };
}

/**
 * Prepares a writer's connection for a full disk. The returned check rejects an append of this many bytes shortly
 * before the disk is full, because acknowledgements, trims and deletions must write before they free space. Free
 * database pages count as available space.
 */
export function createSpaceCheck(database: DatabaseSync, folder: string): (bytes: number) => void {
  limitLog(database, diskSpace(folder).reserved);
  let ampleUntilMs = 0;
  return (bytes) => {
    const nowMs = performance.now();
    if (nowMs < ampleUntilMs) return;
    const { free, reserved } = diskSpace(folder);
    if (free >= AMPLE_BYTES) ampleUntilMs = nowMs + AMPLE_MS;
    // The bytes are written to the log, and then to the database.
    if (free >= reserved + 2 * bytes) return;

    const reusable = pragma(database, 'freelist_count') * pragma(database, 'page_size');
    if (free >= reserved / 2 + bytes && reusable >= reserved + bytes) return;
    throw nearlyFull(free);
  };
}

/** The log and the pages that it adds to the database must fit in half of the reserve. */
function limitLog(database: DatabaseSync, reserved: number): void {
  // Some file systems report no size.
  if (reserved === 0) return;
  const pages = Math.ceil(reserved / 4 / pragma(database, 'page_size'));
  if (pages < pragma(database, 'wal_autocheckpoint'))
    database.exec(`PRAGMA wal_autocheckpoint = ${pages}`);
}

/** Throws unless this many bytes fit in the folder without touching the reserve. */
export function requireSpace(folder: string, bytes: number): void {
  const { free, reserved } = diskSpace(folder);
  if (free < reserved + bytes) throw nearlyFull(free);
}

function nearlyFull(free: number): StoreError {
  const left = Math.floor(free / MIB);
  return diskFullError(
    `the disk is nearly full (${left} MiB left); trim or delete streams, or free disk space`,
  );
}

/** With more free space, the disk is unlikely to fill between two maintenance runs. */
const BALLAST_BELOW_BYTES = 1_024 * MIB;

/** A file that keeps half of the reserve from other programs, until a write needs the space. */
export class Ballast {
  readonly #folder: string;
  readonly #path: string;

  constructor(folder: string) {
    this.#folder = folder;
    this.#path = join(folder, 'ballast');
  }

  /** Creates the file if space is getting low, and deletes it if space has run out. */
  adjust(): void {
    const { free, reserved } = diskSpace(this.#folder);
    if (free < reserved / 4) this.release();
    if (free < 2 * reserved || free >= BALLAST_BELOW_BYTES || existsSync(this.#path)) return;
    // Random, because some file systems compress.
    const part = randomBytes(Math.ceil(reserved / 32));
    try {
      for (let parts = 0; parts < 16; parts++) appendFileSync(this.#path, part, { mode: 0o600 });
    } catch {
      // The next run tries again.
      this.release();
    }
  }

  /** Returns false if there was no space to give back. */
  release(): boolean {
    if (!existsSync(this.#path)) return false;
    rmSync(this.#path, { force: true });
    return true;
  }
}

/** 64 MiB. */
const PAGES_KEPT_MIN = 16_384;
const SHARE_KEPT = 1 / 4;
/** 2 MiB. */
const STEP_PAGES_MAX = 512;

/**
 * Returns free pages to the file system in bounded steps. Only a large surplus is released, because SQLite reuses
 * free pages and moving them costs as much as writing. Returns false if there is no surplus.
 */
export function releaseFreePages(database: DatabaseSync, hasTime: () => boolean): boolean {
  const kept = Math.max(PAGES_KEPT_MIN, pragma(database, 'page_count') * SHARE_KEPT);
  if (pragma(database, 'freelist_count') <= kept) return false;

  transact(database, () => {
    // SQLite searches its list of free pages for each one. With gigabytes free, one page takes milliseconds.
    let pages = 0;
    do database.exec('PRAGMA incremental_vacuum(1)');
    while (++pages < STEP_PAGES_MAX && hasTime());
  });
  return true;
}
