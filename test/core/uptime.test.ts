import { expect, test } from 'vitest';
import { endOfDisuse, isAgeInDoubt, observeUptime } from '../../lib/core/uptime.ts';
import { decodeUptime, encodeUptime } from '../../lib/stores/format/stored-uptime.ts';
import { seededRandom } from '../support/seeded-random.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const START = Date.UTC(2027, 0, 1);

/** A process that was at `fromMs` on its clock, and has run for `ranMs` since. */
function observe(stored, { fromMs, ranMs = 0, stepMs = 0, ...more }) {
  const last = { nowMs: fromMs, elapsedMs: 0 };
  const now = { nowMs: fromMs + ranMs + stepMs, elapsedMs: ranMs };
  const rules = { tableMs: 0, pauseMsMax: Number.POSITIVE_INFINITY, stopMsMin: 2_000 };
  return observeUptime(stored, { last, now, ...rules, ...more });
}

const running = observe(undefined, { fromMs: START });

test('CL8: time before the first record is downtime', () => {
  expect(endOfDisuse(running, START - 100 * HOUR, HOUR)).toBe(START + HOUR);
  expect(running.foundMs).toBe(0);
});

test('CL8: a use during downtime gains only the rest of it', () => {
  const uptime = observe(running, { fromMs: START + 10 * HOUR });
  expect(endOfDisuse(uptime, START + 9 * HOUR, HOUR)).toBe(START + 11 * HOUR);
  expect(uptime.foundMs).toBe(10 * HOUR);
});

test('CL8: a long interval is downtime only for a process that promised a shorter one', () => {
  const endOf = (pauseMsMax) =>
    endOfDisuse(observe(running, { fromMs: START, ranMs: 5 * HOUR, pauseMsMax }), START, HOUR);
  expect([endOf(5 * HOUR), endOf(MINUTE)]).toEqual([START + HOUR, START + 6 * HOUR]);
});

test('CL8: no period ends for a function while maintenance is stopped', () => {
  const ran = observe(running, { fromMs: START, ranMs: 2 * HOUR });
  const uptime = observe(ran, { fromMs: START + 3 * HOUR, pauseMsMax: 0 });
  expect(endOfDisuse(uptime, START, HOUR)).toBeGreaterThan(START + 3 * HOUR);
});

test('CL8: a step that is undone leaves no downtime ahead', () => {
  const ahead = observe(running, { fromMs: START, stepMs: 100 * HOUR });
  const undone = observe(ahead, { fromMs: ahead.seenMs, ranMs: MINUTE, stepMs: -100 * HOUR });
  expect(endOfDisuse(undone, START, HOUR)).toBe(START + MINUTE + HOUR);
  expect([14, 15].map((minutes) => isAgeInDoubt(undone, START + minutes * MINUTE))).toEqual([
    true,
    false,
  ]);
});

test.for([1, 2, 3])(
  'CL8: through 3,000 restarts, a period is never shorter, and at most doubles (seed %i)',
  (seed) => {
    const random = seededRandom(seed);
    const uses = [];
    let uptime = running;
    let totalMs = 0;
    for (let restart = 0; restart < 3_000; restart++) {
      const fromMs = uptime.seenMs + Math.ceil(5_000 * 10_000 ** random());
      const ranMs = Math.ceil(MINUTE * 20 * random());
      uses.push({ atMs: fromMs, totalMs });
      uptime = decodeUptime(encodeUptime(observe(uptime, { fromMs, ranMs })));
      totalMs += ranMs;
    }
    expect(encodeUptime(uptime).length).toBeLessThan(950);
    const current = { ...uptime, skewMs: 0 };
    for (const use of uses) {
      const idleMs = totalMs - use.totalMs;
      expect(endOfDisuse(current, use.atMs, idleMs)).toBeGreaterThanOrEqual(uptime.seenMs);
      expect(endOfDisuse(current, use.atMs, Math.floor(idleMs / 2))).toBeLessThanOrEqual(
        uptime.seenMs,
      );
    }
  },
);

test('CL9: max_age waits for 15 minutes after a step of over a minute, but not after a stop', () => {
  const stepped = observe(running, { fromMs: START, stepMs: HOUR });
  const restarted = observe(decodeUptime(encodeUptime(stepped)), { fromMs: START + HOUR + MINUTE });
  const doubts = (uptime, minutes) => isAgeInDoubt(uptime, START + HOUR + minutes * MINUTE);
  expect([doubts(stepped, 0), doubts(restarted, 14), doubts(restarted, 15)]).toEqual([
    true,
    true,
    false,
  ]);
  expect(doubts(observe(running, { fromMs: START + HOUR }), 0)).toBe(false);
  expect(isAgeInDoubt(observe(running, { fromMs: START, stepMs: MINUTE }), START + MINUTE)).toBe(
    false,
  );
  expect(doubts(observe(running, { fromMs: START, stepMs: HOUR, pauseMsMax: 0 }), 0)).toBe(false);
});

test("CL9 CL10: a process that is ahead waits for the table's clock", () => {
  const uptime = observe(running, { fromMs: START + 5 * HOUR, tableMs: START });
  expect(endOfDisuse(uptime, START, HOUR)).toBe(START + 6 * HOUR);
  expect(isAgeInDoubt(uptime, START + 5 * HOUR)).toBe(true);
  expect(observe(running, { fromMs: START + MINUTE, tableMs: START }).skewMs).toBe(0);
});

test('CL10: the uses that a server dates too early last a whole period for every process, and no longer', () => {
  const usedMs = START - 5 * HOUR;
  let behind = observe(running, { fromMs: usedMs, tableMs: START });
  for (let at = 0; at < HOUR / 2; at += MINUTE) {
    const right = observe(behind, { fromMs: START + at, pauseMsMax: 0 });
    expect(endOfDisuse(right, usedMs, HOUR)).toBe(START + HOUR);
    behind = observe(right, { fromMs: usedMs + at, ranMs: MINUTE, tableMs: START + at + MINUTE });
    expect(endOfDisuse(behind, usedMs, HOUR)).toBe(usedMs + HOUR);
  }
});

test.for(['', '{}', '{"seenMs":1,"downtimes":[[1]]}', null])(
  'CL8: the damaged record %j counts as missing',
  (text) => {
    expect(decodeUptime(text)).toBeUndefined();
  },
);

test('CL8: a forward step counts as the latest that it can have been', () => {
  const last = { nowMs: START, elapsedMs: HOUR };
  const now = { nowMs: START + HOUR + MINUTE, elapsedMs: HOUR + MINUTE };
  const uptime = observe(running, { last, now });
  expect(endOfDisuse(uptime, START + MINUTE, MINUTE)).toBe(now.nowMs + MINUTE);
});

test("CL8: a use that was dated by a clock behind the table's keeps its whole period", () => {
  const ran = observe(running, { fromMs: START, ranMs: 5 * HOUR });
  const behind = observe(ran, { fromMs: ran.seenMs - HOUR, tableMs: ran.seenMs });
  const right = observe(behind, { fromMs: ran.seenMs });
  expect(endOfDisuse(right, ran.seenMs - HOUR, MINUTE)).toBe(ran.seenMs + MINUTE);
});

test("CL8 CL9: a stop and a step are waited for by the table's clock", () => {
  const stopped = { seenMs: START, downtimes: [], skewMs: -HOUR, isStopped: true };
  expect(endOfDisuse(stopped, 0, MINUTE)).toBeGreaterThan(START + HOUR);
  expect(isAgeInDoubt({ skewMs: HOUR, steppedMs: START }, START - HOUR)).toBe(true);
});

test("CL8: a step behind the table's clock keeps the downtime up to the new time", () => {
  const step = { fromMs: START, ranMs: MINUTE, stepMs: -HOUR, tableMs: START + MINUTE };
  const right = observe(observe(running, step), { fromMs: START + MINUTE });
  expect(endOfDisuse(right, START - 2 * HOUR, HOUR)).toBe(START + MINUTE + HOUR);
});
