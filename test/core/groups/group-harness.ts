/**
 * Drives a group through core only, with stale plans, lost responses and clock jumps. A ledger records each
 * message's history and checks the group against it.
 */
import { expect } from 'vitest';
import { applyGroupChange, type GroupContent } from '../../../lib/core/groups/apply-change.ts';
import type { DeliveryRow } from '../../../lib/core/groups/delivery-row.ts';
import type { GroupSettings } from '../../../lib/core/groups/group.ts';
import { type GroupChange, rowKey } from '../../../lib/core/groups/group-change.ts';
import { type Claim, NO_REQUEST, newGroupState } from '../../../lib/core/groups/group-state.ts';
import { type GroupView, viewAfter } from '../../../lib/core/groups/group-view.ts';
import { joinChanges } from '../../../lib/core/groups/join-changes.ts';
import { neverDelivered, planExclusion } from '../../../lib/core/groups/never-delivered.ts';
import { chooseFromRows } from '../../../lib/core/groups/next-messages.ts';
import {
  belowOffset,
  common,
  type OffsetRuns,
  offsetsOf,
  runOf,
  runsOf,
  takeLowest,
} from '../../../lib/core/groups/offset-runs.ts';
import { GROUP_DEFAULTS } from '../../../lib/core/groups/parse-group.ts';
import { planFreshClaim, planRowClaim, planTakeover } from '../../../lib/core/groups/plan-claim.ts';
import { planLeave } from '../../../lib/core/groups/plan-leave.ts';
import { planGroupMaintenance } from '../../../lib/core/groups/plan-maintenance.ts';
import { planReceive, type Receiver } from '../../../lib/core/groups/plan-receive.ts';
import { planRedrive } from '../../../lib/core/groups/plan-redrive.ts';
import {
  planExtension,
  planSettlement,
  type Settlement,
} from '../../../lib/core/groups/plan-settlement.ts';
import { type Offset, offset } from '../../../lib/core/log/ids.ts';
import { GroupLedger } from './group-ledger.ts';

export interface HarnessOptions {
  readonly settings?: Partial<GroupSettings>;
  readonly keys?: readonly (string | undefined)[];
  /** Messages whose offset modulo 10 is listed do not match the group's filter. */
  readonly unwanted?: readonly number[];
}

export interface PlannedReceive {
  readonly change: GroupChange;
  readonly claim: Claim | undefined;
}

export class GroupHarness {
  settings: GroupSettings;
  nowMs = 1_000_000;
  first = offset(0);
  next = offset(0);
  content: GroupContent;
  readonly #keys: readonly (string | undefined)[];
  #unwanted: readonly number[];
  readonly ledger = new GroupLedger(this);

  constructor({ settings = {}, keys = [undefined], unwanted = [] }: HarnessOptions = {}) {
    this.settings = { ...GROUP_DEFAULTS, ...settings };
    this.content = { state: newGroupState(offset(0), this.nowMs), rows: new Map() };
    this.#keys = keys;
    this.#unwanted = unwanted;
  }

  keyOf = (at: Offset): string | undefined => this.#keys[at % this.#keys.length];

  view(): GroupView {
    const { settings, first, next, nowMs } = this;
    const rows = this.rows('open');
    return { settings, state: this.content.state, rows, first, next, nowMs };
  }

  rows(kind: 'open' | 'dead'): readonly DeliveryRow[] {
    return [...this.content.rows.values()]
      .filter((row) => (row.state === 'dead') === (kind === 'dead'))
      .sort((a, b) => (a.runs[0]?.first ?? 0) - (b.runs[0]?.first ?? 0));
  }

  publish(count: number): void {
    this.next = offset(this.next + count);
  }

  trim(before: number): void {
    this.first = offset(Math.min(Math.max(before, this.first), this.next));
  }

  receiver(member: string, { max = 10, request = NO_REQUEST, leaseMs = 30_000 } = {}): Receiver {
    return { key: member, request, max, leaseMs, partition: 0 };
  }

  /** Claims the available messages, or returns undefined if there are none. */
  receive(
    member: string,
    options: Parameters<GroupHarness['receiver']>[1] = {},
  ): Claim | undefined {
    for (let steps = 0; steps < 1_000; steps++) {
      const planned = this.plan(this.receiver(member, options));
      if (planned === undefined) return undefined;
      if ('again' in planned) return planned.again;
      expect(this.save(planned), 'a plan from the current state must apply').toBe(true);
      if (planned.claim !== undefined) return planned.claim;
    }
    throw new Error('a receive that never ends');
  }

  /** Plans the next write for the group's current state. */
  plan(receiver: Receiver): PlannedReceive | { readonly again: Claim } | undefined {
    return this.#planFor(this.view(), receiver, false);
  }

  #planFor(
    view: GroupView,
    receiver: Receiver,
    blocked: boolean,
  ): PlannedReceive | { readonly again: Claim } | undefined {
    const step = planReceive(view, receiver, { blocked });
    switch (step.kind) {
      case 'again':
        return { again: step.claim };
      case 'maintenance':
        return { change: step.change, claim: undefined };
      case 'nothing':
        return step.presence && { change: step.presence, claim: undefined };
      case 'full':
        return undefined;
      case 'load':
      case 'reload':
        throw new Error('the model has no lanes or parked rows');
      case 'take': {
        const { source, max, member } = step;
        const isOrdered = view.settings.ordering === 'key';
        const claiming = { view, receiver, member, ...(isOrdered && { keyOf: this.keyOf }) };
        if (source.kind === 'fresh') {
          const passedTo = offset(Math.min(source.from + max, view.next));
          const scanned = [...offsetsOf(runOf(source.from, passedTo))];
          const matched = runsOf(scanned.filter((at) => this.isWanted(at)));
          const planned = planFreshClaim(claiming, { matched, passedTo }, max);
          return { change: planned.change, claim: planned.claim };
        }
        if (source.kind === 'expired') {
          const taken = takeLowest(source.candidates, max);
          const planned = this.#exclude(view, taken) ?? planTakeover(claiming, source.claim, taken);
          return { change: planned.change, claim: planned.claim };
        }
        const chosen = chooseFromRows(claiming, source.candidates, max);
        if (chosen.length === 0) return this.#planFor(view, receiver, true);
        const planned = this.#exclude(view, chosen) ?? planRowClaim(claiming, chosen);
        return { change: planned.change, claim: planned.claim };
      }
    }
  }

  #exclude(view: GroupView, chosen: OffsetRuns): PlannedReceive | undefined {
    const waiting = [...offsetsOf(common(chosen, neverDelivered(view)))];
    const excluded = runsOf(waiting.filter((at) => !this.isWanted(at)));
    if (excluded.length === 0) return undefined;
    return { change: planExclusion(view, excluded), claim: undefined };
  }

  /** Makes the filter exclude the offsets that end in this digit. */
  narrow(digit: number): void {
    this.#unwanted = [...this.#unwanted, digit];
  }

  isWanted(at: number): boolean {
    return !this.#unwanted.includes(at % 10);
  }

  /** Writes a plan, which may be stale. Returns false on a conflict. */
  save({ change, claim }: PlannedReceive): boolean {
    const before = this.content.state;
    const saved = this.apply(change);
    if (saved && claim !== undefined) this.ledger.given(claim, before.active);
    return saved;
  }

  apply(change: GroupChange): boolean {
    const after = applyGroupChange(this.content, change);
    if (after === undefined) return false;
    this.content = after;
    for (const { after: row } of change.rows ?? []) {
      if (row?.state === 'dead')
        for (const at of offsetsOf(row.runs)) this.ledger.of(at).dead = true;
    }
    return true;
  }

  settlement(n: number, kind: 'ack' | 'nack', offsets?: readonly number[]): Settlement {
    const hash = `${n} ${kind} ${offsets?.join() ?? 'all'}`;
    const selection =
      offsets === undefined ? ({ kind: 'all' } as const) : ({ kind: 'offsets', offsets } as const);
    return {
      n,
      hash,
      selection,
      ...(kind === 'nack' && { rejection: { kind: 'failed', reason: '' } as const }),
    };
  }

  planSettle(settlement: Settlement) {
    const { settings, nowMs } = this;
    const isOrdered = settings.ordering === 'key';
    const settling = {
      settings,
      state: this.content.state,
      rows: this.rows('open'),
      nowMs,
      ...(isOrdered && { keyOf: this.keyOf }),
    };
    return planSettlement(settling, settlement);
  }

  settle(settlement: Settlement): 'settled' | 'already' | 'lost' | 'outside' {
    const planned = this.planSettle(settlement);
    if (planned.kind !== 'settle') return planned.kind;
    expect(
      this.saveSettlement(planned, settlement),
      'a plan from the current state must apply',
    ).toBe(true);
    return 'settled';
  }

  saveSettlement(
    { change, settled }: { readonly change: GroupChange; readonly settled: OffsetRuns },
    { rejection }: Settlement,
  ): boolean {
    if (!this.apply(change)) return false;
    for (const at of offsetsOf(settled)) {
      if (rejection === undefined) this.ledger.of(at).acknowledged = true;
      else this.ledger.of(at).failed = true;
    }
    return true;
  }

  extend(n: number, leaseMs: number): boolean {
    const planned = planExtension({ state: this.content.state, nowMs: this.nowMs }, { n, leaseMs });
    return planned.kind === 'extend' && this.apply(planned.change);
  }

  leave(member: string): void {
    const step = planLeave(this.view(), member);
    if (step.kind !== 'unknown') expect(this.apply(step.change)).toBe(true);
  }

  redrive(): void {
    const dead = this.rows('dead').slice(0, 30);
    const { epoch } = this.content.state;
    const { rows } = planRedrive(dead, {}, { epoch, nowMs: this.nowMs });
    if (rows.length === 0) return;
    expect(this.apply({ rows })).toBe(true);
    for (const row of dead) {
      for (const at of offsetsOf(row.runs))
        Object.assign(this.ledger.of(at), { dead: false, redriven: true });
    }
  }

  /** Seeks as the stores do (SPEC S12). */
  seek(target: number): void {
    const { leaseDueMs: _, ...state } = this.content.state;
    const rows = [...this.content.rows.values()].flatMap((row) => {
      const runs = belowOffset(row.runs, target);
      return runs.length === 0 ? [] : [{ ...row, runs }];
    });
    this.content = {
      state: {
        ...state,
        epoch: state.epoch + 1,
        version: state.version + 1,
        claimed: offset(target),
        claims: new Map(),
        settled: new Map(),
      },
      rows: new Map(rows.map((row) => [rowKey(row), row])),
    };
    // Below the target, only messages that have a row still need delivery.
    this.ledger.forget();
    for (let at: number = this.first; at < target; at++) {
      if (!this.ledger.hasRow(at)) this.ledger.of(at).acknowledged = true;
      else this.ledger.of(at).given = true;
    }
    for (const row of this.rows('dead'))
      for (const at of offsetsOf(row.runs)) this.ledger.of(at).dead = true;
  }

  upkeep(): void {
    for (
      let plan = planGroupMaintenance(this.view());
      plan !== undefined;
      plan = planGroupMaintenance(this.view())
    ) {
      expect(this.apply(plan.change)).toBe(true);
    }
  }

  /** Serves several members in one write, each planned on the result of the previous one. */
  together(members: readonly string[]): void {
    const claims: Claim[] = [];
    let view = this.view();
    let change: GroupChange | undefined;
    for (const member of members) {
      const planned = this.#planFor(view, this.receiver(member, { max: 3 }), false);
      if (planned === undefined || 'again' in planned) continue;
      change = change === undefined ? planned.change : joinChanges(change, planned.change);
      view = viewAfter(view, planned.change);
      if (planned.claim !== undefined) claims.push(planned.claim);
    }
    if (change === undefined) return;
    expect(this.apply(change)).toBe(true);
    const { active } = this.content.state;
    for (const claim of claims) this.ledger.given(claim, active);
  }

  /** A settlement and a receive in one write. */
  turn(member: string, settlement: Settlement): Claim | undefined {
    const planned = this.planSettle(settlement);
    if (planned.kind !== 'settle') return undefined;
    const after = viewAfter(this.view(), planned.change);
    const receive = this.#planFor(after, this.receiver(member), false);
    if (receive === undefined || 'again' in receive || receive.claim === undefined) {
      expect(this.saveSettlement(planned, settlement)).toBe(true);
      return undefined;
    }
    const before = this.content.state;
    const joined = joinChanges(planned.change, receive.change);
    expect(this.saveSettlement({ ...planned, change: joined }, settlement)).toBe(true);
    this.ledger.given(receive.claim, before.active);
    return receive.claim;
  }
}
