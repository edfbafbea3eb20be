import { describe, expect, test } from 'vitest';
import {
  exchangeDifference,
  exchangeFields,
  parseExchange,
} from '../../../lib/core/exchanges/parse-exchange.ts';
import { exchangeName, settingsOf } from '../../support/exchanges/exchange-steps.ts';

function errorOf(fields: object): string {
  const parsed = parseExchange({ ...fields });
  return parsed.kind === 'ok' ? 'ok' : `${parsed.code} ${parsed.field}`;
}

describe('declarations', () => {
  test.each([
    [{}, 'invalid_request type'],
    [{ type: null }, 'invalid_request type'],
    [{ type: 'foo' }, 'invalid_setting type'],
    [{ type: 5 }, 'invalid_setting type'],
    [{ type: 'x-delayed-message' }, 'invalid_request delayed_type'],
    [{ type: 'x-delayed-message', delayed_type: 'foo' }, 'invalid_setting delayed_type'],
    [
      { type: 'x-delayed-message', delayed_type: 'x-delayed-message' },
      'invalid_setting delayed_type',
    ],
    [{ type: 'topic', delayed_type: 'topic' }, 'invalid_setting delayed_type'],
    [{ type: 'topic', delayed: 'yes' }, 'invalid_setting delayed'],
    [{ type: 'topic', delayed: true, delayed_type: null }, 'ok'],
    [{ type: 'topic', durable: true }, 'invalid_request durable'],
    [{ type: 'topic', internal: 'yes' }, 'invalid_setting internal'],
    [{ type: 'topic', auto_delete: 1 }, 'invalid_setting auto_delete'],
    [{ type: 'topic', alternate_exchange: 5 }, 'invalid_setting alternate_exchange'],
    [{ type: 'topic', alternate_exchange: '' }, 'invalid_name alternate_exchange'],
    [{ type: 'topic', alternate_exchange: 'amq.default' }, 'invalid_name alternate_exchange'],
    [{ type: 'topic', arguments: [] }, 'invalid_setting arguments'],
    [{ type: 'topic', arguments: { 'x-match': 'all' } }, 'invalid_setting arguments.x-match'],
    [{ type: 'headers', arguments: { 'x-match': 'both' } }, 'invalid_setting arguments.x-match'],
    [{ type: 'headers', arguments: { hash_on: 'a' } }, 'invalid_setting arguments.hash_on'],
    [
      { type: 'x-consistent-hash', arguments: { hash_on: '' } },
      'invalid_setting arguments.hash_on',
    ],
    [{ type: 'direct', arguments: { other: 1 } }, 'invalid_setting arguments.other'],
    [{ type: 'direct', alternate_exchange: null, internal: null, arguments: null }, 'ok'],
  ])('X10: %j: %s', (fields, expected) => {
    expect(errorOf(fields)).toBe(expected);
  });

  test.each([
    ['direct', {}],
    ['headers', { 'x-match': 'any' }],
    ['x-consistent-hash', { hash_on: 'tenant' }],
  ])('X1 X10: %s with %j round-trips through exchangeFields', (type, args) => {
    const fields = {
      type,
      delayed: true,
      delayed_type: null,
      alternate_exchange: 'ae',
      internal: true,
      auto_delete: true,
      arguments: args,
      deduplication: null,
    };
    const parsed = parseExchange(fields);
    expect(parsed.kind === 'ok' && exchangeFields(parsed.settings)).toEqual(fields);
  });
});

test('L1: an x-delayed-message exchange is shown with that type', () => {
  const fields = { type: 'x-delayed-message', delayed_type: 'topic' };
  const parsed = parseExchange(fields);
  expect(parsed).toMatchObject({ settings: { type: 'topic', delayed: 'type' } });
  expect(parsed.kind === 'ok' && exchangeFields(parsed.settings)).toMatchObject(fields);
});

test.each([
  [settingsOf('direct'), undefined],
  [settingsOf('topic'), { field: 'type', expected: 'topic', actual: 'direct' }],
  [settingsOf('direct', { internal: true }), { field: 'internal', expected: true, actual: false }],
  [
    settingsOf('direct', { alternateExchange: exchangeName('ae') }),
    { field: 'alternate_exchange', expected: 'ae', actual: null },
  ],
  [
    settingsOf('direct', { deduplication: { header: 'h', cache_size: 1, cache_ttl: null } }),
    { field: 'deduplication', expected: 'set', actual: null },
  ],
])('X10: %j differs from a plain direct exchange by %j', (wanted, difference) => {
  expect(exchangeDifference(wanted, settingsOf('direct'))).toEqual(difference);
});
