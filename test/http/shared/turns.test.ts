import { expect, test } from 'vitest';
import { createTurns } from '../../../lib/protocols/http/shared/turns.ts';

const loop = () => new Promise((resolve) => setImmediate(resolve));

test('LR3: a single caller gets its time slice immediately', async () => {
  const turns = createTurns({ batchSizeMax: 32 });
  for (let slice = 0; slice < 2; slice++) {
    // Scheduled first, so it precedes a slice that has to wait for the event loop.
    const iteration = loop().then(() => 'event loop');
    expect(await Promise.race([iteration, turns.take().then(() => 'slice')])).toBe('slice');
    await loop();
  }
});

test('LR3: many callers run in arrival order, in smaller batches when they are slow', async () => {
  let nowMs = 0;
  const turns = createTurns({ batchSizeMax: 32, nowMs: () => nowMs });
  const done: number[] = [];
  for (let index = 0; index < 200; index++) void turns.take().then(() => done.push(index));
  const perLoop: number[] = [];
  for (let before = 0; done.length < 200; before = done.length) {
    // The callers become slow from the fourth event loop iteration on.
    if (perLoop.length >= 4) nowMs += 3;
    await loop();
    perLoop.push(done.length - before);
    if (perLoop.length > 300) break;
  }

  expect(done).toEqual(Array.from({ length: 200 }, (_, index) => index));
  expect(Math.max(...perLoop)).toBeLessThanOrEqual(32);
  expect(perLoop.at(-2)).toBe(1);
});
