/** The context of work that can be interrupted. */
import type { AwsContext } from '../aws-context.ts';
import type { Table } from '../shared/table.ts';

export interface RunContext extends AwsContext {
  /** Still takes calls after the interruption, so that the work can end its lease. */
  readonly lastingTable?: Table;
}

export function contextUntil(context: AwsContext, signal: AbortSignal): RunContext {
  return {
    ...context,
    signal,
    table: callsUntil(context.table, signal),
    objects: callsUntil(context.objects, signal),
    packingTurns: context.packingTurns.until(signal),
    lastingTable: context.table,
  };
}

/**
 * Makes every call throw once the signal aborts, so multi-step work stops after its current step as
 * if the process had died. The wrapped methods must be asynchronous and not use `this`.
 */
function callsUntil<Part extends object>(part: Part, signal: AbortSignal): Part {
  return new Proxy(part, {
    get(target, name) {
      signal.throwIfAborted();
      return Reflect.get(target, name);
    },
  });
}
