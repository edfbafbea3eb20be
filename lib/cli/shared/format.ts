/** Formats API results for a terminal. */

import { printable } from '../../core/quote.ts';
import { asFields } from '../../wire/fields.ts';

const TIME_FIELD = /(?:_at|^at|^failing_since|\bdue|^until|^oldest|timestamp)$/;

function cell(name: string, value: unknown): string {
  if (value === undefined || value === null) return '-';
  if (typeof value === 'number' && TIME_FIELD.test(name)) return new Date(value).toISOString();
  return printable(typeof value === 'object' ? JSON.stringify(value) : String(value));
}

/** A column is a field path, optionally after a heading: `lag=lag.messages`. */
export function table(items: readonly object[], columns: readonly string[]): string {
  const specs = columns.map((column) => column.split('='));
  const rows = items.map((item) =>
    specs.map(([name = '', path = name]) =>
      cell(
        path,
        path.split('.').reduce<unknown>((value, key) => asFields(value)[key], item),
      ),
    ),
  );
  return aligned([specs.map(([name = '']) => name.toUpperCase()), ...rows]);
}

/** One line per field, with nested fields as paths. */
export function fields(value: object): string {
  return aligned(flatten(value, ''));
}

function flatten(object: object, prefix: string): string[][] {
  return Object.entries(object).flatMap(([name, value]) =>
    value instanceof Object && !Array.isArray(value) && prefix === ''
      ? flatten(value, `${name}.`)
      : [[printable(prefix + name), cell(name, value)]],
  );
}

function aligned(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]?.map((_, at) =>
    rows.reduce((width, row) => Math.max(width, row[at]?.length ?? 0), 0),
  );
  const pad = (text: string, at: number) => text.padEnd(widths?.[at] ?? 0);
  return rows.map((row) => row.map(pad).join('  ').trimEnd()).join('\n');
}
