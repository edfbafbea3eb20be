/** A policy's pattern: RE2 syntax, which can start with `^(?!…)` to exclude names (SPEC POL1). */

import { RE2JS } from 're2js';
import { asFields } from '../../wire/fields.ts';
import { rethrowLoadFailure } from '../load-failure.ts';
import { PATTERN_COST_MAX, patternCost, TOKEN } from './pattern-cost.ts';
import { requiredPrefix } from './pattern-prefix.ts';

/** Matching is linear in the name, times the size of the compiled pattern. */
const PROGRAM_SIZE_MAX = 2_000;
const EXCLUSION = '^(?!';

export function hasExclusion(pattern: string): boolean {
  return pattern.startsWith(EXCLUSION);
}

/** Throws if the syntax is invalid. */
export function compilePattern(pattern: string): {
  readonly size: number;
  test(name: string): boolean;
} {
  const parts = splitExclusion(pattern);
  if (parts === undefined) {
    const regex = RE2JS.compile(pattern);
    const prefix = requiredPrefix(pattern);
    return {
      size: regex.programSize(),
      test: (name) => name.startsWith(prefix) && regex.matcher(name).find(),
    };
  }
  const [excluded, rest] = [compilePattern(`^(?:${parts.excluded})`), compilePattern(parts.rest)];
  return {
    size: excluded.size + rest.size,
    test: (name) => !excluded.test(name) && rest.test(name),
  };
}

/** RE2 has no lookahead, but one at the start of every match is a pattern of its own. */
function splitExclusion(
  pattern: string,
): { readonly excluded: string; readonly rest: string } | undefined {
  if (!hasExclusion(pattern)) return undefined;
  let [depth, end] = [0, 0];
  for (const { 0: token, index } of pattern.matchAll(TOKEN)) {
    if (token === '|' && depth === 0) return undefined;
    if (token === '(') depth++;
    if (token === ')' && --depth === 0) end ||= index;
  }
  const rest = pattern.slice(end + 1);
  if (end === 0 || /^[*+?{]/.test(rest)) return undefined;
  return { excluded: pattern.slice(EXCLUSION.length, end), rest: `^${rest}` };
}

export function patternError(pattern: string): string | undefined {
  if (patternCost(pattern) > PATTERN_COST_MAX)
    return 'is too complex; use smaller repetition counts, and with (?i) fewer ranges beyond ASCII';
  try {
    return compilePattern(pattern).size > PROGRAM_SIZE_MAX
      ? 'is too complex; use smaller repetition counts'
      : undefined;
  } catch (error) {
    rethrowLoadFailure(error);
    return `${asFields(error)['message']}; use RE2 syntax, which has no backreferences, and no lookaround except ^(?!…) at the start`;
  }
}
