/** The JSON form of what a change would remove (SPEC T33). */

import * as z from 'zod';
import { formatDuration } from '../../../core/values/duration.ts';
import type { Removals } from '../../../services/removals/estimate-removals.ts';
import type { Repeat } from '../../../services/removals/find-repeats.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { warningList } from '../shared/warnings.ts';

const tightenedResource = lazy(() => ({
  kind: z.enum(['stream', 'super_stream', 'queue']),
  name: z.string(),
  settings: z
    .array(z.string())
    .describe('The settings that tighten, including those of its groups.'),
}));

export const removals = lazy(() =>
  z
    .object({
      resources: z
        .array(
          z.object({
            ...tightenedResource(),
            messages: z.int().describe('An estimate of the messages that the change removes.'),
            held: z
              .int()
              .describe(
                'Those of them that stay for now: a group has not finished them, their segment is still being written, or the idle period has yet to pass.',
              ),
            deleted_after: z
              .string()
              .optional()
              .describe(
                'Present if the whole resource can be deleted after this long without use.',
              ),
            idle_groups: z
              .array(z.object({ name: z.string(), inactive_after: z.string() }))
              .optional()
              .describe('The groups whose `inactive_after` is lowered, with the new value.'),
            dead_lettered: z
              .boolean()
              .optional()
              .describe('True if the messages that go at once become dead letters.'),
          }),
        )
        .describe('The resources that would lose messages, with the largest loss first.'),
      later: z
        .array(z.object(tightenedResource()))
        .describe(
          'The resources that would lose no message at once, but whose tighter limits can remove messages later.',
        ),
      complete: z
        .boolean()
        .describe(
          'False if a resource whose limits tighten was not counted in full, because the caller may not read it, reading it failed, or it has too much to count in time. More messages may then go than `resources` says.',
        ),
    })
    .meta({ id: 'Removals', description: 'The messages that a change of settings would remove.' }),
);

export const repeats = lazy(() =>
  z.array(
    z
      .object({
        kind: z.enum(['stream', 'super_stream']),
        name: z.string(),
        group: z.string().describe('The new group.'),
        delivered_by: z.string().describe('The group that has the same target and filter.'),
        messages: z.int().describe('An upper bound of the messages that the target gets again.'),
        doubles: z
          .boolean()
          .describe(
            'True if the other group keeps its target, which then gets each new message twice.',
          ),
      })
      .meta({ id: 'Repeat', description: 'What a new group would send to its target again.' }),
  ),
);

export function serializeRepeats(found: readonly Repeat[]): Json<typeof repeats> {
  return found.map(({ deliveredBy, ...repeat }) => ({ ...repeat, delivered_by: deliveredBy }));
}

export const preview = lazy(() =>
  z
    .object({ removals: removals(), warnings: warningList() })
    .meta({ id: 'Preview', description: 'The effect of a change that was not made.' }),
);

export function serializeRemovals({
  resources,
  later,
  isComplete,
}: Removals): Json<typeof removals> {
  return {
    resources: resources.map(
      ({ kind, name, settings, messages, held, idleMs, idleGroups, isDeadLettered }) => ({
        kind,
        name,
        settings: [...settings],
        messages,
        held,
        ...(idleMs !== undefined && { deleted_after: formatDuration(idleMs) }),
        ...(idleGroups.length > 0 && {
          idle_groups: idleGroups.map((group) => ({
            name: group.name,
            inactive_after: formatDuration(group.idleMs),
          })),
        }),
        ...(isDeadLettered && { dead_lettered: true }),
      }),
    ),
    later: later.map(({ kind, name, settings }) => ({ kind, name, settings: [...settings] })),
    complete: isComplete,
  };
}
