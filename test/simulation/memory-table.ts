/**
 * An in-memory table that behaves like DynamoDB and records the cost of each call. Calls take effect immediately and
 * atomically. It injects no faults.
 */

import type {
  Item,
  ItemKey,
  Table,
  TransactionResult,
  TransactionStep,
  WriteResult,
} from '../../lib/stores/aws/shared/table.ts';
import { digest } from './canonical-text.ts';
import { type OperationCost, pageUnits, readUnits, total, writeUnits } from './consumed-units.ts';
import { checkedKey, keyOf, planWrite } from './expressions/plan-write.ts';
import { copyItem } from './expressions/stored-form.ts';
import { LateCopies } from './late-copies.ts';
import { checkManyKeys } from './many-keys.ts';
import { createStoredItems, type ItemChange, type StoredItems } from './stored-items.ts';
import { applyTransaction, checkTransaction } from './transaction.ts';

export interface MemoryTable extends Table {
  /** One entry per call, in order. */
  readonly costs: readonly OperationCost[];
  /** All items, ordered by partition and sort key. */
  items(): readonly Item[];
  /** Reports each later change when it takes effect. */
  watch(tell: (change: ItemChange) => void): void;
  /** From now on, a write throws if a copy of an earlier one could follow it and do harm. */
  checkLateCopies(nowMs: () => number): void;
}

export function createMemoryTable(): MemoryTable {
  const stored = createStoredItems();
  const costs: OperationCost[] = [];
  const done = new Map<string, string>();
  let copies: LateCopies | undefined;
  const charge = (operation: keyof Table, units: { write?: number; read?: number }) => {
    costs.push({ operation, writeUnits: units.write ?? 0, readUnits: units.read ?? 0 });
  };
  const write = async (step: TransactionStep & { kind: WriteName }, resend) => {
    const { result, units } = applyWrite(stored, step);
    charge(step.kind, { write: units });
    copies?.afterWrite([step], { resend, isDone: result.kind === 'done' });
    return result;
  };

  const readMany = async (operation: keyof Table, keys: readonly ItemKey[], price: number) => {
    checkManyKeys(keys);
    const found = keys.map((key) => stored.get(checkedKey(key)));
    charge(operation, { read: price * total(found.map(readUnits)) });
    return found.filter((item) => item !== undefined).map(copyItem);
  };

  return {
    costs,
    watch: stored.watch,
    checkLateCopies(nowMs) {
      copies = new LateCopies(stored, nowMs);
    },
    items: () => stored.all().map(copyItem),

    async get(key) {
      const item = stored.get(checkedKey(key));
      charge('get', { read: readUnits(item) });
      return item && copyItem(item);
    },

    getMany: (keys) => readMany('getMany', keys, 1),
    transactGet: (keys) => readMany('transactGet', keys, 2),
    async query(request) {
      const page = stored.query(request);
      charge('query', { read: pageUnits(page.items) });
      return { ...page, items: page.items.map(copyItem) };
    },

    async *scan() {
      yield* stored.all().map(copyItem);
    },

    update: (request, resend) => write({ kind: 'update', ...request }, resend),
    put: (request, resend) => write({ kind: 'put', ...request }, resend),
    delete: (request, resend) => write({ kind: 'delete', ...request }, resend),

    async transact(steps, token): Promise<TransactionResult> {
      checkTransaction(steps, token);
      const before = steps.map((step) => stored.get(keyOf(step)));
      const content = digest(steps);
      const earlier = done.get(token);
      if (earlier !== undefined) {
        checkSame(earlier, content);
        charge('transact', { read: 2 * total(before.map(readUnits)) });
        return { kind: 'done' };
      }
      const { result, units } = applyTransaction(stored, steps);
      if (result.kind === 'done') done.set(token, content);
      charge('transact', { write: units });
      copies?.afterWrite(steps, { isDone: result.kind === 'done' });
      return result;
    },

    async deleteMany(keys) {
      const before = keys.map((key) => stored.get(checkedKey(key)));
      for (const key of keys) stored.set(key, undefined);
      const steps = keys.map((key) => ({ kind: 'delete', key }));
      copies?.afterWrite(steps, { resend: 'obsolete', isDone: true });
      charge('deleteMany', { write: total(before.map((item) => writeUnits(item))) });
    },
  };
}

type WriteName = 'update' | 'put' | 'delete';

function applyWrite(
  stored: StoredItems,
  step: TransactionStep & { kind: WriteName },
): { readonly result: WriteResult; readonly units: number } {
  const key = keyOf(step);
  const before = stored.get(key);
  const plan = planWrite(step, before);
  if (plan.kind === 'conflict') {
    return { result: withItem('conflict', before), units: writeUnits(before) };
  }
  stored.set(key, plan.after);
  const shown = step.kind === 'update' ? plan.after : undefined;
  return { result: withItem('done', shown), units: writeUnits(before, plan.after) };
}

function withItem(kind: 'done' | 'conflict', item: Item | undefined): WriteResult {
  return item === undefined ? { kind } : { kind, item: copyItem(item) };
}

function checkSame(earlier: string, content: string): void {
  if (earlier === content) return;
  throw new IdempotentParameterMismatchException(
    'A transaction with other steps was done under the same token',
  );
}

class IdempotentParameterMismatchException extends Error {
  override readonly name = 'IdempotentParameterMismatchException';
}
