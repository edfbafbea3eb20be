/**
 * Splits JSON of any layout into records: each top-level value, or each item of a top-level array. It uses the server's
 * scanner, because a parser that builds values would round numbers and reorder fields.
 */
import { Buffer } from 'node:buffer';
import { jsonValueEnd, skipSpace } from '../../wire/json-grammar.ts';
import { compactJson } from '../../wire/json-text.ts';
import { MESSAGE_BYTES_MAX } from '../../wire/request-limits.ts';
import { LineError } from '../shared/upload.ts';

/** Indentation is removed afterwards, so the source of a message can exceed its limit. */
const SOURCE_BYTES_MAX = 8 * MESSAGE_BYTES_MAX;

interface Place {
  readonly line: number;
  readonly column: number;
}

const START: Place = { line: 1, column: 1 };

function after({ line, column }: Place, bytes: Buffer): Place {
  let [count, start] = [0, 0];
  for (let at = bytes.indexOf(0x0a); at >= 0; at = bytes.indexOf(0x0a, start))
    [count, start] = [count + 1, at + 1];
  return {
    line: line + count,
    column: (count > 0 ? 1 : column) + bytes.toString('utf8', start).length,
  };
}

/** Describes the syntax error at `at`. A text of one line has only a column. */
export function syntaxError(bytes: Buffer, at: number, origin?: Place): string {
  const { line, column } = after(origin ?? START, bytes.subarray(0, at));
  const place = `${origin || bytes.includes(0x0a) ? `line ${line}, ` : ''}column ${column}`;
  const [found] = bytes.toString('utf8', at, at + 20).split(/[\r\n]/);
  return `not valid JSON: unexpected ${at >= bytes.length ? 'end' : `'${found || '\n'}'`} at ${place}`;
}

/** The parser's transitions by state and token. Outside an array the state is `top`. */
const GRAMMAR: Record<string, Record<string, string>> = {
  top: { '[': 'first', value: 'top' },
  first: { ']': 'top', value: 'separator' },
  item: { value: 'separator' },
  separator: { ']': 'top', ',': 'item' },
};

class Splitter {
  count = 0;
  #state = 'top';
  #bytes = Buffer.alloc(0);
  #origin = START;

  /** Yields the records that `chunk` completes. Without a chunk, the input has ended. */
  *split(chunk?: Buffer): Generator<Buffer> {
    const bytes = chunk ? Buffer.concat([this.#bytes, chunk]) : this.#bytes;
    this.#bytes = bytes;
    let at = skipSpace(bytes, 0);
    while (at < bytes.length) {
      const rules = GRAMMAR[this.#state] ?? {};
      const punctuation = rules[String.fromCharCode(bytes[at] ?? 0)];
      const next = punctuation ?? rules['value'] ?? this.#fail(at);
      const end = punctuation ? at + 1 : this.#valueEnd(at, chunk === undefined);
      if (end === undefined) break;
      if (!punctuation) {
        const { buffer, length } = compactJson(bytes.subarray(at, end));
        this.count++;
        yield Buffer.from(buffer, 0, length);
      }
      this.#state = next;
      at = skipSpace(bytes, end);
    }
    if (!chunk && this.#state !== 'top') this.#fail(at);
    this.#origin = after(this.#origin, bytes.subarray(0, at));
    this.#bytes = bytes.subarray(at);
  }

  /** Undefined if the value may continue in the next chunk. */
  #valueEnd(start: number, isLast: boolean): number | undefined {
    const bytes = this.#bytes;
    const end = jsonValueEnd(bytes, start);
    // A literal or escape that is cut off fails at its start, and a number that is cut off looks complete.
    const isOpen =
      end < 0
        ? ~end > bytes.length - 6
        : end === bytes.length && /\d/.test(bytes.toString('latin1', end - 1));
    if (isOpen && !isLast) {
      if (bytes.length - start <= SOURCE_BYTES_MAX) return undefined;
      throw new Error(tooLarge('records'));
    }
    if (end < 0) this.#fail(~end);
    // Otherwise "2026-01-31" would be three numbers.
    const joint = bytes.toString('latin1', end - 1, end + 1);
    return /^\w[\w-]$/.test(joint) ? this.#fail(end) : end;
  }

  #fail(at: number): never {
    throw new Error(syntaxError(this.#bytes, at, this.#origin));
  }
}

export function tooLarge(format: string): string {
  const fixes: Record<string, string> = {
    json: '; for one message per array item or value, add --format records',
    records: "; to publish an array inside an object, extract it first, as with jq '.items[]'",
  };
  return `a message can have at most ${MESSAGE_BYTES_MAX} bytes${fixes[format] ?? ''}`;
}

/** Yields the records before a bad one, and then throws. */
export async function* jsonRecords(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
  const splitter = new Splitter();
  function* batches(chunk?: Buffer) {
    const found: Buffer[] = [];
    try {
      for (const record of splitter.split(chunk))
        if (found.push(record) === 10_000) yield found.splice(0);
    } catch (cause) {
      yield found;
      throw new LineError(splitter.count + 1, { cause });
    }
    yield found;
  }
  for await (const chunk of chunks) yield* batches(chunk);
  yield* batches();
}
