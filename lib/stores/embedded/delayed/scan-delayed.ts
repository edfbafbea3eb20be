/** Reads or cancels one bounded part of a selection (SPEC L22, L23). Its targets are scanned one after another. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { type DelayedId, timesOf } from '../../../core/delayed/delayed-id.ts';
import { withPossibleEffects } from '../../../ports/store-error.ts';
import type {
  CancelledPart,
  DelayedMatches,
  DelayedScan,
  ScannedPart,
} from '../../../ports/timers.ts';
import { integerOf } from '../sqlite/row-values.ts';
import {
  BEYOND_IDS,
  COLUMNS,
  decodeDelayed,
  idOf,
  PLACE,
  STEP_BYTES_MAX,
  STEP_ROWS_MAX,
  TARGETS,
} from './delayed-table.ts';

/** Rows that one part examines. Either takes tens of milliseconds. */
const COUNTED_MAX = 25_000;
const LISTED_MAX = 5_000;

interface Statements {
  /** The number and the last id of the leading rows of a range. */
  readonly extent: StatementSync;
  readonly count: StatementSync;
  readonly list: StatementSync;
}

export class DelayedScanner {
  readonly #ofAll: Statements;
  readonly #ofTarget: Statements;

  constructor(database: DatabaseSync) {
    this.#ofAll = prepare(database, ':id IS NULL');
    this.#ofTarget = prepare(database, `place = (${PLACE})`);
  }

  scan(scan: DelayedScan): ScannedPart {
    const { selection, positions = { 0: '' } } = scan;
    const { rowsMax, listed } = limitsOf(scan);
    const { targets, after = '', before, accepted } = selection;
    const statements = targets ? this.#ofTarget : this.#ofAll;
    const sources = [...(targets?.map(({ id }) => id) ?? [null]).entries()];
    const end = before === undefined ? BEYOND_IDS : Buffer.from(before, 'hex');
    const times = { fromMs: accepted.fromMs ?? -Infinity, untilMs: accepted.untilMs ?? Infinity };
    let matches: readonly DelayedMatches[] = [];
    let rowsLeft = rowsMax;
    for (const [source, id] of sources.slice(Number(Object.keys(positions)[0]))) {
      const range = { id, after: resumeAfter(positions[source], after), before: end };
      const extent = statements.extent.get({ ...range, limit: rowsLeft }) ?? {};
      rowsLeft -= integerOf(extent, 'count');
      const position = rowsLeft === 0 ? timesOf(idOf(extent)) : undefined;
      const part = { ...range, ...times, before: earlier(end, position) };
      matches = matches.concat(readMatches(statements, part, listed));
      if (position !== undefined) return { matches, next: { [source]: position } };
    }
    return { matches, next: undefined };
  }
}

/** Without named targets, any row can be hidden. A short list then examines few rows in its first part, and returns them all. */
function limitsOf({ selection, positions, listed = 0 }: DelayedScan): {
  readonly rowsMax: number;
  readonly listed: number;
} {
  if (listed === 0) return { rowsMax: COUNTED_MAX, listed };
  if (selection.targets) return { rowsMax: LISTED_MAX, listed };
  return {
    rowsMax: positions ? LISTED_MAX : Math.min(listed + 1, LISTED_MAX),
    listed: Number.POSITIVE_INFINITY,
  };
}

function prepare(database: DatabaseSync, ofTarget: string): Statements {
  const inRange = `${ofTarget} AND held.id > :after AND held.id < :before`;
  const selected = `${inRange} AND held_ms >= :fromMs AND held_ms < :untilMs`;
  // The plus keeps SQLite from walking the whole index of places to avoid a sort.
  const groups = `SELECT place, min(id) AS id, count(*) AS count, held_ms, bytes FROM held WHERE ${selected} GROUP BY +place`;
  return {
    extent: database.prepare(
      `SELECT count(*) AS count, max(id) AS id FROM (SELECT id FROM held WHERE ${inRange} ORDER BY id LIMIT +:limit)`,
    ),
    count: database.prepare(`SELECT ${COLUMNS}, count FROM (${groups}) AS held ${TARGETS}`),
    list: database.prepare(
      `SELECT ${COLUMNS}, 1 AS count FROM held ${TARGETS} WHERE ${selected} ORDER BY held.id LIMIT +:limit`,
    ),
  };
}

/** Sorts after every id that starts with `position`. */
function beyond(position: string): string {
  return position.padEnd(2 * BEYOND_IDS.length, 'f');
}

function resumeAfter(position: string | undefined, after: string): Buffer {
  const resumed = position ? beyond(position) : '';
  return Buffer.from(resumed > after ? resumed : after, 'hex');
}

function earlier(end: Buffer, position: string | undefined): Buffer {
  const partEnd = position === undefined ? end : Buffer.from(beyond(position), 'hex');
  return partEnd.compare(end) < 0 ? partEnd : end;
}

function readMatches(
  { count, list }: Statements,
  range: Readonly<Record<string, Buffer | number | string | null>>,
  listed: number,
): readonly DelayedMatches[] {
  const limit = Math.min(listed, Number.MAX_SAFE_INTEGER);
  return (listed > 0 ? list.all({ ...range, limit }) : count.all(range)).flatMap((row) => {
    const { target, ...message } = decodeDelayed(row);
    if (target === undefined) return [];
    const messages = listed > 0 ? [{ ...message, target }] : [];
    return { target, count: integerOf(row, 'count'), firstId: message.id, messages };
  });
}

/** Other commits run between the steps. `cancel` returns the ids that it could not cancel. */
export async function cancelListed(
  { matches, next }: ScannedPart,
  cancel: (ids: readonly DelayedId[]) => Promise<readonly DelayedId[]>,
): Promise<CancelledPart> {
  const messages = matches.flatMap((match) => match.messages);
  const missed: DelayedId[] = [];
  let step: DelayedId[] = [];
  let bytes = 0;
  try {
    for (const message of messages) {
      step.push(message.id);
      bytes += message.bytes;
      if (step.length < STEP_ROWS_MAX && bytes < STEP_BYTES_MAX && message !== messages.at(-1))
        continue;
      missed.push(...(await cancel(step)));
      step = [];
      bytes = 0;
    }
  } catch (error) {
    throw withPossibleEffects(error);
  }
  return { cancelled: messages.length - missed.length, missed, next };
}
