/** Escapes and quotes client input for error messages, logs and terminals. */

/** Longer than any name or position worth recognising, far below a log line. */
const QUOTED_CHARS_MAX = 64;

/** Escaped, truncated and on one line. */
export function quote(text: string): string {
  const ending = text.length > QUOTED_CHARS_MAX ? '…' : '';
  return printable(JSON.stringify(text.slice(0, QUOTED_CHARS_MAX) + ending));
}

const ESCAPES: Record<string, string> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/**
 * Escapes control characters, so that text can neither break a line nor drive a terminal. JSON needs this too, because
 * it leaves DEL, C1 and the Unicode line breaks as they are. Compact JSON keeps its value.
 */
export function printable(text: string): string {
  return text.replace(
    /[\p{Cc}\u2028\u2029]/gu,
    (control) => ESCAPES[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Like {@link printable}, but keeps line feeds. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}

/** Describes a rejected JSON value for an error message. NaN comes from `exactNumber`. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') return quote(value);
  if (Number.isNaN(value)) return 'a fraction';
  if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER)
    return 'a number beyond 2^53 - 1';
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}

/** Quotes a word of a suggested command. */
export function shellWord(text: unknown): string {
  return /^[\w./:@-]+$/.test(`${text}`) ? `${text}` : `'${`${text}`.replaceAll("'", "'\\''")}'`;
}
