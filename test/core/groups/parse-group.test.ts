import { describe, expect, test } from 'vitest';
import {
  decodeGroup,
  encodeGroup,
  GROUP_DEFAULTS,
  groupDifference,
  parseGroup,
} from '../../../lib/core/groups/parse-group.ts';
import type { Fields } from '../../../lib/core/values/field-table.ts';

function settingsOf(fields: Fields, filter?: string) {
  const parsed = parseGroup(filter === undefined ? fields : { ...fields, filter: 0 }, filter);
  if (parsed.kind === 'reject') throw new Error(parsed.reason);
  return parsed.settings;
}

const FULL = {
  mode: 'single_active',
  ordering: 'key',
  lease: '1m',
  max_in_flight: 5,
  max_attempts: 7,
  max_delays: 0,
  backoff: { base: 0, factor: 1.5, cap: '10s' },
  match: 'ANY',
  match_unfiltered: true,
  routing_key_globs: ['us.*', 'eu.*'],
  inactive_after: '7D',
};

describe('a group declaration', () => {
  test('S1: uses the defaults for omitted and null fields', () => {
    expect(settingsOf({})).toEqual(GROUP_DEFAULTS);
    const nulls = Object.fromEntries(Object.keys(FULL).map((name) => [name, null]));
    expect(settingsOf(nulls)).toEqual(GROUP_DEFAULTS);
  });

  test('S1 F9: round-trips, including every digit of its filter', () => {
    const filter = '[{"magnitude": 5.00000000000000000001}]';
    const settings = settingsOf(FULL, filter);
    expect(settings).toEqual({
      mode: 'single_active',
      ordering: 'key',
      leaseMs: 60_000,
      maxInFlight: 5,
      maxAttempts: 7,
      maxDelays: 0,
      backOff: { baseMs: 0, factor: 1.5, capMs: 10_000 },
      filter: { text: filter, match: 'any', matchUnfiltered: true },
      routingKeyGlobs: ['eu.*', 'us.*'],
      inactiveAfterMs: 604_800_000,
    });
    expect(decodeGroup(encodeGroup(settings))).toEqual({ kind: 'ok', settings });
    expect(groupDifference(settings, settings)).toBeUndefined();
  });

  test('T17: names the first field that differs', () => {
    const difference = groupDifference(settingsOf({ lease: '10s' }), settingsOf({}));
    expect(difference).toEqual({ field: 'lease', expected: '"10s"', actual: '"30s"' });
    const filters = groupDifference(settingsOf({}, '"a"'), settingsOf({}, '"b"'));
    expect(filters?.field).toBe('filter');
  });

  test.each([
    [{ single_active: 'true' }, 'single_active', 'invalid_request'],
    [{ max_in_flight: '2' }, 'max_in_flight', 'invalid_setting'],
    [{ max_in_flight: 0 }, 'max_in_flight', 'invalid_setting'],
    [{ mode: 'singleactive' }, 'mode', 'invalid_setting'],
    [{ ordering: 'keys' }, 'ordering', 'invalid_setting'],
    [{ lease: '999ms' }, 'lease', 'invalid_setting'],
    [{ lease: '13h' }, 'lease', 'invalid_setting'],
    [{ lease: true }, 'lease', 'invalid_setting'],
    [{ max_attempts: 0 }, 'max_attempts', 'invalid_setting'],
    [{ max_delays: -1 }, 'max_delays', 'invalid_setting'],
    [{ backoff: 5 }, 'backoff', 'invalid_setting'],
    [{ backoff: { bse: '5s' } }, 'backoff.bse', 'invalid_setting'],
    [{ backoff: { base: '-5s' } }, 'backoff.base', 'invalid_setting'],
    [{ backoff: { factor: 0.5 } }, 'backoff.factor', 'invalid_setting'],
    [{ backoff: { cap: 1.5 } }, 'backoff.cap', 'invalid_setting'],
    [{ match: 'none' }, 'match', 'invalid_setting'],
    [{ match_unfiltered: 1 }, 'match_unfiltered', 'invalid_setting'],
    [{ routing_key_globs: 'us.*' }, 'routing_key_globs', 'invalid_setting'],
    [{ inactive_after: 0 }, 'inactive_after', 'invalid_setting'],
    [{ dead_letter_exchange: 1 }, 'dead_letter_exchange', 'invalid_setting'],
    [{ dead_letter_routing_key: 'k' }, 'dead_letter_routing_key', 'invalid_setting'],
  ])('S2: %j is rejected for %s', (fields, field, code) => {
    expect(parseGroup(fields, undefined)).toMatchObject({ kind: 'reject', field, code });
  });

  test('F8: with an invalid filter is rejected as invalid_filter', () => {
    const parsed = parseGroup({ filter: 0 }, '{"geo-bbox": 5}');
    expect(parsed).toMatchObject({ kind: 'reject', code: 'invalid_filter' });
  });
});

describe('a stored group', () => {
  test('without settings has the text that the last release reads', () => {
    expect(encodeGroup(parseGroup({}).settings), 'a new field needs a new layout').toBe(
      '{"mode":"shared","ordering":"none","on_failure":"continue","fairness":"none","max_in_flight_per_key":null,"rate_per_key":null,"lease":"30s","max_in_flight":null,"max_attempts":4,"max_delays":null,"backoff":{"base":"5s","factor":2,"cap":"5m"},"match":"all","match_unfiltered":false,"routing_key_globs":[],"dead_letter_exchange":null,"dead_letter_routing_key":null,"inactive_after":null}',
    );
  });
});
