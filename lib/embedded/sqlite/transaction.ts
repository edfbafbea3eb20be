/** Runs a durable transaction. Errors state whether it may have committed. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { toStoreError } from './sqlite-error.ts';

/** Prepared once per connection, because parsing them would cost as much as a small commit's own statements. */
const STATEMENTS = new WeakMap<DatabaseSync, Record<'begin' | 'commit', StatementSync>>();

function statementsOf(database: DatabaseSync) {
  const statements = STATEMENTS.get(database) ?? {
    begin: database.prepare('BEGIN IMMEDIATE'),
    commit: database.prepare('COMMIT'),
  };
  STATEMENTS.set(database, statements);
  return statements;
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
    const { begin, commit } = statementsOf(database);
    begin.run();
    const result = work();
    during = 'committing';
    const startMs = performance.now();
    commit.run();
    lastSyncMs = performance.now() - startMs;
    return result;
  } catch (error) {
    undoQuietly(database);
    throw toStoreError(error, during);
  }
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
