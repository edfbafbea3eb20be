/** Runs a durable transaction. Errors state whether it may have committed. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { toStoreError } from './sqlite-error.ts';

/**
 * Small commits rewrite the same few pages, so moving them into the database is cheap, and a short write-ahead log is
 * faster to search and to overwrite. Large commits reach SQLite's own limit first.
 */
const CHECKPOINT_COMMITS = 256;

interface Connection {
  /** Prepared once, because parsing them would cost as much as a small commit's own statements. */
  readonly begin: StatementSync;
  readonly commit: StatementSync;
  commits: number;
}

const CONNECTIONS = new WeakMap<DatabaseSync, Connection>();

function connectionOf(database: DatabaseSync): Connection {
  const known = CONNECTIONS.get(database);
  if (known !== undefined) return known;
  const begin = database.prepare('BEGIN IMMEDIATE');
  const connection = { begin, commit: database.prepare('COMMIT'), commits: 0 };
  CONNECTIONS.set(database, connection);
  return connection;
}

let lastSyncMs = 0;

/** How long this thread's latest transaction took to commit, which is mostly the wait for the disk. */
export function latestSyncMs(): number {
  return lastSyncMs;
}

/** Returns the result of `work` after the commit is synced. Rolls back if `work` throws. */
export function transact<Result>(database: DatabaseSync, work: () => Result): Result {
  let during: 'writing' | 'committing' = 'writing';
  try {
    undo(database);
    const connection = connectionOf(database);
    connection.begin.run();
    const result = work();
    during = 'committing';
    const startMs = performance.now();
    connection.commit.run();
    lastSyncMs = performance.now() - startMs;
    if (++connection.commits % CHECKPOINT_COMMITS === 0) checkpoint(database);
    return result;
  } catch (error) {
    undoQuietly(database);
    throw toStoreError(error, during);
  }
}

/** Like SQLite's own checkpoints, a failure leaves the commits in the log and must not fail the latest one. */
export function checkpoint(database: DatabaseSync): void {
  try {
    database.exec('PRAGMA wal_checkpoint(PASSIVE)');
  } catch {}
}

/** Some errors roll back automatically, and a second rollback would fail. */
function undo(database: DatabaseSync): void {
  if (database.isTransaction) database.exec('ROLLBACK');
}

/** Preserves the original error. If the rollback fails, the next transaction retries it. */
function undoQuietly(database: DatabaseSync): void {
  try {
    undo(database);
  } catch {}
}
