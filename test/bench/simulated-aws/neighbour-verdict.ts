/** Decides whether a row of `neighbours:` is a fault. The model has no event loop or writer that a load could block. */
import type { Outcome } from './offered-calls.ts';
import type { Harm } from './quiet-neighbour.ts';

const LATE_MS_MAX = 2_000;
/** A load may cost twice its proportion: twenty times as much for ten times the size. */
const COST_GROWTH_MAX = 2;

export interface Measured {
  readonly rate: number;
  readonly load: Outcome;
  /** During the load and the minute after it. */
  readonly during: Harm;
  readonly later: Harm;
  readonly errors: number;
  /** Of the whole run, with the neighbours. */
  readonly dollars: number;
}

/** The runs have rising rates, and `idleDollars` is the price of one without a load. Each figure of a fault is 1 or 0. */
export function verdictOf(runs: readonly Measured[], idleDollars: number): Record<string, number> {
  const lowest = runs[0];
  const highest = runs.at(-1);
  const costRatio = (highest.dollars - idleDollars) / (lowest.dollars - idleDollars);
  const faults = {
    'fault: refused': runs.some(({ during }) => during.refused > 0),
    'fault: late': runs.some(({ during }) => isLate(during)),
    'fault: cost': costRatio > (COST_GROWTH_MAX * highest.rate) / lowest.rate,
    'fault: lasting': runs.some(({ later }) => later.refused > 0 || isLate(later)),
  };
  const found = Object.entries(faults).filter(([, isFault]) => isFault);
  return {
    fault: Number(found.length > 0),
    ...Object.fromEntries(found.map(([name]) => [name, 1])),
    'cost ratio': costRatio,
  };
}

function isLate({ lateMs }: Harm): boolean {
  return Math.max(...Object.values(lateMs)) > LATE_MS_MAX;
}
