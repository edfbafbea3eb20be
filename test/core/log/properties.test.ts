import { expect, test } from 'vitest';
import { propertiesError } from '../../../lib/core/log/properties.ts';

test('every known property is accepted', () => {
  expect(
    propertiesError({
      message_id: '',
      correlation_id: 'c\u0000',
      reply_to: '🜁',
      type: 't',
      app_id: 'a',
      user_id: 'u',
      content_encoding: 'gzip',
      expiration: '0060000',
      priority: 0,
      timestamp: Number.MAX_SAFE_INTEGER,
      ingested_at: 1,
    }),
  ).toBeUndefined();
  expect(propertiesError({})).toBeUndefined();
});

test.each([
  ['message_id', 1, 'message_id must be a string'],
  ['type', null, 'type must be a string'],
  ['user_id', '\ud800', 'user_id must be a string'],
  [
    'expiration',
    -1,
    'expiration must be a non-negative integer or a string of digits, in milliseconds',
  ],
  [
    'expiration',
    '',
    'expiration must be a non-negative integer or a string of digits, in milliseconds',
  ],
  [
    'expiration',
    '-1',
    'expiration must be a non-negative integer or a string of digits, in milliseconds',
  ],
  [
    'expiration',
    '1.5',
    'expiration must be a non-negative integer or a string of digits, in milliseconds',
  ],
  ['priority', '3', 'priority must be an integer from 0 to 2^53 - 1'],
  ['priority', -1, 'priority must be an integer from 0 to 2^53 - 1'],
  ['timestamp', 1.5, 'timestamp must be an integer from 0 to 2^53 - 1'],
  ['ingested_at', 2 ** 53, 'ingested_at must be an integer from 0 to 2^53 - 1'],
  ['id', 'x', expect.stringMatching(/^unknown property "id"; valid properties are message_id, /)],
  ['constructor', 'x', expect.stringMatching(/^unknown property "constructor"; /)],
])('P10: %s cannot be %j', (name, value, reason) => {
  expect(propertiesError({ app_id: 'a', [name]: value })).toEqual({
    field: `properties.${name}`,
    reason,
  });
});

test('a long property name is truncated in the error', () => {
  expect(propertiesError({ ['x'.repeat(1_000)]: 1 })?.field).toBe(`properties.${'x'.repeat(64)}`);
});
