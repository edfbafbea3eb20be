import { expect, test } from 'vitest';
import { runMaintenanceLoop } from '../../../lib/services/maintenance/maintenance-loop.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { idOf } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';

const REPORT = { done: 0, failed: 0, overdueMs: 0, trimmed: [] };
const EVERY_MS = 10_000;

/** The pause before a run that the store requests early. */
const PAUSE_MS = 250;

async function nextPass({ clock }: ReturnType<typeof partsOf>): Promise<void> {
  await clock.advance(PAUSE_MS);
  await clock.advance(EVERY_MS - PAUSE_MS);
}

function partsOf(logged: string[] = []) {
  return {
    clock: createManualClock(0),
    telemetry: { error: (event: string) => void logged.push(event) },
    waker: createLocalWaker(),
    everyMs: EVERY_MS,
  };
}

test('maintenance runs at its interval until aborted, even after a failed run', async () => {
  const logged: string[] = [];
  const parts = partsOf(logged);
  const end = new AbortController();
  let runs = 0;
  const maintenance = {
    run: async () => {
      runs++;
      if (runs === 2) throw new Error('no answer');
      return REPORT;
    },
  };
  const ended = runMaintenanceLoop(maintenance, parts, end.signal);

  for (let passes = 1; passes <= 3; passes++) {
    await nextPass(parts);
    expect(runs).toBe(passes);
  }
  expect(logged).toEqual(['maintenance_failed']);
  end.abort();
  await ended;
  await nextPass(parts);
  expect(runs).toBe(3);
});

test('a slow run does not overlap the next', async () => {
  const parts = partsOf();
  const end = new AbortController();
  const { promise, resolve } = Promise.withResolvers<typeof REPORT>();
  let runs = 0;
  const maintenance = {
    run: () => {
      runs++;
      return promise;
    },
  };
  const ended = runMaintenanceLoop(maintenance, parts, end.signal);
  await nextPass(parts);
  for (let passes = 0; passes < 5; passes++) await nextPass(parts);
  expect(runs).toBe(1);

  resolve(REPORT);
  await parts.clock.advance(0);
  end.abort();
  await ended;
});

test('O16: only readers waiting on a trimmed stream are woken', async () => {
  const parts = partsOf();
  const end = new AbortController();
  const trimmed = [idOf(1)];
  const ended = runMaintenanceLoop(
    { run: async () => ({ ...REPORT, trimmed }) },
    parts,
    end.signal,
  );
  const woken: string[] = [];
  const watches = [idOf(1), idOf(2)].map((id) => {
    const watch = parts.waker.watch(id);
    const changed = watch.changed(new AbortController().signal);
    void changed.then(() => woken.push(id));
    return watch;
  });

  await nextPass(parts);
  expect(woken).toEqual([idOf(1)]);
  for (const watch of watches) watch.close();
  end.abort();
  await ended;
});

test('requested work runs after a short batching pause, before the next interval', async () => {
  const parts = partsOf();
  const end = new AbortController();
  let [runs, wake] = [0, () => {}];
  const maintenance = {
    run: async () => {
      runs++;
      return REPORT;
    },
    onRequest: (listener: () => void) => {
      wake = listener;
      return () => {
        wake = () => {};
      };
    },
  };
  const ended = runMaintenanceLoop(maintenance, parts, end.signal);
  await parts.clock.advance(PAUSE_MS);
  wake();
  await parts.clock.advance(0);
  expect(runs).toBe(1);
  await parts.clock.advance(249);
  wake();
  await parts.clock.advance(0);
  expect(runs).toBe(1);
  await parts.clock.advance(1);
  wake();
  await parts.clock.advance(0);
  expect(runs).toBe(2);
  await nextPass(parts);
  expect(runs).toBe(3);
  end.abort();
  await ended;
});
