/** Which streams a pattern selects (SPEC AR1). */
import { matchesPieces } from '../../core/groups/routing-key-globs.ts';
import type { StreamPosition } from './manifests.ts';

/** `*` matches any text, and the name of a super stream selects its partitions. */
export function streamMatcher(
  pattern: string,
): (stream: Pick<StreamPosition, 'name' | 'super_stream'>) => boolean {
  const pieces = pattern.split('*');
  return ({ name, super_stream: owner }) =>
    matchesPieces(pieces, name) || (owner !== undefined && matchesPieces(pieces, owner));
}
