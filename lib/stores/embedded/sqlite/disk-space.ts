/** Keeps disk space available: guards the last free bytes, and returns surplus pages to the file system (SPEC FD3). */
import { randomBytes } from 'node:crypto';
import { appendFileSync, existsSync, rmSync, statfsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import type { Append } from '../../../ports/log-store.ts';
import { diskFullError, type StoreError } from '../../../ports/store-error.ts';
import { pragma } from './database.ts';
import { checkpoint, transact } from './transaction.ts';

const MIB = 1024 * 1024;

/** Reserved for the write-ahead log, acknowledgements and trims. Small disks reserve 5% instead. */
const FREE_BYTES_MIN = 64 * MIB;
const FREE_SHARE_MIN = 1 / 20;

/** No disk fills this much in this time, so the commits in between need no system call. */
const AMPLE_BYTES = 4_096 * MIB;
const AMPLE_MS = 100;

export interface Space {
  readonly free: number;
  readonly reserved: number;
}

export function diskSpace(folder: string): Space {
  // The counts are in units of `frsize`. On virtiofs, `bsize` is 256 times as much.
  const { bavail, blocks, frsize } = statfsSync(folder);
  const reserved = Math.min(FREE_BYTES_MIN, Math.floor(blocks * frsize * FREE_SHARE_MIN));
  return { free: bavail * frsize, reserved };
}

/** The space that a write asks for. */
export interface SpaceNeed {
  readonly bytes: number;
  readonly isDeadLetter?: boolean;
}

export function spaceNeedOf(appends: readonly Append[]): SpaceNeed {
  return {
    bytes: appends.reduce((sum, { batch }) => sum + batch.records.length, 0),
    isDeadLetter: appends.length > 0 && appends.every(({ isDeadLetter }) => isDeadLetter),
  };
}

/**
 * How much more free space an append needs, or 0. A write that must come before space is freed may use the reserve:
 * dead letters one half, and acknowledgements, trims and deletions all of it. Free database pages count as space.
 */
export function missingBytes(
  database: DatabaseSync,
  { free, reserved }: Space,
  { bytes, isDeadLetter }: SpaceNeed,
): number {
  const untouched = isDeadLetter ? reserved / 2 : reserved;
  // The bytes are written to the log, and then to the database.
  const missing = Math.ceil(untouched + 2 * bytes - free);
  if (missing <= 0) return 0;

  const reusable = pragma(database, 'freelist_count') * pragma(database, 'page_size');
  return free >= reserved / 2 + bytes && reusable >= untouched + bytes ? 0 : missing;
}

/** Prepares a writer's connection for a full disk. The returned check rejects an append that has {@link missingBytes}. */
export function createSpaceCheck(
  database: DatabaseSync,
  folder: string,
): (need: SpaceNeed) => void {
  limitLog(database, diskSpace(folder).reserved);
  let ampleUntilMs = 0;
  return (need) => {
    const nowMs = performance.now();
    if (nowMs < ampleUntilMs) return;
    const space = diskSpace(folder);
    if (space.free >= AMPLE_BYTES) ampleUntilMs = nowMs + AMPLE_MS;
    if (missingBytes(database, space, need) > 0) throw nearlyFull(space.free);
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

const NO_DISK: Space = { free: 0, reserved: 0 };

/** 64 MiB. */
const PAGES_KEPT_MIN = 16_384;
const SHARE_KEPT = 1 / 4;
/** 2 MiB. */
const STEP_PAGES_MAX = 512;
/** Beside the reserve. The log of the largest commit cannot use free pages. */
const LOG_ROOM_BYTES = 16 * MIB;

/**
 * Returns free pages to the file system in bounded steps. Only a large surplus is released, because SQLite reuses
 * free pages and moving them costs as much as writing. But while the disk is nearly full, every free page
 * is a surplus, so that the reserve is restored (SPEC FD29). Returns false if there is no surplus.
 */
export function releaseFreePages(
  database: DatabaseSync,
  hasTime: () => boolean,
  surplus: 'large' | 'any' = 'large',
): boolean {
  const freePages = pragma(database, 'freelist_count');
  if (freePages === 0) return false;
  const file = database.location();
  const { free, reserved } = file === null ? NO_DISK : diskSpace(dirname(file));
  const isShort = reserved > 0 && free < reserved + LOG_ROOM_BYTES;
  const kept = Math.max(PAGES_KEPT_MIN, pragma(database, 'page_count') * SHARE_KEPT);
  if (!isShort && surplus === 'large' && freePages <= kept) return false;

  // The moved pages pass through the log, which may have only part of the reserve.
  const roomPages = isShort ? reserved / 16 / pragma(database, 'page_size') : STEP_PAGES_MAX;
  const pagesMax = Math.min(roomPages, STEP_PAGES_MAX);
  transact(database, () => {
    // SQLite searches its list of free pages for each one. With gigabytes free, one page takes milliseconds.
    let pages = 0;
    do database.exec('PRAGMA incremental_vacuum(1)');
    while (++pages < pagesMax && hasTime());
  });
  // The file shrinks only at a checkpoint.
  if (isShort) checkpoint(database);
  return true;
}
