/**
 * Checks each delivery against the messages that were available when its claim was written (SPEC S2, S16, Q2, Q3).
 * A single active member never gets a message ahead of one of them. Groups must have no backoff.
 */

import type { Claim } from '../../../lib/core/groups/group-state.ts';
import { equalRuns, hasOffset, type OffsetRuns } from '../../../lib/core/groups/offset-runs.ts';
import { isRegulated } from '../../../lib/core/queues/queue-state.ts';
import { demand } from '../oracle/violation.ts';
import { SKEW_MS_END } from '../simulated-clock.ts';
import { expiryOf } from './check-queue.ts';
import type { Source } from './ledger.ts';
import type { Places } from './places.ts';

export interface ReceiveCall {
  /** The last step that was entirely visible, and the end of the log, when the call began. */
  readonly moment: number;
  readonly next: number;
  readonly leaseMs: number;
  /** The true time when the call began. */
  readonly nowMs: number;
}

interface Written {
  readonly claim: Claim;
  /** The messages that were offered just before. */
  readonly offered: OffsetRuns;
  readonly places: Places;
  readonly waitingSince: ReadonlyMap<number, number>;
}

export class DeliveryOrder {
  readonly #source: Source;
  readonly #written = new Map<number, Written>();
  /** Claims that a departure or an activation renumbered. No member can settle them. */
  readonly #revoked = new Set<number>();
  #waitingSince: ReadonlyMap<number, number> = new Map();
  #claims: readonly Claim[] = [];
  #offered: OffsetRuns = [];

  constructor(source: Source) {
    this.#source = source;
  }

  record(places: Places, moment: number): void {
    const waiting = [...places].filter(([, { kind }]) => kind === 'waiting');
    const waitingSince = new Map(waiting.map(([at]) => [at, this.#waitingSince.get(at) ?? moment]));
    const { claims } = this.#source.items;
    for (const claim of claims) {
      if (this.#written.has(claim.n)) continue;
      this.#written.set(claim.n, { claim, offered: this.#offered, places, waitingSince });
      const isRenumbered = this.#claims.some(
        ({ runs, request }) => request === claim.request && equalRuns(runs, claim.runs),
      );
      if (isRenumbered) this.#revoked.add(claim.n);
    }
    this.#claims = claims;
    this.#offered = this.#source.items.root.queue?.offered ?? [];
    this.#waitingSince = waitingSince;
  }

  check(n: number, delivered: readonly number[], call: ReceiveCall): void {
    // A sweep cannot read the priority of a lost message, which another instance may still have cached.
    const offsets = delivered.filter((at) => this.#source.log.isStored(at));
    if (offsets.length === 0) return;
    if (this.#source.settings.queue) {
      const { offered = [] } = this.#written.get(n) ?? {};
      const late = offsets.filter(
        (at) => !hasOffset(offered, at) && expiryOf(this.#source, at) + SKEW_MS_END < call.nowMs,
      );
      demand(late.length === 0, 'DELIVERED_EXPIRED', () => `${late} in claim ${n}`);
    }
    const sorted = offsets.toSorted((a, b) => this.#compare(a, b));
    demand(`${sorted}` === `${offsets}`, 'DELIVERED_OUT_OF_ORDER', () => `${offsets}`);
    if (this.#source.settings.fairness) return;
    const written = this.#written.get(n);
    const last = offsets.at(-1);
    for (const at of written?.places.keys() ?? []) {
      // A receive need not see a message with a higher priority that is published meanwhile.
      if (this.#compare(at, last) >= 0 || (at > last && at >= call.next)) continue;
      demand(
        !this.#wasAvailable(at, written, call),
        'OVERTAKEN',
        () => `${at} by ${offsets} in claim ${n}`,
      );
    }
  }

  #wasAvailable(at: number, { claim, places, waitingSince }: Written, call: ReceiveCall): boolean {
    if (!this.#source.log.isStored(at)) return false;
    const { mode, queue } = this.#source.settings;
    const { row } = places.get(at);
    if (row?.rank !== undefined && row.dueMs + SKEW_MS_END > call.nowMs) return false;
    if (mode !== 'single_active') return isRegulated(queue) && waitingSince.get(at) <= call.moment;
    const { kind, claim: other } = places.get(at);
    if (kind !== 'leased' || other.n === claim.n) return kind === 'waiting';
    return this.#revoked.has(other.n) || other.deadlineMs <= claim.deadlineMs - call.leaseMs;
  }

  #compare(a: number, b: number): number {
    const { log, settings } = this.#source;
    const priority = (at: number) =>
      Math.min(log.messages[at].priority, settings.queue?.maxPriority ?? 0);
    return priority(b) - priority(a) || a - b;
  }
}
