/** A store wrapper that counts calls, blocks them, or fails them before or after they take effect. */
import type { LogStore } from '../../lib/ports/log-store.ts';
import type { StoreError } from '../../lib/ports/store-error.ts';

export type StoreMethod = keyof LogStore;

export interface FaultyStore {
  readonly log: LogStore;
  /** Queues a failure for the next call of the method, by default `commit`. */
  failNext(when: 'before' | 'after', error: StoreError, method?: StoreMethod): void;
  /** Blocks the next call of the method until the returned function is called. */
  holdNext(method?: StoreMethod): () => void;
  /** Includes failed and blocked calls. */
  calls(method: StoreMethod): number;
}

type Fault =
  | { readonly kind: 'before' | 'after'; readonly error: StoreError }
  | { readonly kind: 'hold'; readonly released: Promise<void> };

export function createFaultyStore(log: LogStore): FaultyStore {
  const faults = new Map<StoreMethod, Fault[]>();
  const counts = new Map<StoreMethod, number>();
  const add = (method: StoreMethod, fault: Fault) => {
    faults.set(method, [...(faults.get(method) ?? []), fault]);
  };

  async function call<Result>(method: StoreMethod, work: () => Promise<Result>): Promise<Result> {
    counts.set(method, (counts.get(method) ?? 0) + 1);
    const fault = faults.get(method)?.shift();
    if (fault?.kind === 'hold') await fault.released;
    if (fault?.kind === 'before') throw fault.error;
    const result = await work();
    if (fault?.kind === 'after') throw fault.error;
    return result;
  }

  return {
    failNext: (kind, error, method = 'commit') => add(method, { kind, error }),
    holdNext: (method = 'commit') => {
      const { promise, resolve } = Promise.withResolvers<void>();
      add(method, { kind: 'hold', released: promise });
      return resolve;
    },
    calls: (method) => counts.get(method) ?? 0,
    log: {
      commit: (appends) => call('commit', () => log.commit(appends)),
      tail: (stream) => call('tail', () => log.tail(stream)),
      readChunks: (range) => call('readChunks', () => log.readChunks(range)),
      scanChunks: (range, filter) => call('scanChunks', () => log.scanChunks(range, filter)),
      readBlocks: (range) => call('readBlocks', () => log.readBlocks(range)),
      measure: (range) => call('measure', () => log.measure(range)),
      findTime: (query) => call('findTime', () => log.findTime(query)),
      usage: (streamId) => call('usage', () => log.usage(streamId)),
      segments: (query) => call('segments', () => log.segments(query)),
      publisher: (streamId, name) => call('publisher', () => log.publisher(streamId, name)),
      findKeys: (stream, keys) => call('findKeys', () => log.findKeys(stream, keys)),
      mayHaveKeys: (stream, nowMs) => call('mayHaveKeys', () => log.mayHaveKeys(stream, nowMs)),
      listPublishers: (streamId, query) =>
        call('listPublishers', () => log.listPublishers(streamId, query)),
      trim: (streamId, before) => call('trim', () => log.trim(streamId, before)),
      retain: (streamId, nowMs) => call('retain', () => log.retain(streamId, nowMs)),
      setFencingToken: (streamId, token) =>
        call('setFencingToken', () => log.setFencingToken(streamId, token)),
    },
  };
}
