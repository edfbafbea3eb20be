/** The root of a group under a rate per key, with every ceiling reached at once and offsets that encode badly. */

import { expect, test } from 'vitest';
import { ACTIVE_KEYS_MAX } from '../../../lib/core/fairness/key-rate.ts';
import { frontRunsOf } from '../../../lib/core/fairness/line-rows.ts';
import { RETRY_PAGE, setAsideKeysMax } from '../../../lib/core/fairness/plan-key-retries.ts';
import { GAPS_MAX } from '../../../lib/core/fairness/plan-scan.ts';
import { NOTES_MAX } from '../../../lib/core/fairness/retry-keys.ts';
import {
  linesMaxOf,
  RATED_IN_FLIGHT_MAX,
  retriesMaxOf,
} from '../../../lib/core/fairness/standings.ts';
import { ROW_CHANGES_MAX } from '../../../lib/core/groups/group-change.ts';
import {
  IN_FLIGHT_RUNS_MAX,
  MEMBERS_MAX,
  newGroupState,
  SETTLED_MAX,
} from '../../../lib/core/groups/group-state.ts';
import { encodeNewHot, NOTE_PREFIX } from '../../../lib/stores/aws/groups/hot-item.ts';
import { bytesValue } from '../../../lib/stores/aws/shared/attribute.ts';
import {
  encodeKeyTimes,
  encodeRetryKeys,
  encodeTurns,
} from '../../../lib/stores/format/stored-turns.ts';
import { itemBytes } from '../../simulation/expressions/item-size.ts';
import { ITEM_BYTES_MAX } from '../../simulation/expressions/plan-write.ts';
import { START_MS } from '../../support/api.ts';

const RATED = { settings: { ratePerKey: { messages: 1, perMs: 86_400_000, burst: 100_000 } } };
/** A pause under that rate puts a key's time this far ahead. */
const AHEAD_MS = 100_030 * 86_400_000;
const FIRST = 30_000_000_000;
/** Another key's messages lie between any two runs, and are too many for a bitmap. */
const GAP = 10_000;
const HASH = 'f'.repeat(16);

const times = (length, make) => Array.from({ length }, (_, at) => make(at));
const hashOf = (at: number) => 2 ** 32 - 1 - at;
/** The nth of `lists` lists whose runs alternate. */
const runsOf = (count: number, nth = 0, lists = 1) =>
  times(count, (at) => ({ first: FIRST + GAP * (at * lists + nth), count: 1 }));

function largestRoot() {
  const linesMax = linesMaxOf(RATED);
  // Each limit is checked before a claim, which can have a message of every waiting line.
  const inFlight = RATED_IN_FLIGHT_MAX.runs + linesMax;
  // A line that joined while there were few has kept its longer front.
  const waiting = times(linesMax, (at) => ({
    runs: runsOf(2 * frontRunsOf(at + 1), at, linesMax),
    parked: { from: FIRST, count: 1_000_000 },
  }));
  // A key's own rows add at most one run each to its line, once as many shared ones take part.
  const ownRows = times(setAsideKeysMax(), (at) => Math.ceil(RETRY_PAGE / (at + 1)));
  const retrying = ownRows.map((rows, at) => ({ runs: runsOf(rows, at) }));
  const others = times(inFlight + retriesMaxOf(RATED), (at) => ({ runs: runsOf(1, at) }));
  const lines = [...waiting, ...retrying, ...others].map((line, at) => ({
    ...line,
    hash: hashOf(at),
    sizeClass: 20,
  }));
  const claims = times(RATED_IN_FLIGHT_MAX.claims, (at) => ({
    n: 1e9 + at,
    order: 1e6 + at,
    request: HASH,
    last: HASH,
    first: FIRST,
    end: FIRST + 1e8,
    runs: runsOf(IN_FLIGHT_RUNS_MAX / RATED_IN_FLIGHT_MAX.claims),
    revision: 1,
    deadlineMs: START_MS,
    expiries: 0,
  }));
  const state = {
    ...newGroupState(FIRST, START_MS),
    members: times(MEMBERS_MAX, (at) => ({
      key: `${at}`.padStart(16, '0'),
      order: 1e6 + at,
      untilMs: START_MS,
    })),
    claims: new Map(claims.map((claim) => [claim.n, claim])),
    settled: new Map(times(SETTLED_MAX, (at) => [at, HASH])),
    reserved: runsOf(waiting.reduce((sum, { runs }) => sum + runs.length, GAPS_MAX)),
  };
  const paused = times(ACTIVE_KEYS_MAX + linesMax, (at) => [hashOf(at), START_MS + AHEAD_MS]);
  const keyTimes = { rateHash: hashOf(0), clockMs: START_MS, times: new Map(paused) };
  const retryKeys = (count: number) =>
    bytesValue(
      encodeRetryKeys(
        times(count, (at) => ({
          hash: hashOf(at),
          count: 1_000_000,
          dueMs: START_MS,
          sample: FIRST,
        })),
      ),
    );
  // A parked row is two items of a write.
  const notes = times(NOTES_MAX, (at) => [
    `${NOTE_PREFIX}${at}`.padEnd(17, 'f'),
    retryKeys(ROW_CHANGES_MAX / 2),
  ]);
  return {
    ...Object.fromEntries(notes),
    ir: retryKeys(setAsideKeysMax()),
    ...encodeNewHot({ k: `H${HASH}${HASH}`, s: 'h' }, state, 1),
    i: bytesValue(encodeTurns({ scanMs: START_MS, lines })),
    it: bytesValue(encodeKeyTimes(keyTimes)),
  };
}

test('K13: the largest root fits one table item', () => {
  expect(itemBytes(largestRoot())).toBeLessThan(ITEM_BYTES_MAX);
});
