/** A joint plan must give the claims and the state that planning its receives in turn gives. */
import { expect, test } from 'vitest';
import { applyGroupChange } from '../../../lib/core/groups/apply-change.ts';
import { NO_REQUEST } from '../../../lib/core/groups/group-state.ts';
import { viewAfter } from '../../../lib/core/groups/group-view.ts';
import { joinAll } from '../../../lib/core/groups/join-changes.ts';
import { allowsJointClaims, JointClaims } from '../../../lib/core/groups/joint-claims.ts';
import { runOf } from '../../../lib/core/groups/offset-runs.ts';
import { planFreshClaim } from '../../../lib/core/groups/plan-claim.ts';
import { planReceive } from '../../../lib/core/groups/plan-receive.ts';
import { planGroupSettlement } from '../../../lib/core/groups/plan-settlement.ts';
import { changesOf, SOURCES } from '../../combinations/settings.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { GroupHarness } from './group-harness.ts';

const MEMBERS = ['a1', 'b2', 'c3', 'd4', 'e5'];
const REQUESTS = [NO_REQUEST, NO_REQUEST, '1'.repeat(16), '2'.repeat(16)];
const ALL = { kind: 'all' };

/** The changes of one receive, which must go straight to fresh messages. */
function planAlone(start, { receiver, settlement }) {
  const settled = settlement && planGroupSettlement(start, settlement);
  expect(settled?.kind ?? 'settle').toBe('settle');
  const view = settled ? viewAfter(start, settled.change) : start;
  const { kind, source, max, member } = planReceive(view, receiver);
  expect([kind, source?.kind]).toEqual(['take', 'fresh']);
  const passedTo = Math.min(source.from + max, source.end);
  const range = { matched: runOf(source.from, passedTo), passedTo };
  const { change, claim } = planFreshClaim({ view, receiver, member }, range, max);
  return { changes: settled ? [settled.change, change] : [change], claim };
}

function createDraws(seed) {
  const random = seededRandom(seed * 7_919);
  const below = (count) => Math.floor(random() * count);
  return { below, pick: (items) => items[below(items.length)] };
}

/** Each value that the field table suggests, unless it rules joint claims out. A new field joins by itself. */
const SETTINGS = changesOf('group', {}).filter((fields) => {
  const group = new GroupHarness(SOURCES.group.parse(fields));
  group.publish(1);
  return allowsJointClaims(group.view());
});

function drawSettings(seed, { pick }) {
  const fields = { max_in_flight: pick([2, 4, 1_000]), ...SETTINGS[seed % SETTINGS.length] };
  return SOURCES.group.parse(fields).settings;
}

function drawReceive(group, { below, pick }) {
  const claim = pick([...group.content.state.claims.values(), undefined]);
  const owner = group.content.state.members.find(({ order }) => order === claim?.order)?.key;
  const options = { max: pick([1, 1, 3]), request: pick(REQUESTS), leaseMs: pick([9_000, 30_000]) };
  const settlement = claim && {
    n: claim.n,
    hash: `${claim.n}:${claim.revision}`,
    selection: pick([ALL, ALL, ALL, { kind: 'through', offset: claim.first }]),
    ...(below(12) === 0 && { rejection: { kind: 'delayed', delayMs: 5_000, reason: '' } }),
  };
  const key = owner && below(8) > 0 ? owner : pick(MEMBERS);
  return {
    receiver: { ...group.receiver(key, options), rootSize: 6, isGateway: key === 'e5' },
    settlement,
  };
}

/** Returns the number of receives that were planned jointly. */
function compareRound(group, draws) {
  const start = group.view();
  if (!allowsJointClaims(start)) return 0;
  const joint = new JointClaims(start);
  let [view, changes, count] = [start, [], 0];
  for (let left = 1 + draws.below(8); left > 0; left--) {
    const receive = drawReceive(group, draws);
    const added = joint.add(receive, () => draws.below(10) > 0);
    if (added === undefined) continue;
    const alone = planAlone(view, receive);
    expect(added.claim).toEqual(alone.claim);
    view = alone.changes.reduce(viewAfter, view);
    [changes, count] = [[...changes, ...alone.changes], count + 1];
  }
  if (count === 0) {
    expect(joint.change()).toBeUndefined();
    return 0;
  }
  expect(applyGroupChange(group.content, joinAll(changes)).state).toEqual(view.state);
  group.content = applyGroupChange(group.content, joint.change());
  expect(group.content.state).toEqual(view.state);
  return count;
}

/** Registers members, makes rows, and ends claims. */
function stepAlone(group, draws) {
  const { receiver, settlement } = drawReceive(group, draws);
  const planned = settlement
    ? planGroupSettlement(group.view(), settlement)
    : group.plan({ ...receiver, rootSize: undefined });
  if (planned?.change) group.content = applyGroupChange(group.content, planned.change);
}

test('S2: joint claims equal the claims of receives that are planned in turn', () => {
  let count = 0;
  for (let seed = 0; seed < 150; seed++) {
    const draws = createDraws(seed);
    const group = new GroupHarness({ settings: drawSettings(seed, draws) });
    for (let round = 0; round < 40; round++) {
      group.publish(draws.below(12));
      // Less than a minute in all, after which the two ways evict absent members at different rates.
      group.nowMs += draws.pick([0, 10, 1_400]);
      for (let steps = draws.below(5); steps > 0; steps--) stepAlone(group, draws);
      count += compareRound(group, draws);
    }
  }
  expect(count).toBeGreaterThan(2_000);
});

test.for([
  { ordering: 'key' },
  { mode: 'single_active' },
  { routingKeyGlobs: ['a.*'] },
  { filter: { text: '{"a":1}', match: 'all', matchUnfiltered: false } },
])('S13 S14 S16: a group with %j has no joint claims', (settings) => {
  const groups = [new GroupHarness(), new GroupHarness({ settings })];
  for (const group of groups) group.publish(5);
  expect(groups.map((group) => allowsJointClaims(group.view()))).toEqual([true, false]);
});
