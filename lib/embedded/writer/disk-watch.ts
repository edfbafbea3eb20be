/** Remembers that a write met an I/O error, until a test write succeeds (SPEC FD7). */

import { isDiskFailure, isDiskFull, unavailableError } from '../../ports/store-error.ts';
import type { StoreWriter } from './store-writer.ts';

export interface WatchedWriter extends StoreWriter {
  /** An unready server gets no other writes, so only this one can show that the disk has recovered. */
  checkWrites(): Promise<void>;
}

export function withDiskWatch(writer: StoreWriter): WatchedWriter {
  let hasFailed = false;
  const noteFailure = (error: unknown) => {
    hasFailed ||= isDiskFailure(error);
  };
  return {
    call(method, ...args) {
      const writing = writer.call(method, ...args);
      writing.catch(noteFailure);
      return writing;
    },
    close: () => writer.close(),
    async checkWrites() {
      if (!hasFailed) return;
      try {
        await writer.call('probeDisk');
        hasFailed = false;
      } catch (error) {
        // Consumers can drain a full disk.
        if (!isDiskFull(error)) throw unavailableError('the disk cannot be written', error);
      }
    },
  };
}
