/** HTTP Basic: origins, the audit log, the fast path and the client. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { createCrossOrigin } from '../../../lib/protocols/http/shared/cross-origin.ts';
import { parseAccessConfig } from '../../../lib/server/config/access-config.ts';
import { createApi } from '../../support/api.ts';
import { listen } from '../../support/http/listen.ts';
import { bearer, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { basic, PASSWORD, requireUsers } from '../../support/users.ts';

async function setUp(config) {
  const api = createApi();
  onTestFinished(() => api.close());
  await api.call('PUT /v1/streams/a');
  const whoami = (headers) => api.call('GET /v1/whoami', { headers });
  return { api, whoami, ...(await requireUsers(api, { shop: 'write:*/a' }, config)) };
}

test('A12: users work alone or beside tokens, and nothing asks a browser for a password', async () => {
  const [alone, both] = [await setUp(), await setUp({ access: parseAccessConfig(TOKEN_SETTINGS) })];
  for (const { whoami } of [alone, both]) {
    expect((await whoami(basic('shop'))).json()).toEqual({
      principal: 'user',
      subject: 'shop',
      permissions: ['write'],
      scopes: ['write:*/a'],
    });
    for (const headers of [
      basic('shop', 'wrong'),
      basic('shop', ''),
      { authorization: 'Basic !' },
    ]) {
      const { status, headers: sent } = await whoami(headers);
      expect([status, sent.get('www-authenticate')]).toEqual([401, 'Bearer realm="varve"']);
    }
  }
  expect((await alone.whoami(await bearer(''))).json().detail).toContain('does not accept tokens');
  expect((await both.whoami(await bearer(''))).json().principal).toBe('token');
  expect((await alone.whoami()).json().login_methods).toEqual(['password']);
  expect((await both.whoami()).json().login_methods).toEqual(['token', 'password']);
});

test.each([
  [{ origin: 'https://other.example' }, [], 403],
  [{ origin: 'null' }, [], 403],
  [{ origin: 'https://other.example' }, ['*'], 403],
  [{ 'sec-fetch-site': 'cross-site' }, [], 403],
  [{ origin: 'http://127.0.0.1:1', 'sec-fetch-site': 'same-site' }, [], 403],
  [
    { origin: 'https://other.example', 'sec-fetch-site': 'cross-site' },
    ['https://other.example'],
    200,
  ],
  [{ origin: 'https://proxy.example', 'sec-fetch-site': 'same-origin' }, [], 200],
])('A6: a password with %o and the origins %j gets %i', async (headers, origins, status) => {
  const { api } = await setUp();
  api.http.crossOrigin = createCrossOrigin(origins);
  const request = { headers: { ...headers, ...basic('shop') }, body: 'x' };
  expect((await api.call('POST /v1/streams/a/messages', request)).status).toBe(status);
});

test('A11 A13: failed logins are audited, without the password or an unknown name', async () => {
  const { whoami, audit } = await setUp();
  for (let guess = 0; guess < 11; guess++) await whoami(basic('shop', 'secret'));
  await whoami(basic('secret', ''));
  expect(audit.slice(9).map(({ event, user, status }) => [event, user, status])).toEqual([
    ['access_denied', 'shop', 401],
    ['access_denied', 'shop', 429],
    ['access_denied', undefined, 401],
  ]);
  expect(JSON.stringify(audit)).not.toContain('secret');
});

test('A12: the client logs in, and its publishes take the fast path until the user is removed', async () => {
  const { api, write } = await setUp();
  const verify = vi.spyOn(api.http.access.authenticator, 'verify');
  await using server = await listen(api);
  const url = `http://127.0.0.1:${server.port}`;
  const publish = (options, stream = 'a') =>
    connect({ url, ...options })
      .stream(stream)
      .publish({ text: 'x' })
      .then(
        () => 200,
        ({ status }) => status,
      );
  const login = { username: 'shop', password: PASSWORD };

  expect(await publish(login)).toBe(200);
  expect(await publish({ url: url.replace('//', `//shop:${encodeURIComponent(PASSWORD)}@`) })).toBe(
    200,
  );
  expect(verify).toHaveBeenCalledTimes(1);
  expect(await publish({ ...login, headers: { origin: url } })).toBe(200);
  expect([await publish(login, 'b'), await publish({ ...login, password: 'wrong' })]).toEqual([
    403, 401,
  ]);
  write({});
  await api.clock.advance(1_000);
  expect(await publish(login)).toBe(401);
  expect(() => connect({ url, ...login, token: 't' })).toThrow('use one');
  expect(() => connect({ url, password: 'p' })).toThrow('username must');
});
