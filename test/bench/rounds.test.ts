import { expect, test } from 'vitest';
import { Missing } from './contender.ts';
import { runRounds } from './rounds.ts';

/** An entry whose rounds return, or throw, these values in turn. */
function entry(contender, values, events = []) {
  const round = async () => {
    events.push(contender);
    const value = values.shift();
    if (value instanceof Error) throw value;
    return { perSecond: value, latencies: [value] };
  };
  const close = () => events.push(`close ${contender}`);
  return { row: 'r', contender, isPeer: contender !== 'varve', open: () => ({ round, close }) };
}

test('contenders alternate, and warm-up rounds are not counted', async () => {
  const events = [];
  const entries = [entry('varve', [1, 30, 10, 20], events), entry('peer', [99, 5, 6, 7], events)];
  const results = await runRounds(entries, { rounds: 3, warmUps: 1 });

  expect(events.join()).toBe(`${'varve,peer,'.repeat(4)}close varve,close peer`);
  expect(results).toMatchObject([
    { contender: 'varve', figures: { 'messages/s': 20, 'p50 ms': 20 } },
    { contender: 'peer', figures: { 'messages/s': 6, 'p50 ms': 6 } },
  ]);
});

test('a peer that fails or does not finish gets no figures, and the others continue', async () => {
  const entries = [
    entry('a', [1, new Error('reset')]),
    entry('b', [new Missing('too slow')]),
    entry('varve', [4, 4]),
  ];
  const [a, b, varve] = await runRounds(entries, { rounds: 2, warmUps: 0 });

  expect(a).toEqual({ row: 'r', contender: 'a', figures: {}, missing: 'failed: reset' });
  expect(b).toEqual({ row: 'r', contender: 'b', figures: {}, missing: 'missing: too slow' });
  expect(varve.figures['messages/s']).toBe(4);
});

test('a failure of Varve ends the run and closes every trial', async () => {
  const events = [];
  const entries = [entry('varve', [new Error('broken')], events), entry('peer', [1], events)];

  await expect(runRounds(entries, { rounds: 1, warmUps: 0 })).rejects.toThrow('broken');
  expect(events).toEqual(['varve', 'close varve', 'close peer']);
});

test('each format of Varve is compared with the same format of the baseline', async () => {
  const entries = [
    { ...entry('varve', [10]), row: 'json' },
    { ...entry('varve', [90]), row: 'binary' },
    { ...entry('baseline', [5]), row: 'json' },
    { ...entry('baseline', [30]), row: 'binary' },
  ];
  const results = await runRounds(entries, { rounds: 1, warmUps: 0 });

  expect(results.map(({ ratios }) => ratios?.baseline.median)).toEqual([
    2,
    3,
    undefined,
    undefined,
  ]);
});
