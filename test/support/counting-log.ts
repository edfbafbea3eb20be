/** Counts the store reads of an API: `createApi({ wrapLog })`. */
import type { LogStore } from '../../lib/ports/log-store.ts';

export interface ReadCounter {
  wrapLog(log: LogStore): LogStore;
  /** Counts tail reads and chunk reads. A page needs one of each. */
  reads(): number;
}

export function createReadCounter(): ReadCounter {
  let reads = 0;
  return {
    wrapLog: (log) => ({
      ...log,
      tail: (stream) => {
        reads++;
        return log.tail(stream);
      },
      readChunks: (query) => {
        reads++;
        return log.readChunks(query);
      },
    }),
    reads: () => reads,
  };
}
