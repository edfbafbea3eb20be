/** Opens either real store implementation on in-memory storage. */
import { DatabaseSync } from 'node:sqlite';
import type { StoreDependencies } from '../../lib/ports/store-ports.ts';
import type { OpenedStore } from '../../lib/server/config/open-store.ts';
import { createAwsStore } from '../../lib/stores/aws/aws-store.ts';
import { openMemory } from '../../lib/stores/embedded/embedded-store.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';

export type StoreKind = 'embedded' | 'aws';

export function openStoreInMemory(kind: StoreKind, parts: StoreDependencies): OpenedStore {
  const waker = createLocalWaker();
  if (kind === 'embedded')
    return {
      ...withCopiedSchema(() => withLazyStatements(() => openMemory(parts))),
      waker,
      lanes: 'one',
    };

  const [table, objects] = [createMemoryTable(), createMemoryObjects()];
  table.checkLateCopies(parts.clock.nowMs);
  const { versions: _, ...store } = createAwsStore({ table, objects, ...parts });
  return { ...store, waker, lanes: 'stream', close: async () => {} };
}

/**
 * Defers compiling the statements that `open` prepares until their first use. Thousands of tests open a store, and
 * each uses only a few of its statements.
 */
function withLazyStatements<Store>(open: () => Store): Store {
  const { prepare } = DatabaseSync.prototype;
  DatabaseSync.prototype.prepare = function (...args) {
    let statement = null;
    const compiled = () => {
      statement ??= prepare.apply(this, args);
      return statement;
    };
    return {
      run: (...values) => compiled().run(...values),
      get: (...values) => compiled().get(...values),
      all: (...values) => compiled().all(...values),
      iterate: (...values) => compiled().iterate(...values),
    };
  };
  try {
    return open();
  } finally {
    DatabaseSync.prototype.prepare = prepare;
  }
}

let emptyDatabase = null;

/** Creates the tables once per process. Later stores get a copy of that database. */
function withCopiedSchema<Store>(open: () => Store): Store {
  const { exec } = DatabaseSync.prototype;
  DatabaseSync.prototype.exec = function (sql) {
    const isSchema = sql.includes('PRAGMA application_id');
    if (isSchema && emptyDatabase) return this.deserialize(emptyDatabase);
    exec.call(this, sql);
    if (isSchema) emptyDatabase = this.serialize();
  };
  try {
    return open();
  } finally {
    DatabaseSync.prototype.exec = exec;
  }
}
