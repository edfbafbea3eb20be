/** The query parameters of RabbitMQ's management API: filtering, sorting, pages and columns (SPEC MG2). */

import { compilePattern, hasExclusion, patternError } from '../../../core/policies/pattern.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import type { Clock } from '../../../ports/clock.ts';
import { inWaves } from '../../../services/shared/in-waves.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { paced } from '../../../services/shared/paced.ts';
import { asFields, isFields } from '../../../wire/fields.ts';
import { RawJson } from '../shared/response.ts';

/** Counting a queue takes several reads. */
export const COUNTED_MAX = 5_000;
const PAGE_SIZE = { default: 100, max: 500 };
const PATTERN_CHARS_MAX = 1_000;
const COUNTS = /^message/;

export interface Row {
  readonly fields: Fields;
  /** The message counts, or undefined if the queue is gone. */
  count?(): Promise<Fields | undefined>;
}

export async function listJson(
  all: readonly Row[],
  query: URLSearchParams,
  clock: Clock,
): Promise<unknown> {
  const sort = query.get('sort') ?? '';
  const matching = await paced(clock, matchingRows(all, query));
  const rows = COUNTS.test(sort) ? await counted(matching) : matching;
  if (sort) rows.sort((a, b) => compare(valueAt(a.fields, sort), valueAt(b.fields, sort)));
  if (query.get('sort_reverse') === 'true') rows.reverse();
  if (!query.has('page')) return await itemsJson(rows, query);
  const page = integerIn(query, 'page', Number.MAX_SAFE_INTEGER) ?? 1;
  const size = integerIn(query, 'page_size', PAGE_SIZE.max) ?? PAGE_SIZE.default;
  const pageCount = Math.ceil(rows.length / size);
  if (page > Math.max(pageCount, 1))
    throw invalid('page', `page ${page} is out of range; the list has ${pageCount}`);
  const items = await itemsJson(rows.slice((page - 1) * size, page * size), query);
  return {
    items,
    item_count: items.length,
    filtered_count: rows.length,
    total_count: all.length,
    page,
    page_count: pageCount,
    page_size: size,
  };
}

export async function itemsJson(
  rows: readonly Row[],
  query: URLSearchParams,
): Promise<readonly Fields[]> {
  const columns = query.get('columns')?.split(',').filter(Boolean) ?? [];
  const hasStats =
    query.get('disable_stats') !== 'true' || query.get('enable_queue_totals') === 'true';
  const needsCounts = hasStats && (columns.length === 0 || columns.some((one) => COUNTS.test(one)));
  const paths = columns.map((column) => column.split('.'));
  return (needsCounts ? await counted(rows) : rows).map(({ fields }) =>
    paths.length === 0 ? fields : selected(fields, paths),
  );
}

function* matchingRows(rows: readonly Row[], query: URLSearchParams): Generator<void, Row[]> {
  const text = query.get('name');
  if (!text) return [...rows];
  let test = (name: string) => name.toLowerCase().includes(text.toLowerCase());
  if (query.get('use_regex') === 'true') {
    const pattern = hasExclusion(text) ? text : `(?i)${text}`;
    const error =
      text.length > PATTERN_CHARS_MAX
        ? `has more than ${PATTERN_CHARS_MAX} characters`
        : patternError(pattern);
    if (error !== undefined) throw invalid('name', `name: ${error}`);
    test = compilePattern(pattern).test;
  }
  const found: Row[] = [];
  for (const row of rows) {
    if (test(String(row.fields['name'] ?? ''))) found.push(row);
    yield;
  }
  return found;
}

async function counted(rows: readonly Row[]): Promise<Row[]> {
  if (rows.filter(({ count }) => count).length > COUNTED_MAX)
    throw invalid(
      'page',
      `a request can count the messages of ${COUNTED_MAX} queues; add page, name or disable_stats=true`,
    );
  const all = await inWaves(rows, async ({ fields, count }) => {
    const counts = count ? await count() : {};
    return counts ? [{ fields: { ...fields, ...counts } }] : [];
  });
  return all.flat();
}

function integerIn(query: URLSearchParams, name: string, max: number): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  throw invalid(name, `${name} must be an integer from 1 to ${max}`);
}

function valueAt(fields: Fields, path: string): unknown {
  return path.split('.').reduce<unknown>((value, key) => asFields(value)[key], fields);
}

function compare(a: unknown, b: unknown): number {
  if (typeof a === 'number' || typeof b === 'number') return Number(a ?? 0) - Number(b ?? 0);
  const [first = '', second = ''] = [a, b].map((one) =>
    typeof one === 'object' ? '' : String(one),
  );
  return first < second ? -1 : Number(first > second);
}

function selected(fields: Fields, paths: readonly (readonly string[])[]): Fields {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([key, value]) => {
      const below = paths.filter(([head]) => head === key).map((path) => path.slice(1));
      if (below.some((path) => path.length === 0)) return [[key, value]];
      const isPlain = isFields(value) && !(value instanceof RawJson);
      return below.length > 0 && isPlain ? [[key, selected(value, below)]] : [];
    }),
  );
}
