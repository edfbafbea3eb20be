/**
 * Checks RFC 3986 syntax without resolving or decoding. Alternatives start with distinct characters, which prevents
 * catastrophic backtracking.
 */

const UNRESERVED = "A-Za-z0-9._~!$&'()*+,;=\\-";
const ESCAPED = '%[0-9A-Fa-f]{2}';
const HOST = `(?:\\[([0-9A-Fa-f:.]+)\\]|(?:[${UNRESERVED}]|${ESCAPED})*)`;
const AUTHORITY = `\\/\\/(?:(?:[${UNRESERVED}:]|${ESCAPED})*@)?${HOST}(?::[0-9]*)?(?=[/?#]|$)`;
const PATH = `(?:[${UNRESERVED}:@/]|${ESCAPED})*`;
const TAIL = `(?:[${UNRESERVED}:@/?]|${ESCAPED})*`;

/** After the scheme: an authority, or a path that does not start with `//`. */
const REST = `(?:${AUTHORITY}|(?!\\/\\/))${PATH}(?:\\?${TAIL})?(?:#${TAIL})?$`;
const SCHEME = '[A-Za-z][A-Za-z0-9+.-]*:';

/** Excludes a bare scheme such as `http:`, which libraries reject. */
const URI = new RegExp(`^${SCHEME}(?![?#]|$)${REST}`);
/** Accepts `my_service:orders`. The grammar forbids that colon, but such event sources are common. */
const REFERENCE = new RegExp(`^(?:${SCHEME}|(?!${SCHEME}))${REST}`);

export function isUri(text: string): boolean {
  return matches(URI, text);
}

/** The empty string is a valid same-document reference. */
export function isUriReference(text: string): boolean {
  return matches(REFERENCE, text);
}

function matches(grammar: RegExp, text: string): boolean {
  const match = grammar.exec(text);
  if (match === null) return false;
  const address = match[1];
  return address === undefined || URL.canParse(`http://[${address}]/`);
}
