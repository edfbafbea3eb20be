/**
 * Creates a private data folder and locks it before anything is read. The operating system releases the lock when the
 * process exits or crashes. The database records which file was locked, because a server keeps running if `lock` is
 * removed.
 */
import { chmodSync, closeSync, openSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { FLUSH_DRIVE } from './database.ts';
import { FolderError } from './folder-error.ts';
import { isBusy, toDiskFull } from './sqlite-error.ts';
import { createFolder } from './synced-folder.ts';

const FOLDER_MODE = 0o700;
const FILE_MODE = 0o600;

export interface FolderLock {
  /** Path of the database file, which exists and is private to this user. */
  readonly location: string;
  /** Call once the database has the current format. */
  record(database: DatabaseSync): void;
  release(): void;
}

/** Throws {@link FolderError} if the folder is unusable or locked by another process. */
export function lockFolder(folder: string): FolderLock {
  const location = join(folder, 'varve.db');
  const lockFile = join(folder, 'lock');
  try {
    createFolder(resolve(folder));
    chmodSync(folder, FOLDER_MODE);
    for (const file of [lockFile, location]) makePrivate(file);
    const lock = holdLock(lockFile);
    const inode = String(statSync(lockFile, { bigint: true }).ino);
    try {
      if (recordedInode(location) !== inode) requireUnused(location);
    } catch (error) {
      lock.close();
      throw error;
    }
    return {
      location,
      record: (database) => recordInode(database, inode),
      release: () => lock.close(),
    };
  } catch (error) {
    throw toFolderError(folder, error);
  }
}

/** SQLite's auxiliary files inherit the database file's mode. */
function makePrivate(file: string): void {
  closeSync(openSync(file, 'a', FILE_MODE));
  chmodSync(file, FILE_MODE);
}

/** Uses SQLite's file lock, which is portable. */
function holdLock(file: string): DatabaseSync {
  const lock = new DatabaseSync(file);
  try {
    // Nothing is written, so no journal file is needed.
    lock.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
    return lock;
  } catch (error) {
    lock.close();
    throw error;
  }
}

/** Opening the database for use reports why it cannot be read. */
function recordedInode(location: string): unknown {
  try {
    using database = new DatabaseSync(location, { readOnly: true });
    return database.prepare('SELECT lock_inode FROM store').get()?.['lock_inode'];
  } catch {
    return undefined;
  }
}

/** A full disk must not prevent a start. Without the record, the next start checks the database again. */
function recordInode(database: DatabaseSync, inode: string): void {
  try {
    database.prepare('UPDATE store SET lock_inode = ?1 WHERE lock_inode IS NOT ?1').run(inode);
  } catch {}
}

/**
 * Throws if any process has the database open. That includes a backup or an audit, which must not prevent a restart,
 * so this runs only for a new lock file.
 */
function requireUnused(location: string): void {
  using database = new DatabaseSync(location);
  try {
    // Closing this connection can run a checkpoint.
    database.exec(`PRAGMA locking_mode = EXCLUSIVE; ${FLUSH_DRIVE}; PRAGMA schema_version`);
  } catch (error) {
    if (isBusy(error)) throw error;
  }
}

function toFolderError(folder: string, cause: unknown): unknown {
  if (isBusy(cause)) {
    return new FolderError(
      `${folder} is in use by another Varve: stop that one or choose another folder`,
      { cause },
    );
  }
  if (!(cause instanceof Error && 'code' in cause)) return cause;
  const full = toDiskFull(cause);
  if (full) return new FolderError(`${folder} cannot be written: ${full.message}`, { cause });
  if (cause.code === 'EEXIST' || cause.code === 'ENOTDIR') {
    return new FolderError(`${folder} or one of its parents is a file; choose another folder`, {
      cause,
    });
  }
  return new FolderError(
    `${folder} cannot be written (${cause.code}); fix its permissions or choose another folder`,
    { cause },
  );
}
