/**
 * What a repair could not do is stored in the table, because the repair removes the evidence. Every audit reports
 * it, until the operator accepts it (SPEC FD11).
 */

import type { AuditWatcher } from '../../../ports/audit.ts';
import { textOf, textValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { queryAll } from '../shared/table-reads.ts';
import { keyOf } from '../shared/transaction-visibility.ts';

const NOTES = 'repair';
const UNFINISHED = { k: NOTES, s: '!' };

export async function noteStart(table: Table): Promise<void> {
  await noteProblem(
    table,
    UNFINISHED.s,
    'a repair has not finished; run varve audit --repair again',
  );
}

export async function noteEnd(table: Table): Promise<void> {
  await table.delete({ key: UNFINISHED }, 'repair');
}

/** Replaces an earlier note with this id. */
export async function noteProblem(table: Table, id: string, what: string): Promise<void> {
  await table.put(
    { item: { k: textValue(NOTES), s: textValue(id), d: textValue(what) } },
    'repair',
  );
}

export async function auditNotes(table: Table, { found, skipped }: AuditWatcher): Promise<void> {
  for await (const item of queryAll(table, { k: NOTES })) {
    const key = keyOf(item);
    const what = textOf(item, 'd');
    if (key.s === UNFINISHED.s) found({ kind: 'corrupt', what });
    else if (skipped === undefined) {
      const remedy = 'restore to another time, or accept this with --skip-damaged';
      found({ kind: 'hole', what: `${what}; ${remedy}` });
    } else {
      skipped({ kind: 'hole', what });
      await table.delete({ key }, 'repair');
    }
  }
}
