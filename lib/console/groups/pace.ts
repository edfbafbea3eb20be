/** Estimates a group's rate and the time that it needs to catch up. */
import type { Sample } from '../health/history.ts';

/** Covers several polls, also where they are 15 s apart. */
const WINDOW_SECONDS = 50;

interface Pace {
  /** Finished messages per second. Undefined until there are two samples. */
  readonly rate?: number;
  /** Allows for new messages. Undefined unless the backlog shrinks. */
  readonly leftMs?: number;
}

export function paceOf(samples: readonly Sample[]): Pace {
  const last = samples.at(-1);
  if (last === undefined) return {};
  // A sample without a rate follows a seek backwards.
  const start = samples.findLastIndex(({ acks }) => acks === null);
  const recent = samples.filter(
    ({ seconds }, at) => at >= start && seconds >= last.seconds - WINDOW_SECONDS,
  );
  // The time before a worker started says nothing about its speed.
  const firstMove = recent.findIndex(({ finished }) => finished !== recent[0]?.finished);
  const first = recent[Math.max(firstMove - 1, 0)] ?? last;
  if (first === last) return {};
  const elapsed = last.seconds - first.seconds;
  const gained = Number(first.lag) - Number(last.lag);
  return {
    rate: (Number(last.finished) - Number(first.finished)) / elapsed,
    ...(gained > 0 && { leftMs: (1_000 * elapsed * Number(last.lag)) / gained }),
  };
}
