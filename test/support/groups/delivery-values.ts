/** Arbitrary claims and delivery rows, for codec tests. */
import * as fc from 'fast-check';
import type { DeliveryRow } from '../../../lib/core/groups/delivery-row.ts';
import { type Claim, NO_REQUEST } from '../../../lib/core/groups/group-state.ts';
import {
  endOfRuns,
  firstOf,
  type OffsetRuns,
  runsOf,
} from '../../../lib/core/groups/offset-runs.ts';
import { at } from '../batches.ts';

const count = fc.nat(1_000);
const timeMs = fc.nat(2 ** 44);
export const hash = fc
  .uint8Array({ minLength: 8, maxLength: 8 })
  .map((bytes) => Buffer.from(bytes).toString('hex'));

/** Non-empty runs, with small or large gaps. */
export const someRuns: fc.Arbitrary<OffsetRuns> = fc
  .record({
    base: fc.oneof(fc.nat(20), fc.nat(2 ** 45)),
    offsets: fc.oneof(
      fc.array(fc.nat(30), { minLength: 1, maxLength: 30 }),
      fc.array(fc.nat(2 ** 40), { minLength: 1, maxLength: 20 }),
    ),
  })
  .map(({ base, offsets }) => runsOf(offsets.map((one) => base + one)));

export const someClaim: fc.Arbitrary<Claim> = fc
  .record({
    n: fc.nat(2 ** 40),
    order: count,
    request: fc.oneof(fc.constant(NO_REQUEST), hash),
    runs: someRuns,
    before: fc.nat(5),
    behind: count,
    revision: count,
    deadlineMs: timeMs,
    expiries: fc.nat(5),
    ofRows: fc.boolean(),
    isSingle: fc.boolean(),
    last: fc.option(hash, { nil: undefined }),
  })
  .map(({ before, behind, last, ...claim }) => ({
    ...claim,
    first: at(Math.max((firstOf(claim.runs) ?? 0) - before, 0)),
    end: at(endOfRuns(claim.runs) + behind),
    ...(last !== undefined && { last }),
  }));

const reason = fc.oneof(fc.constant('rejected'), fc.string({ unit: 'binary', maxLength: 20 }));

export const someRow: fc.Arbitrary<DeliveryRow> = fc.record({
  runs: someRuns,
  state: fc.constantFrom('ready', 'deferred', 'dead'),
  dueMs: fc.integer({ min: 256, max: 2 ** 46 }),
  epoch: fc.nat(2 ** 40),
  failures: count,
  expiries: count,
  delays: count,
  reason,
  history: fc.array(fc.record({ atMs: timeMs, reason }), { maxLength: 8 }),
});
