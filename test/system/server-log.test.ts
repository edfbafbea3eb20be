/** The server's log, on an output that fails or stalls, and during a lasting failure of the store. */
import { Writable } from 'node:stream';
import { expect, test } from 'vitest';
import { corruptError, diskFullError } from '../../lib/ports/store-error.ts';
import { createServerLog } from '../../lib/system/server-log.ts';
import { createManualClock } from '../support/manual-clock.ts';

function logTo(write) {
  const clock = createManualClock(0);
  const state = { dropped: 0 };
  const meter = {
    counter: () => ({
      add(count) {
        state.dropped += count;
      },
    }),
  };
  const output = new Writable({ write });
  return { ...createServerLog(output, { meter, clock }), clock, state, output };
}

test('FD44: a stalled reader holds a bounded number of lines, and the rest are counted', () => {
  const { telemetry, state, output } = logTo(() => {});
  for (let count = 0; count < 100; count++) telemetry.warn('large', { text: 'x'.repeat(100_000) });

  expect(output.writableLength).toBeLessThan(5 * 2 ** 20);
  expect(state.dropped + Math.floor(output.writableLength / 100_000)).toBe(100);
});

test('FD45: a lasting failure is logged at its start, once a minute, and at its end', async () => {
  const lines = [];
  const { telemetry, clock } = logTo((line, _, done) => done(void lines.push(JSON.parse(line))));
  for (let second = 0; second < 90; second++) {
    telemetry.error('request_failed', { error: diskFullError(`${second} MiB left`) });
    await clock.advance(1_000);
  }
  await clock.run(120_000);

  expect(lines.map(({ event, repeats }) => [event, repeats])).toEqual([
    ['request_failed', undefined],
    ['request_failed', 59],
    ['request_failed', 30],
    ['failures_ended', undefined],
  ]);
});

test('FD45: each internal error and each damaged record has its own line', () => {
  const lines = [];
  const { telemetry } = logTo((line, _, done) => done(void lines.push(line)));
  const errors = [
    new Error('a'),
    new Error('a'),
    ...['a', 'b', 'b'].map((one) => corruptError(one)),
  ];
  for (const error of errors) telemetry.error('request_failed', { error });

  expect(lines).toHaveLength(4);
});
