/**
 * Due retries that get only probes, or fail slowly, stay at the front of the shared index. This reads on behind them,
 * and unparks the messages that still have their first attempt (SPEC PU30, PROTOCOL R34c).
 */
import { planFirstAttempts } from '../../core/fairness/line-rows.ts';
import { type DeliveryRow, hasFailed, isSharedParked } from '../../core/groups/delivery-row.ts';
import { RETRIES_FROM } from '../../core/queues/queue-state.ts';
import { noneIfCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { type GroupReference, loadView } from '../groups/load-group.ts';
import { ROWS_PER_PAGE } from '../groups/open-rows.ts';
import type { PushReceipt } from '../groups/receive/receive-request.ts';
import { saveChange } from '../groups/save-change.ts';
import { NEVER_MS } from './receive-schedule.ts';

const FIRST_PAGE = 128;
/** Between the searches that changed rows cause. */
const GAP_MS = 1_000;
/** Receives go on without the search for this long after a step has failed. */
const FAILED_GAP_MS = 10_000;
/** A row can be stored a little after its due time, so the next search reads this much again. */
const OVERLAP_MS = 2_000;

export class FirstAttemptSearch {
  readonly #components: Components;
  readonly #reference: GroupReference;
  /** The rows that are due before `fromMs` have failed. */
  #page = { fromMs: RETRIES_FROM, limit: FIRST_PAGE };
  /** When the latest step began, the version of the rows that it saw, and when those rows need the next step. */
  #latest = { atMs: 0, rowsVersion: -1, dueMs: 0 };
  #running: Promise<void> | undefined;

  constructor(components: Components, reference: GroupReference) {
    this.#components = components;
    this.#reference = reference;
  }

  /** When to take the next step, by what a receive has seen. */
  dueMs(receipt: PushReceipt | undefined): number {
    if (!receipt?.hidesFirstAttempts) return NEVER_MS;
    const { atMs, rowsVersion, dueMs } = this.#latest;
    return receipt.rowsVersion === rowsVersion ? dueMs : Math.min(dueMs, atMs + GAP_MS);
  }

  /** Reads one page at most. Receives must wait for it, or their claims would make its write conflict. */
  step(): Promise<void> {
    this.#running ??= this.#step()
      .catch((error: unknown) => {
        const dueMs = this.#components.clock.nowMs() + FAILED_GAP_MS;
        this.#latest = { atMs: dueMs, rowsVersion: -1, dueMs };
        throw error;
      })
      .finally(() => {
        this.#running = undefined;
      });
    return this.#running;
  }

  async #step(): Promise<void> {
    const { loaded, view } = await loadView(this.#components, this.#reference);
    const { nowMs, state, parked: head = [] } = view;
    const source = { ...loaded.entry, asOf: state };
    const { fromMs, limit } = this.#page;
    const read = await this.#components.groups.dueRows(source, limit, fromMs).catch(noneIfCorrupt);
    const page = read.filter(isSharedParked);
    // A queue's released messages precede all due times.
    const released = head === 'stale' ? [] : head.filter(({ dueMs }) => dueMs < RETRIES_FROM);
    const change = planFirstAttempts(view, [...released, ...page]);
    if (change) await saveChange(this.#components, loaded, change);
    const nextMs = this.#advance(page, nowMs);
    this.#latest = { atMs: nowMs, rowsVersion: state.rowsVersion, dueMs: change ? nowMs : nextMs };
  }

  /** Moves past the due rows that have failed. Returns when to read again if no row changes. */
  #advance(page: readonly DeliveryRow[], nowMs: number): number {
    const { fromMs, limit } = this.#page;
    const first = page.find((row) => !hasFailed(row));
    // Only a later read shows that it has been unparked.
    if (first && first.dueMs <= nowMs) {
      this.#page = { fromMs: Math.min(first.dueMs, nowMs - OVERLAP_MS), limit };
      return nowMs;
    }
    const lastMs = page[limit - 1]?.dueMs ?? NEVER_MS;
    if (lastMs <= nowMs) {
      // A read cannot start among the rows of one time.
      this.#page = { fromMs: lastMs, limit: lastMs === fromMs ? 2 * limit : ROWS_PER_PAGE };
      return nowMs;
    }
    this.#page = { fromMs: nowMs - OVERLAP_MS, limit: FIRST_PAGE };
    return first?.dueMs ?? lastMs;
  }
}
