/** The translation of a broker's permissions into scopes. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { brokerUsers } from '../../../lib/core/access/broker-users.ts';
import { permits, resolveScopes } from '../../../lib/core/access/permission.ts';
import { patternsOfRegex } from '../../../lib/core/access/regex-patterns.ts';

test.each([
  ['.*', ['*']],
  ['^.+$', ['*']],
  ['', []],
  ['^$', []],
  ['orders', ['*orders*']],
  ['^(amq\\.default|jobs(-dead)?)$|^eu[.].*', ['amq.default', 'jobs-dead', 'jobs', 'eu.*']],
  ['^a\\*b/c d$', ['a%2Ab%2Fc%20d']],
  ...[
    '^a.b$',
    '^a.+',
    '^[a-z]$',
    '^\\d$',
    '^(?!a)',
    '(?i)a',
    'a{2}',
    '.*??',
    '(a',
    'a)',
    'a\\',
    '(a|b)'.repeat(9),
  ].map((regex) => [regex, undefined]),
])('A14: translates %j', (regex, patterns) => {
  expect(patternsOfRegex(regex)).toEqual(patterns);
});

test('A14: a translation matches exactly the names that its expression matches', async () => {
  const text = (parts, maxLength) =>
    fc.array(fc.constantFrom(...parts), { minLength: 1, maxLength }).map((all) => all.join(''));
  const regexes = text('a a b \\. \\* .* . ^ $ | ( ) (a|b) ? + *'.split(' '), 6);
  await fc.assert(
    fc.property(regexes, fc.array(text([...'ab.*'], 3), { minLength: 9 }), (regex, names) => {
      const patterns = patternsOfRegex(regex);
      if (patterns === undefined) return;
      const rights = resolveScopes(
        patterns.map((one) => `read:*/${one}`),
        '/',
      );
      for (const name of names)
        expect(permits({ kind: 'token', ...rights }, 'read', name)).toBe(
          new RegExp(regex).test(name),
        );
    }),
    { numRuns: 3_000 },
  );
});

const USER = {
  name: 'u',
  password_hash: 'A'.repeat(48),
  hashing_algorithm: 'rabbit_password_hashing_sha256',
};

test.each([
  ['^(events|jobs)$', '^eu\\.', ['write:*/jobs', 'write:*/events/eu.*'], 0],
  ['^jobs$|^ev', '^eu\\.', ['write:*/jobs', 'write:*/events/eu.*'], 1],
  ['^jobs$', '^eu\\.', ['write:*/jobs'], 0],
  ['.*', '.*', ['write:*/*'], 0],
  ['^events$', '', [], 0],
  ['^events$', '.+', [], 1],
  ['^events$', '^{username}', [], 1],
])('A14: write %j under the topic permission %j', (write, keys, ...expected) => {
  const entry = { user: 'u', vhost: '/' };
  const { users, omitted } = brokerUsers(
    {
      users: [USER],
      permissions: [{ ...entry, write }],
      topic_permissions: [{ ...entry, exchange: 'events', write: keys, read: '' }],
    },
    '/',
  );
  expect([users[0].scopes, omitted.length]).toEqual(expected);
});

test.each([
  [{ tags: 'policymaker,monitoring' }, ['tag:monitoring']],
  [{ tags: ['administrator'], hashing_algorithm: null }, ['tag:administrator']],
  [{ tags: 'policymaker' }, undefined],
  [{ tags: 'monitoring', hashing_algorithm: 'lavinmq_bcrypt' }, undefined],
])('A14: %o without permissions in the vhost gets %j', (fields, scopes) => {
  const permissions = [{ user: 'u', vhost: 'other', read: '.*' }];
  const { users, omitted } = brokerUsers({ users: [{ ...USER, ...fields }], permissions }, '/');
  expect([users[0]?.scopes, omitted.length]).toEqual([scopes, scopes ? 0 : 1]);
});
