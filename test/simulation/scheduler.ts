/**
 * Picks a ready step, runs it, waits for its promises to settle, and repeats. It also advances simulated time. Each
 * step adds one line to the trace, and the same seed gives the same trace.
 */
import { type Actor, readyAtMs, type Step } from './actor.ts';
import type { Chance } from './chance.ts';

const STEP_MS_END = 4;
/** The percentage of steps before which time jumps to the next waiting step, even though others are ready. */
const LEAP = 3;

export interface RunOptions {
  readonly stepsMax: number;
  /** Called after each step. Throws if an invariant is broken. */
  readonly check?: () => void;
  /** Ends the run once it is true. */
  readonly until?: () => boolean;
}

export type RunEnd =
  /** Nothing is left to do. */
  { readonly kind: 'idle' } | { readonly kind: 'reached' } | { readonly kind: 'cut' };

export interface Scheduler {
  readonly trace: readonly string[];
  nowMs(): number;
  /** Returns a function that cancels the step. */
  post(step: Step): () => void;
  /** Drops the process's pending steps, but not the requests that it has sent. */
  crash(actor: Actor): void;
  stall(actor: Actor, ms: number): void;
  /** Appends to the current step's trace line. */
  note(text: string): void;
  /** Ends the run with an error from the program. */
  fail(error: unknown): void;
  run(options: RunOptions): Promise<RunEnd>;
}

interface State {
  nowMs: number;
  steps: number;
  pending: Step[];
  notes: string[];
  failure: { readonly error: unknown } | undefined;
}

export function createScheduler(chance: Chance): Scheduler {
  const trace: string[] = [];
  const state: State = { nowMs: 0, steps: 0, pending: [], notes: [], failure: undefined };

  const crash = (actor: Actor) => {
    actor.isCrashed = true;
    state.pending = state.pending.filter(
      (step) => step.actor !== actor || step.place === 'network',
    );
  };
  const stall = (actor: Actor, ms: number) => {
    actor.stalledUntilMs = Math.max(actor.stalledUntilMs, state.nowMs + ms);
  };
  const fail = (error: unknown) => {
    state.failure ??= { error };
  };

  /** A crash or stall replaces the picked step, which may still run later. */
  function misfortune({ actor }: Step): string | undefined {
    if (actor.isCrashed) return undefined;
    if (chance.percent(actor.faults.crash)) {
      crash(actor);
      return 'crashes';
    }
    if (!chance.percent(actor.faults.stall)) return undefined;
    const ms = chance.delayMs();
    stall(actor, ms);
    return `stands still for ${ms} ms`;
  }

  function take(step: Step): string {
    const happened = misfortune(step);
    if (happened !== undefined) return happened;
    state.pending.splice(state.pending.indexOf(step), 1);
    try {
      step.run();
    } catch (error) {
      fail(error);
    }
    return step.label;
  }

  async function advance(step: Step): Promise<void> {
    state.notes = [];
    const what = take(step);
    await settled();
    const line = [state.steps++, state.nowMs, step.actor.name, what, ...state.notes];
    trace.push(line.join(' '));
  }

  return {
    trace,
    nowMs: () => state.nowMs,
    post(step) {
      if (step.place === 'network' || !step.actor.isCrashed) state.pending.push(step);
      return () => {
        state.pending = state.pending.filter((other) => other !== step);
      };
    },
    crash,
    stall,
    note: (text) => state.notes.push(text),
    fail,
    async run({ stepsMax, check, until }) {
      for (let count = 0; count < stepsMax; count++) {
        throwFailure(state);
        if (until?.() === true) return { kind: 'reached' };
        const step = pick(state, chance);
        if (step === undefined) return { kind: 'idle' };
        await advance(step);
        throwFailure(state);
        check?.();
      }
      return { kind: until?.() === true ? 'reached' : 'cut' };
    },
  };
}

function pick(state: State, chance: Chance): Step | undefined {
  if (state.pending.length === 0) return undefined;
  state.nowMs += chance.below(STEP_MS_END);
  const waiting = state.pending.map(readyAtMs).filter((ms) => ms > state.nowMs);
  const isIdle = waiting.length === state.pending.length;
  const leaps = chance.percent(LEAP) && waiting.length > 0;
  if (isIdle || leaps) state.nowMs = waiting.reduce(earlier);
  const ready = state.pending.filter((step) => readyAtMs(step) <= state.nowMs);
  return ready[chance.below(ready.length)];
}

function earlier(a: number, b: number): number {
  return Math.min(a, b);
}

function throwFailure({ failure, steps }: State): void {
  if (failure === undefined) return;
  throw new Error(`the simulated program failed at step ${steps}: ${failure.error}`, {
    cause: failure.error,
  });
}

/** All chained promises settle before the next event loop iteration. */
function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
