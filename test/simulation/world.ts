/**
 * A seeded world: one table, one bucket, and processes with their own clocks, randomness and faults. Everything
 * happens in steps that the seed determines.
 */

import type { Clock } from '../../lib/ports/clock.ts';
import type { Random } from '../../lib/ports/random.ts';
import type { Objects } from '../../lib/stores/aws/shared/objects.ts';
import type { Table } from '../../lib/stores/aws/shared/table.ts';
import type { Actor } from './actor.ts';
import { createChance } from './chance.ts';
import { type Faults, STORM } from './faults.ts';
import { createFaultyObjects } from './faulty-objects.ts';
import { createFaultyTable } from './faulty-table.ts';
import { createMemoryObjects, type MemoryObjects } from './memory-objects.ts';
import { createMemoryTable, type MemoryTable } from './memory-table.ts';
import { createScheduler, type RunEnd, type RunOptions, type Scheduler } from './scheduler.ts';
import { createSimulatedClock } from './simulated-clock.ts';
import { SplitCommits } from './split-commits.ts';

const TRACE_LINES_TOLD = 20;

export type TaskState<Result> =
  /** Stays running forever if its process crashes. */
  | { readonly kind: 'running' }
  | { readonly kind: 'done'; readonly result: Result }
  | { readonly kind: 'failed'; readonly error: unknown };

export interface Task<Result> {
  state(): TaskState<Result>;
}

export interface Process {
  readonly name: string;
  readonly table: Table;
  readonly objects: Objects;
  readonly clock: Clock;
  readonly random: Random;
  hasCrashed(): boolean;
  /** Stops the process. Its in-flight requests may still arrive. */
  crash(): void;
  /** Stalls for this much simulated time. */
  stall(ms: number): void;
  /**
   * Starts a task, concurrently with any others. A task that throws ends the run, so it must handle expected faults.
   */
  run<Result>(work: (process: Process) => Promise<Result>): Task<Result>;
}

export interface ProcessOptions {
  /** Overrides the world's faults. */
  readonly faults?: Faults;
  /** The wall clock's skew. Defaults to a random one of up to a few seconds. */
  readonly skewMs?: number;
}

export interface World {
  /** The true stored state, for inspection between steps. */
  readonly table: MemoryTable;
  readonly commits: SplitCommits;
  readonly objects: MemoryObjects;
  readonly trace: readonly string[];
  /** Creates a process. Names cannot be reused. */
  process(name: string, options?: ProcessOptions): Process;
  run(options: RunOptions): Promise<RunEnd>;
}

export interface WorldOptions {
  readonly seed: number;
  readonly faults?: Faults;
  readonly checksLateCopies?: boolean;
}

export function createWorld({ seed, faults = STORM, checksLateCopies }: WorldOptions): World {
  const scheduler = createScheduler(createChance(seed, 'schedule'));
  const table = createMemoryTable();
  if (checksLateCopies) table.checkLateCopies(scheduler.nowMs);
  const commits = new SplitCommits(table);
  const objects = createMemoryObjects();
  const names = new Set<string>();

  return {
    table,
    commits,
    objects,
    trace: scheduler.trace,
    process(name, options = {}) {
      if (names.has(name)) throw new Error(`there is a process ${name} already`);
      names.add(name);
      const actor = {
        name,
        faults: options.faults ?? faults,
        isCrashed: false,
        stalledUntilMs: 0,
      };
      const parts = { actor, scheduler, chance: createChance(seed, `luck of ${name}`) };
      const process: Process = {
        name,
        table: createFaultyTable(table, commits, parts),
        objects: createFaultyObjects(objects, parts),
        clock: createSimulatedClock(parts, options.skewMs),
        random: createChance(seed, `randomness of ${name}`),
        hasCrashed: () => actor.isCrashed,
        crash: () => scheduler.crash(actor),
        stall: (ms) => scheduler.stall(actor, ms),
        run: (work) => startTask({ actor, scheduler }, () => work(process)),
      };
      return process;
    },
    run: async (options) => {
      try {
        return await scheduler.run(options);
      } catch (error) {
        throw withStory(error, seed, scheduler.trace);
      }
    },
  };
}

/** Adds the seed and the end of the trace to an error. */
function withStory(error: unknown, seed: number, trace: readonly string[]): Error {
  const last = trace.slice(-TRACE_LINES_TOLD).join('\n');
  return new Error(`with seed ${seed}: ${error}\n${last}`, { cause: error });
}

function startTask<Result>(
  { actor, scheduler }: { readonly actor: Actor; readonly scheduler: Scheduler },
  work: () => Promise<Result>,
): Task<Result> {
  let state: TaskState<Result> = { kind: 'running' };
  const run = () => {
    work().then(
      (result) => {
        state = { kind: 'done', result };
        scheduler.note('done');
      },
      (error: unknown) => {
        state = { kind: 'failed', error };
        scheduler.fail(error);
      },
    );
  };
  scheduler.post({ actor, label: 'begins', place: 'process', dueMs: scheduler.nowMs(), run });
  return { state: () => state };
}
