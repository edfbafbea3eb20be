/** An async iterator that cancels its pending request when the caller stops iterating. */
import { type LinkedAbort, linkAbort } from '../../wire/linked-abort.ts';

/** Leaving the loop releases the connection immediately. */
export interface Reading<Item> extends AsyncIterableIterator<Item, void, void> {
  return(): Promise<IteratorResult<Item, void>>;
}

/** A generator handles `return` only between items, so this wrapper aborts a pending wait first. */
export function reading<Item, Options extends { readonly signal?: AbortSignal }>(
  options: Options,
  start: (options: Options & { readonly signal: AbortSignal }) => AsyncGenerator<Item, void, void>,
): Reading<Item> {
  const abort: LinkedAbort = linkAbort(options.signal);
  const items = start({ ...options, signal: abort.signal });
  return {
    async next() {
      try {
        const item = await items.next();
        if (item.done) abort.end();
        return item;
      } catch (error) {
        abort.end();
        throw error;
      }
    },
    async return() {
      abort.end();
      return await items.return();
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
