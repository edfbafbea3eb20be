/** Prints the rows of `varve status` for a person: the worst ones that fit on a page, with their advice (SPEC MO21). */
import type { KeyLoad } from '../../client/connect.ts';
import { printable } from '../../core/quote.ts';
import type { LaggingConsumers } from '../../reports/consumers.ts';
import { type HeldMessage, heldText } from '../../reports/held.ts';
import { count, keyText, plural } from '../../reports/units.ts';
import type { Context } from '../shared/context.ts';
import { table } from '../shared/format.ts';
import { noteLeftOut, PAGE_ROWS, type PageFlags } from '../shared/paging.ts';
import { type RemedyJson, remedyLines } from './status-storage.ts';

/** The first held message, and the commands that continue the group. */
export interface Hold extends HeldMessage {
  readonly redrive: string;
  readonly discard: string;
}

export interface WorkRow {
  readonly name: string;
  readonly kind: string;
  readonly super_stream?: boolean;
  readonly state: string;
  readonly failing?: boolean;
  readonly dead?: number;
  readonly dead_lower_bound?: boolean;
  readonly problems: readonly string[];
  readonly advice?: readonly string[];
  readonly remedies?: readonly RemedyJson[];
  readonly top_keys?: readonly KeyLoad[];
  readonly held?: Hold;
}

interface Report {
  /** The worst first. */
  readonly work: readonly WorkRow[];
  readonly consumers: LaggingConsumers;
  readonly ending: string;
}

const COLUMNS = 'name kind state backlog inflight retrying dead members problems'.split(' ');

/** Leaves room, within 100 lines, for the heading and the notes on standard error. */
const PAGE_LINES = 94;

export function shownState({ state, failing }: WorkRow): string {
  return failing ? 'failing' : state;
}

export async function printWork(
  context: Context,
  report: Report,
  { all }: PageFlags,
): Promise<void> {
  const shown = all ? report.work.length : rowsOnPage(report);
  await context.write(textOf(report, shown));
  const rest = report.work.slice(shown);
  if (rest.length === 0) return;
  const states = Array.from(
    Map.groupBy(rest, shownState),
    ([state, { length }]) => `${count(length)} ${state}`,
  );
  noteLeftOut(context, `${plural(rest.length, 'checked row')} (${states.join(', ')})`);
}

/** The worst row is shown however long its advice is. */
function rowsOnPage(report: Report): number {
  let rows = Math.min(report.work.length, PAGE_ROWS);
  while (rows > 1 && textOf(report, rows).split('\n').length > PAGE_LINES) rows--;
  return rows;
}

function textOf({ work, consumers, ending }: Report, rowCount: number): string {
  const shown = work.slice(0, rowCount);
  const plain = new Set(work.flatMap((row) => (row.super_stream ? [] : row.name)));
  const rows = shown.map((row) => ({
    ...row,
    kind: row.super_stream && plain.has(row.name) ? 'super stream group' : row.kind,
    state: shownState(row),
    dead: row.dead_lower_bound ? `${row.dead}+` : row.dead,
    problems: row.problems.join(', ') || undefined,
  }));
  return [
    rows.length > 0 ? `\n${table(rows, COLUMNS)}\n` : '',
    keyTable(shown),
    consumerTable(consumers),
    ...shown.flatMap(adviceLines),
    ...shown.map(holdLines),
    ending,
  ].join('');
}

/** The remedies follow the last advice, or else the row's problems. */
function adviceLines({ name, problems, advice, remedies }: WorkRow): string[] {
  const restated = remedies ? [`${name}: ${problems.join(', ')}`] : [];
  const texts = advice?.map((text) => `${name} ${text}`) ?? restated;
  return [...texts.map((text) => `\n${printable(text)}\n`), remedyLines(remedies)];
}

function holdLines({ name, held }: WorkRow): string {
  if (held === undefined) return '';
  const lines = [
    `${name} is ${heldText(held)}`,
    `  Once the handler is fixed:  ${held.redrive}`,
    `  To skip this message:       ${held.discard}`,
  ];
  return `\n${lines.map(printable).join('\n')}\n`;
}

function consumerTable({ items, has_more: hasMore }: LaggingConsumers): string {
  const columns = ['stream', 'consumer=name', 'lag=lag.messages', 'next', 'updated=updated_at'];
  const list = items.length > 0 ? `\nLagging consumers:\n${table(items, columns)}\n` : '';
  const note = 'Not all consumers are covered; use --prefix, or "varve consumers list STREAM".';
  return hasMore ? `${list}\n${note}\n` : list;
}

function keyTable(work: readonly WorkRow[]): string {
  const rows = work.flatMap(({ name, top_keys: keys = [] }) =>
    keys.map(({ key, ...counts }) => ({
      name,
      key: keyText(key),
      ...counts,
    })),
  );
  if (rows.length === 0) return '';
  const ready = rows.some((row) => row.ready_at !== undefined) ? ['ready=ready_at'] : [];
  const retrying = rows.some((row) => row.retrying) ? ['retrying'] : [];
  const columns = ['name', 'key', 'waiting', 'inflight', ...ready, ...retrying];
  return `\nBusiest keys:\n${table(rows, columns)}\n`;
}
