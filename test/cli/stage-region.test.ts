/** The region and the credentials with which commands act on AWS. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { S3Client } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { resolveDeployment } from '../../lib/deploy/deployment.ts';
import { runCli } from '../support/cli.ts';
import { runScript } from '../support/run-script.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { ACCOUNT, fakeStage, shell, xml } from './fake-account.ts';

const ON_A_STAGE = [
  'queues purge jobs --stage prod --yes',
  'remove --stage prod --yes',
  'doctor --stage prod',
];
const ALL = [
  ...ON_A_STAGE,
  'deploy --stage prod',
  'upgrade --table varve-prod',
  'audit --store aws --bucket b --table varve-prod.restored',
];

/** An account without any stage. Returns the regions for which requests were signed. */
function emptyAccount(): Set<string> {
  const regions = new Set<string>();
  vi.spyOn(S3Client.prototype, 'send').mockRejectedValue(new Error('no bucket'));
  onTestFinished(() => vi.restoreAllMocks());
  fakeStage((action, _, { headers }) => {
    regions.add(headers.get('authorization').split('/')[2]);
    return action === 'GetCallerIdentity' ? xml({ Account: ACCOUNT }) : undefined;
  });
  return regions;
}

const PROFILE = { AWS_PROFILE: 'staging' };
const SOURCES = [
  ['the profile', '', PROFILE, 'eu-west-1'],
  ['AWS_DEFAULT_REGION', '', { ...PROFILE, AWS_DEFAULT_REGION: 'eu-west-2' }, 'eu-west-2'],
  ['AWS_REGION', '', { AWS_DEFAULT_REGION: 'eu-west-2', AWS_REGION: 'eu-west-3' }, 'eu-west-3'],
  ['--region', ' --region sa-east-1', { AWS_REGION: 'eu-west-3' }, 'sa-east-1'],
] as const;

test.for(ON_A_STAGE.flatMap((command) => SOURCES.map((source) => [command, ...source] as const)))(
  'DR10: %s takes its region from %s',
  async ([command, , flag, variables, expected]) => {
    const regions = emptyAccount();

    await runCli(command + flag, { env: shell(variables) });

    expect([...regions]).toEqual([expected]);
  },
);

const SERVE = 'serve --port 0 --store aws --bucket b --table varve-prod';

test.for(['upgrade --table varve-prod', 'audit --store aws --bucket b --table varve-prod', SERVE])(
  'DR10: %s takes its region from the profile',
  async (command) => {
    const targets = new Set<string>();
    await using aws = createServer(({ headers }, response) => {
      targets.add(String(headers.authorization?.split('/')[2]));
      response.writeHead(400).end('{"__type":"ResourceNotFoundException"}');
    });
    await once(aws.listen(0, '127.0.0.1'), 'listening');
    using folder = temporaryFolder();
    const file = join(folder.path, 'credentials');
    writeFileSync(file, '[p]\nregion=eu-west-1\naws_access_key_id=a\naws_secret_access_key=b\n');

    await runScript(['lib/cli/varve.ts', ...command.split(' ')], {
      AWS_ENDPOINT_URL: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
      AWS_SHARED_CREDENTIALS_FILE: file,
      AWS_PROFILE: 'p',
    }).result;

    expect([...targets]).toEqual(['eu-west-1']);
  },
);

test.for([...ALL, 'qualify --yes'])('DR10: %s is refused without a region', async (command) => {
  const regions = emptyAccount();

  const { code, err } = await runCli(command, { env: shell() });

  expect([code, regions.size]).toEqual([2, 0]);
  expect(err).toContain('no AWS region is configured; add --region');
});

const OF_OSLS = ['AWS_DEFAULT_PROFILE', 'AWS_PROD_PROFILE', 'AWS_PROD_ACCESS_KEY_ID'];

test.for(ALL.flatMap((command) => OF_OSLS.map((name) => [command, name])))(
  'DR10: %s is refused if %s would choose other credentials',
  async ([command, name]) => {
    const regions = emptyAccount();

    const { code, err } = await runCli(`${command} --region eu-west-1`, {
      env: shell({ [name]: 'staging' }),
    });

    expect([code, regions.size]).toEqual([2, 0]);
    expect(err).toMatch(new RegExp(`${name} .* set AWS_PROFILE`));
  },
);

test('DR10: serve is refused if AWS_DEFAULT_PROFILE would choose other credentials', async () => {
  await using aws = createServer((_, response) => response.writeHead(400).end());
  await once(aws.listen(0, '127.0.0.1'), 'listening');
  using home = temporaryFolder();

  const result = await runScript(['lib/cli/varve.ts', ...SERVE.split(' ')], {
    HOME: home.path,
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(aws.address() as AddressInfo).port}`,
    AWS_REGION: 'eu-west-1',
    AWS_DEFAULT_PROFILE: 'staging',
  }).result;

  expect(result).toEqual({ code: 2, output: expect.stringContaining('set AWS_PROFILE') });
});

test('DR10: variables of osls that choose the same credentials are accepted', async () => {
  const regions = emptyAccount();
  const env = shell({ ...PROFILE, AWS_PROD_PROFILE: 'staging', AWS_DEFAULT_PROFILE: 'other' });

  await runCli('doctor --stage prod', { env });

  expect([...regions]).toEqual(['eu-west-1']);
});

test.for([
  ['Prod', 'us-east-1', 'at most 34 lower-case'],
  ['a'.repeat(35), 'us-east-1', 'at most 34 lower-case'],
  ['a'.repeat(30), 'ap-southeast-2', 'at most 29 lower-case'],
])("DR14: the name %s must fit its bucket's in %s", async ([stage, AWS_REGION, reason]) => {
  emptyAccount();

  const { err } = await runCli(`deploy --stage ${stage}`, { env: shell({ AWS_REGION }) });

  expect(err).toContain(reason);
});

test("DR14: the longest name that fits its bucket's is accepted", async () => {
  const options = { stage: 'a'.repeat(34), region: 'us-east-1' };

  expect(await resolveDeployment(options, shell())).toMatchObject({ region: 'us-east-1' });
});
