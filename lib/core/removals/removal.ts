/** What a change of settings would remove, and which settings can cause that (SPEC T33). */

import type { GroupSettings } from '../groups/group.ts';
import { GROUP_FIELDS, groupFields } from '../groups/parse-group.ts';
import { effectiveSettings, STREAM_FIELDS, type StreamSettings } from '../log/settings.ts';
import { tightenedFields } from '../log/tightening.ts';
import { effectiveQueueSettings, QUEUE_FIELDS } from '../queues/queue-settings.ts';
import type { Fields } from '../values/field-table.ts';

export interface Change<Settings> {
  readonly before: Settings;
  readonly after: Settings;
}

export interface Estimate {
  readonly messages: number;
  /** Those of the messages that stay for now. */
  readonly held: number;
  /** Set if the change can delete the whole resource, after this long without use. */
  readonly idleMs?: number;
  /** The messages that go at once become dead letters. */
  readonly isDeadLettered?: true;
  /** Not every message was counted, so more may go. */
  readonly isPartial?: true;
}

/** A group whose `inactive_after` is lowered to `idleMs`. */
export interface IdleGroup {
  readonly name: string;
  readonly idleMs: number;
}

export interface Removal extends Estimate {
  readonly kind: 'stream' | 'super_stream' | 'queue';
  readonly name: string;
  /** The settings that tighten, including those of groups. */
  readonly settings: readonly string[];
  readonly idleGroups: readonly IdleGroup[];
}

/** For a stream or a queue. Compares the settings in force, so a limit that a lower one overrides does not count. */
export function tightenedSettings(change: Change<StreamSettings>): readonly string[] {
  return Object.keys(tightenedValues(change));
}

/** Like {@link tightenedSettings}, with the new value of each. */
export function tightenedValues({ before, after }: Change<StreamSettings>): Fields {
  if (before.queue && after.queue) {
    const to = effectiveQueueSettings(after.queue);
    const names = tightenedFields(QUEUE_FIELDS, {
      from: effectiveQueueSettings(before.queue),
      // The length limits of a queue that rejects publishes never remove a message (SPEC Q5).
      to: to.overflow === 'drop-head' ? to : { ...to, max_length: null, max_length_bytes: null },
    });
    return valuesOf(to, names);
  }
  const to = { ...effectiveSettings(after) };
  return valuesOf(
    to,
    tightenedFields(STREAM_FIELDS, { from: { ...effectiveSettings(before) }, to }),
  );
}

export function valuesOf(settings: Fields, names: readonly string[]): Fields {
  return Object.fromEntries(names.map((name) => [name, settings[name] ?? null]));
}

export function tightenedGroupSettings({
  before,
  after,
}: Change<GroupSettings>): readonly string[] {
  return tightenedFields(GROUP_FIELDS, { from: groupFields(before), to: groupFields(after) });
}

/** The new `inactive_after`, if the change lowers it. */
export function loweredIdleMs({ before, after }: Change<GroupSettings>): number | undefined {
  const idleMs = after.inactiveAfterMs ?? Number.POSITIVE_INFINITY;
  return idleMs < (before.inactiveAfterMs ?? Number.POSITIVE_INFINITY) ? idleMs : undefined;
}

/** Adds up the partitions of each super stream. The largest removal comes first. */
export function totalRemovals(removals: readonly Removal[]): readonly Removal[] {
  const totals = new Map<string, Removal>();
  for (const one of removals) {
    const key = `${one.kind} ${one.name}`;
    const total = totals.get(key);
    const { messages = 0, held = 0, settings = [], idleGroups = [] } = total ?? {};
    const byName = new Map([...idleGroups, ...one.idleGroups].map((group) => [group.name, group]));
    totals.set(key, {
      ...total,
      ...one,
      messages: messages + one.messages,
      held: held + one.held,
      settings: [...new Set([...settings, ...one.settings])],
      idleGroups: [...byName.values()],
    });
  }
  return [...totals.values()].sort((a, b) => b.messages - a.messages);
}
