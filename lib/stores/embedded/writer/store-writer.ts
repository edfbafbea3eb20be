/** Asynchronous access to the write table, and the implementation that runs on the caller's thread. */
import type { DatabaseSync } from 'node:sqlite';
import { createLogWriter, type LogWriter, type LogWriterOptions } from './log-writer.ts';

export interface StoreWriter {
  call<Method extends keyof LogWriter>(
    method: Method,
    ...args: Parameters<LogWriter[Method]>
  ): Promise<ReturnType<LogWriter[Method]>>;
  /** Completes in-flight writes and closes the connection. */
  close(): Promise<void>;
}

export function createInlineWriter(database: DatabaseSync, options: LogWriterOptions): StoreWriter {
  const writer = createLogWriter(database, options);
  return {
    call: async (method, ...args) => Reflect.apply(writer[method], undefined, args),
    close: async () => database.close(),
  };
}
