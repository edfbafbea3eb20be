/** The console's pure functions. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { paceOf } from '../../lib/console/groups/pace.ts';
import { surveyOf } from '../../lib/console/health/survey.ts';
import {
  headerPairs,
  indentJson,
  keyFilter,
  parseFilter,
  position,
  time,
} from '../../lib/console/shared/format.ts';

test.each(['ada', ' a ', 'a=b', 'a, b=c', '"a"', 'a\nb', '{'])(
  'the filter for the key %j selects it',
  (key) => {
    expect(parseFilter(keyFilter(key).replaceAll('\n', ''))).toEqual({ key });
  },
);

test.for([
  ['one sample', [0], [900], {}],
  ['new messages', [0, 200], [900, 800], { rate: 20, leftMs: 80_000 }],
  ['a growing backlog', [0, 200], [900, 950], { rate: 20 }],
  ['a late worker', [0, 0, 100], [900, 900, 800], { rate: 10, leftMs: 80_000 }],
  ['a seek backwards', [900, 0, 100], [0, 900, 800], { rate: 10, leftMs: 80_000 }],
  ['a seek forwards', [0, 100, 9_000], [9_900, 9_800, 900], {}],
  ['work after a seek', [0, 9_000, 9_100], [9_900, 900, 800], { rate: 10, leftMs: 80_000 }],
  ['a short pause', [0, 300, 300, 300], [900, 600, 600, 600], { rate: 10, leftMs: 60_000 }],
  ['a stopped worker', [0, 300, 300, 300, 300], [900, 600, 600, 600, 600], { rate: 0 }],
])('the pace of a group with %s', ([, positions, lags, pace]) => {
  const samples = positions.map((finished, at) => ({
    seconds: 10 * at,
    finished,
    lag: lags[at],
    acks: finished >= positions[at - 1] ? 1 : null,
  }));
  expect(paceOf(samples)).toEqual(pace);
});

test('indents JSON like JSON.stringify', async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ maxDepth: 5 }), (value) => {
      expect(indentJson(JSON.stringify(value, null, '\t'))).toBe(JSON.stringify(value, null, 2));
    }),
    { seed: 1 },
  );
});

test('accepts a displayed time as a position', () => {
  expect(position(time(Date.UTC(2026, 0, 31, 9)))).toBe('ts:2026-01-31T09:00:00.000Z');
});

test('CF9: a position takes an hour of one digit, but no day that does not exist', () => {
  expect(position('2027-01-09 9:05')).toBe(position('2027-01-09 09:05'));
  for (const text of ['2026-02-30 10:00', '2026-02-30', '2026-02-30T10:00Z', '2026-01-31 25:00'])
    expect(() => position(text)).toThrow('is not a valid time');
});

test('ranks streams and queues by their gauges', () => {
  const metrics = String.raw`
varve_group_lag_messages{stream="unattended",group="g"} 5
varve_group_lag_messages{stream="busy",group="g"} 5
varve_group_members{stream="busy",group="g"} 1
varve_group_dead{stream="a\"} \\",group="g"} 1
varve_group_ready{stream="retrying",group="g"} 1
varve_group_oldest_seconds{stream="retrying",group="g"} 60
varve_queue_ready{queue="idle"} 0
varve_queue_ready{queue="mqtt.sensor"} 3
varve_queue_dead_lettering{queue="blocked"} 2`;

  expect(surveyOf('streams', metrics).suspects).toEqual([
    'retrying',
    'a"} \\',
    'unattended',
    'busy',
  ]);
  expect(surveyOf('queues', metrics).suspects).toEqual(['blocked']);
});

test('lists headers as pairs, with exact numbers', () => {
  expect(headerPairs('{"type":"Opened","n":9007199254740993,"a":{"b":"c:d"}}')).toBe(
    'type=Opened, n=9007199254740993, a={b=c:d}',
  );
});
