/** Opens a store's SQLite database, and creates its tables or verifies its format. Every commit is synced. */
import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { StoreError } from '../../../ports/store-error.ts';
import { FolderError } from './folder-error.ts';
import { integerOf } from './row-values.ts';
import { APPLICATION_ID, FORMAT_VERSION, SCHEMA } from './schema.ts';
import { isDamage, toStoreError } from './sqlite-error.ts';
import { upgradeFormat } from './upgrade.ts';

/**
 * Measured with one fsync per commit: small commits reach 3,400/s with 4, 8 and 16 KiB pages, but write 17, 29 and 53
 * KiB each. Commits of 1 MiB reach 160, 170 and 180/s.
 */
const PAGE_BYTES = 4096;

/** Tolerates brief locks held by tools that inspect the database. */
const BUSY_WAIT_MS = 1_000;

/** Per connection. */
const CACHE_KIB = 16 * 1024;

/** How far the write-ahead log grows before it is moved into the database: 16 MiB. */
const CHECKPOINT_PAGES = (16 * 1024 * 1024) / PAGE_BYTES;

/** The write-ahead log is truncated to this size after a burst. */
const WAL_BYTES_KEPT = 64 * 1024 * 1024;

/** On macOS, a plain fsync leaves the data in the drive's cache. Node's own syncs flush it already. */
export const FLUSH_DRIVE = 'PRAGMA fullfsync = ON';

/** Throws {@link FolderError} unless the file is new or a supported Varve database. */
export function openDatabase(location: string): DatabaseSync {
  const database = new DatabaseSync(location, { timeout: BUSY_WAIT_MS });
  try {
    prepare(database, location);
    return database;
  } catch (error) {
    database.close();
    throw toFolderError(location, error);
  }
}

function toFolderError(location: string, cause: unknown): unknown {
  if (isDamage(cause)) {
    const message = `${location} is damaged or is not a database; restore it from a backup`;
    return new FolderError(message, { cause });
  }
  const failure = toStoreError(cause, 'reading');
  if (!(failure instanceof StoreError)) return cause;
  return new FolderError(`${location} cannot be opened: ${failure.message}`, { cause });
}

export function openReadOnly(location: string): DatabaseSync {
  const database = new DatabaseSync(location, { readOnly: true, timeout: BUSY_WAIT_MS });
  database.exec(`PRAGMA cache_size = -${CACHE_KIB}`);
  return database;
}

/** Opens an existing database of the current format, read-only. */
export function openForAudit(location: string): DatabaseSync {
  const database = openForCopy(location);
  if (pragma(database, 'user_version') === FORMAT_VERSION) return database;
  database.close();
  throw new FolderError(`${location} was made by an older Varve: start the server on it once`);
}

/** Also accepts older formats, so that a store can be backed up before an upgrade. */
export function openForCopy(location: string): DatabaseSync {
  if (!existsSync(location))
    throw new FolderError(`${location} does not exist; set --data to the folder of a store`);
  let database: DatabaseSync | undefined;
  try {
    database = openReadOnly(location);
    checkFormat(database, location);
    addMissingTables(database);
    return database;
  } catch (error) {
    database?.close();
    throw toFolderError(location, error);
  }
}

/** The tables and columns that a copy reads but older formats lack. */
const LATER_TABLES = {
  piece: 'stream, first, "end", index_start, bytes',
  skipped: 'stream, first, "end"',
  store: 'id',
};

/** They are empty, and exist only for this connection. */
function addMissingTables(database: DatabaseSync): void {
  const exists = database.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?');
  database.exec('PRAGMA temp_store = MEMORY');
  for (const [name, columns] of Object.entries(LATER_TABLES)) {
    if (exists.get(name) === undefined) database.exec(`CREATE TEMP TABLE ${name} (${columns})`);
  }
}

function prepare(database: DatabaseSync, location: string): void {
  database.exec(FLUSH_DRIVE);
  const isNew = pragma(database, 'schema_version') === 0;
  // These settings must precede the first write.
  if (isNew) database.exec(`PRAGMA page_size = ${PAGE_BYTES}; PRAGMA auto_vacuum = INCREMENTAL`);
  else checkFormat(database, location);

  database.exec('PRAGMA journal_mode = WAL');
  database.exec('PRAGMA synchronous = FULL');
  database.exec('PRAGMA secure_delete = ON');
  database.exec(`PRAGMA wal_autocheckpoint = ${CHECKPOINT_PAGES}`);
  database.exec(`PRAGMA journal_size_limit = ${WAL_BYTES_KEPT}`);
  database.exec(`PRAGMA cache_size = -${CACHE_KIB}`);
  if (isNew) createTables(database);
  else upgradeFormat(database, pragma(database, 'user_version'));
}

function createTables(database: DatabaseSync): void {
  database.exec(`BEGIN IMMEDIATE; ${SCHEMA};
    PRAGMA application_id = ${APPLICATION_ID}; PRAGMA user_version = ${FORMAT_VERSION}; COMMIT`);
}

function checkFormat(database: DatabaseSync, location: string): void {
  if (pragma(database, 'application_id') !== APPLICATION_ID) {
    throw new FolderError(`${location} is not a Varve database: choose another folder`);
  }
  const version = pragma(database, 'user_version');
  if (version > FORMAT_VERSION) {
    throw new FolderError(
      `${location} was made by a newer Varve (format ${version}); this version supports up to format ${FORMAT_VERSION}, so upgrade Varve`,
    );
  }
}

export function pragma(database: DatabaseSync, name: string): number {
  const row = database.prepare(`PRAGMA ${name}`).get();
  return row ? integerOf(row, name) : 0;
}
