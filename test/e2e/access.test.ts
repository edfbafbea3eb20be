/** A server process with a real OpenID Connect provider and with TLS, all on loopback. */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { expect, onTestFinished, test } from 'vitest';
import { parseConfig } from '../../lib/server/config/server-config.ts';
import { startProvider } from '../support/identity-provider.ts';
import { startServerProcess } from '../support/server-process.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { bearer, TOKEN_SETTINGS } from '../support/tokens.ts';

const SCOPE = 'varve.configure:*/orders varve.write:*/orders';

test('A1 A9 A11: discovers a provider, accepts its tokens and outlasts it', async () => {
  using folder = temporaryFolder();
  const provider = await startProvider(SCOPE);
  const server = await startServerProcess({
    data: folder.path,
    environment: provider.settings,
  });
  onTestFinished(() => server.end());
  const [first, second] = [await provider.token(), await provider.token()];
  const call = (token, method, path) =>
    fetch(`${server.url}/v1/${path}`, { method, headers: { authorization: `bearer ${token}` } });

  expect(await (await call(first, 'GET', 'whoami')).json()).toMatchObject({
    subject: 'shop',
    permissions: ['configure', 'write'],
  });
  provider.stop();
  expect((await call(second, 'PUT', 'streams/orders')).status).toBe(201);
  expect((await call(second, 'GET', 'streams/orders')).status).toBe(403);
  expect((await call(`${second}x`, 'GET', 'streams')).headers.get('www-authenticate')).toContain(
    'Bearer',
  );
  await server.end('SIGTERM');
  expect(server.errors().match(/admin_request|access_denied|eyJ/g)).toEqual([
    'admin_request',
    'access_denied',
    'access_denied',
  ]);
});

test('A6: serves TLS, and with tokens any host name', async () => {
  using folder = temporaryFolder();
  const [cert, key] = [`${folder.path}/cert.pem`, `${folder.path}/key.pem`];
  execFileSync(
    'openssl',
    [
      ...'req -x509 -newkey rsa:2048 -nodes -subj /CN=varve.example'.split(' '),
      '-keyout',
      key,
      '-out',
      cert,
    ],
    { stdio: 'ignore' },
  );
  const server = await startServerProcess({
    data: `${folder.path}/data`,
    flags: ['--tls-cert', cert, '--tls-key', key],
    environment: TOKEN_SETTINGS,
  });
  onTestFinished(() => server.end());

  await expect(fetch(server.url.replace('https', 'http'))).rejects.toThrow();
  const [response] = await once(
    get(`${server.url}/v1/streams`, {
      ca: readFileSync(cert),
      headers: { host: 'varve.example', ...(await bearer('')) },
    }),
    'response',
  );
  expect(response.resume().statusCode).toBe(200);
});

test('A6: tokens allow any address and origin without --insecure', () => {
  expect(
    parseConfig({ flags: { host: '0.0.0.0', 'cors-origin': ['*'] }, environment: TOKEN_SETTINGS })
      .kind,
  ).toBe('ok');
});

test.each([
  [{ VARVE_JWKS_URL: 'keys.json' }, 'VARVE_JWT_ISSUER is required'],
  [{ VARVE_JWT_ISUER: 'x' }, 'VARVE_JWT_ISSUER is required'],
  [{ VARVE_JWT_ISSUER: 'x' }, 'VARVE_JWT_AUDIENCE is required'],
  [{ VARVE_JWT_ISSUER: 'http://id.example', VARVE_JWT_AUDIENCE: 'a' }, 'https URL'],
  [{ ...TOKEN_SETTINGS, VARVE_JWT_ALGORITHMS: 'HS256' }, 'only RS256'],
  [{ VARVE_TLS_CERT: 'a' }, 'together'],
  [{ VARVE_RATE_LIMIT: '0' }, 'positive integer'],
])('A9: rejects invalid configuration %#', (environment, reason) => {
  expect(parseConfig({ flags: {}, environment }).reason).toContain(reason);
});
