/** Loops of reads let the event loop turn. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { openMemory } from '../../../lib/stores/embedded/embedded-store.ts';
import { streamName } from '../../support/batches.ts';

/** The returned function makes a read that takes a millisecond. */
function openReader(): () => Promise<void> {
  let elapsedMs = 0;
  const store = openMemory({ clock: { nowMs: () => 0, elapsedMs: () => elapsedMs } });
  onTestFinished(() => store.close());
  return async () => {
    await store.catalog.load(streamName('s'));
    elapsedMs++;
  };
}

/** The most reads that concurrent loops of 100 complete in one turn of the event loop. */
async function mostReadsInTurn(loops: number): Promise<number> {
  const read = openReader();
  let done = 0;
  const reading = Array.from({ length: loops }, async () => {
    for (let count = 0; count < 100; count++) {
      await read();
      done++;
    }
  });
  let most = 0;
  for (let before = 0; before < 100 * loops; before = done) {
    await nextTurn();
    most = Math.max(most, done - before);
  }
  await Promise.all(reading);
  return most;
}

test.each([1, 8])('FL5: %i loops of reads yield after 10 ms together', async (loops) => {
  // Each loop may have begun a read, and the observer can run between two slices of one turn.
  expect(await mostReadsInTurn(loops)).toBeLessThanOrEqual(2 * (10 + loops));
});

test('FL5: the reads of separate requests do not wait for a turn', async () => {
  const read = openReader();
  const isImmediate = async (): Promise<boolean> => {
    const turn = nextTurn(false);
    return await Promise.race([read().then(() => true), turn]);
  };
  const outcomes: boolean[] = [];
  for (let request = 0; request < 30; request++) {
    await nextTurn();
    outcomes.push(await isImmediate());
  }

  expect(outcomes).not.toContain(false);
});
