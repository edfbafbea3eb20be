import { describe, expect, test } from 'vitest';
import { DueAlarm } from '../../../lib/services/shared/due-alarm.ts';
import { createManualClock } from '../../support/manual-clock.ts';

function wait(atMs: number) {
  const clock = createManualClock(1_000);
  const alarm = new DueAlarm(clock);
  const signal = new AbortController();
  let isOver = false;
  const over = alarm.until(atMs, signal.signal).then(() => {
    isOver = true;
  });
  return { clock, alarm, signal, over, isOver: () => isOver };
}

describe('the alarm', () => {
  test('L11: fires at its time, and not before', async () => {
    const { clock, isOver } = wait(1_500);
    await clock.advance(499);
    expect(isOver()).toBe(false);
    await clock.advance(1);
    expect(isOver()).toBe(true);
    expect(clock.waiting()).toBe(0);
  });

  test('L11: fires earlier when notified of an earlier due time', async () => {
    const { clock, alarm, isOver } = wait(9_000);
    alarm.notice(1_200);
    alarm.notice(5_000);
    await clock.advance(199);
    expect(isOver()).toBe(false);
    await clock.advance(1);
    expect(isOver()).toBe(true);
  });

  test('L11: fires immediately for a past time, or one noticed while nothing was waiting', async () => {
    const clock = createManualClock(1_000);
    const alarm = new DueAlarm(clock);
    const { signal } = new AbortController();
    await alarm.until(1_000, signal);
    alarm.notice(900);
    await alarm.until(9_000, signal);
    // Firing clears the noticed time.
    const waiting = alarm.until(1_100, signal);
    expect(clock.waiting()).toBe(1);
    await clock.advance(100);
    await waiting;
  });

  test('L11: keeps waiting when the wall clock lags behind elapsed time', async () => {
    const { clock, isOver } = wait(1_500);
    clock.set(900);
    await clock.advance(500);
    expect(isOver()).toBe(false);
    await clock.advance(100);
    expect(isOver()).toBe(true);
  });

  test('stops when aborted', async () => {
    const { clock, signal, over } = wait(9_000);
    signal.abort();
    await over;
    expect(clock.waiting()).toBe(0);
  });
});
