/** Selects a group's messages by its filter and routing key patterns (SPEC F9, S14). */

import type { MessageFilter } from '../../core/filter/filter.ts';
import { createMatcher } from '../../core/filter/match-headers.ts';
import { parseFilter } from '../../core/filter/parse-filter.ts';
import type { GroupFilter, GroupSettings } from '../../core/groups/group.ts';
import { globMatcher } from '../../core/groups/routing-key-globs.ts';
import { corruptError } from '../../ports/store-error.ts';
import { recordHeaders, recordRoutingKey } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import type { Scan } from '../read/scan-page.ts';

const decoder = new TextDecoder();

/** Returns undefined if the group receives every message. */
export function groupScan(
  { clock }: Pick<Components, 'clock'>,
  { filter: declared, routingKeyGlobs: globs }: GroupSettings,
  { takeTurn, signal }: Pick<Scan, 'takeTurn' | 'signal'>,
): Scan | undefined {
  if (declared.text === undefined && globs.length === 0) return undefined;
  const filter = parsedFilter(declared);
  const [isWanted, isBound] = [createMatcher(filter), globMatcher(globs)];
  return {
    filter,
    matches: (reader) => {
      if (globs.length > 0) {
        const key = recordRoutingKey(reader);
        if (!isBound(key && decoder.decode(key))) return false;
      }
      return isWanted(recordHeaders(reader));
    },
    takeTurn,
    clock,
    signal,
  };
}

function parsedFilter({ text, match, matchUnfiltered }: GroupFilter): MessageFilter {
  // Routing key patterns cannot exclude blocks.
  if (text === undefined) return { match: 'all', parts: [], matchUnfiltered: false };
  const parsed = parseFilter({ kind: 'json', text, match, matchUnfiltered });
  if (parsed.kind === 'ok') return parsed.filter;
  throw corruptError(`the stored group filter is invalid: ${parsed.reason}`);
}
