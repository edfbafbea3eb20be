/** Breaks the repair of a restored group (PROTOCOL R36), and the replacement of a table (R42). */
import type { Patch } from '../patches.ts';
import type { Mutation } from './mutation.ts';

function mutation(name: string, what: string, patch: Omit<Patch, 'file'>): Mutation {
  const file = 'lib/core/groups/plan-rewind.ts';
  return { name, what, scenario: 'restoring', seedsMax: 500, patches: [{ file, ...patch }] };
}

function replacing(name: string, what: string, patch: Patch): Mutation {
  const patches = [{ ...patch, file: `lib/stores/aws/restore/${patch.file}` }];
  return { name, what, scenario: 'replacing', seedsMax: 1_000, patches };
}

function cloning(name: string, what: string, patch: Patch): Mutation {
  return { ...replacing(name, what, patch), scenario: 'cloning' };
}

function changingBuckets(name: string, what: string, patch: Patch): Mutation {
  return { ...replacing(name, what, patch), scenario: 'changing-buckets' };
}

export const RESTORE_MUTATIONS: readonly Mutation[] = [
  mutation('restore-ignores-totals', "accepts restored rows that differ from the root's totals", {
    find: 'totalsAgree(state, rows) &&',
    replace: '',
  }),
  mutation('restore-skips-lost-row', 'rewinds a restored group to after a missing row', {
    find: 'found < open + parked + dead - inLines',
    replace: 'false',
  }),
  mutation('restore-skips-claims', 'rewinds a restored group to after its leased messages', {
    find: 'state.seeking ?? committedOf(state, first)',
    replace: 'state.seeking ?? state.claimed',
  }),
  replacing('replaced-checks-once', 'reads the record only at the start of a run', {
    file: 'guard-replaced.ts',
    find: "cause !== 'request'",
    replace: 'false',
  }),
  replacing('replaced-unread-record', 'deletes objects when the record cannot be read', {
    file: 'guard-replaced.ts',
    find: 'await markIfReplaced(this.#named)',
    replace: 'await markIfReplaced(this.#named).catch(() => undefined)',
  }),
  replacing(
    'replaced-idle-serves',
    'lets a replaced table serve until it has something to delete',
    {
      file: 'guard-replaced.ts',
      find: 'await this.#refuseIfReplaced().then(() => 0, failure)',
      replace: '0',
    },
  ),
  replacing('replaced-copy-deletes', "lets a drill's copy delete the objects of its original", {
    file: 'guard-replaced.ts',
    find: 'await this.#refuseUnlessOwner();',
    replace: '',
  }),
  replacing('replaced-late-mark', 'marks a table after the operator has returned to it', {
    file: 'table-standing.ts',
    find: "['g', 'v']",
    replace: "['v']",
  }),
  replacing('replaced-by-drill', 'takes over from a table that is in use', {
    file: 'plan-take-over.ts',
    find: 'nowMs - uptime.seenMs >= IDLE_MS_MIN',
    replace: 'true',
  }),
  replacing('replaced-when-unreadable', 'takes over from a table that it cannot read', {
    file: 'plan-take-over.ts',
    find: 'return isNamed ?',
    replace: 'return true ?',
  }),
  replacing('replaced-two-owners', 'frees the old table before it replaces the current one', {
    file: 'take-over.ts',
    find: 'for (const owner of owners) {',
    replace: 'await removeRecord(objects, self.name); for (const owner of owners) {',
  }),
  replacing('replaced-stale-copy', 'lets the copy of a replaced table take over unasked', {
    file: 'plan-take-over.ts',
    find: 'if (replaces.includes(last)) return;',
    replace: 'return;',
  }),
  replacing('replaced-keeps-mark', 'leaves the mark in a table that has taken over', {
    file: 'take-over.ts',
    find: 'await changeStanding(context, (read) => clearMark(table, read));',
    replace: '',
  }),
  cloning('claim-ignored', 'deletes in a bucket that another table has claimed', {
    file: 'guard-replaced.ts',
    find: 'holder !== name',
    replace: 'false',
  }),
  cloning('claim-assumed', 'takes its write of a claim for the first', {
    file: 'bucket-claim.ts',
    find: 'return (await loadHolder(claimant, standing)) ?? name;',
    replace: 'return name;',
  }),
  cloning('claim-cached-for-ever', 'never reads a claim again', {
    file: 'guard-replaced.ts',
    find: '< RECHECK_MS',
    replace: '< Infinity',
  }),
  cloning('claim-from-serving', 'takes the claim of a clone that serves', {
    file: 'take-over.ts',
    find: ' || (await judgeHolder(context, holder))',
    replace: '',
  }),
  changingBuckets('bucket-unversioned', 'binds a table that another first start has bound', {
    file: 'table-standing.ts',
    find: "['g', 'v']",
    replace: "['v']",
  }),
  changingBuckets(
    'bucket-binding-assumed',
    'serves after it has lost the race of two first starts',
    {
      file: 'bind-bucket.ts',
      find: "'versioned')).kind === 'done'",
      replace: "'versioned')).kind",
    },
  ),
  changingBuckets('bucket-move-assumed', 'serves after its move has failed', {
    file: 'bind-bucket.ts',
    find: "moved.kind === 'done'",
    replace: 'true',
  }),
  changingBuckets(
    'bucket-move-ignores-restart',
    'moves a table whose stage has restarted since the checks',
    {
      file: 'bind-bucket.ts',
      find: ', unchanged]',
      replace: ']',
    },
  ),
  changingBuckets('bucket-move-beside-functions', 'moves a table that functions maintain', {
    file: 'bind-bucket.ts',
    find: 'nowMs() - functionRun.seenMs >= IDLE_MS_MIN',
    replace: 'true',
  }),
  changingBuckets('bucket-functions-wait', 'keeps functions from taking their table back', {
    file: 'bind-bucket.ts',
    find: ' || functionRun.bucket === bucket',
    replace: '',
  }),
  changingBuckets('bucket-unchecked', 'moves a table to an outdated bucket', {
    file: 'admit-process.ts',
    find: '[checkRelatives, checkObjects]',
    replace: '[checkRelatives]',
  }),
  changingBuckets('bucket-first-wins', 'binds a table that names no bucket to an empty one', {
    file: 'admit-process.ts',
    find: 'found !== undefined',
    replace: 'true',
  }),
  changingBuckets('bucket-moved-back', 'lets a running server take its table back', {
    file: 'admit-process.ts',
    find: 'wasAdmitted = true;',
    replace: '',
  }),
];
