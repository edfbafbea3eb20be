/** Breaks the change of a super stream's retention (PROTOCOL R19). */
import type { Patch } from '../patches.ts';
import { always, type Mutation } from './mutation.ts';

const CHANGE = 'lib/services/super-streams/change-super-stream.ts';
const RECORD = 'lib/stores/aws/super-streams/change-record.ts';

function mutation(name: string, what: string, patch: Patch): Mutation {
  return { name, what, scenario: 'patching-partitions', seedsMax: 1_000, patches: [patch] };
}

export const PARTITION_CHANGE_MUTATIONS: readonly Mutation[] = [
  mutation('super-patch-record-first', 'shows a retention that no partition has yet', {
    file: CHANGE,
    find: 'await changePartitions(components, entry, { change, skipsEqual: false });',
    replace: '',
  }),
  mutation('super-patch-unaligned', 'leaves partitions with the retention of a concurrent change', {
    file: CHANGE,
    find: 'await alignPartitions(components, entry)',
    replace: 'entry',
  }),
  mutation('super-patch-aligns-once', 'does not check the record after writing to a partition', {
    file: CHANGE,
    find: 'hasWritten ? undefined : entry',
    replace: 'entry',
  }),
  mutation('super-patch-successor', 'answers a change with a later super stream of that name', {
    file: CHANGE,
    find: 'entry.superStreamId !== superStreamId',
    replace: 'false',
  }),
  mutation(
    'super-patch-overwrites',
    'undoes a concurrent change of another setting',
    always(RECORD, '#d = :read'),
  ),
  mutation('super-patch-revives', 'writes the record of a deleted super stream', {
    file: RECORD,
    find: ' AND #d = :read',
    replace: ' AND #d = :read OR #d = :read',
  }),
];
