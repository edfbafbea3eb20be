/** Splits a byte stream into message bodies in constant memory. */
import { Buffer } from 'node:buffer';
import { isJsonText } from '../../wire/json-grammar.ts';
import { MESSAGE_BYTES_MAX } from '../../wire/request-limits.ts';

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const BOM = Buffer.of(0xef, 0xbb, 0xbf);

/** Yields the complete lines of each chunk. An oversized line ends the input, for the caller to reject. */
export async function* lines(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([rest, chunk]);
    const found: Buffer[] = [];
    let start = 0;
    for (let end = bytes.indexOf(LINE_FEED); end >= 0; end = bytes.indexOf(LINE_FEED, start)) {
      found.push(bytes.subarray(start, bytes[end - 1] === CARRIAGE_RETURN ? end - 1 : end));
      start = end + 1;
      if (found.length === 10_000) yield found.splice(0);
    }
    yield found;
    rest = bytes.subarray(start);
    if (rest.length > MESSAGE_BYTES_MAX + BOM.length + 1) break;
  }
  if (rest.length > 0) yield [rest];
}

/** Yields the input as one body, and stops reading once it is too large. */
export async function* whole(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of chunks) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > MESSAGE_BYTES_MAX + BOM.length) break;
  }
  yield [bytes];
}

export function withoutBom(bytes: Buffer): Buffer {
  return bytes[0] === BOM[0] && BOM.equals(bytes.subarray(0, BOM.length))
    ? bytes.subarray(BOM.length)
    : bytes;
}

/** The first character that is not JSON whitespace, or '' for a blank line. */
export function firstCharacter(bytes: Uint8Array): string {
  const byte = bytes.find(
    (one) => one !== 0x20 && one !== 0x09 && one !== LINE_FEED && one !== CARRIAGE_RETURN,
  );
  return byte === undefined ? '' : String.fromCharCode(byte);
}

/** Only objects and arrays, because text such as `12` or `true` is ambiguous. */
export function looksLikeJson(bytes: Uint8Array): boolean {
  return /[[{]/.test(firstCharacter(bytes)) && isJsonText(bytes);
}
