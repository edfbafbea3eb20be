/** Intercepts the table requests of one service, so that a script can order them against other work. */
import type { Table } from '../../../lib/stores/aws/shared/table.ts';

export type TableCall = {
  readonly [Method in keyof Table]: {
    readonly method: Method;
    readonly args: Parameters<Table[Method]>;
  };
}[keyof Table];

/** Runs instead of each request. `send` performs the request. */
export type Interceptor = (call: TableCall, send: () => Promise<unknown>) => Promise<unknown>;

export function interceptTable(table: Table, interceptor: Interceptor): Table {
  return new Proxy(table, {
    get(target, method) {
      return (...args: unknown[]) =>
        interceptor({ method, args } as TableCall, () => Reflect.get(target, method)(...args));
    },
  });
}
