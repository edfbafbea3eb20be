/** Scopes and the permissions that they grant. */
import { expect, test } from 'vitest';
import {
  ANONYMOUS,
  ANYONE,
  grantsOf,
  permits,
  readablePrefixes,
  resolveScopes,
} from '../../../lib/core/access/permission.ts';

const token = (scopes) => ({ kind: 'token', ...resolveScopes(scopes.split(' '), 'v') });

test('without tokens anyone may do everything; with tokens, an anonymous caller nothing', () => {
  expect(grantsOf(ANYONE)).toEqual(['configure', 'write', 'read', 'monitoring']);
  for (const grant of grantsOf(ANYONE))
    expect([permits(ANYONE, grant, 'a'), permits(ANONYMOUS, grant, 'a')]).toEqual([true, false]);
});

test.each([
  ['read:v/queue', ['queue'], ['queue2', 'my-queue']],
  ['read:v/a read:v/b', ['a', 'b'], ['c']],
  ['write:v/* configure:v/* read:other/* tag:administrator', [], ['a']],
  ['invalid read:v/a/b/c/d delete:v/* read:v read:v/%ZZ read:v/q/*', ['q'], ['a', '%ZZ']],
  ['read:v/a/some.key read:v/b/%ZZ read:v/c/', ['c'], ['a', 'b']],
  ['read:v/a%2Fb', ['a/b'], ['a']],
  ['read:v/ev*', ['ev', 'events'], ['my-events']],
  ['read:v/a.b read:v/? read:v/[a] read:v/%2A', ['a.b', '?', '[a]', '*'], ['axb', 'a']],
  ['read:v/a+b', ['a b'], ['a+b']],
  ['read:v/a%2Bb', ['a+b'], ['a b']],
  ['read:*/a', ['a'], ['b']],
  ['read:*/a read:v/b', ['b'], ['a']],
])('A3: %s reads %j but not %j', (scopes, allowed, denied) => {
  expect([...allowed, ...denied].filter((name) => permits(token(scopes), 'read', name))).toEqual(
    allowed,
  );
});

test.each([
  ['', []],
  ['tag:invalid tag:management', ['management']],
  ['tag:administrator', ['monitoring', 'management', 'policymaker', 'push', 'administrator']],
])('A4: %j grants %j', (scopes, grants) => {
  expect(grantsOf(token(scopes))).toEqual(grants);
});

test('list prefixes are disjoint and in UTF-8 order', () => {
  const principal = token('read:v/😀 read:v/ｚ read:v/ab* read:v/a read:v/a*x');
  expect(readablePrefixes(principal, '')).toEqual(['a', 'ｚ', '😀']);
  expect(readablePrefixes(principal, 'abc')).toEqual(['abc']);
});
