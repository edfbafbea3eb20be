import { expect, test } from 'vitest';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { parseGroup } from '../../../lib/core/groups/parse-group.ts';
import {
  afterError,
  afterNoAnswer,
  afterSuccess,
  judgeRefusal,
  whenFinished,
} from '../../../lib/core/push/failure-policy.ts';
import { outageOf } from '../../../lib/core/push/push-status.ts';
import { modeOf } from '../../../lib/core/push/streak.ts';

const START_MS = 1e12;
const MINUTE = 60_000;
const { settings } = parseGroup({});
const RETRY = { ...FRESH, failures: 1 };

function callAt(ms, fields = {}) {
  const times = { startMs: START_MS + ms, nowMs: START_MS + ms, jitter: 0 };
  return { settings, sent: [{ offset: 0 }], result: { kind: 'failed' }, ...times, ...fields };
}

/** One a minute, and the last at the start. */
function afterErrors(count, fieldsOf = (_index) => ({})) {
  let status = {};
  for (let at = 1; at <= count; at++)
    status = afterError(status, callAt((at - count) * MINUTE, fieldsOf(at)));
  return status;
}

const refused = (times) => ({
  past: { ...FRESH, history: Array(times).fill({ atMs: 1, reason: 'http_502' }) },
});
const after502 = (status, call) => judgeRefusal(status, call, 'http_502');

test.each([4, 40])('PU16: %i errors of hours ago do not make an outage old', (errors) => {
  const idle = whenFinished(afterErrors(errors), settings);
  let status = idle;
  const counted = [120, 121, 134, 135].filter((minute) => {
    const verdict = after502(status, callAt(minute * MINUTE));
    status = verdict.status;
    return verdict.usesAttempt;
  });
  const { sinceMs, retryAtMs } = outageOf(afterNoAnswer(idle, callAt(120 * MINUTE)));

  expect(counted).toEqual([135]);
  expect(retryAtMs - sinceMs).toBeLessThanOrEqual(20_000);
});

test.each([
  [5, 1, true],
  [6, 4, false],
  [6, 5, true],
])(
  'PU16: a success after %i refusals, %i minutes earlier, allows blame: %s',
  (times, minutes, isBlamed) => {
    const status = afterSuccess({}, callAt(0, refused(times)));

    expect(after502(status, callAt(minutes * MINUTE, refused(7))).usesAttempt).toBe(isBlamed);
  },
);

test('PU17: new messages go first for 2 s after one of them ends the probes', () => {
  const modeAfter = (past, ms) =>
    modeOf(afterSuccess(afterErrors(20), callAt(0, { past })), START_MS + ms).kind;

  expect([modeAfter(FRESH, 1_999), modeAfter(FRESH, 2_000), modeAfter(RETRY, 0)]).toEqual([
    'fresh-first',
    'healthy',
    'healthy',
  ]);
});

test.each([
  ['0s', 4, true],
  ['100ms', 10, true],
  ['1s', 6, true],
  ['1s', 7, false],
  ['5s', 2, false],
  ['5s', 1, true],
])('PU17: a base of %s with %i attempts is a short backoff: %s', (base, attempts, isShort) => {
  const fields = {
    past: RETRY,
    settings: parseGroup({ backoff: { base }, max_attempts: attempts }).settings,
  };
  const { retry } = afterErrors(30, () => fields).streak.probes;
  const { spread } = after502({}, callAt(0, fields)).refusal;

  expect([retry.untilMs - START_MS, spread]).toEqual(isShort ? [1_000, 0.2] : [20_000, 1]);
});

test('PU23: the status keeps the latest 32 failing keys', () => {
  const sent = Array.from({ length: 100 }, (_, offset) => ({ offset, hash: 1_000 + offset }));
  const hashesOf = (all) => all.map(({ hash }) => hash);

  expect(hashesOf(afterError({}, callAt(0, { sent })).keys)).toEqual(hashesOf(sent.slice(-32)));
});
