/** Table wrappers that crash or stall a process in the middle of its work. */

import { StoreError } from '../../../lib/ports/store-error.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';

const WRITES = ['update', 'put', 'delete', 'transact', 'deleteMany'] as const;

/** Crashes before or after the write with this zero-based index. Later calls have no effect. */
export function endingAt(write: number, when: 'before' | 'after'): (table: Table) => Table {
  let writes = 0;
  let hasEnded = false;
  const ended = () =>
    new StoreError('the process has ended', { kind: 'unavailable', sideEffects: 'possible' });
  return (table) =>
    guarded(table, async (isWrite, call) => {
      const isLast = isWrite && writes++ === write;
      if (hasEnded || (isLast && when === 'before')) {
        hasEnded = true;
        throw ended();
      }
      const result = await call();
      if (!isLast) return result;
      hasEnded = true;
      throw ended();
    });
}

/** Runs `work` once, before the write with this index. */
export function heldUpAt(write: number, work: () => Promise<unknown>): (table: Table) => Table {
  let writes = 0;
  return (table) =>
    guarded(table, async (isWrite, call) => {
      if (isWrite && writes++ === write) await work();
      return await call();
    });
}

type Guard = (isWrite: boolean, call: () => Promise<unknown>) => Promise<unknown>;

function guarded(table: Table, guard: Guard): Table {
  return new Proxy(table, {
    get(target, name) {
      const method: unknown = Reflect.get(target, name);
      if (typeof method !== 'function') return method;
      const isWrite = WRITES.some((one) => one === name);
      return (...given: readonly unknown[]) =>
        guard(isWrite, () => Reflect.apply(method, target, given));
    },
  });
}
