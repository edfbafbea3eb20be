/**
 * Splits CSV text into rows and cells. A cell is its source text, apart from the quotes that enclose it and, in a table
 * that is written as "id, name", the spaces and tabs after a delimiter.
 */

export type Row = readonly string[];

export interface Dialect {
  readonly delimiter: string;
  readonly comment?: string | undefined;
  readonly literalQuotes?: boolean | undefined;
  /** This row decides whether the rows after it are spaced. 0 is none. By default, each row decides for itself. */
  readonly headerRow?: number;
}

export interface SourceRow {
  /** Empty for a comment. */
  readonly cells: Row;
  /** With its line ending. */
  readonly source: string;
  /** A space follows each delimiter. */
  readonly isSpaced: boolean;
  /** A quote that encloses no value has swallowed a line ending. */
  readonly hasOpenQuote: boolean;
}

interface Cell {
  readonly value: string;
  readonly end: number;
  readonly isQuoted: boolean;
}

export class RowSplitter {
  readonly #dialect: Dialect;
  #text = '';
  #rows = 0;
  #isSpaced = false;

  constructor(dialect: Dialect) {
    this.#dialect = dialect;
  }

  /** The text that is not yet a whole row. After the last piece, it has a quote that is never closed. */
  get rest(): string {
    return this.#text;
  }

  /** Yields the rows that `piece` completes. */
  *split(piece: string, isLast: boolean): Generator<SourceRow> {
    this.#text += piece;
    while (this.#text) {
      const row = this.#nextRow(isLast);
      if (row === undefined) return;
      this.#text = this.#text.slice(row.source.length);
      if (++this.#rows === this.#dialect.headerRow) this.#isSpaced = row.isSpaced;
      yield row;
    }
  }

  #nextRow(isLast: boolean): SourceRow | undefined {
    const { delimiter, headerRow = this.#rows + 1 } = this.#dialect;
    if (headerRow !== this.#rows + 1 || isBlank(delimiter))
      return this.#row({ isPadded: this.#isSpaced, isLast });
    const padded = this.#row({ isPadded: true, isLast });
    if (padded ? padded.isSpaced : !isLast) return padded;
    return this.#row({ isPadded: false, isLast });
  }

  #row({ isPadded, isLast }: { isPadded: boolean; isLast: boolean }): SourceRow | undefined {
    const text = this.#text;
    const { delimiter, comment } = this.#dialect;
    const cells = comment && text.startsWith(comment) ? [] : this.#cells(isPadded);
    if (cells === undefined) return undefined;
    const end = cells.at(-1)?.end ?? this.#endOfText(0, '\n');
    // The next piece may continue the last cell, or add a line feed to a carriage return.
    if (!isLast && end >= text.length - 1 && text[end] !== '\n') return undefined;
    return {
      cells: cells.map(({ value }) => value),
      source: text.slice(0, end + (text.startsWith('\r\n', end) ? 2 : 1)),
      isSpaced:
        !isBlank(delimiter) &&
        cells.length > 1 &&
        cells.every((cell) => cell.end === end || text[cell.end + 1] === ' '),
      hasOpenQuote: cells.some(({ value, isQuoted }) => !isQuoted && /[\r\n]/.test(value)),
    };
  }

  #cells(isPadded: boolean): Cell[] | undefined {
    const cells: Cell[] = [];
    for (let start = 0; ;) {
      const cell = this.#cell(isPadded ? this.#afterPadding(start) : start);
      if (cell === undefined) return undefined;
      cells.push(cell);
      if (this.#text[cell.end] !== this.#dialect.delimiter) return cells;
      start = cell.end + 1;
    }
  }

  /** No delimiter precedes the first cell, so its spaces are text unless they stand outside its quotes. */
  #afterPadding(start: number): number {
    let end = start;
    while (this.#text[end] === ' ' || this.#text[end] === '\t') end++;
    return start > 0 || this.#opensQuote(end) ? end : start;
  }

  /** Quotes that do not enclose the whole cell are text. */
  #cell(start: number): Cell | undefined {
    const text = this.#text;
    const closing = this.#opensQuote(start) ? this.#closingQuote(start) : undefined;
    if (closing === -1) return undefined;
    const end = this.#endOfText(closing ?? start, this.#dialect.delimiter);
    return closing === end - 1
      ? { value: text.slice(start + 1, closing).replaceAll('""', '"'), end, isQuoted: true }
      : { value: text.slice(start, end), end, isQuoted: false };
  }

  #opensQuote(at: number): boolean {
    return this.#text[at] === '"' && !this.#dialect.literalQuotes;
  }

  #closingQuote(opening: number): number {
    let at = this.#text.indexOf('"', opening + 1);
    while (at >= 0 && this.#text[at + 1] === '"') at = this.#text.indexOf('"', at + 2);
    return at;
  }

  /** The position of the next `stop` or line ending, or else the end. */
  #endOfText(start: number, stop: string): number {
    const text = this.#text;
    let at = start;
    while (at < text.length && text[at] !== stop && text[at] !== '\n' && text[at] !== '\r') at++;
    return at;
  }
}

function isBlank(text: string): boolean {
  return /^[ \t]*$/.test(text);
}
