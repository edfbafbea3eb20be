/** Password checks, their cache and their limits, without a protocol. */
import { expect, test, vi } from 'vitest';
import { parseUsers } from '../../../lib/core/access/users.ts';
import { UserDirectory } from '../../../lib/services/access/user-directory.ts';
import { generateSecret, matchesHash, matchesSecret } from '../../../lib/system/password-hash.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { cheapHash, PASSWORD, usersText } from '../../support/users.ts';

const USERS = { a: 'read:*/a', b: 'read:*/b' };

async function setUp() {
  const clock = createManualClock(0);
  const load = vi.fn(async () => usersText(USERS));
  const matches = vi.fn(async (password, hash) => !!hash && (await matchesHash(password, hash)));
  const error = vi.fn();
  const users = new UserDirectory('/', {
    source: { load, matches, matchesSecret },
    clock,
    telemetry: { error },
  });
  await users.load();
  const logIn = (name, password = PASSWORD, address = 'here') =>
    users.verify({ name, password, address }).then(
      ({ scopes }) => scopes.join(),
      ({ code }) => code,
    );
  const many = async (count, attempt) => {
    const outcomes = await Promise.all(Array.from({ length: count }, (_, at) => attempt(at)));
    return Object.fromEntries(
      [...Map.groupBy(outcomes, (one) => one)].map(([key, all]) => [key, all.length]),
    );
  };
  const change = (text) => {
    load.mockResolvedValue(text);
    return clock.advance(1_000);
  };
  return { users, clock, matches, error, logIn, many, change };
}

test('A13: a correct password is hashed once, and an unknown name like a known one', async () => {
  const { logIn, many, matches, change } = await setUp();
  expect(await many(50, () => logIn('a'))).toEqual({ 'read:*/a': 50 });
  await change(usersText({ ...USERS, c: '' }));
  expect(await logIn('a', PASSWORD, 'elsewhere')).toBe('read:*/a');
  expect(matches).toHaveBeenCalledTimes(1);
  expect([await logIn('a', 'wrong'), await logIn('nobody')]).toEqual(
    Array(2).fill('unauthenticated'),
  );
  expect(matches).toHaveBeenCalledTimes(3);
});

test('A13: wrong guesses are limited, and lock out nobody who is logged in or elsewhere', async () => {
  const { logIn, many, clock } = await setUp();
  await logIn('a');
  for (const address of ['here', 'far'])
    expect(await many(25, (at) => logIn('a', `guess${at}`, address))).toEqual({
      unauthenticated: 10,
      rate_limited: 15,
    });
  expect(await logIn('a')).toBe('read:*/a');
  expect(await logIn('a', PASSWORD, 'third')).toBe('read:*/a');
  expect(await logIn('b', PASSWORD, 'far')).toBe('read:*/b');
  // The cache must not confirm a guess past the limit.
  expect(await logIn('a', PASSWORD, 'far')).toBe('rate_limited');
  await clock.advance(1_000);
  expect(await logIn('a', PASSWORD, 'far')).toBe('read:*/a');
});

test('A13: an address cannot evade the limit with many names', async () => {
  const { logIn, many } = await setUp();
  expect(await many(40, (at) => logIn(`name${at}`))).toEqual({
    unauthenticated: 30,
    rate_limited: 10,
  });
});

test('A12: changes apply, and an invalid file is logged once and changes nothing', async () => {
  const { logIn, change, error } = await setUp();
  await Promise.all([logIn('a'), logIn('b')]);
  await change(usersText({ a: 'write:*/a' }));
  expect([await logIn('a'), await logIn('b')]).toEqual(['write:*/a', 'unauthenticated']);
  for (const _ of 'twice') {
    await change('{');
    expect(await logIn('a')).toBe('write:*/a');
  }
  expect(error).toHaveBeenCalledTimes(1);
  await change(usersText(USERS, await cheapHash('new')));
  expect([await logIn('a'), await logIn('a', 'new')]).toEqual(['unauthenticated', 'read:*/a']);
});

test('A12: a user removed during the hash is rejected', async () => {
  const { logIn, matches, change } = await setUp();
  matches.mockImplementationOnce(async () => {
    await change(usersText({ b: '' }));
    await logIn('b', '', 'elsewhere');
    return true;
  });
  expect(await logIn('a')).toBe('unauthenticated');
});

test.each([
  ['[]', '"users" array'],
  [usersText({ 'a:b': '' }), 'users[0]: a user name'],
  [usersText({ a: 'read:*/a raed:*/b' }), 'users[0]: scopes[1]'],
  [usersText({ a: '' }, 'plain text'), 'users[0]: password_hash'],
  [usersText({ a: '' }, '$rabbit-sha256$AAAA'), 'users[0]: password_hash'],
  [usersText({ a: '' }).replace('ln=1', 'ln=30'), 'users[0]: password_hash'],
  [usersText(USERS).replace('"b"', '"a"'), 'users[1]: "a" is listed twice'],
])('A12: names the fault of invalid file %#', (text, reason) => {
  expect(() => parseUsers(text)).toThrow(reason);
});

test('A13: a generated secret needs no turn, and failing neighbors do not block it', async () => {
  const { logIn, many, matches, change } = await setUp();
  const { secret, hash } = generateSecret();
  await change(usersText(USERS, hash));
  matches.mockResolvedValue(false);
  expect(await logIn('a', generateSecret().secret)).toBe('unauthenticated');
  await many(40, (at) => logIn(`name${at}`));
  expect([await logIn('a', secret), await logIn('c', secret)]).toEqual([
    'read:*/a',
    'rate_limited',
  ]);
});

test('A13: other logins pass those of MQTT, and abandoned ones are neither hashed nor counted', async () => {
  const { users, logIn, matches } = await setUp();
  const slow = Promise.withResolvers();
  matches.mockReturnValueOnce(slow.promise);
  const login = { name: 'a', password: 'wrong', address: 'here', lane: 'mqtt' };
  const storm = Array.from({ length: 40 }, (_, at) =>
    users.verify({ ...login, isAbandoned: () => at > 0 }),
  );
  expect(await logIn('b')).toBe('read:*/b');
  slow.resolve(false);
  await Promise.allSettled(storm);
  expect(matches).toHaveBeenCalledTimes(2);
  expect(await logIn('a')).toBe('read:*/a');
});
