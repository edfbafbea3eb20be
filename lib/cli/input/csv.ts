/** Converts the rows of a CSV or TSV file to JSON objects. Rows are numbered as in a spreadsheet. */
import { Buffer, isUtf8 } from 'node:buffer';
import { CsvError, parse } from 'csv-parse';
import { parse as parseAll } from 'csv-parse/sync';
import { MESSAGE_BYTES_MAX } from '../../wire/request-limits.ts';
import { LineError } from '../shared/upload.ts';
import { peek } from './encoding.ts';
import { tooLarge } from './json-records.ts';

export interface CsvOptions {
  readonly delimiter?: string | undefined;
  readonly headerRow?: number;
  readonly columns?: readonly string[];
  readonly numbers?: readonly string[];
  readonly decimalComma?: boolean;
}

type Row = readonly string[];
type Warn = (message: string) => void;

/** Latin-1 keeps every byte, so that invalid UTF-8 is reported instead of replaced. */
const DIALECT = {
  encoding: 'latin1',
  record_delimiter: ['\r\n', '\n', '\r'] as string[],
  relax_column_count: true,
  relax_quotes: true,
} as const;
const DELIMITERS = ['\t', ';', ',', '|'];
/** Fixed, so that a resumed run finds the same layout however the input is chunked. */
const SAMPLE = { lines: 100, bytes: 256 * 1024 };
const SKIPPED = Buffer.alloc(0);

/** Yields an empty body for each row that is no record. Yields the rows before a bad one, and then throws. */
export async function* csvRecords(
  chunks: AsyncIterable<Buffer>,
  options: CsvOptions,
  warn: Warn,
): AsyncGenerator<Buffer[]> {
  const isKnown = options.delimiter && (options.columns ?? options.headerRow);
  const { head, all } = await peek(
    chunks,
    (bytes) => Boolean(isKnown) || sampleOf(bytes).length < bytes.length,
  );
  const layout = layoutOf(sampleOf(head), options);
  const table = new Table({ ...options, ...layout }, warn);
  const found: Buffer[] = [];
  const parser = parse({
    ...DIALECT,
    delimiter: layout.delimiter,
    ltrim: layout.isSpaced,
    max_record_size: MESSAGE_BYTES_MAX,
    raw: true,
    on_record(parsed: unknown) {
      const { record, raw } = parsed as { record: Row; raw: string };
      found.push(table.add(record.map((cell) => textOf(cell, raw))));
      return null;
    },
  }).on('error', () => {});
  async function* feed(chunk?: Buffer) {
    const error = await new Promise((done) =>
      chunk ? parser.write(chunk, done) : parser.end(done),
    );
    yield found.splice(0);
    if (error) throw new LineError(table.rows + 1, { cause: explained(error) });
  }
  // Small pieces bound the objects that short rows with long column names expand to.
  for await (const chunk of all)
    for (let at = 0; at < chunk.length; at += 128 * 1024)
      yield* feed(chunk.subarray(at, at + 128 * 1024));
  yield* feed();
}

const OPEN_QUOTE = 'a quoted value has no closing quote; write a quote inside a value as ""';

function explained(error: unknown): unknown {
  if (!(error instanceof CsvError)) return error;
  if (error.code === 'CSV_QUOTE_NOT_CLOSED') return new Error(OPEN_QUOTE);
  return error.code === 'CSV_MAX_RECORD_SIZE'
    ? new Error(`${tooLarge('csv')}; check that its quotes are closed`)
    : error;
}

function textOf(cell: string, raw: string): string {
  // Stray quotes are kept as text, but one that swallows the next rows is an error.
  if (
    cell.startsWith('"') &&
    /[\r\n]/.test(cell) &&
    !raw.includes(`"${cell.replaceAll('"', '""')}"`)
  )
    throw new Error(OPEN_QUOTE);
  if (cell.includes('\0'))
    throw new Error('not CSV text; save a workbook as CSV, or add --encoding utf-16le');
  if (!/[\x80-\xff]/.test(cell)) return cell;
  const bytes = Buffer.from(cell, 'latin1');
  if (isUtf8(bytes)) return bytes.toString();
  throw new Error('not valid UTF-8; name the encoding with --encoding');
}

function sampleOf(head: Buffer): string {
  const text = head.toString('latin1', 0, SAMPLE.bytes);
  const end = [...text.matchAll(/\r\n?|\n/g)][SAMPLE.lines];
  return text.slice(0, end?.index);
}

/** The number of cells up to the last filled one. */
function widthOf(row: Row): number {
  return row.findLastIndex((cell) => cell.trim() !== '') + 1;
}

/** The most frequent value, and among those the largest. */
function mode(values: readonly number[]): { value: number; count: number } {
  const counted = values.map((value) => ({
    value,
    count: values.filter((one) => one === value).length,
  }));
  return (
    counted.sort((a, b) => b.count - a.count || b.value - a.value)[0] ?? { value: 0, count: 0 }
  );
}

/** The delimiter is the one that gives most rows the same length. Titles are much narrower than the table. */
function layoutOf(
  sample: string,
  options: CsvOptions,
): { delimiter: string; headerRow: number; isSpaced: boolean } {
  const declared = options.delimiter ?? /^"?sep=(.)"?[\r\n]/i.exec(sample)?.[1];
  const candidates = (declared ? [declared] : DELIMITERS).map((delimiter) => {
    const rows: Row[] = parseAll(Buffer.from(sample, 'latin1'), {
      ...DIALECT,
      delimiter,
      skip_records_with_error: true,
    });
    const lengths = rows.filter((row) => widthOf(row) > 0).map((row) => row.length);
    const { value, count } = mode(lengths.filter((length) => length > 1));
    // A delimiter in half of the rows at most belongs to the values of a single column.
    const isTable =
      2 * count > lengths.length || lengths.slice(-2).every((length) => length === value);
    return { delimiter, rows, value, count: isTable ? count : 0 };
  });
  const [likeliest] = candidates.toSorted((a, b) => b.count - a.count || b.value - a.value);
  const best = likeliest?.count
    ? likeliest
    : (candidates.find(({ rows }) => Number(rows[0]?.length) > 1) ??
      candidates.find((one) => one.delimiter === (declared ?? ',')));
  const { delimiter = ',', rows = [] } = best ?? {};
  const width = mode(rows.map(widthOf).filter((one) => one > Math.min(best?.count ?? 0, 1))).value;
  const isHeader = (row: Row) => 2 * widthOf(row) > width && !/^sep=.?$/i.test(row[0] ?? '');
  const headerRow = options.headerRow ?? (options.columns ? 0 : rows.findIndex(isHeader) + 1 || 1);
  // As in "id, name".
  const later = rows[headerRow - 1]?.slice(1) ?? [];
  const isSpaced =
    delimiter !== '\t' && later.length > 0 && later.every((name) => name.startsWith(' '));
  return { delimiter, headerRow, isSpaced };
}

class Table {
  rows = 0;
  readonly #options: CsvOptions & { readonly headerRow: number };
  readonly #warn: Warn;
  #header: Row = [];
  #names: Row = [];
  readonly #doubts = new Set<string>();

  constructor(options: CsvOptions & { readonly headerRow: number }, warn: Warn) {
    this.#options = options;
    this.#warn = warn;
  }

  add(row: Row): Buffer {
    const body = this.#body(row, this.rows + 1);
    this.rows++;
    return body;
  }

  #body(row: Row, number: number): Buffer {
    const { headerRow, columns } = this.#options;
    if (number === (headerRow || 1)) this.#name(columns ?? row.map((cell) => cell.trim()));
    if (widthOf(row) === 0 || number === headerRow) return SKIPPED;
    if (number < headerRow) {
      if (!/^sep=/i.test(row[0] ?? ''))
        this.#warn(
          `skipped row ${number} ("${row[0]?.slice(0, 40)}") above the header in row ${headerRow}; --header-row chooses another`,
        );
      return SKIPPED;
    }
    if (
      row.length > 1 &&
      this.#header.every((name, at) => name === row[at]?.replace('\ufeff', '').trim())
    ) {
      this.#warn(`skipped row ${number}, which repeats the header`);
      return SKIPPED;
    }
    return this.#record(row, number);
  }

  #name(header: Row): void {
    const { columns, numbers = [] } = this.#options;
    const names = new Set<string>();
    for (const [at, given] of header.entries()) {
      let name = given || `column_${at + 1}`;
      while (names.has(name)) name = `${name}_${at + 1}`;
      if (given && name !== given)
        this.#warn(`a second column is named "${given}", so its field is "${name}"`);
      names.add(name);
    }
    [this.#header, this.#names] = [header, [...names]];
    if (!columns && header.some((name) => /^-?\d[\d.,:/ -]*$/.test(name)))
      this.#warn(
        `the columns are named ${header.slice(0, 5).join(', ')}; if the file has no header, add --columns`,
      );
    const unknown = numbers.find((name) => !names.has(name));
    if (unknown !== undefined)
      throw new Error(
        `--numbers names "${unknown}", but the columns are ${this.#names.join(', ')}`,
      );
  }

  #record(row: Row, number: number): Buffer {
    const names = this.#names;
    if (widthOf(row) > names.length)
      throw new Error(
        `${widthOf(row)} values, but ${names.length} columns; quote values that contain the delimiter, or set --delimiter or --header-row`,
      );
    this.#review(row, number);
    const fields = names.flatMap((name, at) => {
      const cell = row[at];
      if (cell === undefined || (cell === '' && this.#header[at] === '')) return [];
      const value = this.#options.numbers?.includes(name)
        ? this.#number(cell.trim(), name)
        : JSON.stringify(cell);
      return `${JSON.stringify(name)}:${value}`;
    });
    return Buffer.from(`{${fields.join()}}`);
  }

  /** Warns once about each kind of row that is published but may be no record. */
  #review(row: Row, number: number): void {
    const unnamed = row.findIndex((cell, at) => at > 0 && cell !== '' && this.#header[at] === '');
    const doubts = {
      short:
        row.length < widthOf(this.#header) &&
        `has only ${row.length} of ${this.#names.length} values; such rows lack the last fields`,
      unnamed:
        unnamed > 0 &&
        `has a value in column ${unnamed + 1}, which has no name; if the names are in another row, add --header-row`,
      total:
        /^(?:(?:grand |sub)?total|sum)\W*$/i.test(row[0] ?? '') &&
        'looks like a total, and is published like any other',
    };
    for (const [kind, doubt] of Object.entries(doubts)) {
      if (!doubt || this.#doubts.has(kind)) continue;
      this.#doubts.add(kind);
      this.#warn(`row ${number} ${doubt}`);
    }
  }

  /** Keeps the digits. Grouped digits are refused, because 1,234 is ambiguous. */
  #number(cell: string, name: string): string {
    if (cell === '') return 'null';
    const { decimalComma } = this.#options;
    const [, sign = '', whole, mark, fraction = '', exponent = ''] =
      /^(?:\+|(-))?(?=[.,]?\d)0*(\d*)(?:([.,])(\d+))?(e[+-]?\d+)?$/i.exec(cell) ?? [];
    if (whole !== undefined && (mark === undefined || (mark === ',') === Boolean(decimalComma)))
      return `${sign}${whole || 0}${mark ? '.' : ''}${fraction}${exponent}`;
    const fix =
      mark === ','
        ? 'if the comma marks decimals, add --decimal-comma'
        : 'remove units and thousands separators, or leave the column out of --numbers';
    throw new Error(`"${cell}" in column ${name} is not a number; ${fix}`);
  }
}
