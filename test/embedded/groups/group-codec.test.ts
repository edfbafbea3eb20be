/** The stored JSON of groups. The golden file was encoded by the release of format 5 and must not change. */

import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import {
  decodeRow,
  decodeState,
  encodeRow,
  encodeState,
} from '../../../lib/stores/embedded/groups/group-codec.ts';

const runs = [
  { first: 20, count: 2 },
  { first: 25, count: 1 },
];
const claim = {
  n: 5,
  order: 6,
  request: 'a'.repeat(16),
  runs,
  first: 19,
  end: 27,
  revision: 7,
  deadlineMs: 8_000,
  expiries: 9,
  ofRows: true,
  isSingle: false,
};
const minimal = {
  epoch: 1,
  version: 12,
  rowsVersion: 3,
  claimed: 40,
  members: [],
  claims: new Map(),
  settled: new Map(),
  usedMs: 4_000,
  totals: {
    openRows: 0,
    open: 0,
    parked: 0,
    retrying: 0,
    dead: 0,
    wideRows: 0,
    inLines: 0,
    underKeys: 0,
  },
  needsRecount: true,
};
const full = {
  ...minimal,
  seeking: 0,
  active: 6,
  leaseDueMs: 7_000,
  members: [{ key: 'b'.repeat(16), order: 6, untilMs: 9_000 }],
  claims: new Map([
    [5, claim],
    [10, { ...claim, n: 10, last: 'c'.repeat(16) }],
  ]),
  settled: new Map([[4, 'd'.repeat(16)]]),
};
const row = {
  runs,
  state: 'dead',
  dueMs: 1_000,
  epoch: 2,
  failures: 3,
  expiries: 4,
  delays: 5,
  reason: 'no price',
  history: [{ atMs: 600, reason: 'timeout' }],
};
const golden = JSON.parse(
  readFileSync(new URL('../../golden/group-v5.json', import.meta.url), 'utf8'),
);

test.each([
  { name: 'minimal', value: minimal, encode: encodeState, decode: decodeState },
  { name: 'full', value: full, encode: encodeState, decode: decodeState },
  { name: 'row', value: row, encode: encodeRow, decode: decodeRow },
])('$name has exactly the stored fields', ({ name, value, encode, decode }) => {
  expect(JSON.parse(encode({ ...value, transient: true }))).toStrictEqual({
    ...golden[name],
    ...(name !== 'row' && { totals: [0, 0, 0, 0, 0], isCounted: false }),
  });
  expect(decode(JSON.stringify(golden[name]))).toStrictEqual(value);
});

test('a state without a rows version has version 0', () => {
  const text = JSON.stringify({ ...golden.minimal, rowsVersion: undefined });
  expect(decodeState(text)).toStrictEqual({ ...minimal, rowsVersion: 0 });
});

test('the fields of format 6 have fixed keys', async () => {
  const { needsRecount: _, ...counted } = minimal;
  const state = {
    ...counted,
    claims: new Map([[5, { ...claim, last: 'c'.repeat(16), earlier: ['e'.repeat(16)] }]]),
    reserved: runs,
    lanes: [
      { index: 1, floor: 2, reviewMs: 3, granted: 4 },
      { index: 5, reviewMs: 6, granted: 0 },
    ],
    drainUntilMs: 7,
    divertedUntilMs: 8,
    totals: {
      openRows: 1,
      parked: 2,
      dead: 3,
      wideRows: 4,
      inLines: 0,
      underKeys: 0,
      open: 5,
      retrying: 0,
    },
    queue: {
      key: 'bt9',
      indexed: 1,
      bytes: 2,
      expiries: [{ first: 3, end: 7, dueMs: 5 }],
      overdue: [{ first: 6, count: 2 }],
      offered: [],
      uncounted: [],
      usedMs: 7,
      watchedUntilMs: 8,
      reclaimedMs: 9,
      arrivals: [],
    },
    outbox: {
      sent: 1,
      dropped: 2,
      plan: {
        reason: 'expired',
        atMs: 3,
        target: { exchange: '', routingKey: 'k' },
        copies: [{ name: 'k', id: 'a'.repeat(32), runs: [{ first: 4, count: 5 }] }],
      },
    },
  };
  const extended = {
    ...row,
    isParked: true,
    lane: 3,
    blockedBy: 'f'.repeat(16),
    merged: [{ runs, reason: 'earlier', history: row.history }],
  };

  const golden = await readFile(new URL('../../golden/group-v6.ndjson', import.meta.url), 'utf8');
  const [storedState, storedRow] = golden.split('\n');

  // A stored state can have this field, which has no effect.
  expect(encodeState(state)).toBe(storedState.replace('"deferredFrom":9,', ''));
  expect(encodeRow(extended)).toBe(storedRow);
  expect(decodeState(storedState)).toStrictEqual(state);
  expect(decodeRow(storedRow)).toStrictEqual(extended);
});

test('the fields of formats 8 and 10 survive encoding', () => {
  const queue = {
    key: 'bt9',
    indexed: 1,
    bytes: 2,
    expiries: [],
    overdue: [],
    offered: [{ first: 3, count: 2 }],
    uncounted: [{ first: 1, count: 1 }],
    usedMs: 7,
    arrivals: [{ end: 10, atMs: 11 }],
  };
  const state = { ...minimal, queue, gap: { requested: 1, firstAvailable: 4, missing: 2 } };
  expect(decodeState(encodeState(state))).toMatchObject({ queue, gap: state.gap });
});

test('many runs are stored as the text of an offset set', () => {
  const everyOther = Array.from({ length: 17 }, (_, n) => ({ first: 300 + 2 * n, count: 1 }));
  const state = { ...minimal, claims: new Map([[5, { ...claim, runs: everyOther }]]) };
  const stored = Buffer.from('0bac025555555501', 'hex').toString('base64');

  expect(JSON.parse(encodeState(state)).claims[0].runs).toBe(stored);
  expect(decodeState(encodeState(state))).toStrictEqual(state);
  expect(decodeRow(JSON.stringify({ ...golden.row, runs: stored })).runs).toEqual(everyOther);
});

test('S20: a state that is not JSON counts as damage', () => {
  expect(() => decodeState('{"epoch":')).toThrow(expect.objectContaining({ kind: 'corrupt' }));
});
