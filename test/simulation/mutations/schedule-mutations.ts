/** Breaks the protocol of schedules (PROTOCOL R32). */
import { always, type Mutation } from './mutation.ts';

const file = 'lib/stores/aws/schedules/aws-schedules.ts';

export const SCHEDULE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'schedule-unguarded',
    what: 'advances a schedule that has changed',
    patches: [always(file, '#g = :read')],
  },
  {
    name: 'schedule-created-twice',
    what: 'creates a schedule over one that has run',
    patches: [always(file, 'attribute_not_exists(#g)')],
  },
  {
    name: 'schedule-read-in-parts',
    what: 'reads a schedule during its transaction',
    patches: [{ file, find: 'table.transactGet(', replace: 'table.getMany(' }],
  },
  {
    name: 'occurrence-stored-apart',
    what: 'stores an occurrence after advancing its schedule',
    patches: [
      { file, find: ', ...timerPuts(timers, ulid)]', replace: ']' },
      {
        file,
        find: 'await wakeForDelayed(context, timers);',
        replace:
          "for (const step of timerPuts(timers, ulid)) await context.table.put(step, 'once');",
      },
    ],
  },
].map((mutation) => ({ ...mutation, scenario: 'scheduling', seedsMax: 1_000 }));
