/** Fault probabilities, in percent. */

export interface Faults {
  /** Per call: it has no effect, and the caller gets an error. */
  readonly unavailable: number;
  /** Per call: it never arrives, and the caller times out. */
  readonly lostRequest: number;
  /** Per call: it takes effect, but the caller times out. */
  readonly lostAnswer: number;
  /** Per write: the caller times out, and it takes effect at any later time. */
  readonly late: number;
  /** Per idempotent write: it takes effect twice in a row. */
  readonly repeated: number;
  /** Per idempotent write: it succeeds, and takes effect again at any later time. */
  readonly lateTwin: number;
  /** Per query or list: the page ends early. */
  readonly shortPage: number;
  /** Percent of transactions whose items become visible one at a time, and of queries that are not snapshots. */
  readonly split: number;
  /** Per step: the process crashes. */
  readonly crash: number;
  /** Per step: the process stalls for up to hours. */
  readonly stall: number;
  /** Per wall clock reading: the clock jumps forwards or backwards. */
  readonly clockStep: number;
}

export const CALM: Faults = {
  unavailable: 0,
  lostRequest: 0,
  lostAnswer: 0,
  late: 0,
  repeated: 0,
  lateTwin: 0,
  shortPage: 0,
  split: 0,
  crash: 0,
  stall: 0,
  clockStep: 0,
};

/** The faults that a process must survive. Scenarios add crashes for processes that may be lost. */
export const STORM: Faults = {
  unavailable: 3,
  lostRequest: 3,
  lostAnswer: 3,
  late: 3,
  repeated: 3,
  lateTwin: 2,
  shortPage: 30,
  split: 0,
  crash: 0,
  stall: 1,
  clockStep: 1,
};
