/**
 * Estimates the work of compiling a pattern from its text, because compiling cannot be interrupted (SPEC POL10). A unit
 * is one instruction of the compiled program, or about two microseconds.
 */

export const PATTERN_COST_MAX = 25_000;
/** The total for all policies, because every instance compiles them all. Literal patterns reach the size limit first. */
export const TOTAL_COST_MAX = 300_000;

const BASE_COST = 50;
/** Each use of a class such as `\pL` copies hundreds of ranges. */
const UNICODE_CLASS_COST = 50;
/** Ignoring case visits every code point of a range, up to the last that has a case. */
const FOLDS_PER_UNIT = 50;
const FOLD_MAX = 0x1e943;

/** Flags, quoted text, a class, a count, an escape or one character. */
export const TOKEN =
  /\(\?[\w-]*\)|\\Q.*?(?:\\E|$)|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\{\d+(?:,\d*)?\}|\\[pPx]\{[^}]*\}?|\\[pP].|\\?./gsu;
const UNICODE_CLASS = /\\p/gi;
const RANGE_END = /-(?=\\x\{([\da-f]+)|(.))/gisu;

export function patternCost(pattern: string): number {
  if (pattern.length > PATTERN_COST_MAX) return pattern.length;
  const tokens = pattern.match(TOKEN) ?? [];
  const folded = /\(\?[msU]*i/.test(pattern) ? tokens.filter((one) => one.startsWith('[')) : [];
  const classes = pattern.match(UNICODE_CLASS)?.length ?? 0;
  return BASE_COST + classes * UNICODE_CLASS_COST + foldingCost(folded.join('')) + sizeOf(tokens);
}

/** The size with all counts expanded. */
function sizeOf(tokens: readonly string[]): number {
  const enclosing: number[] = [];
  // The size of the open group so far, and that of its last item.
  let [size, last] = [0, 0];
  for (const token of tokens.filter((one) => !/^(?:\(\?|\\Q\\E)/.test(one))) {
    if (token === '(') {
      enclosing.push(size);
      [size, last] = [0, 0];
    } else if (token === ')') [size, last] = [(enclosing.pop() ?? 0) + size + 2, size + 2];
    else if (/^(?:[*+?]|\{.+)$/.test(token)) {
      const counts = token.match(/\d+/g)?.map(Number) ?? [];
      const repeated = Math.min((last + 1) * Math.max(1, ...counts), TOTAL_COST_MAX);
      [size, last] = [size - last + repeated, repeated];
    } else {
      last = itemSize(token);
      size += last;
    }
  }
  return enclosing.reduce((sum, one) => sum + one, size);
}

function itemSize(token: string): number {
  if (token.startsWith('\\Q')) return token.length;
  return token.match(UNICODE_CLASS) ? UNICODE_CLASS_COST : 1;
}

/** Counts each range from zero. */
function foldingCost(classes: string): number {
  let cost = 0;
  for (const [, hex, character] of classes.matchAll(RANGE_END)) {
    const end = hex ? Number.parseInt(hex, 16) : (character?.codePointAt(0) ?? 0);
    cost += Math.ceil(Math.min(end, FOLD_MAX) / FOLDS_PER_UNIT);
  }
  return cost;
}
