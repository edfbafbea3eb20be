/**
 * Makes the long queries of removals take turns. Parsing a page for each of 32 streams takes about three CPU seconds, so
 * with part of a core the last responses would time out, as would their retries and the calls of other tasks.
 */
import { PAGE_ITEMS } from '../segments/step-budget.ts';
import { Slots } from '../shared/slots.ts';
import type { Table } from '../shared/table.ts';

/** Enough to keep a core busy, also with short pages. */
const PAGES_MAX = 4;

export function withPageTurns(table: Table, turns: Slots): Table {
  const query: Table['query'] = (request) => {
    if ((request.limit ?? PAGE_ITEMS) < PAGE_ITEMS) return table.query(request);
    // The table throws at once if the task was interrupted while it waited.
    const send = async () => await table.query(request);
    return new Promise((resolve, reject) => {
      // A rejection inside the slots would fail every later query.
      void turns.run(() => send().then(resolve, reject));
    });
  };
  return new Proxy(table, {
    get: (target, name) => (name === 'query' ? query : Reflect.get(target, name)),
  });
}

export function createPageTurns(): Slots {
  return new Slots(PAGES_MAX);
}
