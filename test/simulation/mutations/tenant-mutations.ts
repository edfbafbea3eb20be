/** Breaks the safeguards of the retries under keys, and of the cached page of the shared index (PROTOCOL R22, R34b). */
import type { Mutation } from './mutation.ts';

const PLAN = 'lib/core/fairness/plan-key-retries.ts';
const KEYS = 'lib/core/fairness/retry-keys.ts';
const PAGE = 'lib/core/groups/parked-page.ts';
const POSTPONING = 'lib/core/fairness/plan-postponing.ts';
const UPDATE = 'lib/stores/aws/groups/group-update.ts';

export const TENANT_MUTATIONS: readonly Mutation[] = [
  {
    name: 'page-beyond-prefix',
    what: 'keeps a new parked row in its page although unread rows may precede it',
    scenario: 'tenant-switching',
    seedsMax: 500,
    patches: [{ file: PAGE, find: 'last && byDueTime(row, last) <= 0', replace: 'true' }],
  },
  {
    name: 'short-page-is-whole',
    what: 'takes a page that has shrunk for the whole shared index',
    scenario: 'tenant-switching',
    seedsMax: 500,
    patches: [
      {
        file: PAGE,
        find: 'countOfRows(all) === sharedParked(totals)',
        replace: 'page.length < PARKED_PAGE',
      },
    ],
  },
  {
    name: 'no-parking-under-keys',
    what: 'leaves the retries of a nack in the shared index',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: PLAN,
        find: "if (view.settings.fairness !== 'key') return changes;",
        replace: 'return changes;',
      },
    ],
  },
  {
    name: 'parked-under-first-key',
    what: 'parks a row with several keys under the first of them',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [{ file: PLAN, find: ' && without(row.runs, line.runs).length === 0', replace: '' }],
  },
  {
    name: 'parked-under-every-key',
    what: 'parks retries under any number of keys',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: PLAN,
        find: 'if (hashes.size < keysMax) hashes.add(hash);',
        replace: 'hashes.add(hash);',
      },
    ],
  },
  {
    name: 'own-retries-share-window',
    what: 'lets the due rows of the shared index hide those of keys',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/fairness/standings.ts',
        find: '.slice(0, retriesMaxOf(view)).concat(own)',
        replace: '.concat(own).slice(0, 1)',
      },
    ],
  },
  {
    name: 'refill-skips-time',
    what: "raises a key's time past its next retry",
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      { file: PLAN, find: 'rows[taken.length]?.dueMs ?? unreadMs, unreadMs', replace: 'unreadMs' },
    ],
  },
  {
    name: 'refill-forgets-unread',
    what: "raises a key's time past the rows that it has not read",
    scenario: 'tenant-batches',
    seedsMax: 500,
    patches: [
      {
        file: PLAN,
        find: 'stored[share]?.dueMs ?? Number.POSITIVE_INFINITY',
        replace: 'Number.POSITIVE_INFINITY',
      },
    ],
  },
  {
    name: 'refill-ignores-batch',
    what: 'refills without the changes that its batch has yet to write',
    scenario: 'push-tenants',
    seedsMax: 500,
    patches: [{ file: PLAN, find: 'of keyRetryChanges)', replace: 'of [])' }],
  },
  {
    name: 'refill-takes-later-nack',
    what: 'refills from the row of a nack that its view lacks',
    scenario: 'race-refills',
    seedsMax: 500,
    // Either safeguard is enough to keep the other keys listed.
    patches: [
      { file: PLAN, find: 'common(runs, inFlight).length === 0', replace: 'true' },
      { file: KEYS, find: 'count !== 0 ||', replace: '' },
    ],
  },
  {
    name: 'refill-before-due',
    what: 'makes the retries that it refills due at once',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: PLAN,
        find: 'rows.filter(({ dueMs }) => dueMs <= untilMs).slice(0, share)',
        replace: 'rows.slice(0, share)',
      },
    ],
  },
  {
    name: 'refill-forgets-error',
    what: 'unparks a retry without its error',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: PLAN,
        find: 'taken.map(ranked).map(asOpenRow)',
        replace: "taken.map(ranked).map((row) => asOpenRow({ ...row, reason: '' }))",
      },
    ],
  },
  {
    name: 'sleeps-past-key-time',
    what: "leaves the keys' times out of the wait of an empty receive",
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-receive.ts',
        find: '...retryKeysOf(state).map(({ dueMs }) => dueMs),',
        replace: '',
      },
    ],
  },
  {
    name: 'note-not-left',
    what: 'stores a row under its key without a note',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: UPDATE,
        find: 'if (!folded.has(id)) builder.write',
        replace: 'if (false) builder.write',
      },
    ],
  },
  {
    name: 'note-folded-twice',
    what: 'keeps the notes that it has folded',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: UPDATE,
        find: 'if (!notes.has(id)) builder.remove',
        replace: 'if (false) builder.remove',
      },
    ],
  },
  {
    name: 'note-dropped-unfolded',
    what: 'removes notes without adding them to the list',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [{ file: KEYS, find: 'summed([...retryKeys, ...effects])', replace: 'retryKeys' }],
  },
  {
    name: 'notes-lost-in-join',
    what: 'keeps only the last notes of the changes that it joins',
    scenario: 'push-tenants',
    seedsMax: 500,
    patches: [
      { file: 'lib/core/groups/join-changes.ts', find: '...notesOf(first), ', replace: '' },
    ],
  },
  {
    name: 'nacks-never-fold',
    what: 'lets nacks leave any number of notes',
    scenario: 'race-refills',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-settlement.ts',
        find: ' || mustFold(view.state, rows)',
        replace: '',
      },
    ],
  },
  {
    name: 'seek-keeps-key-counts',
    what: 'leaves the list of keys as it was before a seek',
    scenario: 'race-refills',
    seedsMax: 500,
    patches: [
      {
        file: UPDATE,
        find: 'last.write(HOT.retryKeys, retryKeysValue(retryKeys));',
        replace: '',
      },
      { file: UPDATE, find: 'state.retryNotes?.keys() ?? []', replace: '[]' },
    ],
  },
  {
    name: 'rewind-keeps-key-times',
    what: 'trusts the list of keys in a restored root that it rewinds',
    scenario: 'tenant-restoring',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-rewind.ts',
        find: 'withRetryKeys(kept, retryKeysIn(rowsBelow(rows, target)))',
        replace: 'kept',
      },
    ],
  },
  {
    name: 'retention-passes-key-retries',
    what: 'lets retention pass the retries under keys',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/retention-hold.ts',
        find: 'totals.parked > 0',
        replace: 'totals.parked > totals.underKeys',
      },
    ],
  },
  {
    name: 'no-setting-aside',
    what: "leaves a paused key's due retries in the shared index",
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [
      {
        file: PLAN,
        find: 'if (!hidesOthers(view, shared)) return undefined;',
        replace: 'return undefined;',
      },
    ],
  },
  {
    name: 'set-aside-drops-rest',
    what: 'loses the other messages of a row that it sets aside in part',
    scenario: 'tenant-down',
    seedsMax: 500,
    patches: [{ file: PLAN, find: 'others ? [...parked, others] : parked', replace: 'parked' }],
  },
  {
    name: 'no-return-to-shared',
    what: 'leaves retries under their keys once the turns have ended',
    scenario: 'tenant-switching',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/services/groups/open-rows.ts',
        find: 'state.totals.underKeys > 0',
        replace: 'false',
      },
    ],
  },
  {
    name: 'returned-due-at-once',
    what: 'forgets the due times of the retries that it returns to the shared index',
    scenario: 'tenant-switching',
    seedsMax: 500,
    patches: [
      {
        file: PLAN,
        find: 'rows.map(withoutOwner)',
        replace: 'rows.map((row) => ({ ...withoutOwner(row), dueMs: view.nowMs }))',
      },
    ],
  },
  {
    name: 'errors-probe-target',
    what: 'puts a fair target on probes after twenty errors',
    scenario: 'push-outage',
    seedsMax: 100,
    patches: [
      {
        file: 'lib/core/push/failure-policy.ts',
        find: "call.settings.fairness === 'key'",
        replace: 'false',
      },
    ],
  },
  {
    name: 'no-first-attempt-search',
    what: 'leaves first attempts in the shared index behind probed retries',
    scenario: 'push-outage',
    seedsMax: 100,
    patches: [
      {
        file: 'lib/services/push/first-attempt-search.ts',
        find: '!receipt?.hidesFirstAttempts',
        replace: 'true',
      },
    ],
  },
  {
    name: 'first-attempt-behind-own-retries',
    what: 'sets a released message aside behind the probed retries of its key',
    scenario: 'push-outage',
    seedsMax: 100,
    patches: [{ file: PLAN, find: 'Math.min(row.dueMs, AHEAD_MS)', replace: 'row.dueMs' }],
  },
  {
    name: 'probes-hold-first-attempts',
    what: 'treats a postponed message as a retry that must wait for a probe',
    scenario: 'push-outage',
    seedsMax: 100,
    patches: [{ file: 'lib/core/push/push-picker.ts', find: '!hasFailed(row)', replace: 'false' }],
  },
  {
    name: 'no-postponing',
    what: 'leaves the messages of many paused keys in their lines',
    scenario: 'push-outage',
    seedsMax: 100,
    patches: [{ file: POSTPONING, find: 'pauses.size < PAUSES_MIN', replace: 'true' }],
  },
  {
    name: 'postponed-stays-fresh',
    what: 'postpones a new message without taking it from the unscanned ones',
    scenario: 'push-outage',
    seedsMax: 100,
    patches: [
      { file: POSTPONING, find: 'unionOfAll(moves.map(({ fresh }) => fresh))', replace: '[]' },
    ],
  },
  {
    name: 'postponing-forgets-past',
    what: 'postpones a retry without its attempts and error',
    scenario: 'push-outage',
    seedsMax: 100,
    patches: [
      {
        file: POSTPONING,
        find: 'reason, history } = past;',
        replace: "reason, history } = { ...past, failures: 0, delays: 0, reason: '' };",
      },
    ],
  },
];
