/**
 * Members join, leave, stall, settle and receive at random. No message is in flight twice, no finished message
 * returns, a partition's fresh messages arrive in order, and all messages finish eventually. In mode
 * `single_active`, only one member has claims on a partition.
 */
import * as fc from 'fast-check';
import { describe, expect } from 'vitest';
import { createApi, type LocalApi } from '../../support/api.ts';
import { storesOr } from '../../support/full-run.ts';
import { whileTimePasses } from '../../support/groups/group-steps.ts';
import { groupTest } from '../../support/groups/group-test.ts';
import {
  declareSuperGroup,
  type FromPartition,
  fill,
  leaveSuper,
  settle,
  take,
} from '../../support/groups/super-group-steps.ts';
import { runs } from '../../support/property-runs.ts';

const PARTITIONS = 3;
const LEASE_MS = 10_000;
const MEMBERS = ['A', 'B', 'C', 'D'] as const;
/** SPEC S22. */
const CRASHES_TO_ISOLATE = 3;
const PAUSE_LEASES_MAX = 128;

type Step =
  | { readonly kind: 'publish'; readonly partition: number; readonly count: number }
  | {
      readonly kind: 'ask';
      readonly members: readonly string[];
      readonly max: number;
      readonly settles: boolean;
    }
  | {
      readonly kind: 'ack' | 'nack' | 'extend';
      readonly member: string;
      /** The number of the claim's messages to settle. */
      readonly count: number;
    }
  | { readonly kind: 'leave'; readonly member: string }
  | { readonly kind: 'pass'; readonly ms: number };

const member = fc.constantFrom(...MEMBERS);
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('publish' as const),
      partition: fc.nat(PARTITIONS - 1),
      count: fc.integer({ min: 1, max: 5 }),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('ask' as const),
      members: fc.uniqueArray(member, { minLength: 1, maxLength: 3 }),
      max: fc.integer({ min: 1, max: 4 }),
      settles: fc.boolean(),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constantFrom('ack' as const, 'ack' as const, 'nack' as const, 'extend' as const),
      member,
      count: fc.integer({ min: 1, max: 4 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('leave' as const), member }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('pass' as const),
      ms: fc.constantFrom(1, 1_000, LEASE_MS / 2, LEASE_MS),
    }),
  },
);

const ASK: Step = { kind: 'ask', members: ['A'], max: 1, settles: false };
const EXPIRE: Step = { kind: 'pass', ms: LEASE_MS };
/** Ends with an isolated message in flight, which few random histories do. */
const ISOLATING: Step[] = [
  { kind: 'publish', partition: 0, count: 1 },
  ASK,
  EXPIRE,
  ASK,
  EXPIRE,
  ASK,
  { kind: 'leave', member: 'A' },
  ASK,
];

interface OpenClaim {
  readonly member: string;
  readonly claim: FromPartition;
  deadline: number;
  /** Offsets that are not settled yet. */
  readonly left: Set<number>;
}

class History {
  readonly #api: LocalApi;
  readonly #mode: string;
  #held: OpenClaim[] = [];
  readonly #published = new Map<number, number>();
  readonly #done = new Set<string>();
  /** The next fresh offset of each partition. */
  readonly #fresh = new Map<number, number>();
  /** How many deliveries of each message were not nacked. */
  readonly #unsettled = new Map<string, number>();
  /** How long each isolated message waits if its latest lease expires. */
  readonly #pausesMs = new Map<string, number>();

  constructor(api: LocalApi, mode: string) {
    this.#api = api;
    this.#mode = mode;
  }

  async run(one: Step): Promise<void> {
    if (one.kind === 'publish') await this.#publish(one.partition, one.count);
    else if (one.kind === 'pass') await this.#api.clock.advance(one.ms);
    else if (one.kind === 'leave') await this.#leave(one.member);
    else if (one.kind === 'ask') await this.#askAll(one);
    else if (one.kind === 'extend') await this.#extend(one.member);
    else await this.#settle(one.kind, one);
  }

  /** Lets one remaining member receive every unfinished message. */
  async finish(): Promise<void> {
    await this.#api.clock.advance(LEASE_MS);
    this.#held = [];
    const total = [...this.#published.values()].reduce((sum, count) => sum + count, 0);
    await this.#drain(total);
    expect(this.#done.size + this.#pausesMs.size).toBe(total);
    await this.#api.clock.advance(Math.max(0, ...this.#pausesMs.values()));
    await this.#drain(total);
    expect(this.#done.size).toBe(total);
  }

  async #drain(total: number): Promise<void> {
    for (let round = 0; round < 500 && this.#done.size < total; round++) {
      await this.#askAll({ members: ['A'], max: 50, settles: false });
      await this.#settle('ack', { member: 'A', count: 50 });
    }
  }

  async #publish(partition: number, count: number): Promise<void> {
    await fill(this.#api, partition, count);
    this.#published.set(partition, (this.#published.get(partition) ?? 0) + count);
  }

  async #leave(name: string): Promise<void> {
    await leaveSuper(this.#api, name);
    this.#held = this.#held.filter((one) => one.member !== name);
  }

  async #askAll({ members, max, settles }: Omit<Step & { kind: 'ask' }, 'kind'>): Promise<void> {
    const pending = members.map(async (name) => {
      const last = settles ? this.#lastOf(name) : undefined;
      const more = last && { settle: { claim: last.claim.claim } };
      const claim = await take(this.#api, name, { max, ...more });
      return { name, claim, last };
    });
    const received = await whileTimePasses(this.#api, Promise.all(pending));
    for (const { last } of received) if (last !== undefined) this.#finished(last, last.left);
    // Concurrent receives can return in any order.
    const inOrder = received.toSorted((a, b) => firstOf(a.claim) - firstOf(b.claim));
    for (const { name, claim } of inOrder) if (claim.claim !== null) this.#given(name, claim);
  }

  /** Returns the member's latest claim that will not expire while other requests advance the clock. */
  #lastOf(name: string): OpenClaim | undefined {
    const nowMs = this.#api.clock.nowMs();
    return this.#held.findLast((one) => {
      return one.member === name && one.left.size > 0 && nowMs + 1_000 < one.deadline;
    });
  }

  #given(name: string, claim: FromPartition): void {
    const { partition, deadline } = claim;
    const offsets = claim.messages.map(({ offset }) => offset);
    expect(new Set(claim.messages.map((one) => one.partition))).toEqual(new Set([partition]));
    this.#checkOut(name, partition, offsets);
    for (const { offset, attempt } of claim.messages) {
      expect(this.#done.has(`${partition}/${offset}`)).toBe(false);
      this.#countDelivery(`${partition}/${offset}`, attempt);
      if (attempt !== undefined || partition === null) continue;
      expect(offset).toBe(this.#fresh.get(partition) ?? 0);
      this.#fresh.set(partition, offset + 1);
    }
    this.#held.push({ member: name, claim, deadline: deadline ?? 0, left: new Set(offsets) });
  }

  #countDelivery(id: string, attempt = 1): void {
    const crashes = this.#unsettled.get(id) ?? 0;
    this.#unsettled.set(id, crashes + 1);
    if (this.#mode === 'single_active' || crashes < CRASHES_TO_ISOLATE) return;
    const leases = Math.min(2 ** (attempt - 1 - CRASHES_TO_ISOLATE), PAUSE_LEASES_MAX);
    this.#pausesMs.set(id, leases * LEASE_MS);
  }

  #checkOut(name: string, partition: number | null, offsets: readonly number[]): void {
    const nowMs = this.#api.clock.nowMs();
    for (const one of this.#held) {
      const isOpen = one.left.size > 0 && nowMs < one.deadline;
      if (!isOpen || one.claim.partition !== partition) continue;
      expect(offsets.filter((offset) => one.left.has(offset))).toEqual([]);
      if (this.#mode === 'single_active')
        expect([partition, name]).toEqual([partition, one.member]);
    }
  }

  async #settle(
    kind: 'ack' | 'nack',
    { member: name, count }: { readonly member: string; readonly count: number },
  ): Promise<void> {
    const last = this.#lastOf(name);
    if (last === undefined) return;
    const offsets = [...last.left].slice(0, count);
    const result = await settle(this.#api, [kind, last.claim], { offsets });
    expect(result).toMatchObject({ status: 200, settled: offsets.length });
    if (kind === 'ack') this.#finished(last, new Set(offsets));
    else this.#nacked(last, offsets);
  }

  #nacked(open: OpenClaim, offsets: readonly number[]): void {
    for (const offset of offsets) {
      const id = `${open.claim.partition}/${offset}`;
      this.#unsettled.set(id, this.#unsettled.get(id) - 1);
      this.#pausesMs.delete(id);
      open.left.delete(offset);
    }
  }

  #finished(open: OpenClaim, offsets: ReadonlySet<number>): void {
    for (const offset of [...offsets]) {
      const id = `${open.claim.partition}/${offset}`;
      this.#done.add(id);
      this.#pausesMs.delete(id);
      open.left.delete(offset);
    }
  }

  async #extend(name: string): Promise<void> {
    const last = this.#lastOf(name);
    if (last === undefined) return;
    const { deadline } = await settle(this.#api, ['extend', last.claim]);
    last.deadline = Number(deadline);
  }
}

function firstOf({ messages }: FromPartition): number {
  return messages[0]?.offset ?? 0;
}

describe.each(storesOr('aws'))('random histories of a super stream group, in %s', (store) => {
  const test = groupTest(store);

  test.for(['shared', 'single_active'])(
    'S2 S5 S16: keep the delivery invariants in mode %s',
    { timeout: 120_000 },
    async (mode) => {
      await fc.assert(
        fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 40 }), async (steps) => {
          const api = createApi({ store });
          try {
            const settings = { mode, lease: LEASE_MS, backoff: { base: 0 }, max_attempts: 1_000 };
            await declareSuperGroup(api, settings, PARTITIONS);
            const history = new History(api, mode);
            for (const one of steps) await history.run(one);
            await history.finish();
          } finally {
            await api.close();
          }
        }),
        { numRuns: runs(40) + 1, examples: [[ISOLATING]] },
      );
    },
  );
});
