/** Warns of changes to a group's settings that do more or less than they seem to (SPEC F9, S25, K22). */
import { pausesOf } from '../fairness/key-rate.ts';
import type { MessageFilter } from '../filter/filter.ts';
import { isSubfilter } from '../filter/filter-subset.ts';
import { parseFilter } from '../filter/parse-filter.ts';
import { plural } from '../plural.ts';
import type { Warning } from '../warnings/warning.ts';
import type { GroupFilter, GroupSettings } from './group.ts';
import type { GroupState } from './group-state.ts';
import { globMatcher } from './routing-key-globs.ts';

/** A group, or one partition's group, just before a change. */
export interface GroupBefore {
  readonly settings: GroupSettings;
  readonly state: Pick<GroupState, 'claimed' | 'totals' | 'keyTimes'>;
}

export interface ChangeContext {
  /** The group before the change, or each partition's group. */
  readonly before: readonly GroupBefore[];
  /** Whether the caller may read the group's counts. */
  readonly showsCounts: boolean;
  readonly nowMs: number;
}

export function changeWarnings(after: GroupSettings, context: ChangeContext): readonly Warning[] {
  return [
    ...wideningWarnings(after, context),
    ...holdWarnings(after, context),
    ...pauseWarnings(after, context),
  ];
}

/**
 * Warns if the change ends the pauses of keys. The times of one rate mean nothing under another, even an equivalent
 * one.
 */
export function pauseWarnings(
  after: Pick<GroupSettings, 'fairness' | 'ratePerKey'>,
  { before, showsCounts, nowMs }: ChangeContext,
): readonly Warning[] {
  const ended = before.reduce(
    (sum, { settings, state }) =>
      sum +
      Math.max(
        pausesOf({ settings, state, nowMs }).size -
          pausesOf({ settings: after, state, nowMs }).size,
        0,
      ),
    0,
  );
  if (ended === 0) return [];
  const keys = showsCounts ? plural(ended, 'paused key') : 'the paused keys';
  const isOfRate = after.fairness === 'key' || before.some(({ settings }) => settings.ratePerKey);
  const field = isOfRate ? 'rate_per_key' : 'fairness';
  const message = `this change of ${field} ends every pause, so ${keys} can get messages at once; to end only one pause, retry that key instead`;
  return [{ code: 'pauses_ended', field, message }];
}

function wideningWarnings(after: GroupSettings, { before }: ChangeContext): Warning[] {
  const started = before.filter(({ state }) => state.claimed > 0).map(({ settings }) => settings);
  // Partitions nearly always have the same filter, which can be large.
  const filters = new Map(started.map(({ filter }) => [JSON.stringify(filter), filter]));
  const warnings: Warning[] = [];
  if (filters.values().some((filter) => isWiderFilter(after.filter, filter)))
    warnings.push(widened('filter'));
  if (started.some((settings) => areWiderGlobs(after.routingKeyGlobs, settings.routingKeyGlobs)))
    warnings.push(widened('routing_key_globs'));
  return warnings;
}

function widened(field: string): Warning {
  return {
    code: 'filter_widened',
    field,
    message: `${field} may now select messages that the group has already passed, and those are not delivered; to get them, seek the group back, or rebuild its results with a new group`,
  };
}

function isWiderFilter(after: GroupFilter, before: GroupFilter): boolean {
  return !isSubfilter(selectionOf(after), selectionOf(before));
}

function selectionOf({ text = '{}', match, matchUnfiltered }: GroupFilter): MessageFilter {
  const parsed = parseFilter({ kind: 'json', text, match, matchUnfiltered });
  return parsed.kind === 'ok' ? parsed.filter : { match, parts: [], matchUnfiltered };
}

/**
 * Whether the new patterns may match routing keys that the old ones did not. Taken as a key, a pattern matches another
 * only if that one has a wildcard wherever it does.
 */
function areWiderGlobs(after: readonly string[], before: readonly string[]): boolean {
  return after.length === 0 ? before.length > 0 : !after.every(globMatcher(before));
}

function holdWarnings(
  { onFailure }: GroupSettings,
  { before, showsCounts }: ChangeContext,
): Warning[] {
  const dead = before
    .filter(({ settings }) => settings.onFailure !== onFailure)
    .reduce((sum, { state }) => sum + state.totals.dead, 0);
  if (dead === 0) return [];
  const field = 'on_failure';
  if (onFailure === 'hold') {
    const message =
      'the group already has dead messages, which now hold back delivery although later messages may have run; discard them, or seek to the first one to replay in order';
    return [{ code: 'earlier_dead_messages_hold', field, message }];
  }
  const counted = showsCounts ? plural(dead, 'dead message') : 'dead messages';
  const message = `on_failure is no longer hold while the group has ${counted}, so the later messages that waited are now delivered; to keep the order, set on_failure to hold, and if they have run, seek to the first dead message`;
  return [{ code: 'dead_messages_no_longer_hold', field, message }];
}
