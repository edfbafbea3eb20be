import { expect, test } from 'vitest';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { parseGroup } from '../../../lib/core/groups/parse-group.ts';
import { afterResume, whenFinished } from '../../../lib/core/push/failure-policy.ts';
import { isSetApart, keyModeOf, reportedKeysOf } from '../../../lib/core/push/key-streaks.ts';
import { planCall } from '../../../lib/core/push/plan-push.ts';
import {
  isProbing,
  nextWaitEndMs,
  statusAsOf,
  withoutProbeWait,
} from '../../../lib/core/push/push-status.ts';
import { encodePushStatus } from '../../../lib/format/push-status.ts';
import { DONE, FAILED } from '../../support/push/pushing.ts';

const NOW_MS = 1e12;
const { settings } = parseGroup({ fairness: 'key' });

/** Each call is the hashes of its keys. */
function after(status, calls, fields = {}) {
  const moment = { startMs: NOW_MS, nowMs: NOW_MS, jitter: 0 };
  return calls.reduce((before, hashes, offset) => {
    const sent = [hashes].flat().map((hash) => ({ offset, attempt: 1, hash }));
    return planCall(before, { settings, sent, result: FAILED, ...moment, ...fields }).status;
  }, status);
}

const afterSuccess = (status, hash, fields = {}) =>
  after(status, [hash], { result: DONE, ...fields });
const times = (count, call) => Array(count).fill(call);
const range = (count, first = 1) => Array.from({ length: count }, (_, at) => first + at);
const keyOf = (status, hash) => status.keyStreaks?.find((key) => key.hash === hash);
const hashesOf = (keys) => keys.map(({ hash }) => hash);
const probedOf = (status) => hashesOf(status.keyStreaks.filter(isProbing));

test('PU30: twenty errors give a key the probes that they give a target without fairness', () => {
  const fair = after({}, times(20, 1));

  expect(probedOf(after({}, times(19, 1)))).toEqual([]);
  expect(keyOf(fair, 1).streak).toEqual(after({}, times(20, undefined)).streak);
  expect(nextWaitEndMs(fair, NOW_MS)).toBe(NOW_MS + 1_000);
});

test('PU31: a key adds ten errors to the streak of the target, and a second key ten more', () => {
  const one = after({}, times(100, 1));

  expect(one.streak).toMatchObject({ failures: 10, probes: undefined });
  expect([9, 10].map((count) => isProbing(after(one, times(count, 2))))).toEqual([false, true]);
});

test("PU31: another key's success does not make a key's errors count again", () => {
  const status = afterSuccess(after({}, times(10, 1)), 2);

  expect(after(status, times(15, 1)).streak).toBeUndefined();
  expect(after(afterSuccess(status, 1), times(5, 1)).streak.failures).toBe(5);
});

test('PU31: a shared call counts against the target, and against none of its keys', () => {
  const status = after(after({}, times(10, 1)), times(10, [1, 2]));

  expect(isProbing(status)).toBe(true);
  expect(status.keyStreaks.map(({ errors }) => errors)).toEqual([10, 0]);
});

test('PU31: a failed probe of the target prolongs its wait, whatever its key', () => {
  const probed = after({}, [...times(10, 1), ...times(10, 2)]);
  const later = { startMs: NOW_MS + 1_000, nowMs: NOW_MS + 1_000 };

  expect(after(probed, [1], later).streak.probes.fresh.untilMs).toBe(NOW_MS + 3_000);
});

test("PU31: a success that ends the target's probes sets apart the other keys of its streak", () => {
  const earlier = afterSuccess(after({}, [9]), 8);
  const setApartAfter = (count) =>
    hashesOf(
      afterSuccess(after(earlier, times(count, [1, 2, 3])), 3).keyStreaks.filter(isSetApart),
    );

  expect([setApartAfter(19), setApartAfter(20)]).toEqual([[], [1, 2]]);
});

test("PU32: any success ends a key's probes, and twenty further errors start them again", () => {
  const freed = afterSuccess(after({}, times(50, 1)), 2);

  expect([0, 19, 20].map((count) => probedOf(after(freed, times(count, 1))))).toEqual([
    [],
    [],
    [1],
  ]);
});

test('PU32: after ten errors, the new messages of a key go first, and for 2 s after one has succeeded', () => {
  const modeIn = (status, ms = 0) =>
    keyOf(status, 1) ? keyModeOf(keyOf(status, 1), NOW_MS + ms).kind : 'healthy';
  const setApart = after({}, times(10, 1));
  const recovered = afterSuccess(setApart, 1);
  const retried = afterSuccess(setApart, 1, { past: { ...FRESH, failures: 1 } });

  expect([modeIn(afterSuccess(setApart, 2), 60_000), modeIn(recovered, 1_999)]).toEqual(
    times(2, 'fresh-first'),
  );
  expect([modeIn(after({}, times(9, 1))), modeIn(recovered, 2_000), modeIn(retried)]).toEqual(
    times(3, 'healthy'),
  );
});

test('PU32: further successes of other keys leave the status as it is, so they cause no write', () => {
  const status = afterSuccess(after({}, times(20, 1)), 2);

  expect(afterSuccess(status, 2)).toBe(status);
});

test('PU30: a retry for one key ends only its wait', () => {
  const setApart = afterSuccess(after({}, times(20, [1, 2])), 3);
  const status = after(setApart, [...times(20, 1), ...times(20, 2), ...times(20, [4, 5])]);
  const waiting = (one) =>
    [one, keyOf(one, 1), keyOf(one, 2)].map(({ streak }) => streak.probes.fresh.untilMs > NOW_MS);

  expect(waiting(withoutProbeWait(status, NOW_MS, 2))).toEqual([true, true, false]);
  expect(waiting(withoutProbeWait(status, NOW_MS))).toEqual([false, false, false]);
  expect(withoutProbeWait(status, NOW_MS, 4)).toBeUndefined();
  expect(withoutProbeWait(status, NOW_MS + 1_000)).toBeUndefined();
});

test.each([
  ['5s', [1]],
  ['100ms', undefined],
])(
  'PU30: with a base of %s, the keys that stay probed without messages or after a resume are %j',
  (base, keys) => {
    const changed = parseGroup({ backoff: { base }, max_attempts: 5 }).settings;
    const status = after({}, times(20, 1));

    for (const next of [whenFinished(status, changed), afterResume(status, changed, NOW_MS)])
      expect(next.keyStreaks && probedOf(next)).toEqual(keys);
  },
);

test('CL3: a step back of the clock leaves no key waiting', () => {
  const earlierMs = NOW_MS - 3_600_000;
  const status = statusAsOf(after({}, times(20, 1)), earlierMs);

  expect(nextWaitEndMs(status, earlierMs)).toBe(Number.POSITIVE_INFINITY);
});

test('PU30: keys that failed long ago make room for a new one', () => {
  const old = range(32).reduce(
    (status, hash) => afterSuccess(after(status, times(5, hash)), 99),
    {},
  );
  const status = after(old, times(20, 40));

  expect(hashesOf(status.keyStreaks)).toEqual([...range(31, 2), 40]);
  expect(probedOf(status)).toEqual([40]);
});

test('PU33: only the five keys that failed last keep an error, each its own', () => {
  const status = range(100).reduce((before, hash) => {
    const error = { type: 't'.repeat(100), message: 'm'.repeat(255), requestId: `r-${hash}` };
    return after(afterSuccess(before, 999), times(20, hash), { result: { ...FAILED, error } });
  }, {});

  expect(
    reportedKeysOf(status).map(({ hash, lastError }) => [hash, lastError.error.requestId]),
  ).toEqual(range(5, 96).map((hash) => [hash, `r-${hash}`]));
  // 32 entries in each of two lists, 32 streaks with probes of about 170 bytes, and six errors.
  expect(encodePushStatus(status).length).toBeLessThan(64 * 128 + 32 * 192 + 6 * 512);
});

test('PU33: no key is named before twenty errors, or while the target is probed', () => {
  const status = after({}, times(20, 1));
  const all = [after({}, times(19, 1)), status, after(status, times(10, 2))];

  expect(all.map((one) => hashesOf(reportedKeysOf(one)))).toEqual([[], [1], []]);
});
