/** The permission to look at everything in a scope, and to change nothing. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { ROUTES } from '../../lib/protocols/http/app.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { sign, TOKEN_SETTINGS } from '../support/tokens.ts';

const OWNER = 'configure:*/* write:*/* read:*/* tag:administrator';

async function setUp() {
  const { url, close } = await startServer({ env: TOKEN_SETTINGS });
  onTestFinished(close);
  const as = async (scope: string) => connect({ url, token: await sign({ scope }) });
  const owner = await as(OWNER);
  for (const name of ['jobs', 'secret']) await owner.queue(name).declare();
  await owner.queue('jobs').update({ deadLetterQueue: 'secret' });
  await owner.queue('jobs').publish({ text: 'a' });
  return { url, owner, as };
}

test('A22: of the routes that need a permission, inspect gets only those that look', async () => {
  const { url } = await setUp();
  const authorization = `Bearer ${await sign({ scope: 'inspect:*/*' })}`;
  const guarded = ROUTES.filter(({ permission }) => !/^(?:open|authenticated)$/.test(permission));
  const exceptions: string[] = [];
  for (const { method, path } of guarded) {
    const response = await fetch(url + path.replace(/:\w+/g, 'x'), {
      method,
      headers: { authorization },
    });
    await response.body?.cancel();
    if ((response.status === 403) === (method === 'GET')) exceptions.push(`${method} ${path}`);
  }

  expect(exceptions.sort()).toEqual([
    'GET /metrics',
    'GET /v1/definitions',
    'GET /v1/overview',
    'POST /v1/queues/:queue/get',
    'POST /v1/streams/:stream/read',
    'POST /v1/streams/:stream/read-plan',
    'POST /v1/super-streams/:super_stream/read',
  ]);
});

test('A22: it neither removes, stores an offset, nor cancels or schedules', async () => {
  const { owner, as } = await setUp();
  await owner.stream('s').publish({ text: 'a' }, { create: true });
  const { held } = await owner.queue('jobs').publish({ text: 'later', delayMs: 600_000 });
  const daily = { queue: 'jobs', every: '1D', message: { text: 'x' } };
  await owner.schedule('daily').set(daily);
  const support = await as('inspect:*/*');

  expect(await support.queue('jobs').get()).toHaveLength(1);
  expect(await support.delayed.get(held[0].id)).toMatchObject({ queue: 'jobs' });
  expect(await support.schedule('daily').describe()).toMatchObject({ queue: 'jobs' });
  for (const change of [
    () => support.queue('jobs').get({ mode: 'remove' }),
    () => support.consumer({ stream: 's', name: 'c' }).set(1),
    () => support.delayed.cancel(held[0].id),
    () => support.delayed.cancelMany({ queue: 'jobs', all: true }),
    () => support.schedule('daily').pause(),
    () => support.schedule('daily').delete(),
    () => support.schedule('other').set(daily),
  ])
    await expect(change(), String(change)).rejects.toMatchObject({ status: 403 });
});

test('A22: it shows only its scope, also in the commands', async () => {
  const { url, as } = await setUp();
  const support = await as('inspect:*/jobs');

  expect(await Array.fromAsync(support.queues())).toMatchObject([
    { name: 'jobs', settings: { dead_letter_routing_key: 'varve.hidden' } },
  ]);
  await expect(support.queue('secret').describe()).rejects.toThrow('lacks an inspect scope');
  await expect(Array.fromAsync(support.policies())).rejects.toMatchObject({ status: 403 });
  const env = { VARVE_URL: url, VARVE_TOKEN: await sign({ scope: 'inspect:*/jobs' }) };
  expect(await runCli('status --check', { env })).toMatchObject({
    code: 0,
    out: expect.stringContaining('jobs'),
  });
});

test('A22: view and read gain nothing from it', async () => {
  const { as } = await setUp();
  const [viewer, reader] = [await as('view:*/*'), await as('read:*/*')];

  expect(await Array.fromAsync(viewer.queues())).toEqual([]);
  await expect(viewer.queue('jobs').get()).rejects.toMatchObject({ status: 403 });
  await expect(Array.fromAsync(reader.policies())).rejects.toMatchObject({ status: 403 });
});
