/** Breaks the election of single active consumers (PROTOCOL R43). */
import { always, type Mutation } from './mutation.ts';

const PLAN = 'lib/core/consumers/election.ts';
const ELECTIONS = 'lib/services/consumers/elections.ts';

function ofElections(name: string, what: string, ...patches: Mutation['patches']): Mutation {
  return { name, what, scenario: 'electing', seedsMax: 1_000, patches };
}

export const ELECTION_MUTATIONS: readonly Mutation[] = [
  ofElections('holder-cleared-before-reply', 'clears a holder that has not confirmed its stop', {
    file: ELECTIONS,
    find: "isBusy: state !== 'waiting'",
    replace: "isBusy: state === 'active'",
  }),
  ofElections('holder-cleared-by-others', "clears another server's holder", {
    file: PLAN,
    find: '?.isBusy === false',
    replace: '?.isBusy !== true',
  }),
  ofElections('live-members-removed', 'removes the members of runs that are alive', {
    file: ELECTIONS,
    find: 'await presence.isAlive(run)',
    replace: 'false',
  }),
  ofElections('ended-members-kept', 'keeps the members of ended runs', {
    file: ELECTIONS,
    find: 'await presence.isAlive(run)',
    replace: 'true',
  }),
  ofElections(
    'election-overwritten',
    'writes an election whoever has changed it',
    always('lib/stores/aws/small-items/aws-small-items.ts', '#g = :read'),
  ),
  ofElections('suspended-holder-delivers', 'delivers after a suspension until its timers run', {
    file: ELECTIONS,
    find: 'presence.isCurrent(member.run)',
    replace: 'presence.run === member.run',
  }),
  ofElections('joined-without-presence', 'admits a member before its run has a record', {
    file: ELECTIONS,
    find: '!presence.isValid',
    replace: 'false',
  }),
  ofElections('elections-unswept', 'sweeps only while it has members', {
    file: ELECTIONS,
    find: 'clock.elapsedMs() - passMs >= SWEEP_MS',
    replace: 'false',
  }),
];
