/**
 * An incremental server-sent events parser. `data` stays as bytes so that JSON numbers keep their precision. Accepts LF
 * and CRLF, and ignores comments.
 */
import { joinBytes } from '../../wire/bytes.ts';
import { badAnswer } from '../shared/client-error.ts';

export interface ServerEvent {
  /** Defaults to `message`. */
  readonly name: string;
  readonly data: Uint8Array;
  /** Only if the event itself has one. */
  readonly id?: string;
}

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const COLON = 0x3a;
const SPACE = 0x20;

/** A message of 1 MiB as base64 with headers at their limit takes 1.5 MiB. */
const LINE_BYTES_MAX = 4 * 1024 * 1024;

const decoder = new TextDecoder();

export class EventParser {
  /** The incomplete last line. */
  #rest: Uint8Array = new Uint8Array();
  #name = '';
  #id: string | undefined;
  #data: Uint8Array[] = [];

  /** Returns the events that these bytes complete. */
  push(piece: Uint8Array): ServerEvent[] {
    const source = joined([this.#rest, piece]);
    const events: ServerEvent[] = [];
    let start = 0;
    // The buffered bytes contain no line feed.
    let feed = source.indexOf(LINE_FEED, this.#rest.length);
    for (; feed >= 0; feed = source.indexOf(LINE_FEED, start)) {
      const end = source[feed - 1] === CARRIAGE_RETURN && feed > start ? feed - 1 : feed;
      const event = this.#line(source.subarray(start, end));
      if (event !== undefined) events.push(event);
      start = feed + 1;
    }
    this.#rest = source.slice(start);
    if (this.#rest.length > LINE_BYTES_MAX) {
      throw badAnswer(`an event line exceeds ${LINE_BYTES_MAX} bytes`);
    }
    return events;
  }

  #line(line: Uint8Array): ServerEvent | undefined {
    if (line.length === 0) return this.#finish();
    const colon = line.indexOf(COLON);
    const nameEnd = colon < 0 ? line.length : colon;
    const field = decoder.decode(line.subarray(0, nameEnd));
    const valueStart = line[nameEnd + 1] === SPACE ? nameEnd + 2 : nameEnd + 1;
    const value = line.subarray(valueStart);
    if (field === 'event') this.#name = decoder.decode(value);
    if (field === 'id') this.#id = decoder.decode(value);
    if (field === 'data') this.#data.push(value);
    return undefined;
  }

  /** Discards events without data. */
  #finish(): ServerEvent | undefined {
    const [name, id, data] = [this.#name || 'message', this.#id, this.#data];
    this.#name = '';
    this.#id = undefined;
    this.#data = [];
    if (data.length === 0) return undefined;
    const feed = Uint8Array.of(LINE_FEED);
    const parts = data.flatMap((part, index) => (index === 0 ? [part] : [feed, part]));
    return { name, data: joined(parts), ...(id !== undefined && { id }) };
  }
}

/** Avoids copying a single part. */
function joined(parts: readonly Uint8Array[]): Uint8Array {
  const filled = parts.filter(({ length }) => length > 0);
  if (filled.length === 1 && filled[0] !== undefined) return filled[0];
  return joinBytes(filled);
}
