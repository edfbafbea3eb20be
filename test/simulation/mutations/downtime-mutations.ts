/** Lets downtime count as disuse (PROTOCOL R41). */
import type { Patch } from '../patches.ts';
import type { Mutation } from './mutation.ts';

const CORE = 'lib/core/uptime.ts';

function mutation(name: string, what: string, patch: Patch): Mutation {
  return { name, what, scenario: 'stopping', seedsMax: 1_000, patches: [patch] };
}

export const DOWNTIME_MUTATIONS: readonly Mutation[] = [
  mutation('downtime-ends-queue', 'counts a stop towards the expiry of a queue', {
    file: 'lib/core/queues/plan-sweep.ts',
    find: 'uptime ? endOfDisuse(',
    replace: 'false ? endOfDisuse(',
  }),
  mutation('downtime-ends-hold', 'counts a stop towards the inactivity of a group', {
    file: 'lib/stores/aws/groups/list-groups.ts',
    find: 'endOfDisuse(known, sinceMs, inactiveAfterMs)',
    replace: 'sinceMs + inactiveAfterMs',
  }),
  mutation('downtime-ends-stream', 'counts a stop towards the deletion of a stream', {
    file: 'lib/core/log/expiry.ts',
    find: 'endOfDisuse(uptime, stored.sinceMs, afterMs)',
    replace: 'stored.sinceMs + afterMs',
  }),
  mutation(
    'downtime-while-frozen',
    'takes the time in which a function was frozen for running time',
    {
      file: CORE,
      find: 'passedMs <= pauseMsMax ? passedMs : 0',
      replace: 'passedMs',
    },
  ),
  mutation('downtime-misses-slow-clock', 'trusts the dates of a server that is behind the table', {
    file: CORE,
    find: 'if (skewMs > 0) {',
    replace: 'if (false) {',
  }),
  mutation(
    'downtime-overwritten',
    'overwrites the downtime that another process has just recorded',
    {
      file: 'lib/stores/aws/maintenance/uptime-item.ts',
      find: "'#x = :read'",
      replace: "'#x >= :read'",
    },
  ),
  mutation('downtime-never-ends', 'does not record that maintenance has run', {
    file: 'lib/stores/aws/maintenance/aws-maintenance.ts',
    find: 'await context.uptime.record();',
    replace: ';',
  }),
];
