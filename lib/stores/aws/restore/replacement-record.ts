/**
 * The bucket's record that a table was replaced (PROTOCOL R42). The records of a table and its restored copies form a
 * tree, whose root owns their objects. They are not in a table, because a restore would turn them back.
 */

import { decoded } from '../../../ports/store-error.ts';
import { REPLACED_PREFIX, replacementRecordName } from '../../format/object-key.ts';
import { type Objects, objectNames } from '../shared/objects.ts';

export interface ReplacementRecord {
  /** The name of the successor. */
  readonly by: string;
  /** Those of both tables. They differ if the original was emptied and began anew. */
  readonly lineages: readonly number[];
}

/** A table and its copies have the same lineage. It is undefined for those that an earlier version created. */
export interface TableIdentity {
  readonly name: string;
  readonly lineage: number | undefined;
}

/** Ignores the record of an earlier table with the same name, which shares no stream with this one. */
export async function loadRecord(
  objects: Objects,
  { name, lineage }: TableIdentity,
): Promise<ReplacementRecord | undefined> {
  const objectName = replacementRecordName(name);
  const bytes = await objects.get(objectName);
  if (bytes === undefined) return undefined;
  const record = decoded(`object ${objectName}`, () => {
    const { by, lineages }: Partial<ReplacementRecord> = JSON.parse(
      new TextDecoder().decode(bytes),
    );
    return typeof by === 'string' && Array.isArray(lineages) ? { by, lineages } : undefined;
  });
  return lineage === undefined || record.lineages.includes(lineage) ? record : undefined;
}

/** Has no effect if the table already has a record. */
export async function saveRecord(
  objects: Objects,
  table: TableIdentity,
  record: ReplacementRecord,
): Promise<void> {
  const name = replacementRecordName(table.name);
  const isOccupied = (await objects.get(name)) !== undefined;
  if (isOccupied && (await loadRecord(objects, table))) return;
  if (isOccupied) await removeRecord(objects, table.name);
  await objects.put(name, new TextEncoder().encode(JSON.stringify(record)));
}

export async function removeRecord(objects: Objects, table: string): Promise<void> {
  await objects.deleteMany([replacementRecordName(table)]);
}

export interface Succession {
  /** The table and its successors, as far as they were replaced. */
  readonly replaced: readonly string[];
  /** Undefined if the records end in a cycle, as they do during a return to a replaced table. */
  readonly owner: string | undefined;
  readonly cycle: readonly string[];
}

export async function loadSuccession(objects: Objects, table: TableIdentity): Promise<Succession> {
  const replaced: string[] = [];
  let { name } = table;
  while (!replaced.includes(name)) {
    const record = await loadRecord(objects, { ...table, name });
    if (record === undefined) return { replaced, owner: name, cycle: [] };
    replaced.push(name);
    name = record.by;
  }
  return { replaced, owner: undefined, cycle: replaced.slice(replaced.indexOf(name)) };
}

/** Undefined unless the table was replaced. */
export async function loadSuccessor(
  objects: Objects,
  table: TableIdentity,
): Promise<string | undefined> {
  const { replaced, owner } = await loadSuccession(objects, table);
  return replaced.length === 0 ? undefined : (owner ?? replaced[1]);
}

/** Whether the table has taken over from another. */
export async function hasPredecessor(objects: Objects, table: TableIdentity): Promise<boolean> {
  for await (const objectName of objectNames(objects, REPLACED_PREFIX)) {
    const name = objectName.slice(REPLACED_PREFIX.length);
    const record = await loadRecord(objects, { ...table, name });
    if (record?.by === table.name) return true;
  }
  return false;
}
