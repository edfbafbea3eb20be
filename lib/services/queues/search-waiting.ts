/** Finds the waiting messages of a queue that a request selects, and shows or discards them, in bounded requests (SPEC Q21, Q22). */
import { type DeliveryRow, rowOffset, runsOfRows } from '../../core/groups/delivery-row.ts';
import { allViews, idleRows, unscannedRuns } from '../../core/groups/group-view.ts';
import {
  belowOffset,
  common,
  countOf,
  endOfRuns,
  firstOf,
  fromOffset,
  type OffsetRuns,
  runOf,
  takeLowest,
  unionOf,
} from '../../core/groups/offset-runs.ts';
import type { StreamName } from '../../core/log/ids.ts';
import type { RedriveCursor } from '../../core/queues/plan-redrive.ts';
import { ROWS_MAX } from '../../core/queues/queue-order.ts';
import type { Components } from '../components.ts';
import { lowestRowStart } from '../groups/cold-rows.ts';
import type { LoadedGroup } from '../groups/load-group.ts';
import { MessageSearch, type Selection } from '../groups/message-search.ts';
import { ROWS_PER_PAGE, rowPages } from '../groups/open-rows.ts';
import { endBefore } from '../shared/check-offsets.ts';
import { inWaves } from '../shared/in-waves.ts';
import { afterWrite } from '../shared/log-error.ts';
import { inspectQueue } from './enforce-queue.ts';
import { type QueueSnapshot, STEP_MESSAGES_MAX, type StoredMessage } from './queued-messages.ts';
import { readQueue } from './sweep-queue.ts';
import {
  discardWaiting,
  type GetRequest,
  type GetResult,
  getFromQueue,
  type Located,
} from './take-waiting.ts';

export interface SearchRequest extends Pick<Selection, 'key' | 'runs' | 'death'> {
  /** Ends the run at this offset instead of the tail. */
  readonly before?: number | undefined;
  readonly cursor?: RedriveCursor | undefined;
}

interface Continued {
  /** Absent once the run is complete. */
  readonly cursor?: RedriveCursor | undefined;
}

/** The selected messages that wait at the cursor and after it, up to `until`. */
interface Window {
  readonly runs: OffsetRuns;
  readonly until: number;
  /** The parked rows that can have such messages. */
  readonly parked: readonly DeliveryRow[];
  /** The cursor that continues at `from`, which is at most `until`. */
  cursorAt(from: number): RedriveCursor;
}

const WINDOW_ROWS_MAX = 5_000;

/** One request's part of a run through the messages that were stored when the run began. */
class QueueSearch {
  readonly #components: Components;
  readonly #name: StreamName;
  readonly #request: SearchRequest;
  readonly #search: MessageSearch;

  constructor(components: Components, name: StreamName, request: SearchRequest) {
    this.#components = components;
    this.#name = name;
    this.#request = request;
    this.#search = new MessageSearch(components, request);
  }

  mayContinue(): Promise<boolean> {
    return this.#search.mayContinue();
  }

  /** `step` returns the offset to continue at, and whether the request should end there. */
  async run(
    step: (window: Window) => Promise<{ readonly from: number; readonly isLast?: boolean }>,
    options: { readonly from?: number; readonly onMatch?: (message: StoredMessage) => void } = {},
  ): Promise<RedriveCursor | undefined> {
    const { loaded, view } = await inspectQueue(this.#components, this.#name, 'all');
    const first = Math.max(options.from ?? 0, view.first);
    let cursor = this.#request.cursor ?? {
      rowsFrom: lowestRowStart(loaded.state, first),
      from: first,
      end: endBefore(this.#request.before, view.next),
    };
    while (cursor.from < cursor.end) {
      const window = await this.#windowAt(cursor, options.onMatch);
      const { from, isLast } = await step(window);
      cursor = window.cursorAt(from);
      if (isLast || !(await this.#search.mayContinue())) break;
    }
    return cursor.from < cursor.end ? cursor : undefined;
  }

  async #windowAt(
    cursor: RedriveCursor,
    onMatch: ((message: StoredMessage) => void) | undefined,
  ): Promise<Window> {
    // A message that is parked or unparked meanwhile is in one of the two snapshots.
    const before = await readQueue(this.#components, this.#name);
    const { rows: parked, until: rowsUntil } = await this.#parkedFrom(before.loaded, cursor);
    const after = await readQueue(this.#components, this.#name);
    const unparked = [before, after].flatMap(unparkedParts);
    const range = runOf(Math.max(cursor.from, after.view.first), rowsUntil);
    const wanted = common(range, this.#request.runs ?? range);
    const waiting = common(runsOfRows([...unparked, ...parked]), wanted);
    const found = await this.#search.among(after.loaded, waiting, onMatch);
    const cursorAt = (from: number): RedriveCursor => {
      // Messages that are not parked yet can join a row that starts at the first of them.
      const unfinished = [...unparked, ...parked].filter(({ runs }) => endOfRuns(runs) > from);
      const rowsFrom = unfinished.reduce((lowest, part) => Math.min(lowest, rowOffset(part)), from);
      return { rowsFrom, from, end: cursor.end };
    };
    return { runs: found.runs, until: Math.min(found.until, rowsUntil), parked, cursorAt };
  }

  /** The parked rows that can have a selected message between the cursor and `until`. */
  async #parkedFrom(
    { entry, state }: LoadedGroup,
    { rowsFrom, from, end }: RedriveCursor,
  ): Promise<{ readonly rows: readonly DeliveryRow[]; readonly until: number }> {
    const rows: DeliveryRow[] = [];
    if (state.totals.parked === 0 && !state.needsRecount) return { rows, until: end };
    const query = { kind: 'parked', from: rowsFrom, limit: ROWS_PER_PAGE } as const;
    let ahead = 0;
    for await (const page of rowPages(this.#components.groups, entry, query)) {
      const starts = page.map(rowOffset).filter((start) => start >= from);
      rows.push(...page.filter((row) => endOfRuns(row.runs) > from && this.#search.mayMatch(row)));
      ahead += starts.length;
      const until = (starts.at(-1) ?? from) + 1;
      if (starts.length > 0 && (ahead >= WINDOW_ROWS_MAX || until >= end))
        return { rows, until: Math.min(until, end) };
      await this.#search.mayContinue();
    }
    return { rows, until: end };
  }
}

function unparkedParts({ view }: QueueSnapshot): readonly { readonly runs: OffsetRuns }[] {
  const fresh = unionOf(...allViews(view).map(unscannedRuns));
  return fresh.length === 0 ? idleRows(view) : [...idleRows(view), { runs: fresh }];
}

/**
 * The first messages of the window, in at most `rowsMax` parked rows. A write reads only those rows again, because it
 * would lose against the workers' claims if it read the whole window.
 */
function locate(
  { groups }: Components,
  { runs: found, parked }: Pick<Window, 'runs' | 'parked'>,
  { max, rowsMax }: { readonly max: number; readonly rowsMax: number },
): Located {
  const leading = takeLowest(found, max);
  const holders = parked
    .flatMap((row) => {
      const first = firstOf(common(row.runs, leading));
      return first === undefined ? [] : [{ start: rowOffset(row), first }];
    })
    .sort((a, b) => a.first - b.first);
  const runs = belowOffset(leading, holders[rowsMax]?.first ?? Number.POSITIVE_INFINITY);
  async function readRows({ entry }: LoadedGroup): Promise<readonly DeliveryRow[]> {
    const pages = await inWaves(holders.slice(0, rowsMax), ({ start }) =>
      groups.rows(entry, { kind: 'parked', from: start, limit: 1 }),
    );
    return [...new Map(pages.flat().map((row) => [rowOffset(row), row])).values()];
  }
  return { runs, readRows };
}

/** Like {@link getFromQueue} in offset order. A result can be empty although the run is not complete. */
export async function getSelected(
  components: Components,
  name: StreamName,
  request: GetRequest & SearchRequest,
): Promise<GetResult & Continued> {
  const { max, mode, from = 0 } = request;
  let result: GetResult | undefined;
  const show = async (window: Window) => {
    if (window.runs.length === 0) return { from: window.until };
    const among = locate(components, window, { max, rowsMax: mode === 'peek' ? max : ROWS_MAX });
    result = await getFromQueue(components, name, { ...request, among });
    const last = result.chunks.at(-1);
    // The messages have moved since the window was read.
    if (last === undefined) return { from: firstOf(among.runs) ?? window.until };
    const next = firstOf(fromOffset(window.runs, last.base + last.count));
    return { from: next ?? window.until, isLast: true };
  };
  const cursor = await new QueueSearch(components, name, request).run(show, { from });
  const nothing = locate(components, { runs: [], parked: [] }, { max, rowsMax: 0 });
  result ??= await getFromQueue(components, name, { ...request, among: nothing });
  return { ...result, cursor };
}

/** Makes no dead letters. A failure may leave some of the messages discarded. */
export async function discardSelected(
  components: Components,
  name: StreamName,
  request: SearchRequest & { readonly isDryRun?: boolean | undefined },
): Promise<{ readonly discarded: number } & Continued> {
  const search = new QueueSearch(components, name, request);
  let discarded = 0;
  const count = async ({ runs, until }: Window) => {
    discarded += countOf(runs);
    return { from: until };
  };
  const discard = async ({ runs: found, parked, until }: Window) => {
    let runs = found;
    while (runs.length > 0) {
      const limits = { max: STEP_MESSAGES_MAX, rowsMax: ROWS_MAX };
      const located = locate(components, { runs, parked }, limits);
      const removed = await discardWaiting(components, name, located);
      discarded += removed;
      // The others have moved since the window was read, and may wait in another row.
      if (removed < countOf(located.runs)) break;
      runs = fromOffset(runs, endOfRuns(located.runs));
      if (!(await search.mayContinue())) break;
    }
    return { from: firstOf(runs) ?? until };
  };
  const cursor = await search.run(request.isDryRun ? count : discard).catch((error: unknown) => {
    if (discarded === 0 || request.isDryRun) throw error;
    return afterWrite(error);
  });
  return { discarded, cursor };
}

/** Passes each selected message to `onMatch`, and returns the cursor unless the run is complete. */
export function readSelected(
  components: Components,
  name: StreamName,
  { onMatch, ...request }: SearchRequest & { readonly onMatch: (message: StoredMessage) => void },
): Promise<RedriveCursor | undefined> {
  const search = new QueueSearch(components, name, request);
  return search.run(async ({ until }) => ({ from: until }), { onMatch });
}
