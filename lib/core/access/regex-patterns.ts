/**
 * Translates a broker's permission, an unanchored regular expression, into scope patterns that match the same names.
 * It covers literals, `.*`, anchors, groups, `|` and `?`.
 */

/** A percent-encoded literal, `*`, `^` or `$` per element. */
type Sequence = readonly string[];

const TOKEN = /\(\?:|\.\*\??|\\.|\[[.\w]\]|./gsu;
const SEQUENCES_MAX = 256;
const REGEX_CHARS_MAX = 4_096;

/** Undefined if no list of patterns is equivalent. */
export function patternsOfRegex(regex: string): string[] | undefined {
  // Both brokers deny everything for an empty expression.
  if (regex === '') return [];
  if (/^(?:\^?\.\+\$?|\.)$/.test(regex)) return ['*'];
  if (regex.length > REGEX_CHARS_MAX || !regex.isWellFormed()) return undefined;
  const tokens = [...(regex.match(TOKEN) ?? [])];
  const patterns = alternatives(tokens)?.map(patternOf);
  if (patterns === undefined || tokens.length > 0) return undefined;
  if (!patterns.every((pattern) => pattern !== undefined)) return undefined;
  return patterns.includes('*') ? ['*'] : [...new Set(patterns)].filter(Boolean);
}

export function encodeLiteral(text: string): string {
  return text.replace(/[/*+%^$\s\p{Cc}]/gu, (one) =>
    one === '*' ? '%2A' : encodeURIComponent(one),
  );
}

/** Consumes tokens up to a closing parenthesis. */
function alternatives(tokens: string[]): Sequence[] | undefined {
  const finished: Sequence[] = [];
  let open: Sequence[] = [[]];
  while (tokens.length > 0 && tokens[0] !== ')') {
    if (skip(tokens, '|')) {
      finished.push(...open);
      open = [[]];
      continue;
    }
    const choices = atom(tokens);
    if (choices === undefined) return undefined;
    if (skip(tokens, '?')) choices.push([]);
    open = open.flatMap((head) => choices.map((tail) => [...head, ...tail]));
    if (open.length + finished.length > SEQUENCES_MAX) return undefined;
  }
  return [...finished, ...open];
}

function atom(tokens: string[]): Sequence[] | undefined {
  const token = tokens.shift() ?? '';
  if (token === '(' || token === '(?:') {
    const inner = alternatives(tokens);
    return skip(tokens, ')') ? inner : undefined;
  }
  if (token.startsWith('.*')) return tokens[0] === '?' ? undefined : [['*']];
  if (token === '^' || token === '$') return tokens[0] === '?' ? undefined : [[token]];
  const match = /^(?:\\([^A-Za-z0-9])|\[(.)\]|([^\\.*+?[\]{}]))$/su.exec(token);
  return match ? [[encodeLiteral(match.slice(1).join(''))]] : undefined;
}

function skip(tokens: string[], token: string): boolean {
  return tokens[0] === token && tokens.shift() !== undefined;
}

/** Empty for `^$`, which matches no name. */
function patternOf(sequence: Sequence): string | undefined {
  const [, start, body = '', end] = /^(\^*)([^^$]*)(\$*)$/.exec(sequence.join('')) ?? [];
  if (start === undefined) return undefined;
  return `${start ? '' : '*'}${body}${end ? '' : '*'}`.replace(/\*+/g, '*');
}
