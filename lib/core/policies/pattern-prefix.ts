/** Reads a policy's pattern without the library for patterns, which the console does not bundle. */

/** Every matching name starts with this, which rules out most names much faster than the pattern does. */
export function requiredPrefix(pattern: string): string {
  if (pattern.includes('|')) return '';
  // A repetition can make the last character optional, also across flags or an empty quotation.
  const [, literal = ''] = /^\^([\w-]*)(?:$|[\w-])/.exec(pattern) ?? [];
  return literal;
}
