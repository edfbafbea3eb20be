/** Estimates a group's rate and the time that it needs to catch up. */
import type { Sample } from '../health/history.ts';

/** Covers several polls, also where they are 15 s apart. */
const WINDOW_SECONDS = 50;
/** A group has stopped once this many samples in a row have the same position. */
const STILL_SAMPLES = 4;
/** A group's description does not show seeks, so a step this many times faster than all others counts as one. */
const SEEK_FACTOR = 10;

export interface Pace {
  /** Finished messages per second. Undefined until there are two samples. */
  readonly rate?: number;
  /** Allows for new messages. Undefined unless the backlog shrinks. */
  readonly leftMs?: number;
}

export function paceOf(samples: readonly Sample[]): Pace {
  const last = samples.at(-1);
  if (last === undefined) return {};
  const still = samples.slice(-STILL_SAMPLES).filter(({ finished }) => finished === last.finished);
  if (still.length === STILL_SAMPLES) return { rate: 0 };
  // A sample without a rate follows a seek backwards.
  const start = samples.findLastIndex(({ acks }) => acks === null);
  const recent = sinceForwardSeek(
    samples.filter(({ seconds }, at) => at >= start && seconds >= last.seconds - WINDOW_SECONDS),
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

function sinceForwardSeek(samples: readonly Sample[]): readonly Sample[] {
  const rates = samples.map(({ finished, seconds }, at) => {
    const before = samples[at - 1];
    return before ? (Number(finished) - Number(before.finished)) / (seconds - before.seconds) : 0;
  });
  const [fastest = 0, second = 0] = rates.toSorted((a, b) => b - a);
  const isSeek = second > 0 && fastest > SEEK_FACTOR * second;
  return isSeek ? samples.slice(rates.indexOf(fastest)) : samples;
}
