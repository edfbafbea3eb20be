/** Breaks `delete_after` (PROTOCOL R37). */
import type { Patch } from '../patches.ts';
import type { Mutation } from './mutation.ts';

const CORE = 'lib/core/log/expiry.ts';
const EXPIRE = 'lib/stores/aws/expiry/expire-streams.ts';

function mutation(name: string, what: string, patch: Patch): Mutation {
  return { name, what, scenario: 'race-idling', seedsMax: 1_000, patches: [patch] };
}

export const EXPIRY_MUTATIONS: readonly Mutation[] = [
  mutation('expiry-misses-publish', 'deletes a stream that has just had a publish', {
    file: EXPIRE,
    find: `\${TAIL.next} = :next`,
    replace: '#n[0] >= :next',
  }),
  mutation('expiry-misses-settings', 'deletes a stream whose setting was just removed', {
    file: EXPIRE,
    find: `\${TAIL.epoch} = :epoch`,
    replace: '#e >= :epoch',
  }),
  mutation('expiry-misses-group', 'deletes a stream that has just got a group', {
    file: EXPIRE,
    find: `\${TAIL.groups} = :groups`,
    replace: '#j >= :groups',
  }),
  mutation('expiry-misses-delay', 'deletes a stream that has just got a delayed message', {
    file: EXPIRE,
    find: `\${TAIL.delays} = :delays`,
    replace: '#dn >= :delays',
  }),
  mutation('expiry-misses-binding', 'deletes a stream that has just been bound', {
    file: EXPIRE,
    find: '#b = :binds',
    replace: '#b >= :binds',
  }),
  mutation('expiry-accepts-orphan', 'acknowledges a delayed message for a deleted stream', {
    file: 'lib/stores/aws/expiry/record-activity.ts',
    find: ".kind === 'done'",
    replace: '.kind !== undefined',
  }),
  mutation('expiry-keeps-countdown', 'continues a countdown after a publish', {
    file: CORE,
    find: 'next === state.next &&',
    replace: '',
  }),
  mutation('expiry-trusts-timestamp', 'counts from the timestamp of the last message', {
    file: CORE,
    find: 'const startMs = Math.max(nowMs, state.timeMs, nowMs + uptime.skewMs)',
    replace: 'const startMs = state.timeMs',
  }),
  mutation('expiry-loses-task', 'does not schedule the end of a countdown', {
    file: EXPIRE,
    find: "await putDue(context, { kind: 'expiry', streamId: id, dueMs: countdown.checkMs });",
    replace: '',
  }),
];
