/** `npx osls` in the clone, as far as it needs no account. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { resolveDeployment } from '../../lib/deploy/deployment.ts';
import { withStack } from '../../lib/deploy/stack.ts';
import { runScript } from '../support/run-script.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { ENDPOINT } from './fake-account.ts';

const STAGE = '--stage prod --region eu-west-1';

const OSLS = 'node_modules/osls/bin/serverless.js';
const ENV = {
  AWS_ENDPOINT_URL: ENDPOINT,
  AWS_ACCESS_KEY_ID: 'a',
  AWS_SECRET_ACCESS_KEY: 'b',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: join(import.meta.dirname, 'aws-config.ini'),
  AWS_SHARED_CREDENTIALS_FILE: devNull,
};

const osls = (command: string) => runScript([OSLS, ...command.split(' ')], ENV).result;

test("DR18: osls takes settings from --stages and --param, and the profile's region", async () => {
  using folder = temporaryFolder();
  const stages = join(folder.path, 'stages.yml');
  writeFileSync(stages, 'prod: { memory_mb: 2048, push_memory_mb: 768 }');

  const { output } = await osls(
    `print --stage prod --aws-profile staging --stages ${stages} --param push_memory_mb=1024`,
  );

  expect(parse(output)).toMatchObject({
    provider: { region: 'eu-west-1', runtime: 'nodejs26.x' },
    functions: { api: { memorySize: 2048 }, push: { memorySize: 1024 } },
  });
});

test('DR18: osls packages the sources, whatever dist/ has', async () => {
  const deployment = await resolveDeployment({ stage: 'prod', region: 'eu-west-1' }, {});
  await withStack(deployment, async (cwd) => {
    mkdirSync(join(cwd, 'dist/late'), { recursive: true });
    for (const name of ['api.js', 'late/stale.cjs'])
      writeFileSync(join(cwd, 'dist', name), 'stale');

    await promisify(execFile)(process.execPath, [resolve(OSLS), 'package'], { cwd, env: ENV });

    const archive = readFileSync(join(cwd, '.serverless/api.zip'), 'latin1');
    expect(archive.match(/dist\/(?:api\.cjs|late\/stale)/g)).toEqual([
      'dist/api.cjs',
      'dist/api.cjs',
    ]);
    expect(readFileSync(join(cwd, 'dist/api.js'), 'utf8')).toContain('exports.handler');
  });
});

const refusal = (reason: string) => ({ code: 2, output: expect.stringContaining(reason) });

test.for([
  ['--stage prod', 'no AWS region is configured; add --region'],
  [`${STAGE} --param memory=1`, '--param memory is no stage setting'],
  [`${STAGE} --param log_days=1 --param log_days=3`, 'log_days is given twice'],
  [`${STAGE} --param dashboard`, '--param must be name=value'],
])('DR18: osls deploy %s is refused', async ([flags, reason]) => {
  expect(await osls(`deploy ${flags}`)).toEqual(refusal(reason));
});

test.for([
  ['remove', 'run npx varve remove'],
  ['rollback --timestamp 1', 'to go back, run varve deploy'],
  ['rollback function -f api --function-version 1', 'to go back, run varve deploy'],
  ['deploy -f api', 'run osls deploy, which'],
  ['deploy --package out', 'without --package'],
])('DR19: osls %s is refused', async ([command, reason]) => {
  expect(await osls(`${command} ${STAGE} --stages test/cli/stages-0.11.0.yml`)).toEqual(
    refusal(reason),
  );
});
