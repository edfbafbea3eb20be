/**
 * Finds writes that are unsafe if they arrive late, without knowing any feature (PROTOCOL R33). After each write, no copy
 * of an earlier one may be able to change the same items, unless its call site states why that does no harm.
 */
import { canonicalText } from './canonical-text.ts';
import { keyOf, planWrite } from './expressions/plan-write.ts';
import { ValidationException } from './expressions/validation-exception.ts';
import { Violation } from './oracle/violation.ts';

/** Enough for a request, its repetition and its inverse, twice over. */
const KEPT_PER_ITEM = 6;
/** No copy arrives later. Markers must outlive it. */
const DELAY_MS_MAX = 12 * 3_600_000;
const FENCED = new Set(['once', 'versioned', 'monotonic']);

function idOf(step) {
  const { k, s } = keyOf(step);
  return `${k} ${s}`;
}

export class LateCopies {
  #stored;
  #nowMs;
  #writes = new Map();

  constructor(stored, nowMs) {
    this.#stored = stored;
    this.#nowMs = nowMs;
  }

  /** A transaction counts as sent once, because its token covers a resend. */
  afterWrite(steps, { resend = 'once', isDone }) {
    const ids = steps.filter(({ kind }) => kind !== 'check').map(idOf);
    if (isDone) this.#checkEarlier(ids, steps);
    if (!FENCED.has(resend) || steps.some(({ lateEffect }) => lateEffect)) return;
    // After a conflict, only a write that was resent can still have a copy in flight.
    if (!isDone && resend === 'once') return;
    const write = { steps, sentMs: this.#nowMs() };
    for (const id of ids)
      this.#writes.set(id, [...(this.#writes.get(id) ?? []).slice(1 - KEPT_PER_ITEM), write]);
  }

  #checkEarlier(ids, later) {
    for (const { steps, sentMs } of new Set(ids.flatMap((id) => this.#writes.get(id) ?? []))) {
      if (this.#nowMs() - sentMs > DELAY_MS_MAX || !this.#wouldChange(steps)) continue;
      throw new Violation('LATE_COPY', `${describe(steps)} applies after ${describe(later)}`);
    }
  }

  #wouldChange(steps) {
    const changes = [];
    // The marker comes last, and usually decides.
    for (const step of steps.toReversed()) {
      const before = this.#stored.get(keyOf(step));
      const plan = planOrRefusal(step, before);
      if (plan.kind === 'conflict') return false;
      changes.push([before, plan.after]);
    }
    return changes.some(([before, after]) => canonicalText(before) !== canonicalText(after));
  }
}

function planOrRefusal(step, before) {
  try {
    return planWrite(step, before);
  } catch (error) {
    if (error instanceof ValidationException) return { kind: 'conflict' };
    throw error;
  }
}

function describe(steps) {
  const texts = steps.map(
    (step) => `${step.kind} ${idOf(step)} ${step.update ?? ''} [${step.condition ?? ''}]`,
  );
  return texts.join(' + ');
}
