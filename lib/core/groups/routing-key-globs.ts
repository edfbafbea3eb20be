/**
 * Routing key patterns of a group. The only wildcard is `*`, which matches zero or more characters, including dots.
 * Each pattern matches in time linear in the key (SPEC S14).
 */
import { quote } from '../quote.ts';

/** The most patterns of a group. Each may be tested against every scanned message. */
export const GLOBS_MAX = 100;
/** The longest pattern: the AMQP 0.9.1 limit for a routing key, plus space for wildcards. */
export const GLOB_BYTES_MAX = 511;

/** Returns the sorted, distinct patterns, or an error message. */
export function parseGlobs(value: unknown): readonly string[] | string {
  if (!Array.isArray(value)) return 'must be an array of patterns';
  if (value.length > GLOBS_MAX) return `must have at most ${GLOBS_MAX} patterns`;
  const globs = new Set<string>();
  for (const one of value) {
    if (typeof one !== 'string') return 'each pattern must be a string';
    if (!one.isWellFormed())
      return `${quote(one)} contains an unpaired surrogate; send valid Unicode`;
    if (new TextEncoder().encode(one).length > GLOB_BYTES_MAX) {
      return `each pattern must be at most ${GLOB_BYTES_MAX} bytes`;
    }
    globs.add(one);
  }
  return [...globs].sort();
}

export type RoutingKeyMatcher = (routingKey: string | undefined) => boolean;

/**
 * Builds the test of routing keys against patterns. An empty list matches everything. Otherwise a message without a
 * routing key never matches.
 */
export function globMatcher(globs: readonly string[]): RoutingKeyMatcher {
  if (globs.length === 0) return () => true;
  const parts = globs.map((glob) => glob.split('*'));
  return (routingKey) =>
    routingKey !== undefined && parts.some((pieces) => matchesPieces(pieces, routingKey));
}

/**
 * Whether the text matches a pattern, given as the literals between its wildcards. It takes the earliest match of each,
 * which leaves the most text for the rest and avoids backtracking.
 */
export function matchesPieces(pieces: readonly string[], text: string): boolean {
  const [head = '', ...rest] = pieces;
  const tail = rest.pop();
  if (tail === undefined) return text === head;
  if (!text.startsWith(head)) return false;
  let at = head.length;
  for (const piece of rest) {
    const found = text.indexOf(piece, at);
    if (found < 0) return false;
    at = found + piece.length;
  }
  return text.length - at >= tail.length && text.endsWith(tail);
}
