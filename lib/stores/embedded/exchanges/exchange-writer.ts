/**
 * Changes exchanges and bindings. Cascades run in the same transaction: deleting either end of a binding deletes it
 * (SPEC T13), and an auto-delete exchange is deleted with its last binding (SPEC X9).
 */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { type DelayScope, delayScope } from '../../../core/delayed/delayed-message.ts';
import type { Binding, BindingName, Destination } from '../../../core/exchanges/binding.ts';
import type { ExchangeId } from '../../../core/exchanges/exchange.ts';
import { hasDelayScope, withExchangePolicy } from '../../../core/exchanges/exchange.ts';
import { encodeExchangeSettings } from '../../../core/exchanges/parse-exchange.ts';
import { newStreamState } from '../../../core/log/stream-state.ts';
import type { AppliedPolicy } from '../../../core/policies/applied-policy.ts';
import type { BindOutcome, ExchangeEntry, UnbindOutcome } from '../../../ports/exchanges.ts';
import type { RemovalQueue } from '../maintenance/removal-queue.ts';
import { integerOf } from '../sqlite/row-values.ts';
import { transact } from '../sqlite/transaction.ts';
import { StreamTable } from '../streams/stream-table.ts';
import { ExchangeTable, type StoredExchange } from './exchange-table.ts';

export interface ExchangeWriterDependencies {
  readonly removals: RemovalQueue;
  /** Removes an exchange's delay scope within the current transaction. */
  removeStream(scope: DelayScope): void;
}

export class ExchangeWriter {
  readonly #database: DatabaseSync;
  readonly #removals: RemovalQueue;
  readonly #exchanges: ExchangeTable;
  readonly #streams: StreamTable;
  readonly #bindings: BindingRows;
  readonly #insert: StatementSync;
  readonly #delete: StatementSync;
  readonly #advanceRevision: StatementSync;
  readonly #removeStream: (scope: DelayScope) => void;

  constructor(database: DatabaseSync, { removals, removeStream }: ExchangeWriterDependencies) {
    this.#database = database;
    this.#removals = removals;
    this.#removeStream = removeStream;
    this.#exchanges = new ExchangeTable(database);
    this.#streams = new StreamTable(database);
    this.#bindings = new BindingRows(database);
    this.#insert = database.prepare(
      'INSERT INTO exchange (name, id, created_ms, settings, revision) VALUES (?, ?, ?, ?, 0)',
    );
    this.#delete = database.prepare('DELETE FROM exchange WHERE no = ?');
    this.#advanceRevision = database.prepare(
      'UPDATE exchange SET revision = revision + 1 WHERE no = ?',
    );
  }

  /** Returns false if the name is taken. */
  createExchange(entry: ExchangeEntry): boolean {
    return transact(this.#database, () => {
      if (this.#exchanges.byName(entry.name) !== undefined) return false;
      const { name, exchangeId, createdMs } = entry;
      this.#insert.run(name, exchangeId, createdMs, encodeExchangeSettings(entry.settings));
      if (hasDelayScope(entry.settings)) this.#createDelayScope(entry);
      return true;
    });
  }

  /** Returns false if the exchange is gone. */
  removeExchange(id: ExchangeId): boolean {
    return transact(this.#database, () => {
      const stored = this.#exchanges.byId(id);
      if (stored === undefined) return false;
      this.#changed(this.#removeOne(stored));
      return true;
    });
  }

  bind(source: ExchangeId, binding: Binding): BindOutcome {
    return transact(this.#database, () => {
      const from = this.#exchanges.byId(source);
      if (from === undefined) return 'source_gone';
      const to = this.#destinationNo(binding.destination);
      if (to === undefined) return 'destination_gone';
      if (!this.#bindings.insert(from.no, to, binding)) return 'already_bound';
      this.#advanceRevision.run(from.no);
      return 'bound';
    });
  }

  unbind(source: ExchangeId, name: BindingName): UnbindOutcome {
    return transact(this.#database, () => {
      const from = this.#exchanges.byId(source);
      if (from === undefined) return 'source_gone';
      if (this.#bindings.delete(from.no, name)) this.#changed([from.no]);
      return 'unbound';
    });
  }

  saveExchangePolicy(entry: ExchangeEntry, policy: AppliedPolicy): boolean {
    return transact(this.#database, () => {
      const stored = this.#exchanges.byId(entry.exchangeId);
      if (
        stored === undefined ||
        encodeExchangeSettings(stored.entry.settings) !== encodeExchangeSettings(entry.settings)
      )
        return false;
      this.#database
        .prepare('UPDATE exchange SET settings = ?, revision = revision + 1 WHERE no = ?')
        .run(encodeExchangeSettings(withExchangePolicy(entry.settings, policy)), stored.no);
      this.#createDelayScope(entry);
      return true;
    });
  }

  /** Within the transaction that deletes the stream. */
  streamRemoved(no: number): void {
    const sources = this.#bindings.sourcesTo('stream', no);
    this.#bindings.deleteTo('stream', no);
    this.#changed(sources);
  }

  /** The row of the stream that holds a target's delayed messages. Any exchange gets one when a schedule needs it. */
  delayPlace({ kind, id }: DelayTarget): number | undefined {
    if (kind === 'stream') return this.#streams.byId(id)?.no;
    const stored = this.#exchanges.byId(id);
    if (stored) this.#createDelayScope(stored.entry);
    return this.#streams.byId(delayScope(id).id)?.no;
  }

  /** Creates the hidden stream that accepts the exchange's delayed messages (SPEC L9). */
  #createDelayScope({ exchangeId, createdMs }: ExchangeEntry): void {
    const { name, id } = delayScope(exchangeId);
    if (!this.#streams.byId(id))
      this.#streams.insert({ name, createdMs, state: newStreamState(id, {}) });
  }

  #destinationNo({ kind, id }: Destination): number | undefined {
    return kind === 'stream' ? this.#streams.byId(id)?.no : this.#exchanges.byId(id)?.no;
  }

  /** Handles exchanges that lost a binding, cascading through auto-delete exchanges. */
  #changed(sources: readonly number[]): void {
    const waiting = [...sources];
    for (let no = waiting.pop(); no !== undefined; no = waiting.pop()) {
      const stored = this.#exchanges.byNo(no);
      if (stored === undefined) continue;
      this.#advanceRevision.run(no);
      const isLast = stored.entry.settings.autoDelete && !this.#bindings.hasFrom(no);
      if (isLast) waiting.push(...this.#removeOne(stored));
    }
  }

  /** Returns the exchanges that were bound to the removed one. */
  #removeOne({ no, entry }: StoredExchange): readonly number[] {
    this.#removeStream(delayScope(entry.exchangeId));
    const sources = this.#bindings.sourcesTo('target', no).filter((source) => source !== no);
    this.#bindings.deleteTo('target', no);
    this.#bindings.deleteFrom(no);
    this.#delete.run(no);
    this.#removals.addRecords(no);
    return sources;
  }
}

type Column = 'stream' | 'target';

class BindingRows {
  readonly #insert: StatementSync;
  readonly #delete: StatementSync;
  readonly #first: StatementSync;
  readonly #deleteFrom: StatementSync;
  readonly #to: { readonly [Name in Column]: StatementSync };
  readonly #deleteTo: { readonly [Name in Column]: StatementSync };

  constructor(database: DatabaseSync) {
    const sourcesTo = (column: Column) =>
      database.prepare(`SELECT DISTINCT exchange FROM binding WHERE ${column} = ?`);
    const deleteTo = (column: Column) =>
      database.prepare(`DELETE FROM binding WHERE ${column} = ?`);
    this.#insert = database.prepare(
      'INSERT INTO binding VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING',
    );
    this.#delete = database.prepare('DELETE FROM binding WHERE exchange = ? AND name = ?');
    this.#first = database.prepare('SELECT 1 FROM binding WHERE exchange = ? LIMIT 1');
    this.#deleteFrom = database.prepare('DELETE FROM binding WHERE exchange = ?');
    this.#to = { stream: sourcesTo('stream'), target: sourcesTo('target') };
    this.#deleteTo = { stream: deleteTo('stream'), target: deleteTo('target') };
  }

  /** Returns false if the binding already exists. */
  insert(from: number, to: number, binding: Binding): boolean {
    const { name, propertiesKey, routingKey, arguments: args, destination } = binding;
    const [stream, target] = destination.kind === 'stream' ? [to, null] : [null, to];
    const row = [from, name, propertiesKey, routingKey, args, stream, target];
    return this.#insert.run(...row).changes > 0;
  }

  delete(from: number, name: BindingName): boolean {
    return this.#delete.run(from, name).changes > 0;
  }

  hasFrom(no: number): boolean {
    return this.#first.get(no) !== undefined;
  }

  deleteFrom(no: number): void {
    this.#deleteFrom.run(no);
  }

  sourcesTo(column: Column, no: number): readonly number[] {
    return this.#to[column].all(no).map((row) => integerOf(row, 'exchange'));
  }

  deleteTo(column: Column, no: number): void {
    this.#deleteTo[column].run(no);
  }
}
