/** A group's invariants, checked against each message's history (SPEC S2-S5, S13, S16). */
import { expect } from 'vitest';
import { type Claim, committedOf } from '../../../lib/core/groups/group-state.ts';
import { hasOffset, offsetsOf } from '../../../lib/core/groups/offset-runs.ts';
import { offset } from '../../../lib/core/log/ids.ts';
import type { GroupHarness } from './group-harness.ts';

/** A message's history since the last seek. */
interface Past {
  /** It was in a claim, so it may have an attempt. */
  given: boolean;
  /** It was nacked, so no filter excludes it. */
  failed: boolean;
  acknowledged: boolean;
  dead: boolean;
  /** Later messages of its key went ahead while it was dead, so it is exempt from key ordering. */
  redriven: boolean;
}

type Watched = Pick<GroupHarness, 'settings' | 'content' | 'first' | 'next' | 'keyOf' | 'isWanted'>;

export class GroupLedger {
  readonly #group: Watched;
  #past = new Map<number, Past>();

  constructor(group: Watched) {
    this.#group = group;
  }

  forget(): void {
    this.#past = new Map();
  }

  /** Checks the invariants. */
  check(): void {
    const { state } = this.#group.content;
    const out = new Map<number, Claim>();
    for (const claim of state.claims.values()) {
      for (const at of offsetsOf(claim.runs)) {
        expect(out.has(at), `${at} is out twice`).toBe(false);
        out.set(at, claim);
        expect(at, 'out, and not claimed').toBeLessThan(Math.max(state.claimed, this.#group.next));
      }
    }
    this.#checkRows(out);
    this.#checkMessages(out);
    this.#checkKeys(out);
    if (this.#group.settings.mode === 'single_active') {
      for (const { order } of state.claims.values()) expect(order).toBe(state.active);
    }
  }

  #checkRows(out: ReadonlyMap<number, Claim>): void {
    const seen = new Set<number>();
    for (const row of this.#group.content.rows.values()) {
      for (const at of offsetsOf(row.runs)) {
        expect(seen.has(at), `${at} is in two rows`).toBe(false);
        seen.add(at);
        expect(at, 'a row ahead of the cursor').toBeLessThan(this.#group.content.state.claimed);
        if (row.state === 'dead') expect(out.has(at), `${at} is dead and out`).toBe(false);
      }
    }
    for (const [at, claim] of out) {
      if (at >= this.#group.first) expect(claim.ofRows, `${at}: of rows or not`).toBe(seen.has(at));
    }
  }

  #checkMessages(out: ReadonlyMap<number, Claim>): void {
    const { state } = this.#group.content;
    const committed = committedOf(state, this.#group.first);
    for (let at: number = this.#group.first; at < Math.min(state.claimed, this.#group.next); at++) {
      const hasRow = this.hasRow(at);
      if (this.of(at).acknowledged) {
        expect(out.has(at), `${at} is done and out`).toBe(false);
        expect(hasRow, `${at} is done and has a row`).toBe(false);
        continue;
      }
      if (!this.#mustArrive(at)) continue;
      expect(out.has(at) || hasRow, `${at} is lost`).toBe(true);
      if (at < committed) expect(hasRow, `committed passes ${at}`).toBe(true);
    }
    expect(committed).toBeLessThanOrEqual(Math.max(state.claimed, this.#group.first));
  }

  #mustArrive(at: number): boolean {
    const { failed, dead, redriven } = this.of(at);
    return this.#group.isWanted(at) || failed || dead || redriven;
  }

  /** At most one claim has messages of a key, and none of them overtakes an earlier open message of that key. */
  #checkKeys(out: ReadonlyMap<number, Claim>): void {
    if (this.#group.settings.ordering !== 'key') return;
    const claims = new Map<string, number>();
    for (const [at, { n }] of out) {
      const key = this.#group.keyOf(offset(at));
      if (key === undefined || at < this.#group.first) continue;
      expect(claims.get(key) ?? n, `key ${key} is out twice`).toBe(n);
      claims.set(key, n);
    }
  }

  given(claim: Claim, activeBefore: number | undefined): void {
    if (this.#group.settings.mode === 'single_active') expect(claim.order).toBe(activeBefore);
    for (const at of offsetsOf(claim.runs)) {
      expect(this.of(at).acknowledged, `${at} is given again though done`).toBe(false);
      expect(this.of(at).dead, `${at} is given though dead`).toBe(false);
      expect(this.#group.isWanted(at) || this.of(at).given, `${at} is excluded`).toBe(true);
      this.of(at).given = true;
      if (this.#group.settings.ordering === 'key') this.#checkOrder(claim, at);
    }
  }

  #checkOrder(claim: Claim, delivered: number): void {
    const key = this.#group.keyOf(offset(delivered));
    if (key === undefined) return;
    for (let at: number = this.#group.first; at < delivered; at++) {
      const { acknowledged, dead, redriven } = this.of(at);
      const isDone = acknowledged || dead || redriven;
      const isOpen = this.#group.keyOf(offset(at)) === key && this.#mustArrive(at) && !isDone;
      if (isOpen) expect(hasOffset(claim.runs, at), `${delivered} goes before ${at}`).toBe(true);
    }
  }

  hasRow(at: number): boolean {
    return [...this.#group.content.rows.values()].some(({ runs }) => hasOffset(runs, at));
  }

  of(at: number): Past {
    const past = this.#past.get(at) ?? {
      given: false,
      failed: false,
      acknowledged: false,
      dead: false,
      redriven: false,
    };
    this.#past.set(at, past);
    return past;
  }
}
