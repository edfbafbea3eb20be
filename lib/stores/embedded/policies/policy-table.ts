/** The one row that holds the policy document. */
import type { DatabaseSync } from 'node:sqlite';
import {
  decodePolicies,
  NO_POLICIES,
  type PolicyDocument,
  type StoredPolicies,
} from '../../../ports/policies.ts';
import { integerOf, textOf } from '../sqlite/row-values.ts';
import { transact } from '../sqlite/transaction.ts';

export function loadPolicies(database: DatabaseSync): StoredPolicies {
  const row = database.prepare('SELECT revision, document FROM policies').get();
  return row
    ? { ...decodePolicies(textOf(row, 'document')), revision: integerOf(row, 'revision') }
    : NO_POLICIES;
}

export function savePolicies(
  database: DatabaseSync,
  document: PolicyDocument,
  expected: number,
): boolean {
  return transact(database, () => {
    if (loadPolicies(database).revision !== expected) return false;
    database
      .prepare('INSERT OR REPLACE INTO policies VALUES (1, ?, ?)')
      .run(expected + 1, JSON.stringify(document));
    return true;
  });
}
