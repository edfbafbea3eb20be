import { expect, test } from 'vitest';
import {
  ClaimLedger,
  planRecord,
  type RoutingRecord,
} from '../../../lib/core/exchanges/routing-record.ts';
import { idOf, streamName } from '../../support/batches.ts';
import { exchangeIdOf } from '../../support/exchanges/exchange-steps.ts';

const settings = { header: 'id', cache_size: 2, cache_ttl: 100 };
const [Q, R] = [
  { name: streamName('q'), id: idOf(1) },
  { name: streamName('r'), id: idOf(2) },
];
const there = (rest: Partial<RoutingRecord> = {}): RoutingRecord => ({
  rid: 'old',
  number: 7,
  startedMs: 1_000,
  expiresMs: 100_000,
  destinations: [Q],
  taken: new Set(),
  ...rest,
});
const moment = { settings, count: 8, nowMs: 2_000 };
const wanted = { value: 'A', rid: 'new', destinations: [Q] };
const hasIt = { taken: new Set([Q.id]) };

test('M5: a new record has the current destinations and the next number', () => {
  expect(planRecord(undefined, wanted, moment)).toEqual({
    kind: 'created',
    record: { ...there(), rid: 'new', number: 9, startedMs: 2_000, expiresMs: 2_100 },
  });
});

test.each([
  ['M5: a marked record is reused', there(hasIt), {}, 'existing'],
  [
    'M5: a marked record is reused after rebinding',
    there(hasIt),
    { destinations: [R] },
    'existing',
  ],
  ['M5: a marked record is reused without a route', there(hasIt), { destinations: [] }, 'existing'],
  ['M5: a recent unmarked record is reused', there(), {}, 'existing'],
  [
    'M5: an unmarked record is replaced after rebinding',
    there(),
    { destinations: [Q, R] },
    'created',
  ],
  ['M5: an old unmarked record is replaced', there({ startedMs: -9_000 }), {}, 'created'],
  ['M5: an unmarked record is ignored without a route', there(), { destinations: [] }, 'none'],
  ['M3: an expired record is replaced', there({ ...hasIt, expiresMs: 2_000 }), {}, 'created'],
  [
    'M3: an expired record is reused by its own request',
    there({ ...hasIt, rid: 'new', expiresMs: 2_000 }),
    {},
    'existing',
  ],
  ['M3: an evicted record is replaced', there({ ...hasIt, number: 6 }), {}, 'created'],
] as const)('%s', (...[, record, rest, kind]) => {
  expect(planRecord(record, { ...wanted, ...rest }, moment).kind).toBe(kind);
});

test("M4: a message's own TTL overrides the setting", () => {
  const plan = planRecord(undefined, { ...wanted, ttlMs: 5 }, moment);
  expect(plan.kind === 'created' && plan.record.expiresMs).toBe(2_005);
});

test('M5: a claim is taken once, and not for a skipped message', () => {
  const claims = ['A', 'B'].map((value, index) => {
    return { exchangeId: exchangeIdOf(1), value, rid: 'r', index };
  });
  const ledger = new ClaimLedger(({ value }) => value !== 'C');
  ledger.take(claims, 1);
  expect(ledger.taken).toEqual(claims.slice(1));
  expect(ledger.areOpen(claims.slice(0, 1))).toBe(true);
  expect(ledger.areOpen(claims)).toBe(false);
  expect(ledger.areOpen([{ exchangeId: exchangeIdOf(1), value: 'C', rid: 'r', index: 0 }])).toBe(
    false,
  );
});
