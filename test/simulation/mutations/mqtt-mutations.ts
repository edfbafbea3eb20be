/** Breaks the ownership of MQTT sessions, their queues, wills and retained messages (PROTOCOL R29). */
import { always, type Mutation } from './mutation.ts';

const SESSIONS = 'lib/services/mqtt/owned-sessions.ts';
const ITEMS = 'lib/stores/aws/small-items/aws-small-items.ts';
const QUEUE = 'lib/services/mqtt/session-queue.ts';
const OUTBOX = 'lib/services/mqtt/outbox.ts';
const GROUP_QUEUE = 'lib/services/mqtt/group-queue.ts';
const LOG = 'lib/services/mqtt/shared-log.ts';

function ofSessions(name: string, what: string, ...patches: Mutation['patches']): Mutation {
  return { name, what, scenario: 'mqtt-sessions', seedsMax: 1_000, patches };
}

function ofGroups(name: string, what: string, ...patches: Mutation['patches']): Mutation {
  return { name, what, scenario: 'mqtt-sharing', seedsMax: 1_000, patches };
}

export const MQTT_MUTATIONS: readonly Mutation[] = [
  ofGroups('group-ended-by-any-holder', "deletes a group's queue that another run holds", {
    file: GROUP_QUEUE,
    find: 'holders.length > 0',
    replace: 'false',
  }),
  ofGroups('ended-holders-kept', 'leaves the holds of ended runs in place', {
    file: 'lib/services/mqtt/hub.ts',
    find: 'await this.groups.takeOver(shares);',
    replace: '',
  }),
  ofSessions('watermark-at-cursor', 'lets its watermark pass unacknowledged messages', {
    file: SESSIONS,
    find: 'outbox.neededFrom ?? lowest',
    replace: 'lowest',
  }),
  ofSessions('position-at-cursor', "stores a session's position beyond unacknowledged messages", {
    file: SESSIONS,
    find: 'outbox.neededFrom ?? Math.max(',
    replace: 'Math.max(',
  }),
  ofSessions('skipped-range-unclaimed', 'lets its watermark pass the messages left in the log', {
    file: OUTBOX,
    find: 'this.#before?.from ?? this.oldestUnsafe?.message.offset ?? this.#after?.from',
    replace: 'this.oldestUnsafe?.message.offset',
  }),
  ofSessions('skipped-range-overtaken', 'appends later messages after a failed catch-up', {
    file: OUTBOX,
    find: 'if (this.#before) await',
    replace: 'if (false) await',
  }),
  ofSessions('takeover-without-replay', 'takes over a session without reading the log again', {
    file: SESSIONS,
    find: 'await this.#follower.replay(',
    replace: 'void (',
  }),
  ofSessions(
    'client-record-overwritten',
    "writes a client's record whoever has changed it",
    always(ITEMS, '#g = :read'),
  ),
  ofSessions(
    'takeover-in-doubt-forgotten',
    'forgets a session whose takeover has an unknown outcome',
    {
      file: SESSIONS,
      find: "!isInDoubt && error instanceof StoreError && error.sideEffects === 'none'",
      replace: 'error',
    },
  ),
  ofSessions('earlier-claims-kept', "leaves an earlier connection's claims open", {
    file: QUEUE,
    find: 'state.claims.length > 0',
    replace: 'false',
  }),
  ofSessions(
    'whole-claim-acknowledged',
    'removes queued messages that the client did not acknowledge',
    {
      file: QUEUE,
      find: 'offsets.length === messages.length',
      replace: 'true',
    },
  ),
  ofSessions('start-without-adoption', 'starts without adopting the sessions of ended runs', {
    file: 'lib/services/mqtt/hub.ts',
    find: 'await this.#adopt().catch((error) => this.#report(error));',
    replace: '',
  }),
  ofSessions('will-replaced', 'replaces the will of a connection that it takes over', {
    file: 'lib/services/mqtt/sessions.ts',
    find: '{ record, isWillDone: false }',
    replace: '{ record, isWillDone: true }',
  }),
  ofSessions(
    'held-under-watermark',
    'resumes a held session from the watermark that has passed it',
    {
      file: SESSIONS,
      find: ' && !record.is_held',
      replace: '',
    },
  ),
  {
    name: 'parts-of-newer-item',
    what: 'joins the parts of an item that has changed since it was read',
    scenario: 'mqtt-parts',
    seedsMax: 100,
    patches: [{ file: ITEMS, find: 'tagOf(current) !== named.tag', replace: 'false' }],
  },
  {
    name: 'parts-overwritten',
    what: 'writes an item with parts whoever has changed it',
    scenario: 'mqtt-parts',
    seedsMax: 100,
    patches: [{ file: ITEMS, find: '{ ...write, ...guard }', replace: '{ ...write }' }],
  },
  {
    name: 'retained-after-log',
    what: 'stores a retained message after it is in the log',
    scenario: 'mqtt-retained',
    seedsMax: 300,
    patches: [
      { file: LOG, find: 'retained.length > 0', replace: 'false' },
      {
        file: LOG,
        find: 'await request.promise;',
        replace:
          'await request.promise; await saveRetained(this.#dependencies.components, messages, this.#topics);',
      },
    ],
  },
];
