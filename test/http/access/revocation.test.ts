/** Open work ends when its key is withdrawn or its user changes, without any other request. */
import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parseAccessConfig } from '../../../lib/server/config/access-config.ts';
import { startBroker } from '../../amqp/broker.ts';
import { createApi } from '../../support/api.ts';
import { settle } from '../../support/manual-clock.ts';
import { createKey, KEY, sign, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { basic, PASSWORD, requireUsers, temporaryPath } from '../../support/users.ts';

const SCOPE = 'read:*/*';
const KEPT = await createKey('kept', 'ES256');

async function setUp(kind) {
  const api = createApi();
  onTestFinished(() => api.close());
  await api.call('PUT /v1/streams/s');
  await api.call('PUT /v1/queues/q');
  const path = temporaryPath('jwks.json');
  const setKeys = (...keys) =>
    writeFileSync(path, JSON.stringify({ keys: keys.map(({ jwk }) => jwk) }));
  setKeys(KEY, KEPT);
  const access = parseAccessConfig({
    ...TOKEN_SETTINGS,
    VARVE_JWKS: '',
    VARVE_JWKS_URL: path,
    VARVE_JWT_ALGORITHMS: 'RS256,ES256',
  });
  const { write } = await requireUsers(api, { lost: SCOPE, kept: SCOPE }, { access });
  const caller = async (username, key) => {
    if (kind !== 'withdrawn key')
      return { login: { username, password: PASSWORD }, headers: basic(username) };
    const password = await sign({ scope: SCOPE }, key);
    return { login: { username, password }, headers: { authorization: `Bearer ${password}` } };
  };
  const [lost, kept] = [await caller('lost', KEY), await caller('kept', KEPT)];
  for (const { headers } of [lost, kept]) await api.call('GET /v1/whoami', { headers });
  if (kind === 'withdrawn key') await api.clock.advance(285_000);
  const revoke = async () => {
    if (kind === 'withdrawn key') setKeys(KEPT);
    else write({ kept: SCOPE, ...(kind === 'changed user' && { lost: 'read:*/other' }) });
    await api.clock.advance(kind === 'withdrawn key' ? 10_000 : 1_000);
  };
  return { api, lost, kept, revoke };
}

const KINDS = ['withdrawn key', 'removed user', 'changed user'];

test.each(
  KINDS.flatMap((kind) => [
    [kind, 'GET /v1/streams/s/messages?as=sse', /unauthenticated(?!.*DONE)/s],
    [kind, 'GET /v1/streams/s/messages?as=ndjson&follow=true', /^$/],
    [kind, 'GET /v1/streams/s/messages?wait=20', /"messages":\[\]/],
    [kind, 'POST /v1/queues/q/receive', /"messages":\[\]/],
  ]),
)('A7: a %s ends %s', async (kind, line, ending) => {
  const { api, lost, kept, revoke } = await setUp(kind);
  const texts = [];
  const watch = vi.spyOn(api.http.access.authenticator, 'watch');
  for (const [at, { headers }] of [lost, kept].entries())
    void api
      .call(line, { headers, ...(line.startsWith('POST') && { body: { wait: 20 } }) })
      .then(({ text }) => (texts[at] = text));
  await vi.waitFor(() => expect(watch).toHaveBeenCalledTimes(2), { interval: 2 });
  await settle();
  expect(texts).toEqual([]);
  await revoke();
  await vi.waitFor(() => expect(texts[0]).toMatch(ending), { interval: 2, timeout: 10_000 });
  await settle();
  expect(texts[1]).toBeUndefined();
});

test.each(KINDS)('A7 AM2: a %s closes its connection and no other', async (kind) => {
  const { api, lost, kept, revoke } = await setUp(kind);
  const broker = await startBroker(api);
  const [closed, open] = [await broker.open(lost.login), await broker.open(kept.login)];
  await revoke();
  expect(await closed.failure).toMatchObject({
    code: 320,
    message: expect.stringMatching(/withdrawn|removed or changed/),
  });
  expect(await open.get('q')).toBe(false);
});
