/**
 * Keeps a table from deleting the objects of another: a replaced table those of its successor, a copy those of its
 * original, and any table those of a relative's bucket. It also stops a replaced table (SPEC FD12, FD21, PROTOCOL R42).
 */
import type { Clock } from '../../../ports/clock.ts';
import type { Maintenance } from '../../../ports/maintenance.ts';
import { ReplacedTable, UnusableTable, unavailableError } from '../../../ports/store-error.ts';
import type { Telemetry } from '../../../ports/telemetry.ts';
import type { Objects } from '../shared/objects.ts';
import type { Item, Table } from '../shared/table.ts';
import { RECHECK_MS } from '../shared/table-layout.ts';
import { describeHolder, ensureClaim } from './bucket-claim.ts';
import { loadRecord, loadSuccessor } from './replacement-record.ts';
import {
  boundBucket,
  describePending,
  loadStanding,
  markReplaced,
  originalInBucket,
  pendingTakeOver,
  recordedBucket,
  type Standing,
  standingOf,
  storeBucket,
} from './table-standing.ts';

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

export interface ServingTable extends NamedTable {
  readonly bucket: string;
  readonly region: string;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** The layout item as the layout guard has cached it. */
  layoutItem(): Promise<Item | undefined>;
}

export class ReplacementGuard {
  readonly #named: ServingTable;
  readonly #telemetry: Pick<Telemetry, 'error'>;
  /** The version of the cached layout item when the table last had its name and bucket. */
  #namedVersion: number | undefined;
  /** When the bucket's claim last named this table. */
  #claimedMs = Number.NEGATIVE_INFINITY;
  /** Every deletion reads the record first, and fails if that read does. */
  readonly objects: Objects;

  constructor(named: ServingTable, telemetry: Pick<Telemetry, 'error'>) {
    const { objects } = named;
    this.#named = named;
    this.#telemetry = telemetry;
    this.objects = {
      ...objects,
      put: async (name, bytes, signal) => {
        // A publish can store its object before it calls the table, which would refuse this bucket.
        await named.layoutItem();
        await objects.put(name, bytes, signal);
      },
      deleteMany: async (names, cause) => {
        if (cause !== 'request') await this.#refuseIfReplaced();
        await this.#refuseUnlessOwner();
        await objects.deleteMany(names);
      },
    };
  }

  /** Each run checks too, so that a replaced table stops even if it has nothing to delete. */
  around(maintenance: Maintenance): Maintenance {
    const failure = (error: unknown): number => {
      if (error instanceof UnusableTable) throw error;
      this.#telemetry.error('maintenance_failed', { error });
      return 1;
    };
    return {
      ...maintenance,
      run: async (signal, sharing) => {
        // Work that deletes nothing need not wait for a readable record.
        const unread = await this.#refuseIfReplaced().then(() => 0, failure);
        const report = await maintenance.run(signal, sharing);
        // A table does not record the bucket of another as its own.
        const unowned = await this.#refuseUnlessOwner()
          .then(() => this.#ensureName())
          .then(() => 0, failure);
        return { ...report, failed: report.failed + unread + unowned };
      },
    };
  }

  async #refuseIfReplaced(): Promise<void> {
    // The records of another bucket must not mark the table.
    await this.#named.layoutItem().catch((error: unknown) => {
      if (!(error instanceof ReplacedTable)) throw error;
    });
    const successor = await markIfReplaced(this.#named);
    if (successor === undefined) return;
    const error = new ReplacedTable(successor);
    this.#telemetry.error('table_replaced', { error });
    throw error;
  }

  async #refuseUnlessOwner(): Promise<void> {
    // A table is a copy from its creation, so the cached item can only refuse for too long.
    const standing = standingOf(await this.#named.layoutItem());
    const pending = pendingTakeOver(standing, this.#named);
    if (pending) throw unavailableError(describePending(pending));
    if (standing.item !== undefined) await this.#refuseIfClaimed(standing);
  }

  /** A repair moves a claim only from a table that has been idle for twice as long as this check lasts. */
  async #refuseIfClaimed(standing: Standing): Promise<void> {
    const { name, clock } = this.#named;
    const askedMs = clock.nowMs();
    if (Math.abs(askedMs - this.#claimedMs) < RECHECK_MS) return;
    const holder = await ensureClaim(this.#named, standing);
    if (holder !== name) throw unavailableError(describeHolder(this.#named, standing, holder));
    this.#claimedMs = askedMs;
  }

  /** Lets a later copy find this table, and tell whether it shares its bucket. */
  async #ensureName(): Promise<void> {
    // A function that takes its table back must record its bucket again.
    const { version } = standingOf(await this.#named.layoutItem());
    if (version === this.#namedVersion) return;
    const { name, bucket, table } = this.#named;
    const standing = await loadStanding(table);
    const hasMoved = (boundBucket(standing, name) ?? bucket) !== bucket;
    if (standing.item === undefined || hasMoved) return;
    const self = { name, bucket };
    const [newest] = standing.moves;
    const isStored =
      (newest?.name ?? standing.storedName) === name && recordedBucket(standing) === bucket;
    const isSharing = originalInBucket(standing, self) !== undefined;
    if (isStored || isSharing || (await storeBucket(table, standing, self)))
      this.#namedVersion = version;
  }
}
