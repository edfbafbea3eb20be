/** `--stage` takes effect before a command's first request. */
import { expect, test, vi } from 'vitest';
import { runCli } from '../support/cli.ts';
import { ENDPOINT, fakeStage, xml } from './fake-account.ts';

test.each([
  'groups delete orders billing',
  'groups seek orders billing first',
  'groups redrive orders billing --super-stream',
  'group list orders',
  'consumers list orders',
  'push show orders billing',
  'streams delete orders',
  'queues delete jobs',
  'delayed list',
  'read orders -H type=paid',
  'trace orders --key ada',
  'copy orders copies',
])('%s sends every request to its stage, not to VARVE_URL', async (command) => {
  vi.stubEnv('AWS_PROFILE', undefined);
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'a');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'b');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  const origins = new Set<string>();
  fakeStage((action, _, { url }) => {
    if (action === 'GetCallerIdentity') return xml({ Account: '123456789012' });
    if (action.endsWith('/url')) return { FunctionUrl: ENDPOINT, AuthType: 'NONE' };
    if (action.includes('/v1/')) origins.add(new URL(url).origin);
    return undefined;
  });

  await runCli(`${command} --stage prod`, {
    env: { AWS_ENDPOINT_URL: ENDPOINT, VARVE_URL: 'http://127.0.0.1:2' },
  });

  expect([...origins]).toEqual([ENDPOINT]);
});

test('deploy warns that --url does not choose where it deploys', async () => {
  expect(await runCli(`deploy --print-stages --url ${ENDPOINT}`)).toMatchObject({
    code: 0,
    err: expect.stringMatching(/--url.*AWS_ENDPOINT_URL/),
  });
});
