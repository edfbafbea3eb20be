/** The instances of the `assist` function, with which one scheduled run shares its work (SPEC AS1). */

/** The ids of maintenance tasks, grouped into the sequences that must run in order. */
export type TaskShare = readonly (readonly string[])[];

export type AssistJob =
  | { readonly job: 'maintenance'; readonly sequences: TaskShare }
  | { readonly job: 'delivery'; readonly loop: string };

/** The job ends at `until_ms`, the deadline of the caller's run. */
export type AssistEvent = AssistJob & { readonly until_ms: number };

export interface AssistReport {
  readonly done: number;
  /** Failures that the assistant has logged itself. */
  readonly failed: number;
  readonly overdueMs: number;
}

/** Waits for the report. Returns undefined if Lambda throttles the call or the function is not ready, and throws after any other failure. */
export type InvokeAssist = (
  event: AssistEvent,
  timeoutMs: number,
) => Promise<AssistReport | undefined>;

export interface Assistants {
  /** The number of jobs that may start now. */
  free(): number;
  /** Never rejects. Without a report, the caller must do the job itself. */
  run(job: AssistJob): Promise<AssistReport | undefined>;
}
