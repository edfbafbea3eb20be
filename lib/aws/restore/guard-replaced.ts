/** Keeps a table that was replaced from deleting its successor's objects, and stops it (SPEC FD12, PROTOCOL R42). */
import type { Maintenance } from '../../ports/maintenance.ts';
import { ReplacedTable, unavailableError } from '../../ports/store-error.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Objects } from '../shared/objects.ts';
import type { Table } from '../shared/table.ts';
import { loadRecord, loadSuccessor } from './replacement-record.ts';
import { loadStanding, markReplaced, storeName } from './table-standing.ts';

const ATTEMPTS_MAX = 4;

export interface NamedTable {
  readonly name: string;
  /** Without the layout guard. */
  readonly table: Table;
  readonly objects: Objects;
}

/** Returns the successor, or undefined if the table was not replaced. Then it has cost one read of the bucket. */
export async function markIfReplaced(named: NamedTable): Promise<string | undefined> {
  const { name, table, objects } = named;
  if (!(await loadRecord(objects, { name, lineage: undefined }))) return undefined;
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    // Before the record, so that a return to this table in between fails the write.
    const standing = await loadStanding(table);
    const successor = await loadSuccessor(objects, { name, lineage: standing.lineage });
    if (successor === undefined || successor === standing.successor) return successor;
    if (await markReplaced(table, standing, successor)) return successor;
  }
  throw unavailableError(`the layout item of table ${name} conflicted ${ATTEMPTS_MAX} times`);
}

export class ReplacementGuard {
  readonly #named: NamedTable;
  readonly #telemetry: Pick<Telemetry, 'error'>;
  #hasName = false;
  /** Every deletion reads the record first, and fails if that read does. */
  readonly objects: Objects;

  constructor(named: NamedTable, telemetry: Pick<Telemetry, 'error'>) {
    const { objects } = named;
    this.#named = named;
    this.#telemetry = telemetry;
    this.objects = {
      ...objects,
      deleteMany: async (names, cause) => {
        if (cause !== 'request') await this.#refuseIfReplaced();
        await objects.deleteMany(names);
      },
    };
  }

  /** Each run checks too, so that a replaced table stops even if it has nothing to delete. */
  around(maintenance: Maintenance): Maintenance {
    const failure = (error: unknown): number => {
      if (error instanceof ReplacedTable) throw error;
      this.#telemetry.error('maintenance_failed', { error });
      return 1;
    };
    return {
      ...maintenance,
      run: async (signal) => {
        // Work that deletes nothing need not wait for a readable record.
        const unread = await this.#refuseIfReplaced().then(() => 0, failure);
        const report = await maintenance.run(signal);
        const unnamed = await this.#ensureName().then(() => 0, failure);
        return { ...report, failed: report.failed + unread + unnamed };
      },
    };
  }

  async #refuseIfReplaced(): Promise<void> {
    const successor = await markIfReplaced(this.#named);
    if (successor === undefined) return;
    const error = new ReplacedTable(successor);
    this.#telemetry.error('table_replaced', { error });
    throw error;
  }

  /** Lets the repair of a later copy find this table. */
  async #ensureName(): Promise<void> {
    if (this.#hasName) return;
    const { name, table } = this.#named;
    const standing = await loadStanding(table);
    if (standing.item === undefined) return;
    this.#hasName =
      standing.storedName !== undefined ||
      (await storeName(table, standing, { name, originals: [] }));
  }
}
