/** Token verification and key caching, without HTTP. */

import { generateKeyPairSync } from 'node:crypto';
import { UnsecuredJWT } from 'jose';
import { expect, test, vi } from 'vitest';
import { parseSecretJson } from '../../../lib/core/access/users.ts';
import { openVerifier, parseAccessConfig } from '../../../lib/server/config/access-config.ts';
import { TokenVerifier } from '../../../lib/services/access/token-verifier.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { createKey, KEY, sign, TOKEN_SETTINGS } from '../../support/tokens.ts';

const T = 1_800_000_000;
const EC = await createKey('second', 'ES256');
const BOTH = { VARVE_JWT_ALGORITHMS: 'RS256,ES256' };

function setUp(settings = {}) {
  const clock = createManualClock(T * 1000);
  const load = vi.fn(async () => ({ keys: [KEY.jwk] }));
  const { policy } = parseAccessConfig({ ...TOKEN_SETTINGS, ...settings });
  const verifier = new TokenVerifier(policy, {
    keys: { load },
    clock,
    telemetry: { error() {}, warn() {} },
  });
  const outcome = async (token) =>
    await verifier.verify(await token).then(
      () => 'ok',
      ({ code }) => code,
    );
  return { clock, load, verifier, outcome };
}

test.each([
  { exp: undefined },
  { exp: T },
  { exp: '4000000000' },
  { nbf: T + 60 },
  { iat: T + 60 },
  { iss: undefined },
  { iss: 'https://id.example.org' },
  { aud: undefined },
  { aud: ['other'] },
])('A1: rejects %o', async (claims) => {
  expect(await setUp().outcome(sign(claims))).toBe('unauthenticated');
});

test.each([
  [{ exp: T + 1, iat: T, nbf: T }, {}],
  [{ iss: 'https://id.example/', aud: ['x', 'varve'] }, {}],
  [{ iat: T + 5 }, { VARVE_JWT_CLOCK_TOLERANCE: '5s' }],
  [
    { aud: undefined, client_id: 'b' },
    { VARVE_JWT_AUDIENCE: 'a, b', VARVE_JWT_AUDIENCE_CLAIM: 'client_id' },
  ],
])('A1: accepts %o with %o', async (claims, settings) => {
  expect(await setUp(settings).outcome(sign(claims))).toBe('ok');
});

test('A1: rejects malformed and wrongly signed tokens', async () => {
  const { outcome } = setUp(BOTH);
  const valid = await sign({});
  const [header, payload, signature] = valid.split('.');
  const changed = (await sign({ sub: 'other' })).split('.')[1];
  expect(await outcome(valid)).toBe('ok');
  for (const token of [
    '',
    `${header}.${payload}`,
    `${valid}.x`,
    `${header}.!.${signature}`,
    `${header}.${changed}.${signature}`,
    new UnsecuredJWT({ exp: 4e9 }).encode(),
    sign({}, { ...KEY, alg: 'HS256', privateKey: Buffer.from(KEY.jwk.n) }),
    sign({}, { ...KEY, kid: undefined }),
    sign({}, { ...KEY, kid: 'unknown' }),
    sign({}, { ...EC, kid: KEY.kid }),
    sign({ padding: 'x'.repeat(20_000) }),
  ]) {
    expect(await outcome(token)).toBe('unauthenticated');
  }
});

test.each(['ES256', 'EdDSA'])('A1: %s needs the setting', async (alg) => {
  const key = await createKey('other', alg);
  for (const [algorithms, expected] of [
    ['', 'unauthenticated'],
    [alg, 'ok'],
  ]) {
    const { load, outcome } = setUp({ VARVE_JWT_ALGORITHMS: algorithms });
    load.mockResolvedValue({ keys: [key.jwk] });
    expect(await outcome(sign({}, key))).toBe(expected);
  }
});

test('A1: a cached token still expires', async () => {
  const { outcome, clock } = setUp();
  const token = await sign({ exp: T + 1 });
  expect(await outcome(token)).toBe('ok');
  await clock.advance(1000);
  expect(await outcome(token)).toBe('unauthenticated');
});

test.each([
  [{}, 'c'],
  [{ VARVE_RESOURCE_SERVER_ID: 'varve' }, 'da'],
  [{ VARVE_RESOURCE_SERVER_ID: 'varve', VARVE_SCOPE_PREFIX: 'x.' }, 'b'],
  [{ VARVE_RESOURCE_SERVER_ID: 'varve', VARVE_ADDITIONAL_SCOPES_KEYS: 'text,list,map' }, 'dafgh'],
])('A2: %o selects its scopes', async (settings, names) => {
  const token = await sign({
    scope: 'varve.read:*/a x.read:*/b read:*/c',
    resource_access: { varve: { roles: ['varve.read:*/d'] }, other: { roles: ['varve.read:*/e'] } },
    text: 'varve.read:*/f',
    list: ['varve.read:*/g'],
    map: { varve: ['varve.read:*/h'], other: ['varve.read:*/i'] },
  });
  expect((await setUp(settings).verifier.verify(token)).scopes).toEqual(
    [...names].map((name) => `read:*/${name}`),
  );
});

const READ = 'read:*/a';

test.each([
  ['realm.roles', { realm: { roles: [READ] } }, [READ]],
  [
    'auth.grants.scopes',
    { auth: { grants: [{ scopes: [READ] }, { scopes: 'tag:monitoring' }, 1] } },
    [READ, 'tag:monitoring'],
  ],
  ['a.b', { 'a.b': READ, a: { b: 'read:*/b' } }, [READ]],
  ['https://id.example/x.roles', { 'https://id.example/x': { roles: [READ] } }, [READ]],
  ['a.length,a.constructor.name', { a: READ }, []],
  [
    'roles,scp',
    { roles: ['tag/monitoring', 'tag:policymaker/x'], scp: 'tag:management/*' },
    ['tag:monitoring', 'tag:management'],
  ],
])('A2: reads the additional claims %s', async (keys, claims, scopes) => {
  const { verifier } = setUp({ VARVE_ADDITIONAL_SCOPES_KEYS: keys });
  expect((await verifier.verify(await sign(claims))).scopes).toEqual(scopes);
});

test('A2: only VARVE_NO_SCOPE_PREFIX turns the prefix off', async () => {
  const token = await sign({ resource_access: { varve: { roles: [READ] } } });
  const scopes = async (settings) =>
    (await setUp({ VARVE_RESOURCE_SERVER_ID: 'varve', ...settings }).verifier.verify(token)).scopes;
  expect(await scopes({ VARVE_SCOPE_PREFIX: '' })).toEqual([]);
  expect(await scopes({ VARVE_NO_SCOPE_PREFIX: 'true' })).toEqual([READ]);
  await expect(scopes({ VARVE_NO_SCOPE_PREFIX: '1' })).rejects.toThrow('true or false');
  await expect(scopes({ VARVE_NO_SCOPE_PREFIX: 'true', VARVE_SCOPE_PREFIX: 'x' })).rejects.toThrow(
    'exclusive',
  );
});

const SHORT = generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey.export({
  format: 'jwk',
});
const start = (text, warn = () => {}) =>
  openVerifier(parseAccessConfig({ ...TOKEN_SETTINGS, ...BOTH, VARVE_JWKS: text }), {
    clock: createManualClock(0),
    telemetry: { warn },
  });

test.each([
  ['"first" is unusable: it has 1024 bits', [{ ...KEY.jwk, ...SHORT }]],
  ['"first" is unusable: it lacks the field n', [{ ...KEY.jwk, n: undefined }]],
  ['"first" is unusable: its kid is listed more than once', [KEY.jwk, KEY.jwk]],
])('A9: reports that the key %s', async (reason, keys) => {
  await expect(start(JSON.stringify({ keys }))).rejects.toThrow(reason);
  const warn = vi.fn();
  const verifier = await start(JSON.stringify({ keys: [...keys, EC.jwk] }), warn);
  expect(warn.mock.calls).toEqual([['key_unusable', { reason: expect.stringContaining(reason) }]]);
  await expect(verifier.verify(await sign({}))).rejects.toThrow(reason);
  expect((await verifier.verify(await sign({}, EC))).subject).toBe('app');
});

test('A9: names the fault of a key set without quoting it', async () => {
  await expect(start('-----BEGIN')).rejects.toThrow(/^VARVE_JWKS: the key set is not valid JSON$/);
  await expect(start(JSON.stringify({ keys: [{ ...KEY.jwk, use: 'enc' }] }))).rejects.toThrow(
    'no RS256 or ES256 signing key',
  );
  expect(parseSecretJson('\uFEFF{"keys":[]}')).toEqual({ keys: [] });
});

test('A9: a new key is found, with at most one load per 10 seconds', async () => {
  const { outcome, load, clock } = setUp(BOTH);
  const token = await sign({}, EC);
  const many = async () =>
    new Set(await Promise.all(Array.from({ length: 20 }, () => outcome(token))));
  await many();
  load.mockResolvedValue({ keys: [EC.jwk] });
  await clock.advance(9_999);
  expect(await many()).toEqual(new Set(['unauthenticated']));
  await clock.advance(1);
  expect(await many()).toEqual(new Set(['ok']));
  expect(load).toHaveBeenCalledTimes(2);
});

test('A9: withdrawing a key invalidates its cached tokens within 5 minutes', async () => {
  const { outcome, load, clock } = setUp();
  expect(await outcome(sign({}))).toBe('ok');
  load.mockResolvedValue({ keys: [] });
  await clock.advance(300_000);
  expect(await outcome(sign({}))).toBe('unauthenticated');
});

test('A9: an outage is a retryable error only until keys are cached', async () => {
  const { outcome, load, clock } = setUp();
  load.mockRejectedValueOnce(new Error('down'));
  expect([await outcome(sign({})), await outcome(sign({}))]).toEqual([
    'unavailable',
    'unavailable',
  ]);
  await clock.advance(1000);
  expect(await outcome(sign({}))).toBe('ok');
  load.mockResolvedValue({ error: 'maintenance' });
  await clock.advance(86_400_000);
  for (const sub of 'abc') expect(await outcome(sign({ sub }))).toBe('ok');
  expect(load).toHaveBeenCalledTimes(3);
});
