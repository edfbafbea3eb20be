/** The pauses between the steps of a sweep. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { Sweeper } from '../../../lib/stores/embedded/maintenance/sweeper.ts';

/** Sweeps for four seconds, with work that never ends. */
async function sweep(fails: (step: number) => boolean) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const counts = { steps: 0, reports: 0 };
  async function call(): Promise<boolean> {
    if (fails(counts.steps++)) throw new Error('cannot delete a file');
    return true;
  }
  const sweeper = new Sweeper();
  sweeper.start({ call }, () => counts.reports++);
  await vi.advanceTimersByTimeAsync(4_000);
  sweeper.stop();
  return counts;
}

test('FL1: removals that keep failing do not slow the turns of another, and are logged once', async () => {
  const healthy = await sweep(() => false);

  expect(await sweep((step) => step % 3 > 0)).toEqual({ steps: healthy.steps, reports: 1 });
});

test('FL1: a sweep pauses after 16 failures in a row', async () => {
  expect(await sweep(() => true)).toEqual({ steps: 16, reports: 1 });
});
