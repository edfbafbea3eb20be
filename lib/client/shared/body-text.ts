/** Decodes a body by its byte order mark, or else by its declared charset, or else as UTF-8 (SPEC LR63). */
import { charsetOf } from '../../wire/content-type.ts';

const MARKS = [
  ['utf-8', [0xef, 0xbb, 0xbf]],
  ['utf-16le', [0xff, 0xfe]],
  ['utf-16be', [0xfe, 0xff]],
] as const;

const utf8 = new TextDecoder('utf-8', { fatal: true });

/** Removes the mark. Throws TypeError on invalid bytes, and RangeError if the runtime does not know the charset. */
export function bodyText(body: Uint8Array, contentType: string): string {
  const [marked] = MARKS.find(([, mark]) => mark.every((byte, at) => body[at] === byte)) ?? [];
  const charset = marked ?? charsetOf(contentType)?.toLowerCase() ?? 'utf-8';
  return (charset === 'utf-8' ? utf8 : new TextDecoder(charset, { fatal: true })).decode(body);
}
