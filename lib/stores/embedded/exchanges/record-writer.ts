/** Loads or creates an exchange's routing records in one transaction (SPEC M5). */
import type { DatabaseSync } from 'node:sqlite';
import {
  keptRecords,
  planRecord,
  type RoutingRecord,
  type ValueAttempt,
} from '../../../core/exchanges/routing-record.ts';
import type { DeduplicatingExchange } from '../../../ports/exchanges.ts';
import { transact } from '../sqlite/transaction.ts';
import { ExchangeTable } from './exchange-table.ts';
import { RoutingRecordTable } from './routing-record-table.ts';

export interface RecordRequest {
  readonly exchange: DeduplicatingExchange;
  readonly attempts: readonly ValueAttempt[];
  readonly nowMs: number;
}

/** Undefined when the exchange is gone. */
export type RecordResult = readonly (RoutingRecord | undefined)[] | undefined;

export class RecordWriter {
  readonly #database: DatabaseSync;
  readonly #exchanges: ExchangeTable;
  readonly #records: RoutingRecordTable;

  constructor(database: DatabaseSync) {
    this.#database = database;
    this.#exchanges = new ExchangeTable(database);
    this.#records = new RoutingRecordTable(database);
  }

  recordValues({ exchange, attempts, nowMs }: RecordRequest): RecordResult {
    const { exchangeId, deduplication: settings } = exchange;
    return transact(this.#database, () => {
      const no = this.#exchanges.byId(exchangeId)?.no;
      if (no === undefined) return undefined;
      const before = this.#records.count(no);
      let count = before;
      const records = attempts.map((attempt) => {
        const there = this.#records.find(no, attempt.value);
        const plan = planRecord(there, attempt, { settings, count, nowMs });
        if (plan.kind === 'none') return undefined;
        if (plan.kind === 'created') {
          this.#records.put(no, attempt.value, plan.record);
          count = plan.record.number;
        }
        return plan.record;
      });
      const made = count - before;
      if (made > 0) this.#records.keepWithin(no, { size: keptRecords(settings), made });
      return records;
    });
  }
}
