/** Tries every route in the table with no credentials, wrong scopes and the right scope, as a token and as a user. */
import { writeFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { examplePath } from '../../../lib/protocols/http/openapi/curl-sample.ts';
import { createApi } from '../../support/api.ts';
import { describeAnswer } from '../../support/http/described-answer.ts';
import { createExampleApi } from '../../support/http/example-api.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';
import { basic, usersText } from '../../support/users.ts';

/** Written from SPEC A5 and A8, independently of what the routes declare. The first match applies. */
const RULES = [
  [/^GET \/(health|v1\/(whoami|docs|openapi|disk|store))/, []],
  [/^GET \/(metrics|v1\/overview)/, ['tag:monitoring']],
  [/v1\/policies/, ['tag:policymaker']],
  [/v1\/(operator-policies|definitions)/, ['tag:administrator']],
  [/^GET /, ['read']],
  [/\/push$/, ['configure', 'read', 'tag:push']],
  [/:schedule$/, ['write', 'configure']],
  [/\/bindings|selection\/cancel$|:queue\/retry$/, ['read', 'write']],
  [/\/messages$|:delayed$/, ['write']],
  [/:consumer|:member$|\/(read|read-plan|receive|ack|nack|release|extend)$/, ['read']],
  [/:queue\/(get|purge|redrive|discard)$/, ['read']],
  [/./, ['configure']],
];
const ALTERNATIVES = {
  purgeQueue: 'configure',
  cancelSelectedDelayed: 'configure',
  getPublisher: 'write',
  getSuperStreamPublisher: 'write',
};
const GRANTS = ['configure', 'write', 'read', 'tag:monitoring', 'tag:policymaker', 'tag:push'];
const scopes = (grants, ...names) =>
  grants
    .flatMap((grant) => names.map((name) => (grant.includes(':') ? grant : `${grant}:*/${name}`)))
    .join(' ');

// A user directory is costly to create, so the tests share one and rewrite its file.
const folder = temporaryFolder();
const users = { path: `${folder.path}/users.json`, vhost: '/' };
const withUsers = createApi();
writeFileSync(users.path, usersText({}));
await requireTokens(withUsers, { users });
afterAll(async () => {
  await withUsers.close();
  folder[Symbol.dispose]();
});

/** Each turns authentication on, and returns a function from scopes to headers. */
const CALLERS = {
  async token(api) {
    await requireTokens(api);
    return bearer;
  },
  user(api) {
    api.http.access = withUsers.http.access;
    return async (scope) => {
      writeFileSync(users.path, usersText({ app: scope }));
      await api.http.access.authenticator.users.load();
      return basic('app');
    };
  },
};
const MODES = [
  { store: 'embedded', caller: 'token' },
  { store: 'aws', caller: 'token' },
  { store: 'embedded', caller: 'user' },
];

test.each(ROUTES.flatMap((route) => MODES.map((mode) => ({ route, ...mode }))))(
  'A5 A8 A12: $route.operation.id on $store as a $caller',
  async ({ route, store, caller }) => {
    const api = await createExampleApi(route, { store });
    const credentials = await CALLERS[caller](api);
    const [, needed] = RULES.find(([pattern]) => pattern.test(`${route.method} ${route.path}`));
    const { query = '', contentType, body } = route.operation.example;
    const line = `${route.method} ${examplePath(route.path)}?${query}`;
    const call = async (scope) => {
      const headers = {
        ...(contentType && { 'content-type': contentType }),
        ...(scope !== undefined && (await credentials(scope))),
      };
      const response = await api.call(line, { headers, body });
      expect(describeAnswer(line, response).faults).toEqual([]);
      return response;
    };

    // These need credentials, but no scope.
    const isOpen = needed.length === 0 && !['getDisk', 'getStore'].includes(route.operation.id);
    expect((await call(undefined)).status).toBe(isOpen ? 200 : 401);
    const isList = route.method === 'GET' && !route.path.includes(':') && needed[0] === 'read';
    for (const missing of needed) {
      const others = scopes(
        GRANTS.filter((grant) => grant !== missing && grant !== ALTERNATIVES[route.operation.id]),
        '*',
      );
      const response = await call(
        `${others} ${missing.includes(':') ? '' : `${missing}:*/other ${missing}:elsewhere/*`}`,
      );
      expect(response.json()).toMatchObject(
        isList ? { items: [], has_more: false } : { code: 'forbidden' },
      );
    }
    const allowed = await call(scopes(needed, 'orders', 'quakes', 'jobs', 'clicks*'));
    expect(allowed.status, allowed.text).toBeLessThan(300);
    if (isList) expect(allowed.json().items).not.toEqual([]);
    api.http.rateLimiter = { tryAcquire: () => false };
    expect((await call('')).status).toBe(isOpen ? 200 : 429);
  },
);

test('PU1: a caller who may not set a target sees only the origin of its URL', async () => {
  const route = ROUTES.find(({ operation }) => operation.id === 'getQueuePush');
  const api = await createExampleApi(route);
  await requireTokens(api);
  const urlFor = async (scope) =>
    (await api.call('GET /v1/queues/jobs/push', { headers: await bearer(scope) })).json().url;

  expect(await urlFor('read:*/jobs')).toBe('https://shop.example/…');
  expect(await urlFor('read:*/jobs tag:push')).toBe('https://shop.example/hook');
});
