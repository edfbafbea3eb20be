import * as fc from 'fast-check';
import { describe, test } from 'vitest';
import type { GroupSettings } from '../../../lib/core/groups/group.ts';
import type { Settlement } from '../../../lib/core/groups/plan-settlement.ts';
import { GroupHarness, type HarnessOptions, type PlannedReceive } from './group-harness.ts';

const MEMBERS = ['a', 'b', 'c'];

type Step = readonly [kind: number, a: number, b: number];

/** An in-flight plan, whose member may save it late or never. */
interface Pending {
  readonly receive?: PlannedReceive;
  readonly settle?: {
    readonly planned: Parameters<GroupHarness['saveSettlement']>[0];
    readonly settlement: Settlement;
  };
}

class Run {
  readonly #group: GroupHarness;
  readonly #pending: Pending[] = [];

  constructor(options: HarnessOptions) {
    this.#group = new GroupHarness(options);
  }

  step([kind, a, b]: Step): void {
    const steps = [
      () => this.#group.publish(1 + (a % 6)),
      () => this.#receive(a, b),
      () => this.#receive(a, b),
      () => this.#planReceive(a, b),
      () => this.#settle(a, b),
      () => this.#settle(a, b),
      () => this.#planSettle(a, b),
      () => this.#land(a),
      () => this.#turn(a, b),
      () => this.#extend(a, b),
      () => this.#pass(a),
      () => this.#rare(a, b),
      () => this.#group.together(MEMBERS.slice(a % MEMBERS.length)),
    ];
    steps[kind % steps.length]?.();
    this.#group.ledger.check();
  }

  #member(a: number): string {
    return MEMBERS[a % MEMBERS.length] ?? 'a';
  }

  #receive(a: number, b: number): void {
    const request = b % 3 === 0 ? `request ${b}` : undefined;
    this.#group.receive(this.#member(a), { max: 1 + (b % 5), ...(request && { request }) });
  }

  #planReceive(a: number, b: number): void {
    const { plan, receiver } = this.#group;
    const planned = plan.call(
      this.#group,
      receiver.call(this.#group, this.#member(a), { max: 1 + (b % 5) }),
    );
    if (planned === undefined || 'again' in planned) return;
    // Half of the plans are saved immediately, and the rest stay pending.
    if (b % 2 === 0) this.#group.save(planned);
    else this.#pending.push({ receive: planned });
  }

  #someSettlement(a: number, b: number): Settlement | undefined {
    const claims = [...this.#group.content.state.claims.values()];
    const claim = claims[a % Math.max(claims.length, 1)];
    if (claim === undefined) return undefined;
    const kind = b % 3 === 0 ? 'nack' : 'ack';
    if (b % 2 === 0) return this.#group.settlement(claim.n, kind);
    const run = claim.runs[b % claim.runs.length];
    return run && this.#group.settlement(claim.n, kind, [run.first + (b % run.count)]);
  }

  #settle(a: number, b: number): void {
    const settlement = this.#someSettlement(a, b);
    if (settlement === undefined) return;
    this.#group.settle(settlement);
  }

  #planSettle(a: number, b: number): void {
    const settlement = this.#someSettlement(a, b);
    if (settlement === undefined) return;
    const planned = this.#group.planSettle(settlement);
    if (planned.kind === 'settle') this.#pending.push({ settle: { planned, settlement } });
  }

  #land(a: number): void {
    const [pending] = this.#pending.splice(a % Math.max(this.#pending.length, 1), 1);
    if (pending?.receive !== undefined) this.#group.save(pending.receive);
    if (pending?.settle !== undefined) {
      this.#group.saveSettlement(pending.settle.planned, pending.settle.settlement);
    }
  }

  #turn(a: number, b: number): void {
    const settlement = this.#someSettlement(a, b);
    if (settlement !== undefined) this.#group.turn(this.#member(b), settlement);
  }

  #extend(a: number, b: number): void {
    const claims = [...this.#group.content.state.claims.values()];
    const claim = claims[a % Math.max(claims.length, 1)];
    if (claim !== undefined) this.#group.extend(claim.n, 1_000 * (b % 60));
  }

  #pass(a: number): void {
    const steps = [1, 4_999, 5_000, 29_999, 30_000, 31_000, 300_000];
    this.#group.nowMs += steps[a % steps.length] ?? 1;
  }

  /** A plan that was made under the earlier filter could still claim what the new one excludes. */
  #narrow(b: number): void {
    while (this.#pending.length > 0) this.#land(0);
    for (const digit of [b, b + 3, b + 4]) this.#group.narrow(digit % 10);
  }

  #rare(a: number, b: number): void {
    const group = this.#group;
    const { first, next } = group;
    const target = first + (next > first ? b % (next - first + 1) : 0);
    const rare = [
      () => group.trim(first + (b % 4)),
      () => group.leave(this.#member(b)),
      () => group.redrive(),
      () => group.seek(target),
      () => group.upkeep(),
      () => {
        group.settings = { ...group.settings, maxAttempts: 1 + (b % 5) };
      },
      () => this.#narrow(b),
    ];
    rare[a % rare.length]?.();
  }
}

const steps = fc.array(fc.tuple(fc.nat(12), fc.nat(1_000), fc.nat(1_000)), {
  minLength: 20,
  maxLength: 100,
  size: 'max',
});

const KINDS: readonly (readonly [string, HarnessOptions])[] = [
  ['S2 S3 S4 S5 S7 S8 S12: shared, unordered', {}],
  ['S4 F9: shared, with a filter', { unwanted: [1, 2, 6] }],
  ['S13 F9: ordered by two keys', settings({ ordering: 'key' }, ['x', 'y', undefined, 'x', 'z'])],
  ['S16: single active', settings({ mode: 'single_active' })],
  [
    'S13 S16: single active, ordered by one key',
    settings({ mode: 'single_active', ordering: 'key' }, ['x']),
  ],
  [
    'S7 S8: one attempt, no back-off',
    settings({ maxAttempts: 1, backOff: { baseMs: 0, factor: 1, capMs: 0 } }),
  ],
];

function settings(
  overrides: Partial<GroupSettings>,
  keys?: readonly (string | undefined)[],
): HarnessOptions {
  return { settings: overrides, ...(keys && { keys }) };
}

describe('a group keeps its invariants under random operations', () => {
  test.each(KINDS)('%s', async (_, options) => {
    await fc.assert(
      fc.property(steps, (all) => {
        const run = new Run(options);
        for (const step of all) run.step(step);
      }),
      { numRuns: Number(process.env['GROUP_RUNS'] ?? 100) },
    );
  });
});
