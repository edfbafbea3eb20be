/** Limits and counts the calls of `assist` that one run of `maintain` or `deliver` makes (SPEC AS3, AS4). */

import { INVOCATIONS_DEFAULT } from '../lib/core/push/invocations.ts';
import type { Assistants, AssistJob, AssistReport } from '../lib/ports/assistants.ts';
import { assistantsWithin } from '../lib/stores/aws/segments/assistant-capacity.ts';
import type { FunctionDependencies } from './components.ts';
import type { FunctionSettings } from './settings.ts';

/** With the six loops of `deliver`, that makes 64. */
const ASSISTANTS_MAX = 58;
/** A new instance would achieve little in less time. */
const JOB_MS_MIN = 5_000;
/** The wait for a report after the deadline. It is within the time that a run reserves before its timeout. */
const REPORT_WAIT_MS = 4_000;

type Dependencies = Pick<FunctionDependencies, 'settings' | 'store' | 'components' | 'telemetry'>;

/**
 * By instance, the limit for the run after a refusal: one more than Lambda accepted. Under a low concurrency, a run would
 * otherwise deal many small shares, and get almost all of them back.
 */
const nextLimits = new WeakMap<Dependencies['store'], number>();

export class RunAssistants implements Assistants {
  /** The number of invocations so far, including refused ones. */
  calls = 0;
  readonly #dependencies: Dependencies;
  readonly #deadlineMs: number;
  #limit: number;
  #running = 0;
  #refusals = 0;

  /** `leftMs` is the time until the run's deadline. */
  constructor(dependencies: Dependencies, leftMs: number) {
    const { settings, store, components } = dependencies;
    this.#dependencies = dependencies;
    this.#deadlineMs = components.clock.elapsedMs() + leftMs;
    const limit = store.invokeAssist === undefined ? 0 : limitOf(settings);
    this.#limit = Math.min(limit, nextLimits.get(store) ?? limit);
    nextLimits.delete(store);
  }

  free(): number {
    return this.#leftMs() < JOB_MS_MIN ? 0 : Math.max(this.#limit - this.#running, 0);
  }

  async run(job: AssistJob): Promise<AssistReport | undefined> {
    if (this.free() === 0) return undefined;
    this.calls++;
    this.#running++;
    const report = await this.#invoke(job);
    this.#running--;
    // Each further attempt would interrupt work, probably in vain. The next run tries again.
    if (report === undefined) this.#limit = 0;
    return report;
  }

  async #invoke(job: AssistJob): Promise<AssistReport | undefined> {
    const { store, components, telemetry } = this.#dependencies;
    const leftMs = this.#leftMs();
    const event = { ...job, until_ms: components.clock.nowMs() + leftMs };
    try {
      const report = await store.invokeAssist?.(event, leftMs + REPORT_WAIT_MS);
      if (report === undefined) this.#noteRefusal(job);
      // The assistant may lack a permission that the caller has.
      return report?.done === 0 && report.failed > 0 ? undefined : report;
    } catch (error) {
      telemetry.error('assist_failed', { job: job.job, error });
      return undefined;
    }
  }

  #noteRefusal({ job }: AssistJob): void {
    const { store, telemetry } = this.#dependencies;
    if (++this.#refusals === 1) telemetry.warn('assist_refused', { job });
    nextLimits.set(store, this.calls - this.#refusals + 1);
  }

  #leftMs(): number {
    return Math.round(this.#deadlineMs - this.#dependencies.components.clock.elapsedMs());
  }
}

/** `push_invocations` is the setting that protects a small concurrency quota. */
function limitOf({
  pushInvocations = INVOCATIONS_DEFAULT,
  tableWriteUnits = Number.POSITIVE_INFINITY,
}: FunctionSettings): number {
  return Math.min(ASSISTANTS_MAX, pushInvocations - 1, assistantsWithin(tableWriteUnits));
}
