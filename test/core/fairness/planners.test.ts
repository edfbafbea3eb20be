/** A log is written as one letter for each message, which is its key. `-` has no key, and `?` is in no line yet. */
import { expect, test } from 'vitest';
import { parkLine, planDueRetries, planRefill } from '../../../lib/core/fairness/line-rows.ts';
import { NO_KEY } from '../../../lib/core/fairness/lines.ts';
import { planLines } from '../../../lib/core/fairness/plan-lines.ts';
import { planRejoin } from '../../../lib/core/fairness/plan-rejoin.ts';
import { isScanDue, scanTaskOf } from '../../../lib/core/fairness/plan-scan.ts';
import { nextTurns, planTurns } from '../../../lib/core/fairness/plan-turn.ts';
import { standingsOf } from '../../../lib/core/fairness/standings.ts';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { claimOf, ISOLATED, listOf, NOW_MS, rowOf, viewOf } from '../groups/views.ts';

const range = (length) => Array.from({ length }, (_, at) => at);
const hashOf = (key) => (key === '-' ? NO_KEY : key.charCodeAt(0));
const keysOf = ({ lines }) => String.fromCharCode(...lines.map(({ hash }) => hash));
const manyKeys = (count) => String.fromCharCode(...range(count).map((at) => 256 + at));

/** The claims and rows must have the first messages of the log. */
function standings(log, { claims = [], rows = [], settings = {}, scanMs = 0 } = {}) {
  const lines = [...Map.groupBy(range(log.length), (at) => log[at])]
    .filter(([key]) => key !== '?')
    .map(([key, offsets]) => ({ hash: hashOf(key), sizeClass: 1, runs: runsOf(offsets) }));
  const claimed = [...claims, ...rows].flatMap(({ runs }) => listOf(runs)).length;
  const state = { claimed, turns: { scanMs, lines } };
  return standingsOf(
    viewOf({ settings: { fairness: 'key', ...settings }, state, claims, rows, next: log.length }),
  );
}

const LIMITED = { settings: { maxInFlightPerKey: 2 } };

test.for([
  ['K2: keys alternate', 'aaaabbc', {}, [0, 4, 6, 1]],
  ['K2: one key fills a claim', 'aaaaa', {}, [0, 1, 2, 3]],
  [
    'K2: the key with the fewest in flight catches up',
    'aaaabbb',
    { claims: [claimOf([0, 1])] },
    [4, 5, 2, 6],
  ],
  ['K3: a key stops at its limit', 'aaab', { ...LIMITED, claims: [claimOf([0])] }, [3, 1]],
  ['K3: messages without a key have no limit', '---', LIMITED, [0, 1, 2]],
  ['K4: a claim of retries has no new message', 'aab', { rows: [rowOf([0])] }, [0]],
  [
    'K4: a retry that is not due is passed',
    'aab',
    { rows: [rowOf([0], { dueMs: NOW_MS + 1 })] },
    [1, 2],
  ],
  ['K4: retries of two keys share a claim', 'ab', { rows: [rowOf([0]), rowOf([1])] }, [0, 1]],
  [
    'S22: an isolated retry goes alone',
    'aab',
    { rows: [rowOf([0, 1], ISOLATED), rowOf([2])] },
    [0],
  ],
  [
    "S22: an isolated retry joins no other key's",
    'abc',
    { rows: [rowOf([0]), rowOf([1], ISOLATED), rowOf([2])] },
    [0, 2],
  ],
])('%s', ([, log, options, offsets]) => {
  expect(nextTurns(standings(log, options), { max: 4 }).map(({ at }) => at)).toEqual(offsets);
});

test.for([
  [1, 'bca'],
  [2, 'cab'],
  [4, 'bca'],
])('K2: after a claim of %i, the lines stand in the order %s', ([max, order]) => {
  const before = standings('aabbcc');
  expect(keysOf(planTurns(before, nextTurns(before, { max })).turns)).toBe(order);
});

test.for([
  ['all keys are known', 'ab', {}, undefined, false],
  ['a key is unknown', 'a?', {}, { fresh: runsOf([1]), readsNewest: true }, true],
  [
    'another receive has just scanned',
    'a?',
    { scanMs: NOW_MS - 249 },
    { fresh: runsOf([1]) },
    false,
  ],
  ['the last scan is dated ahead', 'a?', { scanMs: NOW_MS + 9_000 }, { fresh: runsOf([1]) }, true],
  [
    "a retry's key is unknown",
    '?a',
    { rows: [rowOf([0])] },
    { retries: runsOf([0]), fresh: [] },
    false,
  ],
  ['most lines are taken', `${manyKeys(96)}?`, {}, { readsNewest: false }, true],
  ['all lines are taken', `${manyKeys(128)}?`, {}, undefined, false],
  ['fairness is off', 'a?', { settings: { fairness: undefined } }, undefined, false],
])('K2 K8: the scan when %s', ([, log, options, task, isDue]) => {
  expect(scanTaskOf(standings(log, options))).toEqual(task && expect.objectContaining(task));
  expect(isScanDue(standings(log, options))).toBe(isDue);
});

test.for([
  ['puts a new key before the one served last', 'ab??', 'abca', 'acb'],
  ['that another receive has added changes nothing', 'ab', 'ab', undefined],
  ['adds no more than 128 lines', '?'.repeat(130), manyKeys(130), manyKeys(128)],
])('K2 K8: a scan %s', ([, log, keys, order]) => {
  const oldest = [...keys].map((key, first) => ({
    first,
    count: 1,
    hash: hashOf(key),
    sizeClass: 1,
  }));
  const change = planLines(standings(log), { retries: [], oldest, newest: [] }, 12);
  expect(change && keysOf(change.structure.turns)).toBe(order);
});

test.for([
  { count: 16, front: 16, rowCount: 0 },
  { count: 17, front: 8, rowCount: 1 },
  { count: 300, front: 8, rowCount: 2 },
])(
  'a line of $count runs keeps $front, and a refill returns the next',
  ({ count, front, rowCount }) => {
    const [whole] = standings('ab'.repeat(count)).all;
    const offsets = listOf(whole.fresh);
    const { line, rows } = parkLine(whole.line, { fresh: whole.fresh, frontRuns: 8, epoch: 1 });
    const parkedFrom = (at) => (at < count ? { from: offsets[at], count: count - at } : undefined);
    expect(rows).toHaveLength(rowCount);
    expect([line, ...rows].flatMap(({ runs }) => listOf(runs))).toEqual(offsets);
    expect(line.parked).toEqual(parkedFrom(front));

    const view = viewOf({ state: { turns: { lines: [line] } }, next: 2 * count });
    const { structure } = planRefill(standingsOf(view), new Map([[line.hash, rows]]), 1);
    expect(listOf(structure.reserved)).toEqual(offsets.slice(front, front + 64));
    expect(structure.turns.lines[0].parked).toEqual(parkedFrom(front + 64));
  },
);

test.for([
  { open: 31, waitMs: 0, isUnparked: true },
  { open: 32, waitMs: 0, isUnparked: false },
  { open: 0, waitMs: 1, isUnparked: false },
])('K4: a parked retry due in $waitMs ms beside $open others', ({ open, waitMs, isUnparked }) => {
  const view = viewOf({ rows: range(open).map((at) => rowOf([at])) });
  const change = planDueRetries(view, [rowOf([99], { isParked: true, dueMs: NOW_MS + waitMs })]);
  expect(change?.rows.some(({ after }) => after && !after.isParked) ?? false).toBe(isUnparked);
});

test.for([
  ['become new again in a queue', 65, FRESH, { queue: {} }, true],
  ['stay if all of them take turns', 64, FRESH, { queue: {} }, false],
  ['stay if they have failed', 65, {}, { queue: {} }, false],
  ['stay in a group', 65, FRESH, {}, false],
])('K4: returned messages %s', ([, count, past, settings, rejoins]) => {
  const { view } = standings('a'.repeat(count), { rows: [rowOf(range(count), past)], settings });
  expect(planRejoin(view)?.structure.reserved).toEqual(rejoins ? runsOf(range(count)) : undefined);
});
