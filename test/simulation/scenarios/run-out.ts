/** Runs a stage until nothing is in flight, and checks every step. */
import { Violation } from '../oracle/violation.ts';
import type { Stage } from './stage.ts';

type Parts = Pick<Stage, 'world' | 'oracle'>;

/** Detects a livelock. Most runs take a few thousand steps, but many overlapping maintenance runs can take 300,000. */
const STEPS_MAX = 500_000;

export async function runFor({ world, oracle }: Parts, stepsMax: number): Promise<void> {
  await world.run({ stepsMax, check: () => oracle.check() });
}

export async function runOut({ world, oracle }: Parts): Promise<void> {
  const end = await world.run({ stepsMax: STEPS_MAX, check: () => oracle.check() });
  if (end.kind !== 'idle') throw new Violation('NO_END', `after ${world.trace.length} steps`);
}
